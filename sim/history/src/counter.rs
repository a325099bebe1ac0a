//! Checks a counter, after Jepsen's checker of the same name: `add` increments it, and `read`
//! returns its value.
//!
//! Bounds count operations and not attempts, so a retry that is applied twice is a violation. A
//! count has no identities: a lost and a duplicated increment cancel out, an indeterminate increment
//! can hide either, and a loss cannot be told from lag while increments continue. Prefer `set` if
//! the system can list its elements.

use squall_record::Outcome;

use crate::text::{no_successful_read, read_error, seconds};
use crate::{Anomaly, Entry, Finding, History};

/// The functions that the checker reads. `increment` is an alias of `add`.
pub const FUNCTIONS: &[&str] = &["add", "read", "increment"];

/// The parameters of the counter checker.
#[derive(Clone, Copy, Debug, Default)]
pub struct CounterOptions {
    /// The initial value.
    pub from: i64,
    /// How long an increment may take to appear in every read. `None` checks only the final read.
    pub max_lag_us: Option<u64>,
    /// Whether a read may exceed the sum of the increments.
    pub allow_duplicates: bool,
    /// The start of the last fault. A history without a later read is not valid but inconclusive.
    pub last_fault_us: Option<u64>,
}

/// Finds `low reads` and `high reads`.
pub fn check(history: &History<'_>, options: CounterOptions) -> Finding {
    try_check(history, options).unwrap_or_else(Finding::Inconclusive)
}

/// Without `max_lag`, a final read that lacks only increments more recent than this is inconclusive.
const PLAUSIBLE_LAG_US: u64 = 10_000_000;

fn try_check(history: &History<'_>, options: CounterOptions) -> Result<Finding, String> {
    let mut lost = Anomaly { class: "low reads", depends_on_timing: true, ..Anomaly::default() };
    let mut extra = Anomaly { class: "high reads", ..lost.clone() };
    let (mut reads, mut acknowledged, mut doubt) = (0, 0, None);
    let (mut total, mut last_read_us) = (0, 0);
    for entries in &history.by_key(FUNCTIONS) {
        let bounds = Bounds::new(entries)?;
        let own = entries.iter().filter(|one| one.f.as_str() == "read");
        let own: Vec<&Entry<'_>> = own.filter(|one| one.outcome == Outcome::Ok).collect();
        let Some(last) = own.last() else {
            doubt = Some(no_successful_read(entries));
            continue;
        };
        if Some(last.invoked_us) <= options.last_fault_us {
            let at = seconds(options.last_fault_us.unwrap_or_default());
            doubt = Some(format!(
                "no read succeeded after the last fault, at {at}{}",
                read_error(entries, last.invoked_us)
            ));
        }
        reads += own.len();
        total += bounds.acknowledged.last().map_or(0, |(.., sum)| *sum);
        last_read_us = last_read_us.max(last.invoked_us);
        acknowledged += bounds.lower(last, options.max_lag_us.unwrap_or(0));
        for read in &own {
            let from = i128::from(options.from);
            let (value, upper) = (integer(read, &read.output)?, from + bounds.upper(read));
            if value > upper && !options.allow_duplicates {
                note(&mut extra, read, || {
                    format!("{read} returned {value}, but the count is at most {upper}")
                });
            }
            let is_final = read.id == last.id;
            let Some(lag_us) = options.max_lag_us.or(is_final.then_some(PLAUSIBLE_LAG_US)) else {
                continue;
            };
            let lower = from + bounds.lower(read, 0);
            let stale =
                || format!("{read} returned {value}, but the acknowledged count is {lower}");
            if value < from + bounds.lower(read, lag_us) {
                note(&mut lost, read, stale);
            } else if value < lower && options.max_lag_us.is_none() {
                doubt = Some(format!(
                    "{}, which is either loss or lag; set `max_lag`, or stop the writes {} s \
                         before the final read",
                    stale(),
                    PLAUSIBLE_LAG_US / 1_000_000
                ));
            }
        }
    }
    let anomalies: Vec<Anomaly> = [lost, extra].into_iter().filter(|one| one.count > 0).collect();
    let error = read_error(&history.entries, last_read_us);
    match doubt {
        _ if !anomalies.is_empty() => Ok(Finding::Invalid(anomalies)),
        Some(doubt) => Err(doubt),
        None if acknowledged == 0 => {
            Err(format!("no `add` was acknowledged before a successful read{error}"))
        }
        None if (total - acknowledged) * 3 >= total => Err(format!(
            "only {acknowledged} of {total} acknowledged increments could be checked; read again after the writes have stopped{error}"
        )),
        None => Ok(Finding::Valid(format!(
            "{reads} reads are consistent with {acknowledged} acknowledged increments"
        ))),
    }
}

/// The running sums of one counter's increments.
struct Bounds {
    /// The invocation index and running sum of each increment that did not fail.
    possible: Vec<(u64, i128)>,
    /// The completion index, completion time and running sum of each acknowledged increment.
    acknowledged: Vec<(u64, u64, i128)>,
}

impl Bounds {
    fn new(entries: &[Entry<'_>]) -> Result<Self, String> {
        let (mut possible, mut acknowledged, mut sum) = (Vec::new(), Vec::new(), 0);
        let adds = entries.iter().filter(|one| matches!(one.f.as_str(), "add" | "increment"));
        for add in adds.filter(|one| one.outcome != Outcome::Failed) {
            let amount = if add.input.is_null() { 1 } else { integer(add, &add.input)? };
            if amount < 0 {
                return Err(format!("{add} is negative; the counter must only grow"));
            }
            sum += amount;
            possible.push((add.invoke_index, sum));
            if let (Outcome::Ok, Some(index)) = (add.outcome, add.complete_index) {
                acknowledged.push((index, add.completed_us, amount));
            }
        }
        acknowledged.sort_unstable();
        let mut sum = 0;
        for (_, _, amount) in &mut acknowledged {
            sum += *amount;
            *amount = sum;
        }
        Ok(Self { possible, acknowledged })
    }

    /// Returns the sum of the increments that were acknowledged at least `lag_us` before `read`.
    fn lower(&self, read: &Entry<'_>, lag_us: u64) -> i128 {
        let count = self.acknowledged.partition_point(|(index, at_us, _)| {
            *index < read.invoke_index && at_us.saturating_add(lag_us) <= read.invoked_us
        });
        self.acknowledged[..count].last().map_or(0, |(.., sum)| *sum)
    }

    /// Returns the sum of the increments that may have taken effect before `read` completed.
    fn upper(&self, read: &Entry<'_>) -> i128 {
        let end = read.complete_index.unwrap_or(u64::MAX);
        let count = self.possible.partition_point(|(index, _)| *index < end);
        self.possible[..count].last().map_or(0, |(_, sum)| *sum)
    }
}

fn integer(entry: &Entry<'_>, value: &serde_json::Value) -> Result<i128, String> {
    let number = value.as_i64().or_else(|| value.as_str()?.parse().ok());
    number.map(i128::from).ok_or_else(|| format!("the value of {entry} is not an integer"))
}

/// Counts a violation, and describes it if it is the first.
fn note(anomaly: &mut Anomaly, read: &Entry<'_>, detail: impl FnOnce() -> String) {
    if anomaly.count == 0 {
        (anomaly.detail, anomaly.operations) = (detail(), vec![read.id]);
    }
    anomaly.count += 1;
}

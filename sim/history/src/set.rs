//! Checks a grow-only set: `add` inserts an element, and `read` returns an array of all elements.
//!
//! Reads may lag behind writes, so only the final read of each node decides. The earlier reads show
//! how large the lag is.

mod index;
mod lag;

use crate::budget::Budget;
use crate::text::{no_successful_read, read_error, seconds, short};
use crate::violations::{Violations, spans_sources};
use crate::{Entry, Finding, History, Limits};
use index::{Element, Replica, SetIndex};
use lag::{Absence, Lag, Tail};

/// The functions that the checker reads.
pub const FUNCTIONS: &[&str] = &["add", "read"];

/// The parameters of the set checker.
#[derive(Clone, Copy, Debug, Default)]
pub struct SetOptions {
    /// How long an acknowledged element may take to appear in reads. `None` derives it from the
    /// history.
    pub lag_us: Option<u64>,
    pub allow_duplicates: bool,
    /// Ignores elements that no operation tried to add.
    pub allow_preexisting: bool,
    /// Allows one occurrence of an element for each attempt of a client that retries.
    pub allow_retry_duplicates: bool,
    /// Reports an element as lost only if it is also missing from a read that is shorter than the
    /// final one, which a limit on the length of reads cannot explain.
    pub allow_truncated_reads: bool,
    /// The start of the last fault. A history without a later read is not valid but inconclusive.
    pub last_fault_us: Option<u64>,
}

/// Finds `lost`, `duplicated`, `unexpected` and `divergent` elements.
pub fn check(history: &History<'_>, options: SetOptions, limits: Limits) -> Finding {
    try_check(history, options, &mut Budget::new(limits)).unwrap_or_else(Finding::Inconclusive)
}

fn try_check(
    history: &History<'_>,
    options: SetOptions,
    budget: &mut Budget,
) -> Result<Finding, String> {
    let (mut sets, mut memory_bytes) = (Vec::new(), 0);
    let mut unread_key = None;
    for entries in history.by_key(FUNCTIONS) {
        let set = SetIndex::new(&entries, budget, memory_bytes)?;
        memory_bytes += set.memory_bytes();
        if set.replicas.is_empty() && set.adds.iter().any(Entry::is_ok) {
            unread_key.get_or_insert_with(|| no_successful_read(&entries));
        }
        sets.push(set);
    }
    let replicas = || sets.iter().flat_map(|set| &set.replicas);
    let Some(last_read_us) = replicas().map(|one| one.final_read().invoked_us).max() else {
        return Err(format!("no `read` succeeded{}", read_error(&history.entries, 0)));
    };
    if sets.iter().all(|set| set.adds.is_empty() || set.replicas.is_empty()) {
        return Err("no key has both an `add` and a successful `read`".to_owned());
    }
    let mut checker = Checker {
        options,
        lag: Lag::new(options.lag_us, &sets),
        doubt: None,
        lost: Violations::new("lost"),
        duplicated: Violations::new("duplicated"),
        unexpected: Violations::new("unexpected"),
        divergent: Violations::new("divergent"),
        acknowledged: 0,
        present: 0,
        after_reads: 0,
        outdated_reads: 0,
        outdated_keys: 0,
        retry_duplicates: 0,
    };
    sets.iter().for_each(|set| checker.check_set(set));
    checker.finish(history, last_read_us, unread_key)
}

struct Checker {
    options: SetOptions,
    lag: Lag,
    /// The first reason why the history is inconclusive unless it has an anomaly.
    doubt: Option<String>,
    lost: Violations,
    duplicated: Violations,
    unexpected: Violations,
    divergent: Violations,
    acknowledged: usize,
    /// Acknowledged elements that are in a final read.
    present: usize,
    /// Acknowledged elements that are in no final read and precede none.
    after_reads: usize,
    outdated_reads: usize,
    outdated_keys: usize,
    /// Elements whose duplicates a client's retries explain.
    retry_duplicates: usize,
}

impl Checker {
    fn check_set(&mut self, set: &SetIndex<'_>) {
        // A node that was not read after the last fault had no opportunity to catch up.
        let is_current =
            |one: &&Replica<'_>| Some(one.final_read().invoked_us) > self.options.last_fault_us;
        let mut deciding: Vec<&Replica<'_>> = set.replicas.iter().filter(is_current).collect();
        if deciding.is_empty() {
            deciding.extend(&set.replicas);
            self.outdated_keys += usize::from(!deciding.is_empty());
        }
        self.outdated_reads += set.replicas.len() - deciding.len();
        let deciding: Vec<_> = deciding.into_iter().map(|one| (one, Tail::new(set, one))).collect();
        let mut unnamed_adds = set.unnamed_adds;
        for element in &set.elements {
            self.check_missing(element, &deciding);
            self.check_extra(set, element, &mut unnamed_adds);
        }
    }

    /// Checks whether the element is lost or divergent.
    fn check_missing(&mut self, element: &Element<'_>, replicas: &[(&Replica<'_>, Tail)]) {
        let holder = replicas.iter().map(|one| one.0).find(|one| one.final_count(element) > 0);
        if let Some(add) = element.acknowledged {
            let is_checked = replicas.iter().any(|(one, _)| add.precedes(&one.final_read()));
            self.acknowledged += 1;
            self.present += usize::from(holder.is_some());
            self.after_reads += usize::from(holder.is_none() && !is_checked);
        } else if holder.is_none() {
            return;
        }
        let Some(known) = element.known_since() else { return };
        let Some(replica) = self.find_overdue(element, known, replicas) else { return };
        let (read, value) = (replica.final_read(), Some(element.value));
        if let Some(add) = element.acknowledged {
            let earlier = replica.earlier_read(element);
            let operations: Vec<Entry<'_>> = [add, read].into_iter().chain(earlier).collect();
            let is_ordered = |entry: &Entry<'_>| entry.source == read.source;
            let depends_on_timing = !is_ordered(&add) && !earlier.as_ref().is_some_and(is_ordered);
            self.lost.add(value, &operations, depends_on_timing, || {
                let seen = earlier.map(|one| format!(", was read at {},", seconds(one.invoked_us)));
                format!(
                    "{} was acknowledged at {}{} and is missing from {read}",
                    short(element.value),
                    seconds(add.completed_us),
                    seen.unwrap_or_default()
                )
            });
        }
        if let Some(other) = holder.map(|replica| replica.final_read()) {
            self.divergent.add(value, &[known, other, read], spans_sources(&[known, read]), || {
                format!("{} is in {other} and is missing from {read}", short(element.value))
            });
        }
    }

    /// Returns a replica whose final read lacks the element, if lag does not explain that. Otherwise
    /// records any doubt about the element.
    fn find_overdue<'r, 'a>(
        &mut self,
        element: &Element<'_>,
        known: Entry<'_>,
        replicas: &[(&'r Replica<'a>, Tail)],
    ) -> Option<&'r Replica<'a>> {
        let mut unread_count = 0;
        let verb = if element.acknowledged.is_some() { "acknowledged" } else { "first read" };
        let describe =
            || format!("{} was {verb} at {}", short(element.value), seconds(known.completed_us));
        for (replica, tail) in replicas.iter().filter(|(one, _)| one.final_count(element) == 0) {
            match self.lag.classify(element, known, replica, tail) {
                Absence::Overdue => {
                    let is_confirmed = tail.complete_read.is_some_and(|index| {
                        known.precedes(&replica.reads[index])
                            && replica.is_missing_since(element, index)
                    });
                    if is_confirmed || !self.options.allow_truncated_reads {
                        return Some(replica);
                    }
                    self.doubt.get_or_insert_with(|| format!(
                        "{} and is missing from {}, which may be truncated, because no earlier read without the element is shorter; check how the read is paginated",
                        describe(),
                        replica.final_read()
                    ));
                }
                Absence::Recent => {}
                Absence::Unread => unread_count += 1,
                Absence::Ambiguous => {
                    self.doubt.get_or_insert_with(|| format!(
                        "{} and is missing from {}, which is either loss or lag; set `lag`, or read again later",
                        describe(),
                        replica.final_read()
                    ));
                }
            }
        }
        if unread_count > 0 && unread_count == replicas.len() {
            self.doubt.get_or_insert_with(|| {
                format!(
                    "{}, long after the last successful read; end the workload with a read",
                    describe()
                )
            });
        }
        None
    }

    /// Checks whether the element is unexpected or duplicated.
    fn check_extra(&mut self, set: &SetIndex<'_>, element: &Element<'_>, unnamed_adds: &mut usize) {
        let counts = set.replicas.iter().map(|one| (one.final_count(element), one.final_read()));
        let Some((count @ 1.., read)) = counts.max_by_key(|(count, _)| *count) else { return };
        if element.add.is_none() && self.options.allow_preexisting {
            return;
        }
        let operations: Vec<Entry<'_>> = element.add.into_iter().chain([read]).collect();
        let (value, name) = (Some(element.value), || short(element.value));
        let allowed = element.possible_adds + element.initial_count;
        match element.add {
            _ if allowed > 0 => {}
            Some(add) => self.unexpected.add(value, &operations, false, || {
                format!("{} is in {read}, but {add} failed", name())
            }),
            None if *unnamed_adds > 0 => *unnamed_adds -= 1,
            None => {
                // A writer that buffers its output may have been killed before it reported the add.
                let depends_on_timing = set.adds.iter().any(|add| add.source != read.source);
                self.unexpected.add(value, &operations, depends_on_timing, || {
                    format!("{} is in {read}, but no operation added it", name())
                });
            }
        }
        if count <= allowed.max(1) || self.options.allow_duplicates {
            return;
        }
        let sent = self.options.allow_retry_duplicates.then_some(allowed.max(1) + element.retries);
        if sent.is_some_and(|sent| count <= sent) {
            self.retry_duplicates += 1;
            return;
        }
        self.duplicated.add(value, &operations, false, || {
            let add = element.add.map(|add| format!(", after {add}")).unwrap_or_default();
            let cause = sent.map(|sent| {
                let times = if sent == 1 { "once".to_owned() } else { format!("{sent} times") };
                format!("; the client sent it {times}, so the system repeated the write")
            });
            format!("{} occurs {count} times in {read}{add}{}", name(), cause.unwrap_or_default())
        });
    }

    fn finish(
        self,
        history: &History<'_>,
        last_read_us: u64,
        unread_key: Option<String>,
    ) -> Result<Finding, String> {
        let Self { acknowledged, present, after_reads, outdated_reads, outdated_keys, .. } = self;
        let classes = [self.lost, self.duplicated, self.unexpected, self.divergent];
        let retry_note = match self.retry_duplicates {
            0 => String::new(),
            count => format!(
                "; the client's own retries duplicated {count}, which is allowed: the write is not idempotent"
            ),
        };
        if let Some(mut finding) = Violations::finding(classes) {
            if let Finding::Invalid(anomalies) = &mut finding {
                anomalies[0].detail += &retry_note;
            }
            return Ok(finding);
        } else if acknowledged == 0 {
            return Err("no `add` was acknowledged".to_owned());
        } else if let Some(reason) = unread_key {
            return Err(reason);
        }
        let mut detail =
            format!("{present} of {acknowledged} acknowledged elements were read{retry_note}");
        let error = read_error(&history.entries, last_read_us);
        if let Some(fault_us) = self.options.last_fault_us.filter(|at_us| last_read_us <= *at_us) {
            return Err(format!(
                "{detail}, but no read succeeded after the last fault, at {}; the last successful \
                 read was at {}{error}",
                seconds(fault_us),
                seconds(last_read_us)
            ));
        } else if let Some(doubt) = self.doubt {
            return Err(format!("{detail}; {doubt}{error}"));
        }
        if present + after_reads < acknowledged {
            detail +=
                &format!("; {} were too recent to check", acknowledged - present - after_reads);
            if self.lag.max_us > 0 {
                detail += &format!(" (lag {})", seconds(self.lag.max_us));
            }
        }
        if after_reads > 0 {
            detail += &format!("; {after_reads} were acknowledged after the last successful read");
        }
        if outdated_reads > 0 {
            detail += &format!("; {outdated_reads} nodes were not read after the last fault");
        }
        if outdated_keys > 0 {
            detail += &format!("; {outdated_keys} keys were not read after the last fault");
        }
        if (acknowledged - present) * 3 >= acknowledged {
            return Err(format!(
                "too few elements could be checked ({detail}); read again after the writes have stopped{error}"
            ));
        }
        Ok(Finding::Valid(detail))
    }
}

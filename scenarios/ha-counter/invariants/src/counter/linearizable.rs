//! Checks that a counter is linearizable: each acknowledged increment returns a unique value,
//! values respect real time, and each read returns the count at some instant during the read.
//!
//! Each unreturned value below an observed one needs its own indeterminate increment that had
//! started by then. A failed increment has no effect. An increment acknowledged without a value
//! must fit somewhere in the order.
//!
//! Source: the counter reference system promises consecutive values from all replicas. It unlocks
//! before its read-modify-write, and so loses 4 to 10 of 100 increments without any fault.

use squall_check::prelude::*;

use crate::Counting;
use crate::counter::history::CounterHistory;
use crate::counter::history::violations::CounterViolation;

/// Increments and reads of the counter are linearizable: each increment returns a unique value, in
/// an order that respects real time.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct CounterLinearizable(pub Counting);

impl InvariantCheck for CounterLinearizable {
    const NAME: &str = "counter/linearizable";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let history = CounterHistory::from_record(run, &self.0)?;
        let (acknowledged, unknown) = history.increments(u64::MAX);
        let violations = history.violations();
        let result = if let Some(first) = violations.first() {
            let others = match violations.len() - 1 {
                0 => String::new(),
                others => format!("; {others} more"),
            };
            let (what, blames) = describe_violation(run, history.from, first);
            InvariantResult::fail(format!("{what}{others}")).blame(blames)
        } else if acknowledged == 0 {
            InvariantResult::inconclusive("no increment was acknowledged")
        } else {
            let reads = history.operations.iter().filter(|one| one.is_read).count();
            InvariantResult::pass(format!(
                "{acknowledged} increments acknowledged, {unknown} indeterminate, {reads} reads: all in order"
            ))
        };
        Ok(result
            .metric("acknowledged", acknowledged)
            .metric("unknown", unknown)
            .metric("doubled", history.doubled()))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

/// Returns the message for a violation and the indexes of the requests involved.
fn describe_violation(
    record: &RunRecord,
    from: i64,
    flaw: &CounterViolation,
) -> (String, Vec<usize>) {
    let one = |place: usize| &record.requests[place];
    let ended = |place: usize| seconds(one(place).ended_us());
    match flaw {
        CounterViolation::Twice { value, increments } => {
            let sent = increments.iter().map(|place| seconds(one(*place).sent_us));
            let sent = sent.collect::<Vec<_>>().join(" and ");
            let many = increments.len();
            let what = format!(
                "{many} increments returned the same value {value}; they were sent at {sent}"
            );
            (what, increments.clone())
        }
        CounterViolation::TooLow { operation } => {
            let answer = describe_response(one(*operation));
            (format!("{answer}, and the count began at {from}"), vec![*operation])
        }
        CounterViolation::AgainstTime { before, after } => {
            let (late, early) = (describe_response(one(*before)), describe_response(one(*after)));
            (format!("{late}, though {early} by {}", ended(*after)), vec![*after, *before])
        }
        CounterViolation::Unexplained { first, last, seen_by } => {
            let values =
                if first == last { first.to_string() } else { format!("{first} to {last}") };
            let what = format!(
                "no increment accounts for the counter value {values}: by {time}, {response}, \
                 but too few indeterminate increments had started to fill the gap",
                time = ended(*seen_by),
                response = describe_response(one(*seen_by))
            );
            (what, vec![*seen_by])
        }
        CounterViolation::Uncounted { increment, by } => {
            let (silent, later) = (describe_response(one(*increment)), describe_response(one(*by)));
            (format!("{silent}, and is not counted: {later}"), vec![*increment, *by])
        }
    }
}

/// Describes a response: `increments, sent at 1.200 s, answered 13`.
fn describe_response(sample: &RequestRecord) -> String {
    let value = sample.value;
    let value = value.map_or("no value".to_owned(), |value| value.to_string());
    let sent = seconds(sample.sent_us);
    format!("a request from `{}` sent at {sent} returned {value}", sample.client)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Start;
    use crate::counter::fixtures::{evaluate, fails, fetch, increment, record, status};

    fn run_check(samples: Vec<RequestRecord>) -> InvariantResult {
        evaluate(&CounterLinearizable::default(), &record(samples))
    }

    fn lost(at_s: u64) -> RequestRecord {
        RequestRecord { client: "increments".into(), ..fails(at_s) }
    }

    #[test]
    fn passes_when_increments_return_consecutive_values() {
        let good = run_check(vec![fetch(0, 0), increment(1, 2), increment(1, 1), fetch(3, 2)]);
        assert_eq!(good.passed, Some(true));
        assert_eq!(
            good.detail,
            "2 increments acknowledged, 0 indeterminate, 2 reads: all in order"
        );
    }

    #[test]
    fn two_increments_returning_same_value_fail_and_are_both_reported() {
        let bad = run_check(vec![increment(0, 1), fetch(1, 1), increment(2, 2), increment(2, 2)]);
        assert_eq!(bad.passed, Some(false));
        assert_eq!(
            bad.detail,
            "2 increments returned the same value 2; they were sent at 2.000 s and 2.000 s"
        );
        assert_eq!((bad.blames, bad.metrics["doubled"]), (vec![2, 3], 1));
    }

    #[test]
    fn fails_on_stale_read() {
        let bad = run_check(vec![increment(0, 1), increment(1, 2), fetch(2, 1)]);
        let detail = "a request from `fetches` sent at 2.000 s returned 1, \
                      though a request from `increments` sent at 1.000 s returned 2 by 1.001 s";
        assert_eq!((bad.passed, bad.detail.as_str()), (Some(false), detail));
    }

    #[test]
    fn skipped_counter_value_passes_only_after_an_indeterminate_increment() {
        let gap =
            |unknown: RequestRecord| run_check(vec![increment(0, 1), unknown, increment(2, 3)]);
        assert_eq!(gap(lost(1)).passed, Some(true));
        assert_eq!(gap(lost(3)).passed, Some(false), "it began too late");
        let refused = RequestRecord { client: "increments".into(), ..status(1, 503) };
        let bad = gap(refused);
        let detail = "no increment accounts for the counter value 2: by 2.001 s, a request from `increments` sent at 2.000 s returned 3, but too few indeterminate increments had started to fill the gap";
        assert_eq!((bad.passed, bad.detail.as_str()), (Some(false), detail));
    }

    #[test]
    fn initial_value_is_configurable() {
        let samples = vec![fetch(0, 41), increment(1, 42)];
        let from = |from| {
            let counting = Counting { from, ..Counting::default() };
            evaluate(&CounterLinearizable(counting), &record(samples.clone())).passed
        };
        assert_eq!(from(Start::At(0)), Some(false));
        assert_eq!(from(Start::At(41)), Some(true));
        assert_eq!(from(Start::At(42)), Some(false));
        assert_eq!(from(Start::FirstRead), Some(true));
    }

    #[test]
    fn inconclusive_without_acknowledged_increments_or_initial_value() {
        assert_eq!(run_check(vec![]).passed, None);
        assert_eq!(run_check(vec![fetch(0, 0), lost(1)]).passed, None);
        let counting = Counting { from: Start::FirstRead, ..Counting::default() };
        assert_eq!(
            evaluate(&CounterLinearizable(counting), &record(vec![increment(0, 1)])).passed,
            None
        );
    }

    #[test]
    fn acknowledged_increment_must_be_counted_even_if_response_has_no_value() {
        let without = |at_s| RequestRecord { value: None, ..increment(at_s, 0) };
        let good = run_check(vec![increment(0, 1), without(1), increment(2, 3)]);
        assert_eq!(good.passed, Some(true));
        let bad = run_check(vec![increment(0, 1), without(1), increment(2, 2)]);
        let detail = "a request from `increments` sent at 1.000 s returned no value, and is not counted: \
                      a request from `increments` sent at 2.000 s returned 2";
        assert_eq!((bad.passed, bad.detail.as_str()), (Some(false), detail));
        assert_eq!(bad.blames, [1, 2]);
    }
}

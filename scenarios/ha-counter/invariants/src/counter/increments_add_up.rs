//! Checks that the final count equals the initial value, plus one per acknowledged increment, plus
//! at most one per indeterminate increment.
//!
//! The check uses the last quiescent read, one that overlaps no increment. Indeterminate increments
//! may still take effect after it; the upper bound includes them either way.
//!
//! Out of scope: the values that increments return, which `counter/linearizable` checks.
//!
//! Source: the counter reference system, whose original version loses 4 to 10 of 100 increments
//! although each returned 200.

use squall_check::prelude::*;

use crate::Counting;
use crate::counter::history::CounterHistory;

/// The last quiescent read counts every acknowledged increment, plus at most the indeterminate
/// ones.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
pub struct CounterIncrementsAddUp(pub Counting);

impl InvariantCheck for CounterIncrementsAddUp {
    const NAME: &str = "counter/increments-add-up";

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        let history = CounterHistory::from_record(run, &self.0)?;
        let spans = requests::client_requests(run, &self.0.increments)
            .map(|one| (one.sent_us, one.ended_us()));
        let spans: Vec<(u64, u64)> = spans.collect();
        let is_quiet = |read: &RequestRecord| {
            let mut spans = spans.iter();
            spans.all(|(from_us, to_us)| *to_us < read.sent_us || read.ended_us() < *from_us)
        };
        let reads = history.operations.iter().filter(|one| one.is_read).rev();
        let mut reads = reads.map(|one| (one.index, &run.requests[one.index]));
        let quiet = reads.find(|(_, read)| is_quiet(read));
        let Some((place, read, value)) = quiet.and_then(|(at, read)| Some((at, read, read.value?)))
        else {
            let reads = &self.0.reads;
            return Err(format!(
                "no read by {reads} returned a value while no increment was in flight, so the \
                 counter's total cannot be checked"
            ));
        };
        let (acknowledged, unknown) = history.increments(read.ended_us());
        let counted = value.saturating_sub(history.from);
        let lost = acknowledged.saturating_sub(counted).max(0);
        let invented = counted.saturating_sub(acknowledged + unknown).max(0);
        let at = seconds(read.sent_us);
        let seen = format!(
            "{counted} counted at {at}, {acknowledged} acknowledged, {unknown} indeterminate"
        );
        let later = history.increments(u64::MAX).0 - acknowledged;
        let result = if lost > 0 {
            InvariantResult::fail(format!("{lost} lost: {seen}")).blame([place])
        } else if invented > 0 {
            InvariantResult::fail(format!("{invented} unexplained: {seen}")).blame([place])
        } else if later > 0 && requests::has_fault_after(run, read.sent_us) {
            InvariantResult::inconclusive(format!(
                "{seen}; {later} more after that, which no quiescent read covers"
            ))
        } else {
            InvariantResult::new((acknowledged + unknown > 0).then_some(true), seen)
        };
        Ok(result.metric("counted", counted).metric("lost", lost))
    }

    fn bind(&mut self, needs: &mut InvariantRequirements<'_>) {
        self.0.bind(needs);
    }
}

#[cfg(test)]
mod tests {
    use squall_record::RequestRecord;

    use super::*;
    use crate::counter::fixtures::{evaluate, fails, fetch, increment, record};

    fn run_check(samples: Vec<RequestRecord>) -> InvariantResult {
        evaluate(&CounterIncrementsAddUp::default(), &record(samples))
    }

    fn lost(at_s: u64) -> RequestRecord {
        RequestRecord { client: "increments".into(), ..fails(at_s) }
    }

    #[test]
    fn count_must_include_acknowledged_increments() {
        let counts =
            |value| run_check(vec![increment(0, 1), increment(1, 2), lost(2), fetch(3, value)]);
        assert_eq!(counts(2).passed, Some(true));
        assert_eq!(counts(3).passed, Some(true));
        let few = counts(1);
        let detail = "1 lost: 1 counted at 3.000 s, 2 acknowledged, 1 indeterminate";
        assert_eq!((few.passed, few.detail.as_str()), (Some(false), detail));
        assert_eq!((few.metrics["lost"], few.blames), (1, vec![3]));
        let many = counts(4);
        assert_eq!(many.passed, Some(false));
        assert!(many.detail.starts_with("1 unexplained"), "{}", many.detail);
    }

    #[test]
    fn reads_concurrent_with_an_increment_are_not_checked() {
        let mut slow = increment(0, 1);
        slow.latency_us = 5_000_000;
        let during = run_check(vec![slow.clone(), fetch(2, 1)]);
        assert_eq!(during.passed, None);
        let after = run_check(vec![slow, fetch(2, 1), fetch(6, 0), increment(7, 1)]);
        assert_eq!(after.passed, Some(false));
    }

    #[test]
    fn inconclusive_without_increments() {
        assert_eq!(run_check(vec![fetch(0, 0)]).passed, None);
        assert_eq!(run_check(vec![]).passed, None);
    }
}

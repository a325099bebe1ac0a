//! Checks that every request succeeds from a given time after the last fault or heal.
//!
//! This is the liveness half of a fault test: inject faults, heal them, then require recovery
//! within a bound. If a fault lasts until the end of the scenario, the bound starts at its injection,
//! so the system must tolerate it.
//!
//! Source: the restore steps of the reference systems (`docker-compose restart backend1`), each
//! followed by the claim that traffic returns.

use squall_record::Name;

use crate::prelude::*;

/// From `within` after the last fault or heal, every request succeeds.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Recovers {
    /// Time allowed for recovery after the last fault or heal. Default: 10s.
    pub within: Time,
}

impl Default for Recovers {
    fn default() -> Self {
        Self { within: Time(Duration::from_secs(10)) }
    }
}

impl InvariantCheck for Recovers {
    const NAME: &str = "recovers";

    fn recovery_time(&self) -> Option<Time> {
        Some(self.within)
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        requests::check_recovery(run, self.within, |from_us| Ok(check_from(run, from_us)))
    }
}

fn check_from(run: &CheckedRun<'_>, from_us: u64) -> InvariantResult {
    let later = run.requests.iter().filter(|one| one.sent_us >= from_us && !run.is_ignored(one));
    let from = seconds(from_us);
    let result = requests::check_requests(later, |one| !one.is_ok(), "successful");
    let passed = result.passed;
    match stuck(run, from_us).filter(|one| !run.is_ignored(one)) {
        Some(stuck) if passed != Some(false) => InvariantResult::fail(format!(
            "{} sent nothing after {from}: it was still blocked on a request sent at {}, which ended with {}",
            stuck.client,
            seconds(stuck.sent_us),
            stuck.outcome
        )).first_violation(stuck),
        _ if passed.is_none() => InvariantResult::inconclusive(format!(
            "no request was sent after {from}; lengthen the last phase, or reduce `within`"
        )),
        _ => InvariantResult { detail: format!("from {from} on: {}", result.detail), ..result },
    }
}

/// Returns a client's last request if it was sent before `from_us` and failed after it.
fn stuck(record: &RunRecord, from_us: u64) -> Option<&RequestRecord> {
    let in_order = record.requests.iter();
    let last: BTreeMap<&Name, &RequestRecord> = in_order.map(|one| (&one.client, one)).collect();
    last.into_values().find(|one| one.sent_us < from_us && one.ended_us() > from_us && !one.is_ok())
}

#[cfg(test)]
mod tests {
    use squall_record::{Event, TimedEvent};

    use super::*;
    use crate::fixtures::{evaluate, fails, fault, ok, record, repair};

    const WITHIN: Duration = Duration::from_secs(2);

    #[test]
    fn failures_before_the_deadline_are_ignored() {
        let mut record = record(vec![ok(0), fails(10), fails(21), ok(22), ok(23)]);
        record.events = vec![fault(10), repair(20)];
        let InvariantResult { passed, detail, .. } =
            evaluate(&Recovers { within: WITHIN.into() }, &record);
        assert_eq!(passed, Some(true));
        assert_eq!(detail, "from 22.000 s on: 2 of 2 successful");
    }

    #[test]
    fn fails_on_failure_after_the_deadline() {
        let mut record = record(vec![ok(0), ok(22), fails(23)]);
        record.events = vec![fault(10), repair(20)];
        let result = evaluate(&Recovers { within: WITHIN.into() }, &record);
        assert_eq!(
            (result.passed, result.first.map(|it| it.sent_us)),
            (Some(false), Some(23_000_000))
        );
    }

    #[test]
    fn fails_when_a_client_is_still_blocked() {
        let hangs = RequestRecord { client: "other".into(), latency_us: 90_000_000, ..fails(11) };
        let mut record = record(vec![ok(0), hangs, ok(22), ok(23)]);
        record.events = vec![fault(10), repair(20)];
        let within = WITHIN.into();
        let result = evaluate(&Recovers { within }, &record);
        assert_eq!(result.passed, Some(false));
        let detail =
            "other sent nothing after 22.000 s: it was still blocked on a request sent at 11.000 s";
        assert!(result.detail.starts_with(detail), "{}", result.detail);
    }

    #[test]
    fn recovery_that_may_depend_on_a_command_is_inconclusive() {
        let mut record = record(vec![ok(0), fails(5), ok(30)]);
        let command = TimedEvent { event: Event::Ran("pg_isready".to_owned()), ..repair(20) };
        record.events = vec![repair(1), command];
        assert_eq!(evaluate(&Recovers { within: WITHIN.into() }, &record).passed, None);
        record.requests.push(fails(31));
        assert_eq!(evaluate(&Recovers { within: WITHIN.into() }, &record).passed, Some(false));
    }

    #[test]
    fn inconclusive_when_run_ends_before_the_deadline() {
        let mut record = record(vec![ok(0), ok(21)]);
        record.events = vec![repair(20)];
        assert_eq!(
            evaluate(&Recovers { within: WITHIN.into() }, &record),
            InvariantResult::inconclusive(
                "no request was sent after 22.000 s; lengthen the last phase, or reduce `within`"
            )
        );
    }

    #[test]
    fn recovery_deadline_counts_from_the_start_of_a_run_without_faults() {
        assert_eq!(
            evaluate(&Recovers { within: WITHIN.into() }, &record(vec![fails(0), ok(3)])).passed,
            Some(true)
        );
    }
}

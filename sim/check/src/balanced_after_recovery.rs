//! Checks that, from a given time after the last fault or heal, every backend that ever served
//! requests does so again, with a roughly equal share.
//!
//! Source: the original version of a reference system never sends traffic to a backend that returns
//! with a new address, because its proxy resolves the name only once. The success rate alone does
//! not reveal this.

use std::collections::BTreeSet;

use squall_units::Share;

use crate::prelude::*;

/// From `within` after the last fault or heal, all backends serve a roughly equal share of the
/// requests.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct BalancedAfterRecovery {
    /// Time allowed for recovery after the last fault or heal. Default: 10s.
    pub within: Time,
    /// Maximum deviation of a backend's share from an equal share, in percentage points. Default:
    /// 10%.
    pub tolerance: Share,
}

impl Default for BalancedAfterRecovery {
    fn default() -> Self {
        Self { within: Time(Duration::from_secs(10)), tolerance: Share(0.1) }
    }
}

impl InvariantCheck for BalancedAfterRecovery {
    const NAME: &str = "balanced-after-recovery";

    fn recovery_time(&self) -> Option<Time> {
        Some(self.within)
    }

    fn check(&self, run: &CheckedRun<'_>) -> Result<InvariantResult, String> {
        requests::check_recovery(run, self.within, |from_us| self.check_from(run, from_us))
    }
}

impl BalancedAfterRecovery {
    fn check_from(&self, run: &RunRecord, from_us: u64) -> Result<InvariantResult, String> {
        let after = run.requests.iter().filter(|one| one.sent_us >= from_us);
        let from = seconds(from_us);
        let mut counts: BTreeMap<&str, u64> = expected(run);
        for name in served(after) {
            *counts.entry(name).or_default() += 1;
        }
        let total: u64 = counts.values().sum();
        if total == 0 {
            return Err(format!(
                "no response after {from} identifies its backend, so the load distribution cannot be checked"
            ));
        }
        if let [only] = counts.keys().collect::<Vec<_>>()[..] {
            return Err(format!(
                "{only} is the only backend that ever responded, so the load distribution cannot be checked"
            ));
        }
        let equal_share = 1.0 / counts.len() as f64;
        let shares = counts.iter();
        let shares = shares.map(|(name, count)| (name, *count as f64 / total as f64));
        let is_balanced = |share: f64| (share - equal_share).abs() <= self.tolerance.0;
        let passed = shares.clone().all(|(_, share)| is_balanced(share));
        let shares = shares.map(|(name, share)| format!("{name} {:.1}%", 100.0 * share));
        let shares = shares.collect::<Vec<_>>().join(", ");
        Ok(InvariantResult::new(Some(passed), format!("from {from} on: {shares}")))
    }
}

/// Returns the backends that should get traffic: all that ever served a response and still exist,
/// plus the other pods of their workloads.
fn expected(record: &RunRecord) -> BTreeMap<&str, u64> {
    let mut pods: BTreeMap<&str, &str> = BTreeMap::new();
    let mut deleted = BTreeSet::new();
    for change in &record.changes {
        match &change.state {
            State::Pod(pod) => {
                deleted.remove(pod.name.as_str());
                pods.insert(pod.name.as_str(), pod.workload.as_str());
            }
            State::PodGone { name } => {
                deleted.insert(name.as_str());
            }
            State::Endpoints { .. } => {}
        }
    }
    let mut all: BTreeSet<&str> = served(&record.requests).collect();
    let workloads: BTreeSet<&str> = all.iter().filter_map(|name| pods.get(name).copied()).collect();
    let siblings = pods.iter().filter(|(_, workload)| workloads.contains(*workload));
    all.extend(siblings.map(|(name, _)| *name));
    all.difference(&deleted).map(|name| (*name, 0)).collect()
}

fn served<'a>(
    requests: impl IntoIterator<Item = &'a RequestRecord>,
) -> impl Iterator<Item = &'a str> {
    let ok = requests.into_iter().filter(|request| request.is_ok());
    ok.filter_map(|request| Some(request.backend.as_ref()?.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{by, evaluate, ok, record, repair};

    const EVEN: BalancedAfterRecovery =
        BalancedAfterRecovery { within: Time(Duration::ZERO), tolerance: Share(0.1) };

    fn run(backends: &[(u64, &str)]) -> RunRecord {
        let mut record =
            record(backends.iter().map(|(at_s, backend)| by(*at_s, backend)).collect());
        record.events = vec![repair(10)];
        record
    }

    #[test]
    fn passes_when_backends_serve_equal_shares_of_the_requests() {
        let record = run(&[(0, "a"), (1, "b"), (11, "a"), (12, "b"), (13, "a"), (14, "b")]);
        let InvariantResult { passed, detail, .. } = evaluate(&EVEN, &record);
        assert_eq!(passed, Some(true));
        assert_eq!(detail, "from 10.000 s on: a 50.0%, b 50.0%");
    }

    #[test]
    fn fails_when_a_backend_never_serves_again() {
        let record = run(&[(0, "a"), (1, "b"), (11, "a"), (12, "a")]);
        assert_eq!(
            evaluate(&EVEN, &record),
            InvariantResult::fail("from 10.000 s on: a 100.0%, b 0.0%")
        );
    }

    #[test]
    fn fails_when_a_pod_gets_no_requests() {
        let mut record = run(&[(0, "web-a"), (1, "web-b"), (11, "web-a"), (12, "web-b")]);
        record.changes =
            ["web-a", "web-b", "web-c"].map(|pod| crate::fixtures::pod_of(pod, "web")).into();
        let result = evaluate(&EVEN, &record);
        assert_eq!(result.passed, Some(false), "{}", result.detail);
        // A deleted pod needs no traffic, and the remaining pods are balanced.
        let deleted =
            squall_record::StateChange { at_us: 5, state: State::PodGone { name: "web-c".into() } };
        record.changes.push(deleted);
        assert_eq!(evaluate(&EVEN, &record).passed, Some(true));
    }

    #[test]
    fn inconclusive_with_a_single_backend() {
        assert_eq!(evaluate(&EVEN, &run(&[(0, "a"), (11, "a")])).passed, None);
    }

    #[test]
    fn inconclusive_when_responses_name_no_backend() {
        assert_eq!(evaluate(&EVEN, &record(vec![ok(0)])).passed, None);
    }
}

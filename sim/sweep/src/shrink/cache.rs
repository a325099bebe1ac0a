//! Finds the result of a candidate that would repeat an earlier run of the same search.
//!
//! Runs are keyed by what reaches the system. Scenarios have the same run if they differ only in
//! preemptions that it does not reach, and in checks that cause no final reads. Shrinking never
//! changes the parameters of a check, so the name identifies it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use squall_record::{FailedCheck, RunRecord};
use squall_scenario::Scenario;
use squall_scenario::file::write::write;

use super::RunResult;

/// The results of the completed runs, by [`key`].
#[derive(Default)]
pub(super) struct RunCache(BTreeMap<String, Vec<(Scenario, RunResult)>>);

/// The facts about a run that determine which other scenarios have its result.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct RunFacts {
    /// The number of preemption points that the run reached.
    preemption_points: usize,
    /// Whether removing a check leaves the results of the others unchanged. A failed check can move
    /// requests to a later phase, or make a rejected syscall count as unsupported behaviour.
    are_checks_independent: bool,
}

impl RunCache {
    pub(super) fn insert(&mut self, scenario: &Scenario, result: &RunResult) {
        self.0.entry(key(scenario)).or_default().push((scenario.clone(), result.clone()));
    }

    /// Returns the result that a run of `scenario` would have, if it is known.
    pub(super) fn get(&self, scenario: &Scenario) -> Option<RunResult> {
        let wanted = checks(scenario);
        self.0.get(&key(scenario))?.iter().find_map(|(earlier, result)| {
            let RunFacts { preemption_points, are_checks_independent } = result.facts?;
            let known = checks(earlier);
            let has_checks =
                wanted == known || (are_checks_independent && wanted.is_subset(&known));
            let is_same_run =
                preemptions(scenario, preemption_points) == preemptions(earlier, preemption_points);
            (has_checks && is_same_run).then(|| {
                let mut result = result.clone();
                result.failures.retain(|it| {
                    let check = &it.signature.check;
                    wanted.contains(check) || !known.contains(check)
                });
                result
            })
        })
    }
}

impl RunFacts {
    pub(super) fn new(record: &RunRecord) -> Self {
        let summary = &record.summary;
        Self {
            preemption_points: record.preemptions.len(),
            are_checks_independent: summary.unsupported.is_empty()
                && summary.phases.iter().all(|phase| phase.moved.is_empty()),
        }
    }
}

/// Serializes a scenario without its preemptions, and without the checks that only read the record.
fn key(scenario: &Scenario) -> String {
    let mut scenario = scenario.clone();
    scenario.antithesis.sdk = Some(scenario.provides_sdk());
    scenario.system.preemptions = None;
    scenario.invariants.retain(|invariant| invariant.final_reads().is_some());
    scenario.phases.iter_mut().for_each(|phase| phase.expect.clear());
    write(&scenario, "")
}

/// Returns the invariants and expectations of a scenario.
fn checks(scenario: &Scenario) -> BTreeSet<FailedCheck> {
    let invariants = scenario.invariants.iter().map(|one| (one.name().to_owned(), None));
    let expectations = scenario.phases.iter().flat_map(|phase| {
        phase.expect.iter().map(|one| (one.quantity.name(), Some(phase.name.value.clone())))
    });
    invariants.chain(expectations).map(|(what, phase)| FailedCheck { what, phase }).collect()
}

/// Returns the effect of `system.preemptions` on a run that reaches `points` preemption points: the
/// listed ones among them, and whether the list ends there, which stops the search for more. Returns
/// `None` if all points are applied. Unlike listed ones, those are not logged.
fn preemptions(scenario: &Scenario, points: usize) -> Option<(BTreeSet<u32>, bool)> {
    let Some(listed) = &scenario.system.preemptions else {
        return (points == 0).then(|| (BTreeSet::new(), false));
    };
    let (reached, later): (BTreeSet<u32>, BTreeSet<u32>) =
        listed.iter().copied().partition(|number| *number as usize <= points);
    Some((reached, later.is_empty()))
}

#[cfg(test)]
mod tests {
    use squall_record::Verdict;

    use super::*;

    const SCENARIO: &str = "
scenario: x
system: {compose: c.yml}
clients:
  - {name: load, get: 'http://x/', rate: 1/s, operation: {f: read, value: $.n}}
  - {name: writer, post: 'http://x/', rate: 1/s, operation: {f: add, value: 1}}
phases: [{phase: a, for: 9s, expect: {success: 100%}}]
invariants: [no-failed-request, counter]
";

    fn scenario(change: impl FnOnce(&mut Scenario)) -> Scenario {
        let mut scenario = Scenario::read("x.yaml".into(), SCENARIO).unwrap();
        change(&mut scenario);
        scenario
    }

    /// Returns a cache with a run in which every check failed.
    fn cache(scenario: &Scenario, points: usize, are_checks_independent: bool) -> RunCache {
        let result = RunResult {
            failures: checks(scenario).into_iter().map(Into::into).collect(),
            facts: Some(RunFacts { preemption_points: points, are_checks_independent }),
            ..RunResult::new(Verdict::Failed)
        };
        let mut cache = RunCache::default();
        cache.insert(scenario, &result);
        cache
    }

    #[test]
    fn preemptions_that_a_run_does_not_reach_do_not_need_another_run() {
        let with = |listed: Option<&[u32]>| {
            scenario(|it| it.system.preemptions = listed.map(<[u32]>::to_vec))
        };
        let is_known = |earlier, points, candidate| {
            cache(&with(earlier), points, true).get(&with(candidate)).is_some()
        };
        assert!(is_known(Some(&[1, 3, 500]), 4, Some(&[1, 3, 5])));
        assert!(is_known(None, 0, Some(&[7])));
        assert!(!is_known(Some(&[1, 3, 500]), 4, Some(&[1, 4, 500])));
        assert!(!is_known(Some(&[1, 3, 500]), 4, Some(&[1, 3])));
        // This run stopped at the end of its list, so later points may exist.
        assert!(!is_known(Some(&[1]), 1, Some(&[1, 2])));
        assert!(!is_known(None, 1, Some(&[1, 2])));
    }

    #[test]
    fn removing_checks_needs_another_run_only_if_they_affect_the_result() {
        let all = scenario(|_| {});
        let fewer = scenario(|it| {
            it.phases[0].expect.clear();
            it.invariants.remove(0);
        });
        let failures = cache(&all, 0, true).get(&fewer).unwrap().failures;
        assert_eq!(Vec::from_iter(failures.iter().map(|it| it.signature.to_string())), ["counter"]);
        assert!(cache(&all, 0, false).get(&fewer).is_none());
        assert!(cache(&fewer, 0, true).get(&all).is_none());
        let without_final_reads = scenario(|it| it.invariants.truncate(1));
        assert!(cache(&all, 0, true).get(&without_final_reads).is_none());
        assert!(cache(&all, 0, true).get(&scenario(|it| it.seed = Some(2))).is_none());
    }
}

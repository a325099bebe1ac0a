//! Decides whether a failure is a saved finding.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_record::{Signature, Summary};
use squall_scenario::file::SavedFinding;
use squall_scenario::{Scenario, ScenarioPlan};

use crate::{FaultTarget, faults};

/// The identity of a finding: how a check fails, and after which faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingId {
    pub signature: Signature,
    pub faults: BTreeSet<FaultTarget>,
}

/// A scenario file that has the key `finding`.
#[derive(Clone, Debug)]
pub struct FindingFile {
    pub path: PathBuf,
    pub scenario: Scenario,
    /// The value of the key.
    pub saved: SavedFinding,
    pub id: FindingId,
}

impl FindingId {
    /// Returns the identity of the default failure of a run, if it has one.
    pub fn of_run(plan: &ScenarioPlan, summary: &Summary) -> Option<Self> {
        let signature = Signature::all(summary).into_iter().next()?;
        let faults = match summary.experiments.last() {
            Some(last) => faults::of_experiment(&plan.scenario, &last.name, plan),
            None => faults::of_failure(plan, summary),
        };
        Some(Self { signature, faults })
    }

    /// Returns true if the signatures match, and a fault of each has the same service. Such failures are
    /// reported once.
    pub fn is_similar(&self, other: &Self) -> bool {
        let [own, others] = [self, other]
            .map(|id| BTreeSet::from_iter(id.faults.iter().flat_map(|fault| &fault.services)));
        self.signature.matches(&other.signature) && (own.is_empty() || !own.is_disjoint(&others))
    }
}

impl FindingFile {
    /// Returns `None` if `scenario` is not a finding. `source` is the plan in which it was found.
    pub fn new(path: PathBuf, scenario: Scenario, source: &ScenarioPlan) -> Option<Self> {
        let saved = scenario.finding.clone()?;
        // The earlier experiments only lead to the one that failed.
        let faults = match scenario.experiments().last() {
            Some(last) => faults::of_experiment(&scenario, last, source),
            None => faults::of(&scenario, source),
        };
        // The project may have gained a secret since the file was saved.
        let signature = Signature::parse(&source.secrets.masked(&saved.signature.to_string()));
        Some(Self { path, scenario, saved, id: FindingId { signature, faults } })
    }

    /// Returns true if a failure of `source` has the signature and the faults of this finding.
    pub fn is(&self, failure: &FindingId, source: &ScenarioPlan) -> bool {
        let has_kind = |own: &FaultTarget| failure.faults.iter().any(|it| it.kind == own.kind);
        // Another experiment can have replaced that of the file, such as the same one of an identical service.
        let is_replaced = source.scenario.check_experiments(&self.scenario.experiments()).is_err()
            && !self.id.faults.is_empty()
            && self.id.faults.iter().all(has_kind);
        self.id.signature.matches(&failure.signature)
            && (self.id.faults == failure.faults || is_replaced)
    }

    /// Returns the experiments of the file, unless it has none or `source` lacks one.
    pub fn experiments(&self, source: &ScenarioPlan) -> Option<Vec<String>> {
        let names = self.scenario.experiments();
        (source.scenario.check_experiments(&names).is_ok() && !names.is_empty()).then_some(names)
    }

    /// Returns the scenario of the file, for a run with the current settings and credentials of `source`.
    pub fn current_scenario(&self, source: &ScenarioPlan) -> Scenario {
        let mut scenario = self.scenario.clone();
        scenario.supplied = source.credentials();
        // A fix may have changed these settings since the file copied them.
        scenario.system.environment.clone_from(&source.scenario.system.environment);
        scenario.system.images.clone_from(&source.scenario.system.images);
        scenario
    }

    /// Returns true if an experiment of `source` has the faults of this finding.
    pub fn may_occur_in(&self, experiment: &str, source: &ScenarioPlan) -> bool {
        let faults = faults::of_experiment(&source.scenario, experiment, source);
        self.id.faults.is_subset(&faults) && self.id.faults.is_empty() == faults.is_empty()
    }
}

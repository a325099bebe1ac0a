//! A scenario of a sweep.

use std::path::Path;
use std::time::Duration;

use squall_record::calls::CallFault;
use squall_record::sweep::{FailureAllowance, SweepOutcome, label};
use squall_record::untrusted::printable;
use squall_record::{Fault, FaultClass, ReplacedContainers, Selection};
use squall_testbed::Testbed;
use squall_testbed::child::ChildOutcome;
use squall_testbed::fingerprint::Fingerprint;

use crate::{ChildRunResult, outcome};

/// An opened scenario, with the file and the options that select it.
#[derive(Clone)]
pub struct SweepScenario {
    /// The path as the user gave it.
    pub file: String,
    pub selection: Selection,
    pub testbed: Testbed,
    /// Empty if no output of the sweep includes it.
    pub fingerprint: Fingerprint,
}

impl SweepScenario {
    /// Creates a scenario without a fingerprint.
    pub fn new(file: &Path, selection: &Selection, testbed: Testbed) -> Self {
        let file = file.display().to_string();
        let mut selection = selection.clone();
        testbed.base().secrets.mask(&mut selection);
        Self { file, selection, testbed, fingerprint: Fingerprint::new() }
    }

    /// Returns this scenario as the source of findings.
    pub fn source(&self) -> squall_finding::Source<'_> {
        self.testbed.source(Path::new(&self.file), &self.selection)
    }

    /// See [`label`].
    pub fn label(&self) -> String {
        label(&self.file, self.selection.variant.as_deref())
    }

    /// Returns this scenario with one fault at a call in place of its own faults.
    #[must_use]
    pub fn with_call_fault(&self, fault: CallFault) -> Self {
        Self {
            file: self.file.clone(),
            selection: Selection { call_fault: Some(fault.clone()), ..self.selection.clone() },
            testbed: self.testbed.with_call_fault(fault),
            fingerprint: self.fingerprint.clone(),
        }
    }

    /// Returns this scenario with only these experiments.
    #[must_use]
    pub fn with_experiments(&self, experiments: Vec<String>) -> Self {
        let testbed = self.testbed.with_experiments(experiments.clone());
        Self {
            testbed,
            selection: Selection { experiments, ..self.selection.clone() },
            ..self.clone()
        }
    }

    /// Returns a scenario for each experiment that has an accepted finding, and one for the others. An
    /// accepted failure would otherwise end each run before the later experiments.
    pub fn split_at_accepted(self) -> Vec<Self> {
        let accepted = self.testbed.findings().iter().filter(|it| it.saved.accepted.is_some());
        let plan = self.testbed.base();
        let is_accepted = |name: &String| accepted.clone().any(|it| it.may_occur_in(name, plan));
        let (alone, others): (Vec<_>, Vec<_>) =
            plan.scenario.experiments().into_iter().partition(is_accepted);
        if alone.is_empty() || !self.selection.experiments.is_empty() {
            return vec![self];
        }

        let parts = [&others[..]].into_iter().chain(alone.chunks(1)).filter(|it| !it.is_empty());
        parts.map(|names| self.with_experiments(names.to_vec())).collect()
    }

    /// Returns true if the runs have fault steps, written or generated.
    pub fn schedules_faults(&self) -> bool {
        let mut actions = self.testbed.base().scenario.steps().map(|step| &step.action);
        let is_change = |fault: &Fault| fault.class() != FaultClass::Repair;
        self.selection.explore
            || self.selection.call_fault.is_some()
            || actions.any(|action| action.is_fault() || action.fault().is_some_and(is_change))
    }

    /// Returns true if `outcome` is that of one of this scenario's runs.
    pub fn has_run(&self, outcome: &SweepOutcome) -> bool {
        self.file == outcome.file && self.selection == outcome.selection
    }

    /// Returns the masked outcome of a run, from its child's result and its real duration.
    pub fn outcome(
        &self,
        seed: u64,
        ended: &ChildOutcome<ChildRunResult>,
        wall: Duration,
    ) -> SweepOutcome {
        let plan = self.testbed.base();
        let allowed = plan.scenario.allow_failure.as_ref().filter(|allowed| match ended {
            ChildOutcome::Value(ChildRunResult::Completed(summary)) => allowed.explains(summary),
            _ => false,
        });
        let mut outcome = SweepOutcome {
            selection: self.selection.clone(),
            containers: ReplacedContainers::new(&plan.outline.containers),
            allow_failure: allowed
                .map(|it| FailureAllowance { rate: it.rate.0, reason: it.reason.clone() }),
            ..outcome(&printable(&plan.scenario.name), &self.file, seed, ended, wall)
        };
        // A child that crashed reports its raw output.
        outcome.findings.iter_mut().for_each(|finding| plan.secrets.mask(&mut finding.text));
        outcome
    }
}

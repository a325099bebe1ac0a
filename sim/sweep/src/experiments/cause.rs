//! Identifies the cause of a failed experiment without tracing it.

use std::collections::BTreeSet;

use squall_record::{Fault, Pods, RunRecord, Signature};

/// Failures with equal causes are reproduced and reported once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FailureCause {
    pub(super) signature: Option<Signature>,
    /// The targets of the last experiment, each with whether its container was replaced. Empty if the
    /// signature names the failing service.
    targets: BTreeSet<(String, bool)>,
}

impl FailureCause {
    pub(super) fn new(record: &RunRecord) -> Self {
        let signature = Signature::all(&record.summary).into_iter().next();
        let check = signature.as_ref().and_then(|it| it.invariant(&record.summary));
        let names_service = check.is_some_and(|it| it.anomalies.is_empty() && it.blames.is_empty());
        let from_us = record.summary.experiments.last().map_or(0, |it| it.from_us);
        let faults = record
            .events
            .iter()
            .filter(|it| it.is_fault() && it.at_us >= from_us && !names_service);
        let pods = Pods::new(&record.changes);
        let targets = faults.flat_map(|step| {
            let is_replaced = step.event.fault().is_some_and(Fault::replaces_container);
            let names = step
                .targets
                .iter()
                .chain(&step.peers)
                .map(|it| pods.service(it.as_str()).to_owned());
            Vec::from_iter(names.map(|name| (name, is_replaced)))
        });
        Self { signature, targets: targets.collect() }
    }

    /// Returns true if a run has this failure, whatever its faults were.
    pub(super) fn is_in(&self, record: &RunRecord) -> bool {
        let all = Signature::all(&record.summary);
        self.signature.as_ref().is_some_and(|own| all.first().is_some_and(|it| it.matches(own)))
    }
}

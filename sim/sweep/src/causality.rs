//! The runs of a causality analysis, and the results that their child processes return.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_inspect::InspectionRequest;
use squall_record::causality::RunEvent;
use squall_record::{Branch, Signature, Summary};
use squall_testbed::{PlannedRun, Testbed};

/// The run whose failure is analyzed.
#[derive(Serialize, Deserialize)]
pub struct OriginalRun {
    pub summary: Summary,
    pub events: Vec<RunEvent>,
}

impl OriginalRun {
    /// Simulates a run. The error is a message for the user.
    pub fn simulate(run: &PlannedRun) -> Result<Self, String> {
        let request = InspectionRequest::default();
        let inspection = run.inspect(request, Arc::new(())).map_err(|error| error.to_string())?;
        let events = inspection.events();
        Ok(Self { summary: inspection.record.summary, events })
    }
}

/// Simulates a branch of a seed, and returns whether it has `failure`. Returns `None` after a simulator
/// error or unsupported behaviour, because such a run has no signatures even if it fails.
pub fn branch_fails(
    testbed: &Testbed,
    seed: u64,
    branch: Branch,
    failure: &Signature,
) -> Option<bool> {
    let summary = testbed.plan_branch(Some(seed), Some(branch)).ok()?.simulate().ok()?.summary;
    let fails = Signature::all(&summary).iter().any(|it| it.matches(failure));
    summary.unsupported.is_empty().then_some(fails)
}

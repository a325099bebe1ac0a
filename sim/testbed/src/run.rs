//! Simulates the run of one seed.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_inspect::{Inspection, InspectionRequest};
use squall_platform_simulated::{self as simulated, ShellSession};
use squall_record::{RequestTrace, RunRecord, ValueTrace};
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::ScenarioPlan;
use squall_service::exec;

/// The plan of one seed, with its generated commands and faults.
///
/// A simulation runs in the calling process. Libraries may send process-wide counters, so only the
/// first run in a process is certain to be reproducible.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PlannedRun {
    pub plan: ScenarioPlan,
    pub seed: u64,
}

impl PlannedRun {
    /// Simulates the run, and returns its complete record with secrets masked.
    pub fn simulate(&self) -> Result<RunRecord, RunError> {
        self.simulate_with(&self.options(), Arc::new(()), None)
    }

    /// Like [`Self::simulate`], with further outputs and an optional shell on one of the hosts.
    pub fn simulate_with(
        &self,
        options: &RunOptions,
        progress: Arc<dyn ProgressListener>,
        shell: Option<ShellSession>,
    ) -> Result<RunRecord, RunError> {
        Ok(self.finish(simulated::run_unmasked(&self.plan, exec, options, progress, shell)?))
    }

    /// Like [`Self::simulate`], with further checks. `check` receives the record before secrets are
    /// masked, and returns it with its results.
    pub fn simulate_and_check(
        &self,
        check: impl FnOnce(RunRecord) -> RunRecord,
    ) -> Result<RunRecord, RunError> {
        let record =
            simulated::run_unmasked(&self.plan, exec, &self.options(), Arc::new(()), None)?;
        Ok(self.finish(check(record)))
    }

    /// Like [`Self::simulate`], with observations that do not change the run. The record and the
    /// stacks are masked.
    pub fn inspect(
        &self,
        request: InspectionRequest,
        progress: Arc<dyn ProgressListener>,
    ) -> Result<Inspection, RunError> {
        let mut inspection =
            squall_inspect::inspect(&self.plan, exec, &self.options(), progress, request)?;
        inspection.record = self.finish(inspection.record);
        if let Some(guests) = &mut inspection.guests {
            self.plan.secrets.mask(&mut guests.stacks);
        }
        Ok(inspection)
    }

    /// Returns the default options with this run's seed.
    pub fn options(&self) -> RunOptions {
        RunOptions { seed: self.seed, ..RunOptions::default() }
    }

    /// Repeats the run to trace the requests with these indices in its `record`.
    pub fn trace_requests(
        &self,
        record: &RunRecord,
        requests: impl IntoIterator<Item = usize>,
    ) -> Result<BTreeMap<usize, RequestTrace>, RunError> {
        squall_inspect::trace_requests(&self.plan, exec, record, requests)
    }

    /// Repeats the run to trace the lost and duplicated values in its `record`, if there are any.
    pub fn trace_values(&self, record: &RunRecord) -> Result<Vec<ValueTrace>, RunError> {
        squall_inspect::trace_values(&self.plan, exec, record)
    }

    fn finish(&self, mut record: RunRecord) -> RunRecord {
        self.plan.secrets.mask(&mut record);
        self.plan.add_unmet_commands(&mut record.summary);
        record
    }
}

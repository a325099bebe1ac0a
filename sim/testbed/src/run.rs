//! Executes the run of one seed on any platform, and adds its verdict.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_check::verdict::{self, Control, ControlResult};
use squall_explore::BASELINE_SEED;
use squall_finding::{Acceptance, FindingFile, accepted_failures};
#[cfg(feature = "inspect")]
use squall_inspect::{Inspection, InspectionRequest};
use squall_platform_simulated::{self as simulated, ShellSession};
use squall_record::{Experiment, RequestTrace, RunRecord, Summary, Verdict};
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::ScenarioPlan;
use squall_service::exec;

use crate::controls::ControlCache;
use crate::platform::{PlatformError, RealPlatform};

/// The plan of one seed, with its generated commands and faults.
///
/// A simulation runs in the calling process. Libraries may send process-wide counters, so only the
/// first run in a process is certain to be reproducible.
#[derive(Clone, Debug)]
pub struct PlannedRun {
    pub plan: ScenarioPlan,
    pub seed: u64,
    /// The plan from which the controls are derived, if that is not `plan`. All seeds share it.
    pub(crate) control_source: Option<Arc<ScenarioPlan>>,
    pub(crate) controls: ControlCache,
    pub(crate) findings: Arc<[FindingFile]>,
}

impl PlannedRun {
    /// Returns this run with the controls of `other`, whose scenario differs only in its faults.
    #[must_use]
    pub fn with_controls_of(self, other: &Self) -> Self {
        let control_source = Some(Arc::new(other.plan.clone()));
        Self { control_source, controls: other.controls.clone(), ..self }
    }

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
        let record = simulated::run_unmasked(&self.plan, exec, options, progress.clone(), shell)?;
        self.finish(record, &*progress, simulate_control)
    }

    /// Like [`Self::simulate_with`], with further checks. `check` receives the record before secrets are
    /// masked, and returns it with its results.
    pub fn simulate_and_check(
        &self,
        options: &RunOptions,
        progress: Arc<dyn ProgressListener>,
        check: impl FnOnce(RunRecord) -> RunRecord,
    ) -> Result<RunRecord, RunError> {
        let record = simulated::run_unmasked(&self.plan, exec, options, progress.clone(), None)?;
        self.finish(check(record), &*progress, simulate_control)
    }

    /// Like [`Self::simulate`], with observations that do not change the run. The record and the
    /// stacks are masked.
    #[cfg(feature = "inspect")]
    pub fn inspect(
        &self,
        request: InspectionRequest,
        progress: Arc<dyn ProgressListener>,
    ) -> Result<Inspection, RunError> {
        let mut inspection =
            squall_inspect::inspect(&self.plan, exec, &self.options(), progress, request)?;
        inspection.record = self.finish(inspection.record, &(), simulate_control)?;
        if let Some(guests) = &mut inspection.guests {
            self.plan.secrets.mask(&mut guests.stacks);
        }
        Ok(inspection)
    }

    /// Like [`Self::simulate_and_check`], on a real platform. The request must have had
    /// [`Target::Real`](crate::Target::Real).
    pub fn run_on(
        &self,
        platform: &RealPlatform,
        options: &RunOptions,
        progress: Arc<dyn ProgressListener>,
        check: impl FnOnce(RunRecord) -> RunRecord,
    ) -> Result<RunRecord, PlatformError> {
        let record = check(platform.run(&self.plan, options, progress.clone())?);
        self.finish(record, &*progress, |plan, options| platform.run(plan, options, Arc::new(())))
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

    /// Repeats the run to add the traces of the lost and duplicated values in its `record`, if it has
    /// any, and again for these requests.
    pub fn add_traces(&self, record: &mut RunRecord, requests: Vec<usize>) -> Result<(), RunError> {
        record.value_traces = squall_inspect::trace_values(&self.plan, exec, record)?;
        record.request_traces = self.trace_requests(record, requests)?;
        Ok(())
    }

    /// Adds the verdict to a record, and masks it. `run` executes a control on the same platform.
    fn finish<E>(
        &self,
        mut record: RunRecord,
        progress: &dyn ProgressListener,
        run: impl Fn(&ScenarioPlan, &RunOptions) -> Result<RunRecord, E>,
    ) -> Result<RunRecord, E> {
        let undecided = record.summary.clone();
        self.decide(&self.plan, &mut record, progress, &run)?;

        let Acceptance { accepted, exceeded } =
            accepted_failures(&self.findings, &self.plan, &record, |plan| {
                let mut control = run(&plan, &self.options())?;
                self.decide(&plan, &mut control, &(), &run).map(|()| control.summary)
            })?;
        if !accepted.is_empty() {
            let failed = std::mem::replace(&mut record.summary, undecided).experiments.pop();
            record.summary.accept(accepted);
            self.decide(&self.plan, &mut record, progress, &run)?;

            let Summary { verdict, experiments, .. } = &mut record.summary;
            let failed =
                failed.filter(|it| it.verdict == Verdict::Failed && *verdict != it.verdict);
            if let Some((last, failed)) = experiments.last_mut().zip(failed) {
                *last = Experiment { verdict: Verdict::Passed, is_accepted: true, ..failed };
            }
        }

        record.summary.exceeded = exceeded;
        self.plan.secrets.mask(&mut record);
        self.plan.add_unmet_commands(&mut record.summary);
        Ok(record)
    }

    /// Adds the verdict to the record of `plan`, which has the controls of this run.
    fn decide<E>(
        &self,
        plan: &ScenarioPlan,
        record: &mut RunRecord,
        progress: &dyn ProgressListener,
        run: impl Fn(&ScenarioPlan, &RunOptions) -> Result<RunRecord, E>,
    ) -> Result<(), E> {
        verdict::apply(&plan.rules(), record, |control| {
            // The source has no deployments, or those of other experiments.
            let source = self.control_source.as_deref().filter(|_| control != Control::Redeploy);
            let mut plan = source.unwrap_or(&self.plan).control(control);
            plan.workloads.clone_from(&self.plan.workloads);
            self.controls.get_or_run(&plan.scenario, || {
                progress.control_started(control);
                let options = RunOptions { seed: BASELINE_SEED, ..RunOptions::default() };
                Ok(ControlResult::new(&plan.rules(), &run(&plan, &options)?))
            })
        })
    }
}

pub(crate) fn simulate_control(
    plan: &ScenarioPlan,
    options: &RunOptions,
) -> Result<RunRecord, RunError> {
    simulated::run_unmasked(plan, exec, options, Arc::new(()), None)
}

//! Ends an experiment, and decides whether the run continues. If it does not, the verdict of the run is that
//! of the experiment.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_check::impact;
use squall_check::verdict::{self, Check, Rules};
use squall_record::{Experiment, RunRecord, Verdict, micros};
use squall_scenario::file::{Fault, PropertySchedule, Scenario, ScenarioPhase};
use squall_scenario::timeline::TimelinePart;
use tokio::time::{sleep, sleep_until};

use super::ending::Ending;
use super::exit_limit::ExitLimit;
use super::quiet_period::Load;
use super::{ScenarioRun, late_effects};
use crate::runner::notes;

/// The time in which the expectations of a phase are checked, once its requests have ended.
const CHECK_DELAY: Duration = Duration::from_millis(50);

/// The time after which writeback has made the files that programs wrote at startup durable.
const WRITEBACK: Duration = Duration::from_secs(35);

impl ScenarioRun<'_> {
    /// Delays an experiment that could hide a late effect of an earlier one, or discard the files written at
    /// startup. Returns true if the run continues.
    pub(super) async fn begin_experiment(&mut self, phase: &ScenarioPhase) -> bool {
        let runner = self.runner;
        let so_far =
            RunRecord { contacts: runner.platform.contacts(), ..runner.journal.timeline() };
        let time = late_effects::wait_time(phase, &so_far, runner.platform.now());
        let rules = runner.rules().with_short_quiet();
        // The trials of a write follow each other without such a wait anyway.
        let last = self.experiments.last().and_then(|last| {
            runner.scenario.phases.iter().find(|it| it.is_experiment && it.name.value == last.name)
        });
        let continues_trials =
            phase.length.write().and(last.and_then(|it| it.length.write())).is_some();
        if !time.is_zero() && !continues_trials && rules.recovery.is_some() {
            self.run_load(Load::Reduced, time).await;
            let healed_us = micros(runner.platform.now());
            let is_quiet = self.wait_until_quiet(&rules, healed_us).await;
            if is_quiet {
                self.confirm_recovery(&rules).await;
            }
            if !is_quiet || self.has_failed(&rules) {
                self.healed_us = Some(healed_us);
                self.report_not_run(phase, "the system did not remain quiet");
                return false;
            }
        }

        if phase.steps.iter().any(|step| step.action.fault() == Some(&Fault::PowerOff)) {
            self.run_until(sleep_until(self.recorder.scenario_start() + WRITEBACK)).await;
        }

        let from_us = micros(runner.platform.now());
        self.exit_limit = phase.heal_after_exits.map(|exits| ExitLimit { exits, from_us });
        let skipped = phase.skip_healthchecks.iter().map(|name| name.value.clone());
        runner.system.skip_healthchecks(skipped.collect());
        true
    }

    fn report_not_run(&mut self, next: &ScenarioPhase, why: &str) {
        if !self.runner.may_skip_experiments {
            let why = format!("`{}` did not run, because {why}", next.name.value);
            self.run_errors.push(Check::EveryStepIsDone.no_answer(why));
        }
    }

    /// Ends the experiment of `part`, which began at `from_us`. Returns true if the run continues.
    pub(super) async fn end_experiment(&mut self, part: &TimelinePart, from_us: u64) -> bool {
        let runner = self.runner;
        let phases = &runner.scenario.phases;
        let rules = runner.rules();
        self.exit_limit = None;
        runner.system.skip_healthchecks(Vec::new());
        self.finish_clients(&self.clients_of(part)).await;
        if !phases[part.phases.start].expect.is_empty() {
            self.run_until(sleep(CHECK_DELAY)).await;
        }

        // A service that is still starting can fail a check. Reads are repeated after the full quiet seconds,
        // and a property that is evaluated only once waits for them.
        let mut schedules = runner.scenario.properties.iter().map(|it| it.schedule());
        let may_be_short = !schedules.any(|it| it == Some(PropertySchedule::Once));
        let has_ended = (may_be_short
            && self.end(Ending::Experiment, &rules.clone().with_short_quiet()).await)
            || self.end(Ending::Experiment, &rules).await;
        let record = self.record_so_far();
        let has_passed =
            has_ended && !self.has_failed(&rules) && !verdict::needs_redeploy(&rules, &record);

        let mut experiment = Experiment {
            name: phases[part.phases.start].name.value.clone(),
            verdict: if has_passed { Verdict::Passed } else { Verdict::Inconclusive },
            reason: self.faults.coverage.lock().reason_for_no_effect(from_us),
            description: squall_effects::describe_differences(&self.effects),
            ..impact::measure(
                &rules,
                &record,
                &ports(&runner.scenario),
                &runner.platform.calls(),
                from_us,
            )
        };
        let is_trial = phases[part.phases.start].length.write().is_some();
        if let Some(trials) = self.effects.writes.last().filter(|_| is_trial) {
            // Each of its many faults is short, so their total effect on requests means nothing.
            let Experiment { name, verdict, from_us, exits, .. } = experiment;
            let described = squall_effects::describe(trials);
            let (description, reason) =
                (described.clone().ok(), described.err().map(str::to_owned));
            experiment = Experiment {
                name,
                verdict,
                from_us,
                exits,
                description,
                reason,
                ..Experiment::default()
            };
        }
        if has_passed {
            self.healed_us = None;
            runner.progress.experiment_passed(&experiment);
        } else if let Some(next) = phases.get(part.phases.end) {
            self.report_not_run(next, &format!("`{}` ended the run", experiment.name));
        }
        self.experiments.push(experiment);
        has_passed
    }

    pub(super) fn has_failed(&self, rules: &Rules) -> bool {
        let has_failed_check = {
            let reports = self.runner.journal.reports();
            reports.has_failed_expectation || reports.properties.has_failure()
        };
        has_failed_check
            || self.run_errors.iter().any(|it| it.passed == Some(false))
            || !squall_effects::check(&self.effects).failures.is_empty()
            || verdict::has_failed(rules, &self.record_so_far())
    }

    pub(super) fn record_so_far(&self) -> RunRecord {
        let requests = self.recorder.with_requests(|requests| requests.to_vec());
        let ended_us = Some(micros(self.runner.platform.now()));
        let origin = notes::origin(&self.runner.scenario);
        RunRecord { requests, ended_us, origin, ..self.runner.journal.timeline() }
    }
}

/// Returns the port of each client that uses only one.
fn ports(scenario: &Scenario) -> BTreeMap<&str, u16> {
    let ports = scenario.clients.iter().filter_map(|client| {
        let mut ports = client.requests().map(|request| request.url.value.port);
        let first = ports.next()?;
        ports.all(|port| port == first).then_some((client.name.value.as_str(), first))
    });
    ports.collect()
}

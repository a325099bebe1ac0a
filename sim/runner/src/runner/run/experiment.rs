//! Ends an experiment: heals its faults, waits until the system has recovered, and reads its writes back.
//!
//! This decides only whether the run continues. If it does not, it ends with the usual quiet period, and its
//! verdict is that of the experiment.

use std::time::Duration;

use squall_check::verdict::{self, Check, Recovery, Rules};
use squall_record::{Experiment, RunRecord, Verdict, micros};
use squall_scenario::file::{Fault, ScenarioPhase};
use squall_scenario::timeline::TimelinePart;
use tokio::time::{sleep, sleep_until};

use super::ScenarioRun;

/// How long the system must be quiet after an experiment. The experiments of a run share the longer
/// quiet period at its end.
const QUIET: Duration = Duration::from_secs(3);

/// The time in which the expectations of a phase are checked, once its requests have ended.
const CHECK_DELAY: Duration = Duration::from_millis(50);

/// The time after which writeback has made the files that programs wrote at startup durable.
const WRITEBACK: Duration = Duration::from_secs(35);

impl ScenarioRun<'_> {
    /// Delays an experiment with a power loss, so that it does not discard files written at startup.
    pub(super) async fn begin_experiment(&mut self, phase: &ScenarioPhase) {
        if phase.steps.iter().any(|step| step.action.fault() == Some(&Fault::PowerOff)) {
            self.run_until(sleep_until(self.recorder.scenario_start() + WRITEBACK)).await;
        }
    }

    /// Ends the experiment of `part`, which began at `from_us`. Returns true if the run continues.
    pub(super) async fn end_experiment(&mut self, part: &TimelinePart, from_us: u64) -> bool {
        let runner = self.runner;
        let (phases, rules) = (&runner.scenario.phases, runner.scenario.rules());
        self.finish_clients(&self.clients_of(part)).await;
        self.heal_and_wait().await;
        if !phases[part.phases.start].expect.is_empty() {
            self.run_until(sleep(CHECK_DELAY)).await;
        }
        let healed_us = micros(runner.platform.now());
        let short = rules.recovery.map(|it| Recovery { quiet: it.quiet.0.min(QUIET).into(), ..it });
        let short = Rules { recovery: short, ..rules.clone() };
        let mut has_passed = false;
        // A service that is still starting can delay writes, so a read-back that fails is repeated after
        // the full quiet period.
        for rules in [&short, &rules] {
            self.wait_until_quiet(rules, healed_us, Duration::ZERO).await;
            let period_us = healed_us..micros(runner.platform.now());
            if !verdict::is_quiet(rules, &self.record_so_far(), period_us) || self.has_failed(rules)
            {
                break;
            } else if self.read_back().await {
                has_passed = !self.has_failed(rules);
                break;
            }
        }
        let experiment = Experiment {
            name: phases[part.phases.start].name.value.clone(),
            verdict: if has_passed { Verdict::Passed } else { Verdict::Inconclusive },
            reason: self.faults.coverage.lock().reason_for_no_effect(from_us),
            ..verdict::measure_experiment(&rules, &self.record_so_far(), from_us)
        };
        if has_passed {
            runner.progress.experiment_passed(&experiment);
        } else {
            self.healed_us = Some(healed_us);
            if let Some(next) = phases.get(part.phases.end).filter(|_| !runner.may_skip_experiments)
            {
                let (next, last) = (&next.name.value, &experiment.name);
                let why = format!("`{next}` did not run, because `{last}` did not pass");
                self.run_errors.push(Check::EveryStepIsDone.no_answer(why));
            }
        }
        self.experiments.push(experiment);
        has_passed
    }

    fn has_failed(&self, rules: &Rules) -> bool {
        let has_failed_check = {
            let reports = self.runner.journal.reports();
            reports.has_failed_expectation || reports.properties.has_failure()
        };
        has_failed_check || verdict::has_failed(rules, &self.record_so_far())
    }

    fn record_so_far(&self) -> RunRecord {
        let requests = self.recorder.with_requests(|requests| requests.to_vec());
        let ended_us = Some(micros(self.runner.platform.now()));
        RunRecord { requests, ended_us, ..self.runner.journal.timeline() }
    }
}

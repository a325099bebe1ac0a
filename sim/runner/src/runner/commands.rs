//! Runs commands in containers and evaluates their results: workloads, `exec` steps, drivers and the
//! commands of properties.

mod fault;
mod repeated;
mod setup;

use std::future::Future;
use std::time::Duration;

use squall_check::symptom::{error_message, failed_test_message};
use squall_check::verdict::Control;
use squall_container::hosts::HostId;
use squall_host::Mutex;
use squall_host::command::CommandOutput;
use squall_record::dump::DumpCause;
use squall_record::{Event, Name, PropertyExample, PropertyKind, Symptom, TimedEvent, micros};
use squall_scenario::file::property::PROPERTY_TIMEOUT;
use squall_scenario::file::{
    DriverMode, ExecStep, PropertyCondition, PropertySchedule, ScenarioProperty,
};
use squall_scenario::units::text::duration;
use tokio::sync::{RwLock, Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Runner, roles};
use crate::junit::TestReport;
use crate::message::is_message;
use crate::platform::{CommandError, ContainerCommand};

/// Maximum number of parallel drivers that run at the same time.
const DRIVERS_MAX: usize = 32;

/// Pause between the attempts of an `eventually` property.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Number of output lines that are reported with a command's result.
const LAST_LINES: usize = 30;

/// The progress of a run, which determines the commands that may still run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RunStage {
    Setup,
    Phases,
    /// No more drivers or periodic properties start.
    Draining,
    /// Drivers are killed.
    Ending,
}

/// Starts commands and records their results as properties.
pub(super) struct CommandRunner<'a> {
    runner: &'a Runner,
    stage: watch::Sender<RunStage>,
    /// The number of running commands that have their own time limit and are not drivers.
    workloads: watch::Sender<u32>,
    /// Parallel drivers hold a read lock and serial drivers a write lock. The lock is fair.
    driver_lock: RwLock<()>,
    driver_slots: Semaphore,
    repetitions: watch::Sender<repeated::Repetitions>,
    /// The name of the first command that did not run to completion.
    first_interrupted: Mutex<Option<String>>,
}

/// How long a command without `within` may continue after the last phase.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(120);

/// A command that exited.
struct Completed {
    container: Name,
    output: CommandOutput,
    report: TestReport,
}

/// The details of a command's result, in addition to whether it met its condition.
struct Evidence {
    example: PropertyExample,
    report: TestReport,
    /// The error message in its output.
    message: String,
}

/// The reason why a command has no exit status.
enum Incomplete {
    Platform(CommandError),
    TimedOut,
}

impl<'a> CommandRunner<'a> {
    pub(super) fn new(runner: &'a Runner) -> Self {
        Self {
            runner,
            stage: watch::Sender::new(RunStage::Phases),
            workloads: watch::Sender::new(0),
            driver_lock: RwLock::new(()),
            driver_slots: Semaphore::new(DRIVERS_MAX),
            repetitions: watch::Sender::default(),
            first_interrupted: Mutex::default(),
        }
    }

    pub(super) fn enter(&self, stage: RunStage) {
        self.stage.send_replace(stage);
    }

    pub(super) fn has_workloads(&self) -> bool {
        *self.workloads.borrow() > 0
    }

    pub(super) async fn workloads_ended(&self) {
        // The sender outlives this future.
        let _ = self.workloads.subscribe().wait_for(|count| *count == 0).await;
    }

    /// Runs a workload, an `exec` step or a driver, and evaluates its exit status.
    pub(super) async fn run_step(&self, exec: ExecStep) {
        if let Some(pause) = exec.every {
            return self.repeat(exec, pause.0).await;
        }
        let Some(mode) = exec.driver else {
            let weight = u32::from(exec.within.is_some());
            self.workloads.send_modify(|count| *count += weight);
            self.run_and_check(&exec).await;
            return self.workloads.send_modify(|count| *count -= weight);
        };
        let acquire = async {
            match mode {
                DriverMode::Parallel => {
                    let slot = self.driver_slots.acquire().await;
                    (Some((slot, self.driver_lock.read().await)), None)
                }
                DriverMode::Serial => (None, Some(self.driver_lock.write().await)),
                DriverMode::Anytime => (None, None),
            }
        };
        let _guards = tokio::select! {
            biased;
            () = self.reached(RunStage::Draining) => {
                return self.skip(&exec, "the last phase ended before it could start".to_owned());
            }
            guards = acquire => guards,
        };
        tokio::select! {
            biased;
            () = self.run_and_check(&exec) => {}
            () = self.reached(RunStage::Ending) => {
                self.skip(&exec, "it was still running when the run ended".to_owned());
            }
        }
    }

    /// Evaluates a property's command according to its schedule.
    pub(super) async fn run_property(&self, property: &ScenarioProperty) {
        let PropertyCondition::Command { exec, stdout, schedule } = &property.condition else {
            return;
        };
        let name = property.name.as_str();
        let kind = property.kind;
        let check = |completed: Completed| self.check(completed, Some(0), stdout.as_deref());
        let record = |result| self.record(name, kind, result);
        let give_up = |reason: String| {
            self.runner.journal.reports().properties.entry(name, kind).mark_inconclusive(reason);
        };

        match *schedule {
            PropertySchedule::Once => {
                let interrupted = self.first_interrupted.lock().clone();
                if let Some(command) = interrupted.filter(|_| kind == PropertyKind::Finally) {
                    let reason = format!("not evaluated, because `{command}` did not complete");
                    return self.runner.journal.reports().properties.entry(name, kind).skip(reason);
                }
                match self.execute(exec, sleep(PROPERTY_TIMEOUT)).await {
                    Ok(completed) => record(check(completed)),
                    Err(Incomplete::Platform(error)) => give_up(cannot_run(exec, &error)),
                    Err(Incomplete::TimedOut) => {
                        give_up(format!("still running after {}", duration(PROPERTY_TIMEOUT)));
                    }
                }
            }

            PropertySchedule::Within(limit) => {
                let limit = limit.min(self.time_max());
                let start = Instant::now();
                let mut last = None;
                while start.elapsed() < limit {
                    match self.execute(exec, sleep_until(start + limit)).await {
                        Ok(completed) => match check(completed) {
                            // A command can exit with 0 although a test failed.
                            (true, _, evidence) if evidence.report.failed().count() == 0 => {
                                let elapsed = start.elapsed().as_secs_f64();
                                return record((
                                    true,
                                    format!("held after {elapsed:.1} s"),
                                    evidence,
                                ));
                            }
                            (_, detail, evidence) => last = Some(Ok((detail, evidence))),
                        },
                        Err(Incomplete::Platform(error)) => last = Some(Err(error)),
                        Err(Incomplete::TimedOut) => break,
                    }
                    sleep_until((Instant::now() + RETRY_INTERVAL).min(start + limit)).await;
                }

                let limit = duration(limit);
                match last {
                    Some(Ok((detail, evidence))) => {
                        record((false, format!("did not hold within {limit}: {detail}"), evidence));
                    }
                    Some(Err(error)) => give_up(cannot_run(exec, &error)),
                    None => give_up(format!("the first attempt was still running after {limit}")),
                }
            }

            PropertySchedule::Every(pause) => {
                let mut has_run = false;
                loop {
                    match self.execute(exec, self.drain_timeout()).await {
                        Ok(completed) => {
                            record(check(completed));
                            has_run = true;
                        }
                        Err(Incomplete::TimedOut) => return give_up(still_running()),
                        Err(Incomplete::Platform(error @ CommandError::CannotStart(_))) => {
                            return give_up(cannot_run(exec, &error));
                        }
                        Err(Incomplete::Platform(_)) => {} // the container is down
                    }
                    if timeout(pause, self.reached(RunStage::Draining)).await.is_ok() {
                        break;
                    }
                }
                if !has_run {
                    give_up(cannot_run(exec, &CommandError::NotRunning));
                }
            }
        }
    }

    async fn run_and_check(&self, exec: &ExecStep) {
        let limit = async {
            match exec.within {
                Some(limit) => sleep(limit.0).await,
                None => self.drain_timeout().await,
            }
        };
        let result = self.execute(exec, limit).await;
        // A fault may stop the container of a driver.
        let is_excused = exec.driver.is_some() && self.has_faults();
        let reason = match result {
            Ok(completed) => {
                if let Some(name) = self.enabled_property(exec) {
                    let result = self.check(completed, exec.status, None);
                    self.record(&name, PropertyKind::Command, result);
                }
                return;
            }
            Err(Incomplete::Platform(CommandError::NotRunning)) if is_excused => {
                return self.skip(exec, cannot_run(exec, &CommandError::NotRunning));
            }
            Err(Incomplete::Platform(error @ CommandError::ContainerStopped)) if is_excused => {
                self.first_interrupted.lock().get_or_insert_with(|| exec.label().to_owned());
                return self.skip(exec, cannot_run(exec, &error));
            }
            Err(Incomplete::Platform(error)) => cannot_run(exec, &error),
            Err(Incomplete::TimedOut) => match exec.within {
                Some(limit) => format!("still running after {}; raise `within`", duration(limit.0)),
                None => format!("{}; set `within`", still_running()),
            },
        };
        self.first_interrupted.lock().get_or_insert_with(|| exec.label().to_owned());
        self.give_up(exec, reason);
    }

    /// Records that a step's command never started because its phase ended.
    pub(super) fn cancel(&self, exec: &ExecStep) {
        let reason = "the phase's workload ended before this step was due".to_owned();
        if exec.driver.is_some() { self.skip(exec, reason) } else { self.give_up(exec, reason) }
    }

    pub(super) fn give_up(&self, exec: &ExecStep, reason: String) {
        let name = exec.property_name().unwrap_or_else(|| format!("{} exits", exec.label()));
        let properties = &mut self.runner.journal.reports().properties;
        properties.entry(&name, PropertyKind::Command).mark_inconclusive(reason);
    }

    /// Records that a driver did not complete, for a reason that is not an error.
    fn skip(&self, exec: &ExecStep, reason: String) {
        if let Some(name) = self.enabled_property(exec) {
            let properties = &mut self.runner.journal.reports().properties;
            properties.entry(&name, PropertyKind::Command).skip(reason);
        }
    }

    /// Returns the name of the property that checks a command's exit status, if it is enabled.
    fn enabled_property(&self, exec: &ExecStep) -> Option<String> {
        exec.property_name().filter(|_| self.runner.scenario.default_properties.commands_succeed)
    }

    /// Runs a command in the first running container of its target, and records its stacks and kills
    /// it when `limit` completes.
    async fn execute(
        &self,
        exec: &ExecStep,
        limit: impl Future<Output = ()>,
    ) -> Result<Completed, Incomplete> {
        let Runner { journal, platform, .. } = self.runner;
        let running = Mutex::new(None);
        let run = async {
            for (container, host) in containers(self.runner, &exec.target)? {
                let id = journal.reports().add_command(exec.label());
                *running.lock() = Some((container.clone(), host, id));
                let is_auxiliary =
                    exec.affects.is_some() || *self.stage.borrow() == RunStage::Setup;
                let args = exec.command.clone();
                let command = ContainerCommand { id, args, is_auxiliary, ..Default::default() };
                let started_us = micros(platform.now());
                match platform.run_command(host, command).await {
                    Err(CommandError::NotRunning) => {}
                    result => {
                        let files = journal.reports().xml_files.remove(&id).unwrap_or_default();
                        let period_us = started_us..micros(platform.now());
                        return result.map(|output| {
                            let report = TestReport::read(&files, &output, period_us);
                            Completed { container, output, report }
                        });
                    }
                }
            }
            Err(CommandError::NotRunning)
        };

        let completed = tokio::select! {
            biased;
            result = run => result.map_err(Incomplete::Platform)?,
            _ = timeout(self.time_max(), limit) => {
                // The command is killed only after this task has yielded.
                if let Some((container, host, id)) = running.lock().take() {
                    let cause = DumpCause::Timeout(exec.label().to_owned());
                    let unwind = || platform.command_stacks(host, id);
                    journal.record_stacks(platform.now(), container, cause, unwind);
                }
                return Err(Incomplete::TimedOut);
            }
        };

        let text = format!("`{}` exited with status {}", exec.label(), completed.output.status);
        journal.record_event(platform.now(), completed.container.as_str(), Event::Note(text));
        Ok(completed)
    }

    /// Compares a command's result with the expected one.
    /// Returns whether it matches, a description and the evidence.
    fn check(
        &self,
        Completed { container, output, report }: Completed,
        status: Option<i32>,
        stdout: Option<&str>,
    ) -> (bool, String, Evidence) {
        let actual = output.stdout.trim();
        let exit_status = status.filter(|status| *status != output.status).map(|_| output.status);
        let (holds, detail) = match stdout.map(str::trim) {
            _ if exit_status.is_some() => (false, format!("exited with status {}", output.status)),
            Some(expected) if expected != actual => {
                let start = &actual[..actual.floor_char_boundary(80)];
                (false, format!("printed {start:?}, expected {expected:?}"))
            }
            Some(expected) => (true, format!("printed {expected:?}")),
            None => (true, format!("exited with status {}", output.status)),
        };
        let lines: Vec<&str> = [&output.stdout, &output.stderr]
            .into_iter()
            .flat_map(|text| last_lines(text))
            .collect();
        let details = if lines.is_empty() { Default::default() } else { lines.join("\n").into() };
        let failed_test =
            |text: &str| failed_test_message(text.lines().filter(|it| !is_message(it)));
        let message = failed_test(&output.stdout)
            .or_else(|| failed_test(&output.stderr))
            .unwrap_or_else(|| error_message(&lines.join("\n")));
        let at_us = micros(self.runner.platform.now());
        // A command that need not succeed may have failed tests.
        let must_succeed = status == Some(0) && stdout.is_none();
        let report = if must_succeed { report } else { TestReport::default() };
        let example = PropertyExample { at_us, container, details, exit_status };
        (holds, detail, Evidence { example, report, message })
    }

    /// Records a result of [`Self::check`] as an evaluation of a property, and of its tests.
    fn record(&self, name: &str, kind: PropertyKind, result: (bool, String, Evidence)) {
        let (holds, detail, Evidence { example, report, message }) = result;
        let symptom = Symptom {
            class: example.exit_status.map(|it| format!("status {it}")).unwrap_or_default(),
            message,
            has_failed_tests: report.failed().next().is_some(),
            ..Symptom::default()
        };
        let reports = &mut *self.runner.journal.reports();
        let state = reports.properties.entry(name, kind);
        if !matches!(kind, PropertyKind::Sometimes | PropertyKind::Reachable) {
            reports.tests.add(&example.container, report.tests);
            if let Some(problem) = report.problem {
                state.mark_inconclusive(problem);
            }
        }
        state.evaluate(holds, detail, example, Some(symptom));
    }

    /// Returns the longest time limit of a command. In the negative control, tests that retry never end.
    fn time_max(&self) -> Duration {
        let is_setup = *self.stage.borrow() == RunStage::Setup;
        match self.runner.scenario.control {
            Some(Control::Negative { command_timeout, .. }) if !is_setup => command_timeout,
            _ => Duration::MAX,
        }
    }

    fn has_faults(&self) -> bool {
        self.runner.journal.with(|events, _| events.iter().any(TimedEvent::is_disruptive))
    }

    async fn drain_timeout(&self) {
        self.reached(RunStage::Draining).await;
        sleep(DRAIN_TIMEOUT).await;
    }

    async fn reached(&self, stage: RunStage) {
        // The sender outlives this future.
        let _ = self.stage.subscribe().wait_for(|current| *current >= stage).await;
    }
}

/// Returns the names and hosts of a target's containers.
pub(super) fn containers(
    runner: &Runner,
    target: &str,
) -> Result<Vec<(Name, HostId)>, CommandError> {
    let target = roles::resolve_name(target, runner).map_err(CommandError::CannotStart)?;
    let hosts = runner.system.hosts(&target);
    let pods = runner.system.members().into_iter().filter(|pod| hosts.contains(&pod.host));
    Ok(pods.map(|pod| (pod.member.name.into(), pod.host)).collect())
}

fn still_running() -> String {
    format!("still running {} after the last phase", duration(DRAIN_TIMEOUT))
}

fn cannot_run(exec: &ExecStep, error: &CommandError) -> String {
    format!("`{}` in {}: {error}", exec.label(), exec.target.value)
}

/// Returns the last lines of `text` that are neither blank nor messages, each cut to 500 bytes.
fn last_lines(text: &str) -> Vec<&str> {
    let is_text = |line: &&str| !line.trim().is_empty() && !is_message(line);
    let lines = text.lines().rev().filter(is_text).take(LAST_LINES);
    let mut lines: Vec<&str> = lines.map(|line| &line[..line.floor_char_boundary(500)]).collect();
    lines.reverse();
    lines
}

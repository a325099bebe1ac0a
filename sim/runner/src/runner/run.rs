//! Runs the parts of a scenario in order: starts the clients, executes steps on time, and detects
//! the end of each part.
//!
//! Out of scope: checking the results, which `phases` does.

mod branch;
mod effects;
mod ending;
mod exit_limit;
mod experiment;
mod failpoints;
mod final_reads;
mod idle_time;
mod late_effects;
mod quiet_period;
mod requested;
mod rollout;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::Future;
use std::ops::Range;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use squall_check::verdict::Check;
use squall_container::hosts::HostId;
use squall_record::{EffectLog, Event, Expectation, Experiment, Invariant, micros};
use squall_scenario::file::{PropertySchedule, StepAction};
use squall_scenario::timeline::{PartEnd, Timeline, TimelineEvent, TimelinePart};
use squall_workload::client;
use squall_workload::generated::Workload;
use squall_workload::recorder::Recorder;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};

use super::Runner;
use super::commands::CommandRunner;
use super::faults::{FaultInjector, RunningStep};
use super::requests::{ActionWaiter, QueuedAction};
use ending::Ending;
use exit_limit::ExitLimit;
use rollout::RolloutWait;

/// How long a step such as `stop` may continue after healing, or after its request.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// Interval for polling the actions that programs have requested. The timers are part of the trace.
const REQUEST_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The bounds of a phase, relative to the start of the scenario. Its end may be in the future.
pub(super) struct PhaseBounds {
    pub(super) phase: usize,
    pub(super) from: Duration,
    pub(super) to: Duration,
    /// The result of the rollout, if the phase waits for one.
    pub(super) rollout: Option<Expectation>,
}

pub(super) struct ScenarioEnd {
    pub(super) run_errors: Vec<Invariant>,
    pub(super) experiments: Vec<Experiment>,
    pub(super) effects: EffectLog,
    /// See [`squall_record::RunRecord::quiet_period_us`].
    pub(super) quiet_period_us: Option<Range<u64>>,
    /// See [`squall_record::RunRecord::quiet_seconds_us`].
    pub(super) quiet_seconds_us: Option<u64>,
}

struct StepInProgress {
    what: String,
    waiter: Option<ActionWaiter>,
}

pub(super) struct ScenarioRun<'a> {
    runner: &'a Runner,
    recorder: &'a Recorder,
    faults: FaultInjector<'a>,
    commands: &'a CommandRunner<'a>,
    generated: Option<&'a Workload<'a>>,
    /// The commands that are running or waiting to start.
    command_futures: FuturesUnordered<BoxFuture<'a, ()>>,
    /// Starts the `undo` command of each active command fault, by event id.
    undo_signals: BTreeMap<usize, oneshot::Sender<Option<ActionWaiter>>>,
    /// The hosts of the scenario's clients.
    clients: &'a [HostId],
    /// False once a client has not exited in time. Clients cannot be started again then.
    are_clients_idle: bool,
    pub(super) sessions: client::ClientSessions,
    /// The futures of the steps in progress, each with its key in `in_progress`.
    step_futures: FuturesUnordered<BoxFuture<'static, (u32, Result<(), String>)>>,
    in_progress: BTreeMap<u32, StepInProgress>,
    steps_started: u32,
    /// The pending events, ordered by time and then by position in the file.
    pending: VecDeque<TimelineEvent>,
    /// The undo events of started faults that have `for` or `undo`, but outlast the scenario.
    unscheduled_undos: Vec<TimelineEvent>,
    /// The highest id of any event.
    last_id: usize,
    queue: UnboundedReceiver<QueuedAction>,
    /// The waiter of the requested action that is being started.
    waiter: Option<ActionWaiter>,
    /// The event ids of the requested steps.
    requested_ids: BTreeSet<usize>,
    failpoints: failpoints::Failpoints,
    branch: branch::BranchState,
    experiments: Vec<Experiment>,
    flows: Vec<effects::CheckedFlow<'a>>,
    durability: effects::Durability<'a>,
    effects: EffectLog,
    /// When the faults were healed, during an ending. It remains set if an experiment ends the run.
    healed_us: Option<u64>,
    quiet_period_us: Option<Range<u64>>,
    quiet_seconds_us: Option<u64>,
    /// Set during an experiment with `heal_after_exits`.
    exit_limit: Option<ExitLimit>,
    run_errors: Vec<Invariant>,
}

impl<'a> ScenarioRun<'a> {
    pub(super) fn new(
        runner: &'a Runner,
        recorder: &'a Recorder,
        faults: FaultInjector<'a>,
        commands: &'a CommandRunner<'a>,
        clients: &'a [HostId],
        queue: UnboundedReceiver<QueuedAction>,
    ) -> Self {
        Self {
            runner,
            recorder,
            faults,
            commands,
            generated: None,
            command_futures: FuturesUnordered::new(),
            undo_signals: BTreeMap::new(),
            clients,
            are_clients_idle: true,
            sessions: client::ClientSessions::default(),
            step_futures: FuturesUnordered::new(),
            in_progress: BTreeMap::new(),
            steps_started: 0,
            pending: VecDeque::new(),
            unscheduled_undos: Vec::new(),
            last_id: 0,
            queue,
            waiter: None,
            requested_ids: BTreeSet::new(),
            failpoints: failpoints::Failpoints::default(),
            branch: branch::BranchState::new(runner),
            experiments: Vec::new(),
            flows: effects::CheckedFlow::all(runner, clients, recorder),
            durability: effects::Durability::default(),
            effects: EffectLog::default(),
            healed_us: None,
            quiet_period_us: None,
            quiet_seconds_us: None,
            exit_limit: None,
            run_errors: Vec::new(),
        }
    }

    /// Runs the whole scenario, and sends the bounds of each phase to `bounds_sender` in order.
    pub(super) async fn run(
        mut self,
        timeline: &Timeline,
        workload_results: impl Future<Output = Vec<Invariant>>,
        generated: Option<&'a Workload<'a>>,
        bounds_sender: UnboundedSender<PhaseBounds>,
    ) -> ScenarioEnd {
        let events = timeline.parts.iter().flat_map(|part| &part.events);
        self.last_id = events.map(|event| event.id).max().unwrap_or_default();
        for property in &self.runner.scenario.properties {
            if let Some(PropertySchedule::Every(_)) = property.schedule() {
                self.command_futures.push(Box::pin(self.commands.run_property(property)));
            }
        }
        self.generated = generated;
        if let Some(generated) = generated {
            self.command_futures.push(Box::pin(generated.run()));
        }

        let last = timeline.parts.len().saturating_sub(1);
        for (number, part) in timeline.parts.iter().enumerate() {
            let scenario = &self.runner.scenario;
            let phase = &scenario.phases[part.phases.start];
            let is_tested = phase.is_experiment && scenario.control.is_none();
            if is_tested && !self.begin_experiment(phase).await {
                break;
            }
            self.keep_items(&scenario.phases[part.phases.clone()]).await;
            let from_us = micros(self.runner.platform.now());
            // The trace of an experiment must not depend on whether another follows it.
            self.part(part, number == last && !is_tested, &bounds_sender).await;
            if is_tested && !self.end_experiment(part, from_us).await {
                break;
            }
        }
        drop(bounds_sender);
        self.branch = branch::BranchState::default();

        self.end_scenario(timeline).await;
        self.run_errors.extend(workload_results.await);
        let rules = self.runner.rules();
        self.end(Ending::Run, &rules).await;
        self.omit_unread_items();
        let Self { run_errors, experiments, effects, quiet_period_us, quiet_seconds_us, .. } = self;
        ScenarioEnd { run_errors, experiments, effects, quiet_period_us, quiet_seconds_us }
    }

    fn begin(&mut self, all: Vec<RunningStep>) {
        for (what, done) in all {
            self.steps_started += 1;
            let number = self.steps_started;
            let step = StepInProgress { what, waiter: self.waiter.clone() };
            self.in_progress.insert(number, step);
            self.step_futures.push(Box::pin(async move { (number, done.await) }));
        }
    }

    fn done(&mut self, (number, result): (u32, Result<(), String>)) {
        let (Some(step), Err(why)) = (self.in_progress.remove(&number), result) else { return };
        if let Some(waiter) = step.waiter {
            let _ = waiter.send(format!("{}: {why}", step.what)); // the request may have timed out
        }
        self.fail_step(&step.what, &why);
    }

    /// Records the failure of a step, which makes the run inconclusive.
    fn fail_step(&mut self, what: &str, why: &str) {
        let note = Event::Note(format!("{what} failed: {why}"));
        self.runner.journal.record_event(self.runner.platform.now(), "scenario", note);
        self.run_errors.push(Check::EveryStepIsDone.no_answer(format!("{what}: {why}")));
    }

    async fn part(
        &mut self,
        part: &TimelinePart,
        is_last: bool,
        bounds_sender: &UnboundedSender<PhaseBounds>,
    ) {
        let from = self.now();
        let mut events = self.branch.start_part(part, from);
        let is_sequential = |event: &mut TimelineEvent| {
            let is_timed_deployment =
                event.step.action.deployment().is_some() && event.step.when.is_none();
            is_timed_deployment && matches!(part.ends, PartEnd::RolledOut { .. })
        };
        let mut deployments = Vec::from_iter(events.extract_if(.., is_sequential));
        deployments.sort_by_key(|event| event.at);

        self.schedule(events, from);
        self.arm_due_calls();
        let started = self.start_clients(part, from);

        let send_bounds = |phase, from, to, rollout| {
            // The receiver lives until the last phase has been sent.
            let _ = bounds_sender.send(PhaseBounds { phase, from, to, rollout });
        };
        if let PartEnd::On(bounds) = &part.ends {
            for (phase, (start, end)) in part.phases.clone().zip(bounds) {
                send_bounds(phase, from + *start, from + *end, None);
            }
        }

        let start = self.recorder.scenario_start() + from;
        let mut rollout = None;
        if let PartEnd::RolledOut { target, within } = &part.ends {
            let is_experiment = self.runner.scenario.phases[part.phases.start].is_experiment;
            let wait =
                RolloutWait { target: target.as_ref(), start, within: *within, is_experiment };
            rollout = Some(self.roll_out(&deployments, wait).await);
        }

        if let PartEnd::Trials(write) = &part.ends {
            Box::pin(self.try_write(write)).await;
        }

        let end = wait_for_part_end(self.runner, self.commands, part, start, is_last, &started);
        let have_exited = self.run_until(end).await;
        self.disarm_all();
        if let PartEnd::Workload(_) = part.ends {
            self.cancel_failpoints();
            self.cancel_steps(part);
        }

        let to = self.now();
        if !matches!(part.ends, PartEnd::On(_)) {
            send_bounds(part.phases.start, from, to, rollout);
        }
        if !have_exited {
            self.report_running_client();
        }
        self.finish_part(to);
        self.disarm_all();
    }

    fn report_running_client(&mut self) {
        let detail = "a client did not finish its part of the scenario".to_owned();
        self.run_errors.push(Check::ClientsEnd.no_answer(detail));
    }

    /// Starts the clients that send requests in this timeline segment, and returns their hosts.
    fn start_clients(&self, part: &TimelinePart, from: Duration) -> Vec<HostId> {
        let start = self.recorder.scenario_start() + from;
        let clients = &self.runner.scenario.clients;
        let mut started = Vec::new();
        for ((client, schedule), host) in clients.iter().zip(&part.schedules).zip(self.clients) {
            if !schedule.is_empty() {
                let shift = client::ClientShift::new(self.runner.seed, &client.name, &part.ends);
                let program =
                    client::program(client, schedule, shift, start, self.recorder, &self.sessions);
                self.runner.platform.start_client(*host, &program);
                started.push(*host);
            }
        }
        started
    }

    /// Executes due events and collects finished steps until `until` completes.
    async fn run_until<T>(&mut self, until: impl Future<Output = T>) -> T {
        tokio::pin!(until);
        let polls_requests = self.runner.scenario.provides_sdk();
        loop {
            self.start_requested();
            self.heal_crash_loops();
            let next = self.sleep_until_next();
            // `until` may depend on an event that is due now.
            let is_due = self.pending.front().is_some_and(|event| event.at <= self.now());
            tokio::select! {
                biased;
                () = self.branch.wait() => self.start_branch(),
                (id, hit) = self.failpoints.next_hit() => self.fire(id, hit),
                Some(done) = self.step_futures.next() => {
                    self.recorder.addresses_changed();
                    self.faults.hosts_changed();
                    self.done(done);
                }
                () = self.runner.platform.hosts_changed() => {
                    self.faults.hosts_changed();
                    self.update_failpoint_scopes();
                    self.runner.progress.hosts_known(&*self.runner.system);
                }
                Some(()) = self.command_futures.next() => {}
                () = next => self.execute_next(),
                value = &mut until, if !is_due => return value,
                () = sleep(exit_limit::POLL_INTERVAL), if self.exit_limit.is_some() => {}
                () = sleep(REQUEST_POLL_INTERVAL), if polls_requests => {}
            }
        }
    }

    /// Sleeps until the next event is due. A step in whole milliseconds uses tokio's timer, like
    /// clients and phases, so that events with the same time keep their order.
    fn sleep_until_next(&self) -> BoxFuture<'static, ()> {
        let Some(TimelineEvent { at, step, .. }) = self.pending.front() else {
            return Box::pin(std::future::pending());
        };
        let is_whole = |time: Duration| time.as_nanos().is_multiple_of(1_000_000);
        if is_whole(step.at) && step.duration.is_none_or(is_whole) {
            Box::pin(sleep_until(self.recorder.scenario_start() + *at))
        } else {
            self.runner.platform.sleep_precisely(at.saturating_sub(self.now()))
        }
    }

    /// Returns true while a program has requested that there be no faults.
    fn are_faults_stopped(&self) -> bool {
        self.runner.journal.reports().quiet_until > self.runner.platform.now()
    }

    /// Executes the next pending event.
    fn execute_next(&mut self) {
        let Some(event) = self.pending.pop_front() else {
            return;
        };
        self.release_stalls();
        let is_requested = self.requested_ids.contains(&event.id);
        if !event.undo && event.step.action.is_fault() && self.are_faults_stopped() && !is_requested
        {
            self.pending.retain(|other| other.id != event.id);
            return self
                .faults
                .skip(&event.step, "skipped, because a program had requested a quiet period");
        }
        self.execute(&event);
    }

    fn execute(&mut self, event: &TimelineEvent) {
        if let Some(when) = &event.step.when {
            return self.execute_failpoint(event, when);
        }
        let has_undo = event.step.duration.is_some()
            || matches!(&event.step.action, StepAction::Exec(exec) if !exec.undo.is_empty());
        let is_temporary_fault = !event.undo && has_undo && event.step.action.is_fault();
        if is_temporary_fault && self.pending.iter().all(|other| other.id != event.id) {
            self.unscheduled_undos.push(TimelineEvent { undo: true, ..event.clone() });
        }
        self.recorder.addresses_changed();
        let steps = self.faults.apply(event);
        self.begin(steps);
        let StepAction::Exec(exec) = &event.step.action else {
            return;
        };
        if event.undo {
            // Sending fails if the command did not start.
            let _ =
                self.undo_signals.remove(&event.id).map(|signal| signal.send(self.waiter.clone()));
        } else if exec.affects.is_some() {
            let (signal, undo) = oneshot::channel();
            self.undo_signals.insert(event.id, signal);
            self.command_futures.push(Box::pin(self.commands.run_fault(exec.clone(), undo)));
        } else {
            self.command_futures.push(Box::pin(self.commands.run_step(exec.clone())));
        }
    }

    /// Executes the selected undo events now, if their steps have started.
    fn undo_started(&mut self, select: impl Fn(&TimelineEvent) -> bool) {
        let waiting = self.pending.iter().filter(|event| !event.undo);
        let waiting: BTreeSet<usize> = waiting.map(|event| event.id).collect();
        let (due, later): (VecDeque<_>, _) = std::mem::take(&mut self.pending)
            .into_iter()
            .partition(|event| select(event) && !waiting.contains(&event.id));
        self.pending = later;
        due.iter().for_each(|event| self.execute(event));
    }

    /// Undoes the started steps of a phase whose workload has ended, and skips its other steps.
    fn cancel_steps(&mut self, part: &TimelinePart) {
        let ids = &self.branch.event_ids(part) | &self.requested_ids;
        let is_cancelled = |event: &TimelineEvent| ids.contains(&event.id);
        self.undo_started(is_cancelled);
        for event in self.pending.iter().filter(|event| is_cancelled(event) && !event.undo) {
            if event.step.action.is_fault() {
                self.faults.skip(&event.step, "skipped, because the workload had already ended");
            } else if let (None, StepAction::Exec(exec)) = (&event.step.when, &event.step.action) {
                self.commands.cancel(exec);
            }
        }
        self.pending.retain(|event| !is_cancelled(event));
    }

    /// Ends a timeline segment. Its steps that are not yet due are executed now.
    fn finish_part(&mut self, now: Duration) {
        for event in &mut self.pending {
            let early = event.due.saturating_sub(now);
            event.at -= early;
            event.due -= early;
        }
        self.sort_pending();
        while self.pending.front().is_some_and(|event| event.at <= now) {
            self.execute_next();
        }
    }

    /// Adds the events of a timeline segment that starts at `from` to the pending events.
    fn schedule(&mut self, events: Vec<TimelineEvent>, from: Duration) {
        for event in events {
            let at = from + event.at;
            let due = from + event.due;
            self.pending.push_back(TimelineEvent { at, due, ..event });
        }
        self.sort_pending();
    }

    fn sort_pending(&mut self) {
        self.pending.make_contiguous().sort_by_key(|event| (event.at, event.id, event.undo));
    }

    fn now(&self) -> Duration {
        self.recorder.scenario_start().elapsed()
    }
}

/// Waits for the end of a timeline segment. Returns false if one of `clients` did not exit in time.
async fn wait_for_part_end(
    runner: &Runner,
    commands: &CommandRunner<'_>,
    part: &TimelinePart,
    start: Instant,
    is_last: bool,
    clients: &[HostId],
) -> bool {
    let time_limit = runner.request_deadline();
    match &part.ends {
        PartEnd::On(bounds) => {
            sleep_until(start + bounds.last().map_or(Duration::ZERO, |(_, end)| *end)).await;
            // The phase check waits for the scenario's last requests.
            is_last || runner.wait_for_exits(clients, time_limit).await
        }
        PartEnd::Workload(exec) => {
            commands.run_step(exec.clone()).await;
            runner.stop_clients(clients).await
        }
        PartEnd::Sent(at_most) => runner.wait_for_exits(clients, *at_most + time_limit).await,
        PartEnd::RolledOut { .. } | PartEnd::Trials(_) => runner.stop_clients(clients).await,
    }
}

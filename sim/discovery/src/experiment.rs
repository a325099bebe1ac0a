//! Builds the phase of one experiment, and the experiments without faults.

use std::time::Duration;

use squall_scenario::ScenarioPlan;
use squall_scenario::file::client::FlowStep;
use squall_scenario::file::load::last_paces;
use squall_scenario::file::{
    ExpectedQuantity, Fault, LoadChange, Located, PhaseExpectation, PhaseLength, RequestPace,
    ScenarioClient, ScenarioPhase, ScenarioStep, StepAction,
};
use squall_scenario::units::{Comparison, QuantityKind};

use crate::{Discovery, clients};

const TENTH: Duration = Duration::from_millis(100);
pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// The time before a fault in addition to the latency. It exceeds the pause between two writes.
const LEAD: Duration = Duration::from_millis(600);

/// Duration of the burst of writes before a fault.
const BURST: Duration = Duration::from_millis(40);

const BURST_PAUSE: Duration = Duration::from_millis(1);

/// How long before a fault the burst begins that fills the queues. An idle consumer receives only the
/// first message of a burst, so it holds a batch only after it has processed that one. This works for
/// consumers that take about 60 to 500 ms per message. It must be less than [`LEAD`].
const BACKLOG_LEAD: Duration = Duration::from_millis(550);

/// The duration of that burst, and the pause between its writes. Up to 25 writes per client fill a
/// batch for each of two consumers, and a slow consumer can still catch up.
const BACKLOG_BURST: Duration = Duration::from_millis(150);
const BACKLOG_PAUSE: Duration = Duration::from_millis(6);

/// The time after the last step, in addition to the startup of its targets.
const TAIL: Duration = Duration::from_millis(500);

const NO_FAULTS: Duration = Duration::from_secs(3);

/// The number of writes that the concurrent users of a collection send together.
const CONCURRENT_WRITES: u32 = 24;

/// The input from which experiments are chosen. Each module of experiments adds its methods.
pub(crate) struct ExperimentPlanner<'a> {
    pub(crate) plan: &'a ScenarioPlan,
    pub(crate) found: &'a Discovery,
    pub(crate) clients: &'a [ScenarioClient],
    /// The services that had a leader in the discovery run.
    pub(crate) clusters: Vec<String>,
    pub(crate) is_simulated: bool,
}

pub(crate) struct ActiveClient<'a> {
    pub(crate) client: &'a ScenarioClient,
    pub(crate) pace: RequestPace,
}

impl ActiveClient<'_> {
    pub(crate) fn with(&self, load: LoadChange) -> (String, LoadChange) {
        (self.client.name.value.clone(), load)
    }

    /// Returns the change that restores its load.
    pub(crate) fn restored(&self) -> (String, LoadChange) {
        let is_declared = self.pace == self.client.pace;
        self.with(if is_declared { LoadChange::On } else { LoadChange::Pace(self.pace) })
    }
}

impl ExperimentPlanner<'_> {
    pub(crate) fn no_faults(&self) -> ScenarioPhase {
        let mut phase = experiment("no faults", PhaseLength::For(NO_FAULTS));
        let all = Comparison::read("100%", QuantityKind::Share).map(ExpectedQuantity::Success);
        if self.has_requests() {
            phase.expect.extend(all.map(|quantity| PhaseExpectation { line: 0, quantity }));
        }
        self.with_high_rate(phase)
    }

    /// Raises the rate of the first read, because a few requests would miss intermittent errors, and would neither
    /// open a circuit breaker nor exhaust a pool.
    pub(crate) fn with_high_rate(&self, mut phase: ScenarioPhase) -> ScenarioPhase {
        let high = RequestPace::Open { period: clients::HIGH_PERIOD };
        let first = self.clients.first().filter(|_| !self.found.requests.is_empty());
        if let Some(client) = first.filter(|it| it.pace != high) {
            phase.load.push((client.name.value.clone(), LoadChange::Pace(high)));
        }
        phase
    }

    pub(crate) fn has_requests(&self) -> bool {
        !self.active_clients().is_empty()
    }

    /// Returns the clients that send requests when an experiment begins. The user's phases may have changed their load.
    pub(crate) fn active_clients(&self) -> Vec<ActiveClient<'_>> {
        let own =
            Vec::from_iter(self.plan.scenario.clients.iter().zip(last_paces(&self.plan.scenario)));
        let active = self.clients.iter().filter_map(|client| {
            let pace = match own.iter().find(|(it, _)| it.name.value == client.name.value) {
                Some((_, last)) => last.filter(|(_, is_on)| *is_on)?.0,
                None => (!client.idle).then_some(client.pace)?,
            };
            Some(ActiveClient { client, pace })
        });
        active.collect()
    }

    /// Writes may be rejected here, but those that are acknowledged must not overwrite each other.
    pub(crate) fn concurrent_writes(&self) -> Option<ScenarioPhase> {
        let writers = &self.found.workload.concurrent_writers;
        let users = self.clients.iter().find(|it| writers.contains(&it.name))?.users;
        let name = format!("no faults, {users} concurrent writers");
        let load = self.clients.iter().map(|it| {
            let load = if writers.contains(&it.name) { LoadChange::On } else { LoadChange::Off };
            (it.name.value.clone(), load)
        });
        let phase = experiment(&name, PhaseLength::Requests(CONCURRENT_WRITES));
        Some(ScenarioPhase { load: load.collect(), ..phase })
    }

    /// Returns an experiment whose `steps` follow a burst of writes, so that they interrupt one. It
    /// ends `duration` after their start, and after the [`Self::unobserved_startup`] of `restarted`.
    pub(crate) fn interrupting(
        &self,
        name: &str,
        steps: Vec<ScenarioStep>,
        duration: Duration,
        restarted: &[String],
    ) -> ScenarioPhase {
        let start = self.fault_start();
        let steps = steps.into_iter().map(|it| ScenarioStep { at: start + it.at, ..it });
        let length = start + duration + self.unobserved_startup(restarted) + TAIL;
        let mut phase = experiment(name, PhaseLength::For(length));
        phase.steps.extend(self.set_writers(start - BURST, |it| it.with(pause(BURST_PAUSE))));
        phase.steps.extend(steps);
        phase.steps.extend(self.set_writers(start, |it| it.restored()));
        phase.steps.sort_by_key(|it| it.at);
        phase
    }

    /// Adds an earlier burst of writes to an experiment of [`Self::interrupting`], so that the
    /// consumers of a queue have unfinished messages at the fault.
    pub(crate) fn with_backlog(&self, mut phase: ScenarioPhase) -> ScenarioPhase {
        phase.steps.extend(self.backlog(self.fault_start() - BACKLOG_LEAD + BACKLOG_BURST));
        phase.steps.sort_by_key(|it| it.at);
        phase
    }

    /// Returns the steps of a burst of writes that fills the queues, and ends at `end`.
    pub(crate) fn backlog(&self, end: Duration) -> impl Iterator<Item = ScenarioStep> + use<> {
        let start = self.set_writers(end - BACKLOG_BURST, |it| it.with(pause(BACKLOG_PAUSE)));
        start.into_iter().chain(self.set_writers(end, |it| it.restored()))
    }

    fn fault_start(&self) -> Duration {
        LEAD + round_up(self.found.latency * 2, TENTH)
    }

    /// Returns the step that changes the load of the writers, if there are any.
    fn set_writers(
        &self,
        at: Duration,
        change: impl Fn(&ActiveClient<'_>) -> (String, LoadChange),
    ) -> Option<ScenarioStep> {
        // On a real platform, the user has permitted only the writes that the scenario states.
        let may_add_writes = self.is_simulated || self.plan.permissions.allows_writes;
        let is_writer = |client: &ScenarioClient| {
            let is_own = self.plan.scenario.clients.iter().any(|it| it.name.value == *client.name);
            let writes = client.flow.iter().filter_map(FlowStep::request).any(|it| !it.is_read());
            self.found.workload.writers.contains(&client.name)
                || (is_own && writes && may_add_writes)
        };
        let active = self.active_clients();
        let loads = Vec::from_iter(active.iter().filter(|it| is_writer(it.client)).map(change));
        (!loads.is_empty()).then(|| step(at, StepAction::Load(loads)))
    }

    /// Returns true if a check may depend on the values that the load writes.
    pub(crate) fn may_write(&self) -> bool {
        self.found.workload.checks_writes() || self.plan.scenario.has_own_load()
    }

    /// Returns the longest startup time of those of these services that no request reaches. The runner waits for the
    /// others anyway, until their requests succeed.
    pub(crate) fn unobserved_startup(&self, services: &[String]) -> Duration {
        let unreached = services.iter().filter(|name| !self.found.is_reached(name));
        self.startup(&Vec::from_iter(unreached.cloned()))
    }

    /// Returns the longest startup time of these services.
    pub(crate) fn startup(&self, services: &[String]) -> Duration {
        let times = services.iter().filter_map(|name| self.found.startups.get(name));
        round_up(times.max().copied().unwrap_or_default(), TENTH)
    }
}

pub(crate) fn experiment(name: &str, length: PhaseLength) -> ScenarioPhase {
    ScenarioPhase { is_experiment: true, ..ScenarioPhase::new(name, length) }
}

pub(crate) fn step(at: Duration, action: StepAction) -> ScenarioStep {
    ScenarioStep { line: 0, at, when: None, action, duration: None }
}

/// Returns a step at the start that injects a fault into hosts, and undoes it after `duration`.
pub(crate) fn on_hosts(
    fault: impl Into<Fault>,
    hosts: &[String],
    duration: Option<Duration>,
) -> ScenarioStep {
    ScenarioStep { duration, ..step(Duration::ZERO, StepAction::on_hosts(fault, located(hosts))) }
}

pub(crate) fn located(names: &[String]) -> Vec<Located<String>> {
    names.iter().cloned().map(Located::from).collect()
}

/// Returns the load of a client that pauses after each response.
pub(crate) fn pause(pause: Duration) -> LoadChange {
    LoadChange::Pace(RequestPace::Closed { pause })
}

/// Rounds up to a multiple of `unit`.
pub(crate) fn round_up(time: Duration, unit: Duration) -> Duration {
    unit * time.as_nanos().div_ceil(unit.as_nanos()) as u32
}

//! The requests that a system in use gets during an upgrade: every example, at a rate that hits short windows.

use std::time::Duration;

use squall_scenario::file::client::{FlowStep, WriteKind};
use squall_scenario::file::{LoadChange, RequestPace, ScenarioClient, ScenarioPhase, StepAction};

use crate::experiment::{ActiveClient, ExperimentPlanner, SECOND, pause, round_up, step};
use crate::operations::PERIOD_MIN;

/// The time between the writes of the examples during a deployment. At the rate of reads, a slow consumer would never finish its queue.
const WRITE_PAUSE: Duration = Duration::from_millis(200);

/// The longest time at the high rates after the last deployment, which limits the cost of a rollout that does not end.
const HIGH_LOAD_MAX: Duration = Duration::from_secs(45);

/// Returns the clients that send the requests of a client with `effects` as load: one for its writes, and one for each
/// read, so that a read that fails does not hide the others.
pub(crate) fn example_clients(checked: &ScenarioClient) -> Vec<ScenarioClient> {
    let client = |name: String, login, flow| ScenarioClient {
        name: name.into(),
        login,
        flow,
        effects: None,
        idle: false,
        ignore_status: Vec::new(),
        ..checked.clone()
    };
    let (reads, writes): (Vec<_>, Vec<_>) =
        checked.flow.iter().cloned().partition(|it| it.observation().is_some());

    let name = writer_name(checked);

    // A read may need an item, which its client creates once.
    let is_kept = |it: &&FlowStep| {
        it.request().is_none_or(|it| WriteKind::of(&it.name()) != WriteKind::Delete)
    };
    let login =
        Vec::from_iter(checked.login.iter().chain(writes.iter().take_while(is_kept)).cloned());
    let readers = (1..)
        .zip(reads)
        .map(|(number, read)| client(format!("{name}-read-{number}"), login.clone(), vec![read]));
    [client(name.clone(), checked.login.clone(), writes)].into_iter().chain(readers).collect()
}

/// Returns the name of the client that repeats the writes of `checked`.
fn writer_name(checked: &ScenarioClient) -> String {
    checked.name.replacen("effects", "examples", 1)
}

impl ExperimentPlanner<'_> {
    /// Raises the rates in a phase. The reads of one entry point together send a request every [`PERIOD_MIN`], so that
    /// the control has an error if a redeploy can cause one.
    pub(crate) fn with_deployment_load(&self, mut phase: ScenarioPhase) -> ScenarioPhase {
        let active = self.active_clients();
        let origin = |it: &ActiveClient<'_>| it.client.requests().last().map(|it| it.url.origin());
        let readers = Vec::from_iter(active.iter().filter(|it| only_reads(it.client)));

        for reader in &readers {
            let mut group =
                Vec::from_iter(readers.iter().filter(|it| origin(it) == origin(reader)));
            if group.iter().any(|it| !self.is_fallback(it.client)) {
                group.retain(|it| !self.is_fallback(it.client));
            }
            if group.iter().any(|it| it.client.name == reader.client.name) {
                phase.load.extend(
                    self.high_pace(reader.pace, group.len() as u32).map(|it| reader.with(it)),
                );
            }
        }
        // The writes follow the backlog, which ends at the first deployment.
        let names =
            Vec::from_iter(self.clients.iter().filter(|it| it.effects.is_some()).map(writer_name));
        let writers = active.iter().filter(|it| names.contains(&it.client.name.value));
        let write_pause = pause(WRITE_PAUSE * writers.clone().count() as u32);
        let writes = Vec::from_iter(writers.map(|it| it.with(write_pause)));

        let raised = Vec::from_iter(phase.load.iter().chain(&writes).map(|(name, _)| name));
        let raised = active.iter().filter(|it| raised.contains(&&it.client.name.value));
        let normal = Vec::from_iter(raised.map(ActiveClient::restored));
        // The time of a deployment excludes the earlier rollouts, which take about as long as its delay.
        let last = phase.steps.iter().map(|it| it.at).max().unwrap_or_default();
        for (at, load) in [(SECOND, writes), (2 * last + HIGH_LOAD_MAX, normal)] {
            phase.steps.extend((!load.is_empty()).then(|| step(at, StepAction::Load(load))));
        }
        phase
    }

    /// Returns true for a request that discovery has chosen itself, such as a health check.
    fn is_fallback(&self, client: &ScenarioClient) -> bool {
        let mut selected = self.found.requests.iter().zip(self.clients);
        selected.any(|(request, it)| {
            it.name == client.name && !request.is_example && !request.has_assets
        })
    }

    /// Returns the pace of one of `count` readers, unless its own is faster.
    fn high_pace(&self, own: RequestPace, count: u32) -> Option<LoadChange> {
        match own {
            RequestPace::Open { period } => {
                // One request at a time does not overload a server with a single thread.
                let high = round_up(self.found.latency * 3 / 2, PERIOD_MIN).max(PERIOD_MIN) * count;
                (high < period).then_some(LoadChange::Pace(RequestPace::Open { period: high }))
            }
            RequestPace::Closed { pause: time } => {
                (PERIOD_MIN * count < time).then(|| pause(PERIOD_MIN * count))
            }
        }
    }
}

/// A client with a rate logs in for each iteration.
fn only_reads(client: &ScenarioClient) -> bool {
    let repeats_login = matches!(client.pace, RequestPace::Open { .. }) && !client.login.is_empty();
    !repeats_login && client.flow.iter().filter_map(FlowStep::request).all(|it| it.is_read())
}

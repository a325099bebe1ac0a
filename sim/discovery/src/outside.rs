//! The experiments in which something outside the system fails: a client, or a third party.

use std::slice;
use std::time::Duration;

use squall_fault::HostFault;
use squall_fault::dns::{DnsEffect, DnsRule};
use squall_record::untrusted::list_names;
use squall_scenario::file::{
    Fault, Links, LoadChange, PhaseLength, RequestPace, ScenarioPhase, StepAction,
};

use crate::experiment::{
    ActiveClient, ExperimentPlanner, experiment, located, on_hosts, pause, step,
};

/// How often the clients disconnect, and how many requests are in flight each time. The product
/// exceeds the size of common pools.
const ROUNDS: u32 = 4;
const REQUESTS_PER_ROUND: u32 = 16;

/// The pause after each round.
const ROUND_PAUSE: Duration = Duration::from_millis(250);

/// The resolution of a client's timers.
const TICK: Duration = Duration::from_millis(1);

/// How long a third party does not respond to new connections.
const UNRESPONSIVE_DURATION: Duration = Duration::from_secs(6);

impl ExperimentPlanner<'_> {
    /// Resets the connections of the clients while their requests are at all stages of processing.
    pub(crate) fn disconnects(&self) -> Option<ScenarioPhase> {
        let active = self.active_clients();
        let names = Vec::from_iter(active.iter().map(|it| it.client.name.value.clone()));
        let latency = self.found.latency;
        let burst = TICK * (latency.as_millis() as u32).max(2);
        let fast = Vec::from_iter(active.iter().map(|client| {
            let period = burst / REQUESTS_PER_ROUND;
            let load = match client.pace {
                RequestPace::Open { .. } => LoadChange::Pace(RequestPace::Open { period }),
                RequestPace::Closed { .. } => pause(TICK),
            };
            client.with(load)
        }));
        let normal = Vec::from_iter(active.iter().map(ActiveClient::restored));
        let reset = StepAction::on_links(Fault::Reset, Links::between(None, Some(located(&names))));
        let offset = Duration::from_micros(latency.min(TICK).as_micros() as u64 / 2);
        let round = burst + ROUND_PAUSE;
        let steps = (0..ROUNDS).map(|number| round * number).flat_map(|start| {
            [
                step(start, StepAction::Load(fast.clone())),
                step(start + burst - TICK + offset, reset.clone()),
                step(start + burst, StepAction::Load(normal.clone())),
            ]
        });
        let phase = experiment("clients hang up", PhaseLength::For(round * ROUNDS));
        (!names.is_empty()).then(|| ScenarioPhase { steps: steps.collect(), ..phase })
    }

    /// Resolves the external names of each service to a host that accepts connections and never responds.
    pub(crate) fn third_parties(&self) -> Vec<ScenarioPhase> {
        let experiments = self.units().into_iter().filter_map(|unit| {
            let patterns = self.found.third_parties.get(&unit.name)?.clone();
            let name = format!(
                "{} never responds to {}",
                list_names(patterns.iter().cloned(), 1),
                unit.name
            );
            let rule =
                DnsRule { patterns, effect: DnsEffect::Unresponsive, hit: Default::default() };
            let steps = vec![on_hosts(
                HostFault::Dns(vec![rule]),
                slice::from_ref(&unit.name),
                Some(UNRESPONSIVE_DURATION),
            )];
            Some(ScenarioPhase {
                steps,
                ..experiment(&name, PhaseLength::For(UNRESPONSIVE_DURATION))
            })
        });
        experiments.collect()
    }
}

//! `load`: changes to the clients' request rate, in a phase or a step.

use std::collections::BTreeMap;

use squall_yaml::{Either, FileProblems, InvalidValue, OrderedMap, scalar, suggestion};

use super::client::{RequestPace, ScenarioClient, closed_loop};
use super::{Located, Scenario, ScenarioPhase, StepAction};
use crate::units::{self, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadChange {
    Off,
    On,
    Pace(RequestPace),
}

/// Tracks the request rate or think time of every client across phases.
pub(crate) struct ClientPaces<'a> {
    clients: &'a [ScenarioClient],
    /// Current request rate or think time of each client; `None` while its load is off.
    pub(crate) now: Vec<Option<RequestPace>>,
    /// The value of `now` before the current phase.
    before: Vec<Option<RequestPace>>,
}

impl<'a> ClientPaces<'a> {
    pub(crate) fn new(clients: &'a [ScenarioClient]) -> Self {
        Self {
            clients,
            now: clients.iter().map(|client| (!client.idle).then_some(client.pace)).collect(),
            before: Vec::new(),
        }
    }

    pub(crate) fn enter(&mut self, phase: &ScenarioPhase) {
        self.before.clone_from(&self.now);
        self.change(&phase.load);
    }

    pub(crate) fn leave(&mut self, phase: &ScenarioPhase) {
        if phase.is_experiment {
            return self.now.clone_from(&self.before);
        }
        step_changes(phase).for_each(|changes| self.change(changes));
    }

    fn change(&mut self, changes: &[(String, LoadChange)]) {
        for (name, load) in changes {
            let mut clients = self.clients.iter().zip(&mut self.now);
            if let Some((client, pace)) = clients.find(|(client, _)| client.name.value == *name) {
                *pace = load.pace(client.pace);
            }
        }
    }
}

/// Returns the last request rate or think time that each client had outside experiments, if any, and whether
/// its load is still on at the end.
pub fn last_paces(scenario: &Scenario) -> Vec<Option<(RequestPace, bool)>> {
    let mut paces = ClientPaces::new(&scenario.clients);
    let mut last = vec![None; scenario.clients.len()];
    for phase in scenario.phases.iter().filter(|phase| !phase.is_experiment) {
        for changes in [&phase.load].into_iter().chain(step_changes(phase)) {
            paces.change(changes);
            last = paces.now.iter().zip(last).map(|(now, last)| now.or(last)).collect();
        }
    }
    paces.now.iter().zip(last).map(|(now, last)| Some((now.or(last)?, now.is_some()))).collect()
}

/// Returns the load changes of a phase's steps, in time order.
fn step_changes(phase: &ScenarioPhase) -> impl Iterator<Item = &Vec<(String, LoadChange)>> {
    let mut steps = Vec::from_iter(&phase.steps);
    steps.sort_by_key(|step| step.at);
    steps.into_iter().filter_map(|step| match &step.action {
        StepAction::Load(changes) => Some(changes),
        _ => None,
    })
}

/// Maps each client that is still off in `phase` to the name of the earlier phase that turned it
/// off.
pub fn off_since(scenario: &Scenario, phase: usize) -> BTreeMap<String, String> {
    let mut paces = ClientPaces::new(&scenario.clients);
    let mut since: Vec<Option<usize>> = vec![None; scenario.clients.len()];
    let phases = scenario.phases.iter().enumerate().take(phase + 1);
    for (number, phase) in phases {
        for change in [ClientPaces::enter, ClientPaces::leave] {
            change(&mut paces, phase);
            for (since, pace) in since.iter_mut().zip(&paces.now) {
                match pace {
                    Some(_) => *since = None,
                    None => drop(since.get_or_insert(number)),
                }
            }
        }
    }
    let clients = scenario.clients.iter().zip(since);
    let off = clients.filter_map(|(client, since)| {
        let since = &scenario.phases[since.filter(|since| *since < phase)?];
        Some((client.name.value.clone(), since.name.value.clone()))
    });
    off.collect()
}

impl LoadChange {
    /// Returns the client's request rate or think time after this load change, or `None` if its
    /// load is off.
    pub fn pace(self, declared: RequestPace) -> Option<RequestPace> {
        match self {
            Self::Off => None,
            Self::On => Some(declared),
            Self::Pace(pace) => Some(pace),
        }
    }
}

/// One load change for all clients, or one per client name.
pub(super) type RawLoad = Either<LoadChange, OrderedMap<Located<String>, LoadChange>>;

scalar!(
    LoadChange,
    "a load",
    ["off", "on", "100/s", "500ms"],
    |text| match text {
        "off" | "false" | "no" => Ok(Self::Off),
        "on" | "true" | "yes" => Ok(Self::On),
        _ if text.contains('/') => {
            let period = units::rate(text)?;
            Ok(Self::Pace(RequestPace::Open { period }))
        }
        _ => match units::duration(text) {
            Ok(pause) => closed_loop(pause).map(Self::Pace),
            Err(_) => {
                let help = "write `off`, `on`, a rate such as 100/s, or a pause such as 500ms";
                Err(InvalidValue::new(format!("invalid client load `{text}`"), help))
            }
        },
    },
    |load| match load {
        Self::Off => "off".to_owned(),
        Self::On => "on".to_owned(),
        Self::Pace(RequestPace::Open { period }) => text::rate(*period),
        Self::Pace(RequestPace::Closed { pause }) => text::duration(*pause),
    }
);

pub(super) fn from_raw(
    loads: RawLoad,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Vec<(String, LoadChange)> {
    match loads {
        Either::Left(load) => {
            clients.iter().map(|client| (client.name.value.clone(), load)).collect()
        }
        Either::Right(OrderedMap(each)) => {
            let each = each.into_iter();
            each.filter_map(|(name, load)| Some((resolve_client(name, clients, problems)?, load)))
                .collect()
        }
    }
}

fn resolve_client(
    name: Located<String>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Option<String> {
    let names = clients.iter().map(|client| client.name.value.as_str());
    let names: Vec<&str> = names.collect();
    if names.contains(&name.value.as_str()) {
        return Some(name.value);
    }
    let message = format!("unknown client `{}`", name.value);
    problems.add_with_help(name.line, message, suggestion(&name, &names));
    None
}

/// Converts load changes to their YAML representation, which is a single value if all clients have
/// the same change.
pub(super) fn to_raw(loads: &[(String, LoadChange)], clients: &[ScenarioClient]) -> RawLoad {
    let names = loads.iter().map(|(name, _)| name);
    if let Some((_, first)) = loads.first()
        && loads.iter().all(|(_, load)| load == first)
        && names.eq(clients.iter().map(|client| &client.name.value))
    {
        return Either::Left(*first);
    }
    let mut each: Vec<(Located<String>, LoadChange)> = Vec::new();
    for (name, load) in loads {
        // A mapping cannot repeat a key, so the last change wins.
        each.retain(|(other, _)| other.value != *name);
        each.push((name.clone().into(), *load));
    }
    Either::Right(OrderedMap(each))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_client_is_listed_with_the_phase_that_disabled_it() {
        let text = "
scenario: off
system: {compose: c}
clients: [{name: a, get: 'http://x', rate: 1/s}, {name: b, get: 'http://x', rate: 1/s}]
phases:
  - {phase: one, for: 1s, load: {a: off}}
  - {phase: two, for: 1s, steps: [{at: 0s, load: {b: off}}]}
  - {phase: three, for: 1s}
  - {phase: four, for: 1s, load: {a: on}}
";
        let scenario = Scenario::read("x.yaml".into(), text).unwrap();
        let off = |phase| {
            let off = off_since(&scenario, phase).into_iter();
            off.map(|(client, since)| format!("{client} since {since}")).collect::<Vec<_>>()
        };
        assert_eq!(off(0), [""; 0], "this phase turns the client off");
        assert_eq!(off(1), ["a since one"]);
        assert_eq!(off(2), ["a since one", "b since two"]);
        assert_eq!(off(3), ["b since two"]);
    }
}

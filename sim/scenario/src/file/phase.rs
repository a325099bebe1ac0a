//! `phases`: the consecutive stages of a scenario, each with a length, steps and expectations.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_yaml::{FileProblems, InvalidValue, suggestion};

use super::Located;
use super::client::ScenarioClient;
use super::expect::{PhaseExpectation, RawExpect};
use super::experiment;
use super::explore::ExploreBudget;
use super::length::{self, PhaseLength, RawWait};
use super::load::{self, LoadChange, RawLoad};
use super::step::exec::RawWorkload;
use super::step::{self, ExecStep, ScenarioStep, StepAction, WORKLOAD_TIMEOUT};
use super::values::{BoundedInteger, NonEmptyList, RawNames, changes, is_default};
use crate::units::Time;

#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioPhase {
    pub name: Located<String>,
    /// Whether the system must recover from this phase before the run continues. Its load changes
    /// end with it, and only other experiments may follow it.
    pub is_experiment: bool,
    pub length: PhaseLength,
    /// Load changes applied at the start of the phase. They persist until the next change.
    pub load: Vec<(String, LoadChange)>,
    pub steps: Vec<ScenarioStep>,
    /// Budget for the faults that `--explore` generates in addition to the steps.
    pub explore: Option<ExploreBudget>,
    /// Assertions on the requests of the phase.
    pub expect: Vec<PhaseExpectation>,
    /// The services whose health checks an experiment skips while they succeed.
    pub skip_healthchecks: Vec<Located<String>>,
    /// The number of failed starts of its targets after which a host fault of an experiment ends early.
    pub heal_after_exits: Option<u32>,
}

impl ScenarioPhase {
    /// Creates a phase without steps or expectations.
    pub fn new(name: &str, length: PhaseLength) -> Self {
        let load = Vec::new();
        let steps = Vec::new();
        let expect = Vec::new();
        Self {
            name: name.to_owned().into(),
            is_experiment: false,
            length,
            load,
            steps,
            explore: None,
            expect,
            skip_healthchecks: Vec::new(),
            heal_after_exits: None,
        }
    }

    /// Returns its workload, and the commands of its `exec` steps.
    pub fn commands(&self) -> impl Iterator<Item = &ExecStep> {
        let steps = self.steps.iter().filter_map(|step| match &step.action {
            StepAction::Exec(exec) => Some(exec),
            _ => None,
        });
        self.length.workload().into_iter().chain(steps)
    }
}

/// A stage of the scenario, with its length, steps and expectations.
#[derive(Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Phase")]
pub(super) struct RawPhase {
    /// Name of the phase, used in reports. Set either `phase` or `experiment`.
    phase: Option<Located<String>>,
    /// Name of a phase that is tested on its own: the system must recover from it, and its writes are
    /// read back. Experiments follow all other phases. Alternative to `phase`.
    experiment: Option<Located<String>>,
    /// Duration of the phase. Set exactly one of `for`, `requests`, `wait`, `workload` and `write`.
    r#for: Option<Time>,
    /// End the phase when each active client has run its request or `flow` this many times. Active
    /// clients must use `think_time`, not `rate`. Alternative to `for`.
    requests: Option<BoundedInteger<1, 100_000>>,
    /// End the phase when a rollout completes. Alternative to `for`.
    wait: Option<RawWait>,
    /// Run a command and end the phase when it exits. Steps that are not yet due are then skipped,
    /// and those with `for` are undone. Alternative to `for`.
    workload: Option<RawWorkload>,
    /// In an experiment, check that this write of a client with `effects` is visible, atomic and
    /// isolated: `POST /orders`. Alternative to `for`.
    write: Option<Located<String>>,
    /// Load from the start of this phase until the next change: `off`, `on`, a rate (`100/s`), a
    /// think time (`500ms`), or a mapping from client name to one of these. Default: unchanged.
    load: Option<RawLoad>,
    /// Faults that `--explore` may generate in this phase. `{}` is the default model. Default: none.
    #[serde(serialize_with = "changes")]
    explore: Option<Located<ExploreBudget>>,
    /// Faults and other actions, each at a time relative to the start of the phase. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    steps: Vec<Located<step::RawStep>>,
    /// Assertions on the requests of the phase. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    expect: RawExpect,
    /// In a simulated experiment on Compose, do not run the health checks of these services while they
    /// are healthy. No effect if a container mounts the Docker socket. Default: none.
    skip_healthchecks: Option<RawNames>,
    /// In an experiment, end a `dns`, `disk`, `clock`, `http` or `stress` fault before its `for` has
    /// elapsed, when each of its targets has started and exited with an error this many times.
    /// Default: never.
    heal_after_exits: Option<BoundedInteger<1, 1_000>>,
}

/// Returns the phases of a scenario that defines none: one for its workload or, without a workload,
/// baseline, random faults and recovery. `explore` is the top-level budget.
pub(super) fn default_phases(
    workload: Option<RawWorkload>,
    has_generated_workload: bool,
    explore: Option<Located<ExploreBudget>>,
) -> Located<Vec<Located<RawPhase>>> {
    let phase = |name: &str, duration_s, explore| RawPhase {
        phase: Some(name.to_owned().into()),
        experiment: None,
        r#for: Some(Time(Duration::from_secs(duration_s))),
        requests: None,
        wait: None,
        workload: None,
        write: None,
        load: None,
        explore,
        steps: Vec::new(),
        expect: RawExpect::default(),
        skip_healthchecks: None,
        heal_after_exits: None,
    };
    let budget = Some(explore.unwrap_or_default());
    let phases = match workload {
        Some(_) => vec![RawPhase { r#for: None, workload, ..phase("workload", 0, budget) }],
        None if has_generated_workload => vec![phase("workload", 20, budget)],
        None => vec![
            phase("baseline", 10, None),
            phase("random faults", 60, budget),
            phase("recovery", 30, None),
        ],
    };
    Vec::from_iter(phases.into_iter().map(Located::from)).into()
}

/// Returns the step that starts a top-level workload alongside the scenario's own phases.
pub(super) fn workload_step(mut exec: ExecStep) -> ScenarioStep {
    exec.within.get_or_insert(Time(WORKLOAD_TIMEOUT));
    let line = exec.target.line;
    let action = StepAction::Exec(exec);
    ScenarioStep { line, at: Duration::ZERO, when: None, action, duration: None }
}

/// Maximum number of phases in a scenario.
const PHASES_MAX: usize = 1000;

pub(super) fn read_all(
    forms: Located<Vec<Located<RawPhase>>>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Vec<ScenarioPhase> {
    if forms.is_empty() || forms.len() > PHASES_MAX {
        let message = format!("a scenario needs 1 to {PHASES_MAX} phases, found {}", forms.len());
        let help = "write for example `- {phase: NAME, for: 20s}`";
        problems.add_with_help(forms.line, message, help);
        return Vec::new();
    }

    let forms = forms.value.into_iter();
    let phases: Vec<ScenarioPhase> =
        forms.filter_map(|form| read(form, clients, problems)).collect();
    if !problems.is_empty() {
        return phases;
    }
    experiment::check(&phases, problems);

    // Reject steps that start after their phase ends, or that would be undone after the scenario
    // ends.
    let lengths = length::max_durations(clients, &phases);
    let total: Duration = lengths.iter().sum();
    let mut start = Duration::ZERO;
    for (phase, length) in phases.iter().zip(lengths) {
        let ends_after_requests = matches!(phase.length, PhaseLength::Requests(_));
        let has_workload = phase.length.workload().is_some();
        for step in &phase.steps {
            let at = step.at;
            let duration = step.duration.unwrap_or_default();
            if !ends_after_requests && at >= length {
                let message =
                    format!("the step starts at {at:?}, but the phase ends at {length:?}");
                let help = "move the step to a later phase, or extend this phase";
                problems.add_with_help(step.line, message, help);
            } else if step.duration.is_some() && !has_workload && start + at + duration > total {
                let message = format!(
                    "the step lasts {duration:?}, which extends past the end of the scenario at {total:?}"
                );
                let help = "shorten it, or extend the last phase";
                problems.add_with_help(step.line, message, help);
            }
        }
        start += length;
    }

    length::check(clients, &phases, problems);
    phases
}

fn read(
    Located { line, value: form }: Located<RawPhase>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Option<ScenarioPhase> {
    let is_experiment = form.experiment.is_some();
    let Some(name) = form.phase.xor(form.experiment) else {
        let message = "a phase needs exactly one of `phase` and `experiment`";
        problems.add_with_help(line, message, "write `phase: NAME`");
        return None;
    };
    if !is_experiment && (form.skip_healthchecks.is_some() || form.heal_after_exits.is_some()) {
        let message = "`skip_healthchecks` and `heal_after_exits` apply only to an experiment";
        problems.add_with_help(line, message, "remove the key, or write `experiment: NAME`");
    }
    let lengths = (form.r#for, form.requests, form.wait, form.workload);
    let length = match form.write {
        Some(write) => {
            let is_alone = matches!(lengths, (None, None, None, None))
                && form.load.is_none()
                && form.steps.is_empty()
                && form.expect.0.is_empty();
            trials_of(write, is_experiment && is_alone, clients)
        }
        None => length::one_of(lengths),
    };
    let length = problems.check(name.line, length)?;
    if let Some(explore) = &form.explore {
        if length.fixed().is_none() && length.workload().is_none() {
            let message = "`explore` requires a phase with a fixed duration or a workload";
            problems.add_with_help(explore.line, message, "write `for: 20s`");
        }
        if explore.duration.is_some_and(|range| range.0.0.is_zero()) {
            let message = "the minimum fault `duration` must be greater than 0";
            problems.add_with_help(explore.line, message, "write for example `duration: 1s..10s`");
        }
        if explore.kinds().is_empty() {
            let help = "remove a kind from `except`, or add one to `faults`";
            problems.add_with_help(explore.line, "`except` removes every fault kind", help);
        }
    }
    let load = form.load.map(|load| load::from_raw(load, clients, problems));
    let steps = form.steps.into_iter();
    Some(ScenarioPhase {
        name,
        is_experiment,
        length,
        load: load.unwrap_or_default(),
        steps: steps.filter_map(|one| step::read(one, clients, problems)).flatten().collect(),
        explore: form.explore.map(|explore| explore.value),
        expect: form.expect.0,
        skip_healthchecks: form.skip_healthchecks.map(|names| names.0).unwrap_or_default(),
        heal_after_exits: form.heal_after_exits.map(|count| count.0),
    })
}

/// Returns the length of a phase with `write`. `is_alone` is true for an experiment that has nothing else.
fn trials_of(
    write: Located<String>,
    is_alone: bool,
    clients: &[ScenarioClient],
) -> Result<PhaseLength, InvalidValue> {
    let writes = clients.iter().flat_map(ScenarioClient::checked_writes);
    let names = Vec::from_iter(writes.map(|(_, name)| name));
    let message = format!("no client with `effects` has the write `{}`", write.value);
    if !is_alone {
        let message =
            "`write` needs an experiment without another length, load, steps or expectations";
        Err(InvalidValue::new(message, "write `{experiment: NAME, write: POST /orders}`"))
    } else if names.is_empty() {
        Err(InvalidValue::new(message, "add `effects: {}` to the client"))
    } else if !names.contains(&write.value) {
        Err(InvalidValue::new(message, suggestion(&write.value, &names)))
    } else {
        Ok(PhaseLength::Write(write))
    }
}

pub(super) fn to_raw(phase: &ScenarioPhase, clients: &[ScenarioClient]) -> RawPhase {
    let (r#for, requests, wait, workload) = length::to_raw(&phase.length);
    let steps = phase.steps.iter().map(|one| step::to_raw(one, clients));
    RawPhase {
        phase: (!phase.is_experiment).then(|| phase.name.clone()),
        experiment: phase.is_experiment.then(|| phase.name.clone()),
        r#for,
        requests,
        wait,
        workload,
        write: phase.length.write().cloned(),
        load: (!phase.load.is_empty()).then(|| load::to_raw(&phase.load, clients)),
        explore: phase.explore.clone().map(Into::into),
        steps: steps.collect(),
        expect: RawExpect(phase.expect.clone()),
        skip_healthchecks: (phase.is_experiment && !phase.skip_healthchecks.is_empty())
            .then(|| NonEmptyList(phase.skip_healthchecks.clone())),
        heal_after_exits: phase
            .heal_after_exits
            .filter(|_| phase.is_experiment)
            .map(BoundedInteger),
    }
}

//! Faults to inject, with their start times and durations. The names match the steps of a scenario
//! file.
//!
//! A [`Fault`] is one scenario step. Its `Display` and `Debug` output is the Rust code that
//! constructs it, so a schedule found by proptest can be pasted into a test.

use std::fmt;
use std::time::Duration;

use squall_fault::Fault::{Deploy, Link, PowerOff, Process, Reset, Scale, Stall};
use squall_fault::link::PacketProbability;
use squall_fault::{Deployment, LinkDelay, LinkFault};
use squall_host::{Diagnostic, Diagnostics};
use squall_scenario::file::{Located, ProcessAction, Scenario, ScenarioStep, StepAction};
use squall_scenario::file::{RoleEvidence, RoleRule, ScenarioRole, texts};
use squall_yaml::parse;

pub use squall_scenario::file::Links;

use crate::Test;
use crate::budget::at_line;
use crate::test::{here, located};

/// A scenario step that injects a fault or recovers from one.
#[derive(Clone, PartialEq)]
pub struct Fault {
    pub(crate) step: ScenarioStep,
    /// Whether a strategy or a seed generated the fault, which therefore need not have an effect.
    pub(crate) is_generated: bool,
    /// The text of a step that changes the load. It is parsed once the clients are known.
    pub(crate) load: Option<String>,
    /// The roles that the step uses, and that the test need not declare.
    pub(crate) leaders: Vec<ScenarioRole>,
}

/// One or more fault targets: service names, container names (`SERVICE-NUMBER`) or, for link
/// faults, client names.
pub trait Names {
    /// Returns the names as a list.
    fn names(self) -> Vec<String>;
}

impl Names for &str {
    fn names(self) -> Vec<String> {
        vec![self.to_owned()]
    }
}

impl Names for String {
    fn names(self) -> Vec<String> {
        vec![self]
    }
}

impl Names for Vec<String> {
    fn names(self) -> Vec<String> {
        self
    }
}

impl<const N: usize> Names for [&str; N] {
    fn names(self) -> Vec<String> {
        self.map(str::to_owned).into()
    }
}

/// Defines a constructor for each process action.
macro_rules! processes {
    ($($(#[$doc:meta])* $name:ident: $process:ident,)*) => {
        $($(#[$doc])*
        #[track_caller]
        pub fn $name(names: impl Names) -> Fault {
            fault(StepAction::on_hosts(ProcessAction::$process, all(names)))
        })*
    };
}

processes! {
    /// Kills the processes with SIGKILL. The kernel closes their connections. With
    /// [`Fault::lasting`], they are restarted afterwards.
    kill: Kill,
    /// Sends SIGTERM, then SIGKILL after the grace period. With [`Fault::lasting`], the containers
    /// are restarted afterwards.
    stop: Stop,
    /// Stops the containers and starts them again.
    restart: Restart,
    /// Replaces the containers with new ones. Only their volumes are retained.
    recreate: Recreate,
    /// Starts containers that were killed or stopped.
    start: Start,
    /// Suspends the processes, like SIGSTOP. The kernel still responds to packets.
    pause: Pause,
    /// Resumes paused processes.
    unpause: Unpause,
}

/// Cuts the power of the containers' hosts. They stop responding and lose unsynced writes.
#[track_caller]
pub fn power_off(names: impl Names) -> Fault {
    fault(StepAction::on_hosts(PowerOff, all(names)))
}

/// Scales a service to `replicas` containers.
#[track_caller]
pub fn scale(service: &str, replicas: u32) -> Fault {
    fault(StepAction::on_hosts(Scale(replicas), all(service)))
}

/// Deploys a version of the manifests, like `docker compose up -d` or `kubectl apply`. `version` is a Git revision, a
/// directory, or `.` for the current files. See also [`Test::version`].
#[track_caller]
pub fn apply(version: &str) -> Fault {
    fault(StepAction::on_hosts(Deployment::of_version(version), Vec::new()))
}

/// Deploys another image of a service. [`Test::program`] can link the program of that image.
#[track_caller]
pub fn set_image(service: &str, image: &str) -> Fault {
    let deployment = Deployment { image: Some(image.to_owned()), ..Deployment::default() };
    fault(StepAction::on_hosts(deployment, all(service)))
}

/// Silently drops all packets on these links.
#[track_caller]
pub fn partition(links: Links) -> Fault {
    fault(StepAction::on_links(LinkFault::Cut, links))
}

/// Drops `percent` (0 to 100) of the packets on these links.
#[track_caller]
pub fn loss(percent: f64, links: Links) -> Fault {
    let loss = PacketProbability::independent(percent / 100.0);
    fault(StepAction::on_links(LinkFault::Loss(loss), links))
}

/// Sets the latency of these links to `delay`, plus a random time of up to `jitter`.
#[track_caller]
pub fn latency(delay: Duration, jitter: Duration, links: Links) -> Fault {
    let delay = LinkDelay { jitter, ..LinkDelay::steady(delay) };
    fault(StepAction::on_links(LinkFault::Latency(delay), links))
}

/// Resets the open TCP connections on these links, at both ends.
#[track_caller]
pub fn reset(links: Links) -> Fault {
    fault(StepAction::on_links(Reset, links))
}

/// Parses any step of a scenario file, including its `when`. Set its start with [`Fault::at`].
///
/// ```
/// use squall::{fault::step, secs};
///
/// step("clock: {target: api, offset: 30s}").at(secs(2)).lasting(secs(5));
/// step("{when: {before: response, call: COMMIT, in: api}, kill: self, for: 1s}");
/// ```
///
/// # Panics
///
/// Panics if `text` is not one valid step.
#[track_caller]
pub fn step(text: &str) -> Fault {
    match Fault::parse(&here().file, located(text)) {
        Ok(fault) => fault,
        Err(errors) => panic!("invalid step `{text}`\n{errors}"),
    }
}

/// Selects the links between `one` and `other`, in both directions.
#[track_caller]
pub fn between(one: impl Names, other: impl Names) -> Links {
    Links { from: Some(all(one)), to: Some(all(other)), both_ways: true }
}

/// Selects all links to and from `names`.
#[track_caller]
pub fn all_links(names: impl Names) -> Links {
    Links { from: None, to: Some(all(names)), both_ways: true }
}

/// Selects the links from `from` to `to`, in that direction only.
#[track_caller]
pub fn one_way(from: impl Names, to: impl Names) -> Links {
    Links { from: Some(all(from)), to: Some(all(to)), both_ways: false }
}

impl Fault {
    /// Parses one step of a scenario file. Errors refer to `file` and the line of `text`.
    pub(crate) fn parse(file: &str, text: Located<&str>) -> Result<Self, Diagnostics> {
        let Located { line, value } = text;
        if parse("", value).is_ok_and(|node| node.get("load").is_some()) {
            let mut fault = fault(StepAction::Load(Vec::new()));
            fault.step.line = line;
            return Ok(Self { load: Some(value.to_owned()), ..fault });
        }
        let steps = Test::new("").scenario.read_planned_step(file, &at_line(text))?;
        let Ok([step]) = <[_; 1]>::try_from(steps) else {
            let error = Diagnostic::new(format!("`{value}` is several steps"));
            return Err(error.help("write one for each workload").into());
        };
        Ok(Self { step, is_generated: false, load: None, leaders: Vec::new() })
    }

    /// Sets the fault's start time, relative to the start of the scenario. Default: 0.
    #[must_use]
    pub fn at(mut self, at: Duration) -> Self {
        self.step.at = at;
        self
    }

    /// Heals the fault after this duration. Default: after the last phase.
    #[must_use]
    pub fn lasting(mut self, duration: Duration) -> Self {
        self.step.duration = Some(duration);
        self
    }

    /// Returns the time at which the fault ends, if its failpoint fires at once.
    pub(crate) fn end(&self) -> Duration {
        // The end of the scenario may end a stall.
        let is_stall = matches!(self.step.action.fault(), Some(Stall(_)));
        let delay = if is_stall { Duration::ZERO } else { self.step.action_delay() };
        self.step.at + delay + self.step.duration.unwrap_or_default()
    }

    /// Returns the step for the clients of `scenario`.
    pub(crate) fn step(&self, scenario: &Scenario) -> Result<ScenarioStep, Diagnostics> {
        let ScenarioStep { line, at, duration, .. } = self.step;
        let Some(value) = self.load.as_deref() else { return Ok(self.step.clone()) };
        let step = scenario
            .read_planned_step(&scenario.file, &at_line(Located { line, value }))?
            .remove(0);
        Ok(ScenarioStep { at, duration: duration.or(step.duration), ..step })
    }

    /// Converts a generated step, whose time is relative to the start of the scenario.
    pub(crate) fn generated(step: ScenarioStep, inferred: &[ScenarioRole]) -> Self {
        let mut action = step.action.clone();
        let mut names = Vec::from_iter(action.names_mut().into_iter().map(|name| &*name));
        names.extend(step.when.iter().map(|when| &when.target.value));
        let leaders = inferred.iter().filter(|role| names.contains(&&role.name.value));
        Self { leaders: leaders.cloned().collect(), step, is_generated: true, load: None }
    }

    /// Makes the target `name` refer to the replica that leads when the fault starts. It is the one that
    /// has recently sent the most data to the others, which only the simulation observes.
    ///
    /// ```
    /// # use squall::fault::kill;
    /// let fault = kill("leader").with_leader("leader", ["node1", "node2", "node3"]);
    /// ```
    #[must_use]
    #[track_caller]
    pub fn with_leader(mut self, name: &str, among: impl Names) -> Self {
        let line = here().line;
        let locate = |value| Located { line, value };
        self.leaders.push(ScenarioRole {
            name: locate(name.to_owned()),
            among: among.names().into_iter().map(locate).collect(),
            rule: RoleRule::InferredFrom(RoleEvidence::Traffic),
        });
        self
    }
}

#[track_caller]
fn fault(action: StepAction) -> Fault {
    let step =
        ScenarioStep { line: here().line, at: Duration::ZERO, when: None, action, duration: None };
    Fault { step, is_generated: false, load: None, leaders: Vec::new() }
}

#[track_caller]
fn all(names: impl Names) -> Vec<Located<String>> {
    let line = here().line;
    let names = names.names().into_iter();
    names.map(|value| Located { line, value }).collect()
}

impl fmt::Debug for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ScenarioStep { at, duration, .. } = &self.step;
        let load = self.load.as_ref().map(|text| format!("step({text:?})"));
        match load.or_else(|| constructor(&self.step)) {
            Some(code) => f.write_str(&code)?,
            None => {
                let step = ScenarioStep { at: Duration::ZERO, duration: None, ..self.step.clone() };
                write!(f, "step({:?})", format!("{step:#}"))?;
            }
        }
        for ScenarioRole { name, among, .. } in &self.leaders {
            write!(f, ".with_leader({:?}, {:?})", name.value, texts(among))?;
        }
        if !at.is_zero() {
            write!(f, ".at({})", Code(at))?;
        }
        match duration {
            Some(duration) => write!(f, ".lasting({})", Code(duration)),
            None => Ok(()),
        }
    }
}

/// Returns the constructor call for a step, if it has a dedicated constructor.
fn constructor(step: &ScenarioStep) -> Option<String> {
    let (None, StepAction::Fault(fault, targets)) = (&step.when, &step.action) else { return None };
    let names = targets.names();
    let links = targets.links();
    let has_constructor = links.to.is_some() && (links.from.is_some() || links.both_ways);
    let names = Code(&names);
    let links = Code(&links);
    Some(match fault {
        Process(ProcessAction::Signal(_)) => return None,
        Process(action) => format!("{}({names})", action.name()),
        PowerOff => format!("power_off({names})"),
        Scale(replicas) => format!("scale({names}, {replicas})"),
        Deploy(deployment) => format!("set_image({names}, {:?})", deployment.image.as_ref()?),
        Reset if has_constructor => format!("reset({links})"),
        Link(faults) if has_constructor => match faults[..] {
            [LinkFault::Cut] => format!("partition({links})"),
            [LinkFault::Loss(loss)] if loss.correlation == 0.0 => {
                // Round away the floating-point error of the division.
                let percent = (loss.probability * 1e8).round() / 1e6;
                format!("loss({percent:?}, {links})")
            }
            [LinkFault::Latency(delay @ LinkDelay { latency, jitter, .. })]
                if delay == (LinkDelay { jitter, ..LinkDelay::steady(latency) }) =>
            {
                format!("latency({}, {}, {links})", Code(&latency), Code(&jitter))
            }
            _ => return None,
        },
        _ => return None,
    })
}

/// Formats a value as the Rust code that constructs it.
pub(crate) struct Code<'a, T>(pub(crate) &'a T);

impl fmt::Display for Code<'_, Duration> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0.as_nanos(), self.0.as_secs(), self.0.as_millis()) {
            (nanos, secs, _) if nanos == u128::from(secs) * 1_000_000_000 => {
                write!(f, "secs({secs})")
            }
            (nanos, _, millis) if nanos == millis * 1_000_000 => write!(f, "millis({millis})"),
            (nanos, ..) => write!(f, "Duration::from_nanos({nanos})"),
        }
    }
}

impl fmt::Display for Code<'_, Vec<Located<String>>> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => write!(f, "{:?}", one.value),
            several => {
                let names: Vec<&str> = several.iter().map(|name| name.value.as_str()).collect();
                write!(f, "{names:?}")
            }
        }
    }
}

impl fmt::Display for Code<'_, Links> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Links { from, to, both_ways } = self.0;
        let to = to.clone().unwrap_or_default();
        match from {
            None => write!(f, "all_links({})", Code(&to)),
            Some(from) => {
                let word = if *both_ways { "between" } else { "one_way" };
                write!(f, "{word}({}, {})", Code(from), Code(&to))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{millis, secs};

    #[test]
    fn fault_is_displayed_as_the_rust_code_that_creates_it() {
        for (fault, code) in [
            (kill("a"), r#"kill("a")"#),
            (
                pause(["a", "b"]).at(millis(1_500)).lasting(secs(2)),
                r#"pause(["a", "b"]).at(millis(1500)).lasting(secs(2))"#,
            ),
            (power_off("a-2").at(secs(3)), r#"power_off("a-2").at(secs(3))"#),
            (partition(all_links("a")), r#"partition(all_links("a"))"#),
            (
                loss(25.0, between("a", "b")).lasting(Duration::from_micros(5)),
                r#"loss(25.0, between("a", "b")).lasting(Duration::from_nanos(5000))"#,
            ),
            (
                latency(millis(50), secs(0), one_way("a", "b")),
                r#"latency(millis(50), secs(0), one_way("a", "b"))"#,
            ),
            (set_image("a", "a:2"), r#"set_image("a", "a:2")"#),
            (scale("a", 3), r#"scale("a", 3)"#),
            (reset(all_links("a")), r#"reset(all_links("a"))"#),
        ] {
            assert_eq!(fault.to_string(), code);
            assert_eq!(format!("{fault:?}"), code);
        }
    }

    #[test]
    fn fault_without_a_constructor_is_displayed_as_the_step_that_creates_it() {
        for text in [
            "{clock: {target: a, offset: 30s}}",
            "{loss: {percent: 10%, correlation: 50%, target: a}}",
            "{partition: {to: a}}",
            "{when: {before: response, call: COMMIT, in: a}, kill: self}",
            "{http: {target: a, port: 80, side: response, replace: {status: 500}}}",
            "{disk: {target: a, full: true}}",
        ] {
            let code = step(text).to_string();
            let printed = code.strip_prefix("step(\"").and_then(|it| it.strip_suffix("\")"));
            assert_eq!(
                step(&printed.expect(&code).replace("\\n", "\n")).step.to_string(),
                step(text).step.to_string()
            );
        }
    }
}

//! `steps`: faults and other actions, timed from the start of their phase.
//!
//! A step has one action key, an optional `at` and `when`, and, if the action can be undone, an
//! optional `for`. `RawAction` lists the action keys. Their parameter types are in the submodules.

mod chaos;
mod damage;
mod disk;
pub(super) mod exec;
mod failpoint;
mod http;
mod kubectl;
pub(super) mod links;
mod machine;
mod signal;

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_container::ProcessSignal;
use squall_fault::disk::FileDamage;
use squall_fault::{Kind, LinkFault, MachineFault};
use squall_yaml::{Either, FileProblems, InvalidValue, MergedFields, OrderedMap, YamlNode, scalar};

use super::Located;
use super::client::ScenarioClient;
use super::link::{RawLatency, RawLoss, RawProbability, RawRate, RawReorder};
use super::load::{self, LoadChange, RawLoad};
use super::values::{NonEmptyList, RawNames, usual};

use crate::units::Time;

pub use chaos::{AppliedDocuments, DocumentSource};
pub use disk::ERRORS;
pub use exec::{DriverMode, ExecStep, WORKLOAD_TIMEOUT};
use failpoint::RawFailpoint;
pub use failpoint::{EVENT_CONTAINER, Failpoint, FailpointEvent, SyscallPattern};
pub use kubectl::{KubectlCommand, KubectlVerb};
pub use links::{LinkEnd, Links};
use links::{RawLinkEnds, RawLinks, all_links, partitioned_links, selected_links};
pub(super) use machine::BusyLoops;
use machine::{RawClockFault, RawDnsFault, RawStressFault};

#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioStep {
    pub line: u32,
    /// Time of the step, from the start of the phase.
    pub at: Duration,
    /// The event after `at` that triggers the action. `duration` then starts with the action.
    pub when: Option<Failpoint>,
    pub action: StepAction,
    pub duration: Option<Duration>,
}

impl ScenarioStep {
    /// Returns how long the thread that reaches the step's failpoint is blocked.
    pub fn stall(&self) -> Option<Duration> {
        match self.action {
            StepAction::Stall(duration) => Some(duration),
            _ => self.when.as_ref()?.stall,
        }
    }
}

/// The action of a step. Names refer to services or clients.
#[derive(Clone, Debug, PartialEq)]
pub enum StepAction {
    /// Applies an action to the process of each named service.
    Process(ProcessAction, Vec<Located<String>>),
    /// Scales a service to this number of containers.
    Scale(Located<String>, u32),
    /// Runs one or more `kubectl` commands in order. Undoing the step uncordons drained or cordoned
    /// nodes.
    Kubectl(Vec<Located<KubectlCommand>>),
    /// Runs a command in a container.
    Exec(ExecStep),
    /// Injects a fault on these links.
    Link(Links, LinkFault),
    /// Injects a fault on the hosts of these services.
    Machine(Vec<Located<String>>, MachineFault),
    /// Applies Chaos Mesh or Istio documents. Undoing the step deletes them.
    Chaos(AppliedDocuments),
    /// Heals active link and host faults.
    Heal(HealScope),
    /// Resets open connections on these links.
    Reset(Links),
    /// Powers the hosts of these services off (`false`) or on (`true`).
    Power(Vec<Located<String>>, bool),
    Load(Vec<(String, LoadChange)>),
    /// Changes the files of these stopped containers.
    Damage(Vec<Located<String>>, FileDamage),
    /// Blocks the thread that reaches the step's failpoint for this duration.
    Stall(Duration),
}

/// A container lifecycle action, named as in Docker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessAction {
    Kill,
    /// Sends SIGTERM, then SIGKILL after the grace period.
    Stop,
    Start,
    Restart,
    /// Replaces the container with a new one that keeps its volumes.
    Recreate,
    /// Freezes the process. Its kernel still responds to packets.
    Pause,
    Unpause,
    /// Sends a signal to the main process.
    Signal(ProcessSignal),
}

/// The faults that a `heal` step ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealScope {
    /// All link and host faults, and pod failures.
    All,
    Kind(Kind),
}

impl StepAction {
    /// Returns the container, service and role names that this action targets.
    pub fn names_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Process(_, of)
            | Self::Machine(of, _)
            | Self::Power(of, _)
            | Self::Damage(of, _) => of.iter_mut().map(|name| &mut name.value).collect(),
            Self::Link(links, _) | Self::Reset(links) => {
                let ends = links.from.iter_mut().chain(&mut links.to);
                ends.flatten().map(|name| &mut name.value).collect()
            }
            Self::Kubectl(commands) => {
                let commands = commands.iter_mut().map(|command| &mut command.value);
                let pods = commands.filter(|command| command.verb == KubectlVerb::DeletePod);
                pods.map(|command| &mut command.target).collect()
            }
            Self::Exec(exec) => {
                let names = [&mut exec.target].into_iter().chain(&mut exec.affects);
                names.map(|name| &mut name.value).collect()
            }
            Self::Scale(..) | Self::Chaos(_) | Self::Heal(_) | Self::Load(_) | Self::Stall(_) => {
                vec![]
            }
        }
    }

    /// Returns true if the action injects a fault or interrupts a process.
    pub fn is_fault(&self) -> bool {
        match self {
            Self::Process(ProcessAction::Signal(signal), _) => signal.is_termination(),
            Self::Process(action, _) => {
                !matches!(action, ProcessAction::Start | ProcessAction::Unpause)
            }
            Self::Link(..) | Self::Machine(..) | Self::Chaos(_) | Self::Reset(_) => true,
            Self::Damage(..) | Self::Stall(_) => true,
            Self::Power(_, is_on) => !is_on,
            Self::Kubectl(commands) => {
                commands.iter().any(|command| command.verb != KubectlVerb::Uncordon)
            }
            Self::Exec(exec) => exec.affects.is_some(),
            Self::Scale(..) | Self::Heal(_) | Self::Load(_) => false,
        }
    }

    /// Returns true if the action can be undone, and so accepts `for`.
    pub fn can_be_undone(&self) -> bool {
        match self {
            Self::Link(..) | Self::Machine(..) | Self::Chaos(_) | Self::Power(_, false) => true,
            Self::Process(process, _) => {
                matches!(process, ProcessAction::Kill | ProcessAction::Stop | ProcessAction::Pause)
            }
            Self::Kubectl(commands) => commands.iter().all(|command| command.verb.can_be_undone()),
            Self::Exec(exec) => !exec.undo.is_empty(),
            _ => false,
        }
    }
}

/// Formats the step as one line of YAML: `at: 2s, kill: db`.
impl fmt::Display for ScenarioStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = squall_yaml::write(&to_raw(self, &[]).value).map_err(|_| fmt::Error)?;
        f.write_str(&text.trim_end().replace('\n', ", "))
    }
}

/// The timing of a step.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct StepTiming {
    /// Time of the step, from the start of the phase. Default: 0.
    #[serde(skip_serializing_if = "usual")]
    at: Time,
    /// A failpoint: the step fires at this event, at or after `at`. Default: the step fires at `at`.
    when: Option<RawFailpoint>,
    /// Undo the step after this duration. Default: the step is not undone.
    r#for: Option<Time>,
}

pub(super) type RawStep = MergedFields<StepTiming, RawAction>;

/// The action of a step. A target is a service, container, pod or role.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "a file has few steps, and they are parsed once")]
pub(super) enum RawAction {
    /// Kill the target's process with SIGKILL.
    Kill(RawNames),
    /// Stop the target's process with SIGTERM, then SIGKILL after the grace period.
    Stop(RawNames),
    /// Start a stopped or killed target.
    Start(RawNames),
    /// Stop the target, then start it.
    Restart(RawNames),
    /// Replace the target with a new container that keeps only its volumes, like `docker compose up
    /// --force-recreate`.
    Recreate(RawNames),
    /// Freeze the target's process. Its kernel still responds to packets.
    Pause(RawNames),
    /// Resume a paused target.
    Unpause(RawNames),
    /// Send a signal to the target's main process, like `docker kill --signal`: `{TARGET: SIGHUP}`
    /// or `{target: TARGET, signal: SIGHUP}`.
    Signal(signal::RawSignal),
    /// Set the number of containers of one service: `{SERVICE: 3}`.
    Scale(OrderedMap<Located<String>, u32>),
    /// Run a command in a container. Its exit status is a property.
    Exec(ExecStep),
    /// Delete the target's pods, like `kubectl delete pod`.
    DeletePod(RawNames),
    /// Replace a workload's pods, like `kubectl rollout restart`.
    RolloutRestart(RawNames),
    /// Change the image of workloads, like `kubectl set image`: `{WORKLOAD: IMAGE}`.
    SetImage(OrderedMap<Located<String>, String>),
    /// Evict pods from these nodes, like `kubectl drain --ignore-daemonsets`.
    Drain(RawNames),
    /// Mark these nodes unschedulable, like `kubectl cordon`.
    Cordon(RawNames),
    /// Mark these nodes schedulable, like `kubectl uncordon`.
    Uncordon(RawNames),
    /// Drop all packets to and from the targets.
    Isolate(RawNames),
    /// Drop all packets on the selected links. `[A, B]` selects the links between A and B.
    Partition(RawLinks),
    /// Drop some of the packets on the selected links.
    Loss(MergedFields<RawLoss, RawLinkEnds>),
    /// Set the packet latency on the selected links. A bare duration applies to all links.
    Latency(Either<Time, MergedFields<RawLatency, RawLinkEnds>>),
    /// Duplicate some of the packets on the selected links.
    Duplicate(MergedFields<RawProbability, RawLinkEnds>),
    /// Corrupt some of the packets on the selected links.
    Corrupt(MergedFields<RawProbability, RawLinkEnds>),
    /// Reorder some of the packets on the selected links.
    Reorder(MergedFields<RawReorder, RawLinkEnds>),
    /// Limit the bandwidth of the selected links. Alias: `bandwidth`.
    #[serde(alias = "bandwidth")]
    Rate(MergedFields<RawRate, RawLinkEnds>),
    /// Run busy loops that compete for the target's CPU.
    Stress(RawStressFault),
    /// Inject a fault into the target's disk: latency, a full disk, I/O errors or data corruption.
    Disk(disk::RawDiskFault),
    /// Apply an offset or drift to the target's clock.
    Clock(RawClockFault),
    /// Delay, modify or abort the target's incoming HTTP requests or outgoing responses.
    Http(http::RawHttpFault),
    /// Make the target's DNS lookups fail or return random addresses.
    Dns(RawDnsFault),
    /// Apply a Chaos Mesh or Istio document, given inline or as a path relative to the scenario
    /// file.
    Chaos(Either<Located<String>, YamlNode>),
    /// End active link and host faults: `all`, or one kind such as `loss`. Default: `all`.
    Heal(Option<HealScope>),
    /// Reset open TCP connections on the selected links.
    Reset(RawLinks),
    /// Cut power to the target's host. In Kubernetes the target must be a node.
    PowerOff(RawNames),
    /// Restore power to the target's host.
    PowerOn(RawNames),
    /// Remove everything that the stopped target wrote, except in volumes that are still in use.
    Wipe(RawNames),
    /// Invert bits in one data file of the stopped target. The seed selects the file and the bits.
    BitFlip(Either<RawNames, damage::RawBitFlip>),
    /// Shorten one data file of the stopped target. The seed selects the file.
    Truncate(Either<RawNames, damage::RawTruncate>),
    /// Block the thread that reaches the step's `when` for this duration. Other threads continue.
    Stall(Time),
    /// Change the clients' load. Takes the same values as a phase's `load`.
    Load(RawLoad),
    /// Stop the named clients from sending requests. Default: `all`.
    StopLoad(Option<RawNames>),
    /// Return the named clients to their declared rate or think time. Default: `all`.
    ResumeLoad(Option<RawNames>),
}

/// Converts a deserialized step, and reports semantic errors with its line.
pub(super) fn read(
    Located { line, value: form }: Located<RawStep>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Option<ScenarioStep> {
    let act = form.own.into_action(clients, problems);
    let act = problems.check(line, act)?;
    let lasts = form.common.r#for.map(|time| time.0);
    if lasts.is_some() && !act.can_be_undone() {
        let message = "this step cannot be undone, so it does not accept `for`";
        problems.add_with_help(line, message, "remove `for`");
    }
    let when = problems.check(line, form.common.when.map(|when| when.read(&act)).transpose())?;
    if when.is_none() && matches!(act, StepAction::Stall(_)) {
        let help = "write `when: {before: sync, in: SERVICE}`, or `pause` the whole container";
        problems.add_with_help(line, "`stall` needs `when`", help);
    }
    Some(ScenarioStep { line, at: form.common.at.0, when, action: act, duration: lasts })
}

impl RawAction {
    fn into_action(
        self,
        clients: &[ScenarioClient],
        problems: &mut FileProblems,
    ) -> Result<StepAction, InvalidValue> {
        let link =
            |ends: RawLinkEnds, fault| ends.try_into().map(|links| StepAction::Link(links, fault));
        Ok(match self {
            Self::Kill(names) => StepAction::Process(ProcessAction::Kill, names.0),
            Self::Stop(names) => StepAction::Process(ProcessAction::Stop, names.0),
            Self::Start(names) => StepAction::Process(ProcessAction::Start, names.0),
            Self::Restart(names) => StepAction::Process(ProcessAction::Restart, names.0),
            Self::Recreate(names) => StepAction::Process(ProcessAction::Recreate, names.0),
            Self::Pause(names) => StepAction::Process(ProcessAction::Pause, names.0),
            Self::Unpause(names) => StepAction::Process(ProcessAction::Unpause, names.0),
            Self::Signal(signal) => signal::into_action(signal)?,
            Self::Scale(OrderedMap(all)) => match <[_; 1]>::try_from(all) {
                Ok([(service, replicas)]) => StepAction::Scale(service, replicas),
                Err(_) => {
                    let help = "write `scale: {backend: 3}`";
                    return Err(InvalidValue::new("`scale` takes exactly one service", help));
                }
            },
            Self::Exec(exec) => StepAction::Exec(exec.validated()?),
            Self::DeletePod(names) => kubectl::each(names, &KubectlVerb::DeletePod),
            Self::RolloutRestart(names) => kubectl::each(names, &KubectlVerb::RolloutRestart),
            Self::SetImage(images) => kubectl::set_image(images)?,
            Self::Drain(names) => kubectl::each(names, &KubectlVerb::Drain),
            Self::Cordon(names) => kubectl::each(names, &KubectlVerb::Cordon),
            Self::Uncordon(names) => kubectl::each(names, &KubectlVerb::Uncordon),
            Self::Isolate(names) => StepAction::Link(all_links(names), LinkFault::Cut),
            Self::Partition(sides) => StepAction::Link(partitioned_links(sides)?, LinkFault::Cut),
            Self::Loss(loss) => link(loss.own, LinkFault::Loss(loss.common.try_into()?))?,
            Self::Latency(Either::Left(delay)) => {
                let fault = LinkFault::Latency(RawLatency::from(delay).into());
                StepAction::Link(Links::between(None, None), fault)
            }
            Self::Latency(Either::Right(delay)) => {
                link(delay.own, LinkFault::Latency(delay.common.into()))?
            }
            Self::Duplicate(some) => link(some.own, LinkFault::Duplicate(some.common.into()))?,
            Self::Corrupt(some) => link(some.own, LinkFault::Corrupt(some.common.into()))?,
            Self::Reorder(some) => link(some.own, LinkFault::Reorder(some.common.into()))?,
            Self::Rate(rate) => link(rate.own, LinkFault::Rate(rate.common.into()))?,
            Self::Stress(stress) => stress.into_action(),
            Self::Disk(disk) => disk::into_action(disk),
            Self::Clock(clock) => clock.into_action()?,
            Self::Http(http) => http.into_action()?,
            Self::Dns(dns) => dns.into_action()?,
            Self::Chaos(source) => StepAction::Chaos(AppliedDocuments {
                source: match source {
                    Either::Left(file) => DocumentSource::File(file),
                    Either::Right(document) => DocumentSource::Embedded(document),
                },
                documents: None,
            }),
            Self::Heal(healed) => StepAction::Heal(healed.unwrap_or(HealScope::All)),
            Self::Reset(reach) => StepAction::Reset(selected_links(reach)?),
            Self::PowerOff(names) => StepAction::Power(names.0, false),
            Self::PowerOn(names) => StepAction::Power(names.0, true),
            Self::Wipe(names) => StepAction::Damage(names.0, FileDamage::Wipe),
            Self::BitFlip(raw) => damage::bit_flip(raw),
            Self::Truncate(raw) => damage::truncate(raw),
            Self::Stall(time) => StepAction::Stall(time.0),
            Self::Load(loads) => StepAction::Load(load::from_raw(loads, clients, problems)),
            Self::StopLoad(names) => {
                StepAction::Load(load::for_clients(names, LoadChange::Off, clients, problems))
            }
            Self::ResumeLoad(names) => {
                StepAction::Load(load::for_clients(names, LoadChange::On, clients, problems))
            }
        })
    }

    fn from_action(act: &StepAction, clients: &[ScenarioClient]) -> Self {
        let names = |names: &Vec<Located<String>>| NonEmptyList(names.clone());
        match act {
            StepAction::Process(process, of) => {
                let key = match process {
                    ProcessAction::Kill => Self::Kill,
                    ProcessAction::Stop => Self::Stop,
                    ProcessAction::Start => Self::Start,
                    ProcessAction::Restart => Self::Restart,
                    ProcessAction::Recreate => Self::Recreate,
                    ProcessAction::Pause => Self::Pause,
                    ProcessAction::Unpause => Self::Unpause,
                    ProcessAction::Signal(signal) => return signal::to_raw(names(of), *signal),
                };
                key(names(of))
            }
            StepAction::Scale(service, replicas) => {
                Self::Scale(OrderedMap(vec![(service.clone(), *replicas)]))
            }
            StepAction::Kubectl(commands) => kubectl::to_raw(commands),
            StepAction::Exec(exec) => Self::Exec(exec.clone()),
            StepAction::Link(links, fault) => Self::from_link_fault(links, fault),
            StepAction::Machine(of, fault) => Self::from_host_fault(names(of), fault),
            StepAction::Chaos(applied) => Self::Chaos(match &applied.source {
                DocumentSource::File(name) => Either::Left(name.clone()),
                DocumentSource::Embedded(document) => Either::Right(document.clone()),
            }),
            StepAction::Heal(healed) => Self::Heal(Some(*healed)),
            StepAction::Reset(links) => Self::Reset(links.into()),
            StepAction::Power(of, false) => Self::PowerOff(names(of)),
            StepAction::Power(of, true) => Self::PowerOn(names(of)),
            StepAction::Damage(of, damage) => damage::to_raw(names(of), damage),
            StepAction::Stall(duration) => Self::Stall(Time(*duration)),
            StepAction::Load(changes) => Self::Load(load::to_raw(changes, clients)),
        }
    }

    fn from_link_fault(links: &Links, fault: &LinkFault) -> Self {
        match *fault {
            LinkFault::Cut => match links.into() {
                RawLinks::Left(names) => Self::Isolate(names),
                ends => Self::Partition(ends),
            },
            LinkFault::Latency(delay) if *links == Links::between(None, None) => {
                Self::Latency(Either::Left(Time(delay.latency)))
            }
            LinkFault::Latency(delay) | LinkFault::Delay(delay) => {
                Self::Latency(Either::Right(on(links, delay)))
            }
            LinkFault::Loss(loss) => Self::Loss(on(links, loss)),
            LinkFault::Duplicate(chance) => Self::Duplicate(on(links, chance)),
            LinkFault::Corrupt(chance) => Self::Corrupt(on(links, chance)),
            LinkFault::Reorder(reorder) => Self::Reorder(on(links, reorder)),
            LinkFault::Rate(rate) => Self::Rate(on(links, rate)),
        }
    }

    /// Converts a host fault to a step action, using only the fault's first rule. Only chaos
    /// documents produce faults with several rules.
    fn from_host_fault(of: RawNames, fault: &MachineFault) -> Self {
        match fault {
            MachineFault::Stress(all) => Self::Stress(RawStressFault::new(of, &all[0])),
            MachineFault::Disk(all) => Self::Disk(disk::to_raw(of, &all[0])),
            MachineFault::Clock(skew) => Self::Clock(RawClockFault::new(of, *skew)),
            MachineFault::Http(all) => Self::Http(http::RawHttpFault::new(of, &all[0])),
            MachineFault::Dns(all) => Self::Dns(RawDnsFault::new(of, &all[0])),
        }
    }
}

fn on<F: Into<C>, C>(links: &Links, fault: F) -> MergedFields<C, RawLinkEnds> {
    MergedFields { common: fault.into(), own: links.into() }
}

pub(super) fn to_raw(step: &ScenarioStep, clients: &[ScenarioClient]) -> Located<RawStep> {
    let when = step.when.as_ref().map(Into::into);
    let common = StepTiming { at: Time(step.at), when, r#for: step.duration.map(Time) };
    let own = RawAction::from_action(&step.action, clients);
    Located { line: step.line, value: MergedFields { common, own } }
}

scalar!(
    HealScope,
    "a fault kind",
    ["all", "loss", "latency"],
    |text| {
        let wanted = match text {
            "all" => return Ok(Self::All),
            "partitions" => "partition",
            text => text,
        };
        let kind = Kind::ALL.into_iter().find(|kind| kind.name() == wanted);
        kind.map(Self::Kind).ok_or_else(|| {
            let known = Kind::ALL.map(Kind::name).join("`, `");
            let help = format!("write `heal: all`, or one of `{known}`");
            InvalidValue::new(format!("`{text}` is not a fault that can be healed"), help)
        })
    },
    |healed| match healed {
        Self::All => "all",
        Self::Kind(kind) => kind.name(),
    }
);

//! `steps`: faults and other actions, timed from the start of their phase.
//!
//! A step has one action key, an optional `at` and `when`, and, if the action can be undone, an
//! optional `for`. `RawAction` lists the action keys. Their parameter types are in the submodules.

mod apply;
mod chaos;
mod damage;
mod disk;
pub(super) mod exec;
mod failpoint;
mod host;
mod http;
mod kubectl;
pub(super) mod links;
mod signal;

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::disk::FileDamage;
use squall_fault::{Deployment, Fault, HostFault, Kind, KubectlVerb, LinkFault, ProcessAction};
use squall_yaml::{Either, FileProblems, InvalidValue, MergedFields, OrderedMap, YamlNode, scalar};

use super::Located;
use super::client::ScenarioClient;
use super::link::{RawLatency, RawLoss, RawProbability, RawRate, RawReorder};
use super::load::{self, LoadChange, RawLoad};
use super::values::{NonEmptyList, RawNames, is_default};

use crate::units::Time;

pub use chaos::{AppliedDocuments, DocumentSource};
pub use disk::ERRORS;
pub use exec::{DriverMode, ExecStep, REPEATED_SUCCESSES_MAX, REPEATED_TIMEOUT, WORKLOAD_TIMEOUT};
use failpoint::RawFailpoint;
pub use failpoint::{
    CallMessage, CallPattern, EVENT_CALL, EVENT_CONTAINER, EVENT_PEER, Failpoint, FailpointEvent,
    SyscallPattern,
};
pub(super) use host::BusyLoops;
use host::{RawClockFault, RawDnsFault, RawStressFault};
pub use kubectl::KubectlCommand;
pub use links::{LinkEnd, Links};
use links::{RawLinkEnds, RawLinks, all_links, partitioned_links, selected_links};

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
    /// Returns the time from the event of the step's failpoint until its action.
    pub fn action_delay(&self) -> Duration {
        let delay = self.when.as_ref().and_then(|when| when.delay);
        self.stall().unwrap_or_default().saturating_add(delay.unwrap_or_default())
    }

    /// Returns how long the thread that reaches the step's failpoint is blocked.
    pub fn stall(&self) -> Option<Duration> {
        match self.action {
            StepAction::Fault(Fault::Stall(duration), _) => Some(duration),
            _ => self.when.as_ref()?.stall,
        }
    }
}

/// The action of a step. Names refer to services or clients.
#[derive(Clone, Debug, PartialEq)]
pub enum StepAction {
    Fault(Fault, FaultTargets),
    /// Runs a command in a container.
    Exec(ExecStep),
    /// Applies Chaos Mesh or Istio documents. Undoing the step deletes them.
    Chaos(AppliedDocuments),
    /// Heals active link and host faults.
    Heal(HealScope),
    Load(Vec<(String, LoadChange)>),
}

/// The targets of a fault in a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultTargets {
    /// Services, containers, pods, nodes or roles. Empty for a stall.
    Hosts(Vec<Located<String>>),
    Links(Links),
}

/// The faults that a `heal` step ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealScope {
    /// All link and host faults, and pod failures.
    All,
    Kind(Kind),
}

impl StepAction {
    pub fn on_hosts(fault: impl Into<Fault>, names: Vec<Located<String>>) -> Self {
        Self::Fault(fault.into(), FaultTargets::Hosts(names))
    }

    pub fn on_links(fault: impl Into<Fault>, links: Links) -> Self {
        Self::Fault(fault.into(), FaultTargets::Links(links))
    }

    pub fn fault(&self) -> Option<&Fault> {
        if let Self::Fault(fault, _) = self { Some(fault) } else { None }
    }

    pub fn deployment(&self) -> Option<&Deployment> {
        if let Self::Fault(Fault::Deploy(deployment), _) = self { Some(deployment) } else { None }
    }

    /// Returns the links and the fault of a step that injects a link fault.
    pub fn link_fault(&self) -> Option<(&Links, LinkFault)> {
        let Self::Fault(fault, FaultTargets::Links(links)) = self else { return None };
        Some((links, *fault.link_faults().first()?))
    }

    /// Returns the names that this action targets and that may be roles.
    pub fn names_mut(&mut self) -> Vec<&mut String> {
        let names: Vec<&mut Located<String>> = match self {
            Self::Fault(Fault::Scale(_) | Fault::Deploy(_), _) => vec![],
            Self::Fault(Fault::Kubectl(verb), _) if *verb != KubectlVerb::DeletePod => vec![],
            Self::Fault(_, FaultTargets::Hosts(names)) => names.iter_mut().collect(),
            Self::Fault(_, FaultTargets::Links(links)) => {
                links.from.iter_mut().chain(&mut links.to).flatten().collect()
            }
            Self::Exec(exec) => [&mut exec.target].into_iter().chain(&mut exec.affects).collect(),
            Self::Chaos(_) | Self::Heal(_) | Self::Load(_) => vec![],
        };
        names.into_iter().map(|name| &mut name.value).collect()
    }

    /// Returns true for `reset: call`, which resets only the connection of a failpoint's call.
    pub fn resets_call(&self) -> bool {
        let Self::Fault(Fault::Reset, targets) = self else { return false };
        matches!(&targets.names()[..], [name] if name.value == EVENT_CALL)
    }

    /// Returns true if the action injects a fault.
    pub fn is_fault(&self) -> bool {
        match self {
            Self::Fault(fault, _) => fault.is_fault(),
            Self::Exec(exec) => exec.affects.is_some(),
            Self::Chaos(_) => true,
            Self::Heal(_) | Self::Load(_) => false,
        }
    }

    /// Returns true if the action can be undone, and so accepts `for`.
    pub fn can_be_undone(&self) -> bool {
        match self {
            Self::Fault(fault, _) => fault.undo().is_some(),
            Self::Exec(exec) => !exec.undo.is_empty(),
            Self::Chaos(_) => true,
            Self::Heal(_) | Self::Load(_) => false,
        }
    }
}

impl FaultTargets {
    /// Returns the names of the hosts, or those at both ends of the links.
    pub fn names(&self) -> Vec<Located<String>> {
        match self {
            Self::Hosts(names) => names.clone(),
            Self::Links(links) => links.from.iter().chain(&links.to).flatten().cloned().collect(),
        }
    }

    /// Returns the links, or all links of the hosts.
    pub fn links(&self) -> Links {
        match self {
            Self::Hosts(names) => Links::between(None, Some(names.clone())),
            Self::Links(links) => links.clone(),
        }
    }
}

/// Formats the step as one line of YAML: `at: 2s, kill: db`. `{:#}` keeps the line breaks, and can be parsed.
impl fmt::Display for ScenarioStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = squall_yaml::write(&to_raw(self, &[]).value).map_err(|_| fmt::Error)?;
        if f.alternate() {
            return f.write_str(text.trim_end());
        }
        f.write_str(&text.trim_end().replace('\n', ", "))
    }
}

/// The timing of a step.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(super) struct StepTiming {
    /// Time of the step, from the start of the phase. Default: 0.
    #[serde(skip_serializing_if = "is_default")]
    at: Time,
    /// A failpoint: the step fires at this event, at or after `at`. Default: the step fires at `at`.
    when: Option<RawFailpoint>,
    /// Undo the step after this duration. Default: a fault lasts until healing, after the last phase.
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
    /// Deploy another version of the system, like `docker compose up -d`, `kubectl apply` or `helm upgrade`.
    Apply(Either<super::values::VersionName, apply::RawApply>),
    /// Deploy only another image for services or workloads: `{SERVICE: IMAGE}`. In a pod, it replaces the image
    /// with the same name, or else that of the first container, wherever the pod uses it.
    SetImage(OrderedMap<Located<String>, String>),
    /// Evict pods from these nodes, or from the nodes of these pods, like `kubectl drain --ignore-daemonsets`.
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
    /// Make the target's DNS lookups fail or return wrong addresses.
    Dns(RawDnsFault),
    /// Apply a Chaos Mesh or Istio document, given inline or as a path relative to the scenario
    /// file.
    Chaos(Either<Located<String>, YamlNode>),
    /// End active link and host faults: `all`, or one kind such as `loss`. Default: `all`.
    Heal(Option<HealScope>),
    /// Reset open TCP connections on the selected links. With a failpoint on calls, `call` selects
    /// only the connection of that call.
    Reset(RawLinks),
    /// Cut power to the target's host. In Kubernetes, this is a node or the node of the matching pod.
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
}

/// Converts a deserialized step, and reports semantic errors with its line. `set_image` yields one
/// step for each workload.
pub(super) fn read(
    Located { line, value: form }: Located<RawStep>,
    clients: &[ScenarioClient],
    problems: &mut FileProblems,
) -> Option<Vec<ScenarioStep>> {
    let actions = form.own.into_actions(clients, problems);
    let actions = problems.check(line, actions)?;
    let action = actions.first()?;
    let duration = form.common.r#for.map(|time| time.0);
    if duration.is_some() && !action.can_be_undone() {
        let message = "this step cannot be undone, so it does not accept `for`";
        problems.add_with_help(line, message, "remove `for`");
    }
    let when = problems.check(line, form.common.when.map(|when| when.read(action)).transpose())?;
    if when.is_none() && matches!(action.fault(), Some(Fault::Stall(_))) {
        let help = "write `when: {before: sync, in: SERVICE}`, or `pause` the whole container";
        problems.add_with_help(line, "`stall` needs `when`", help);
    }
    let at = form.common.at.0;
    let step = |action| ScenarioStep { line, at, when: when.clone(), action, duration };
    Some(actions.into_iter().map(step).collect())
}

impl RawAction {
    fn into_actions(
        self,
        clients: &[ScenarioClient],
        problems: &mut FileProblems,
    ) -> Result<Vec<StepAction>, InvalidValue> {
        let link = |ends: RawLinkEnds, fault: LinkFault| {
            ends.try_into().map(|links| StepAction::on_links(fault, links))
        };

        Ok(vec![match self {
            Self::Kill(names) => StepAction::on_hosts(ProcessAction::Kill, names.0),
            Self::Stop(names) => StepAction::on_hosts(ProcessAction::Stop, names.0),
            Self::Start(names) => StepAction::on_hosts(ProcessAction::Start, names.0),
            Self::Restart(names) => StepAction::on_hosts(ProcessAction::Restart, names.0),
            Self::Recreate(names) => StepAction::on_hosts(ProcessAction::Recreate, names.0),
            Self::Pause(names) => StepAction::on_hosts(ProcessAction::Pause, names.0),
            Self::Unpause(names) => StepAction::on_hosts(ProcessAction::Unpause, names.0),
            Self::Signal(signal) => signal::into_action(signal)?,
            Self::Scale(OrderedMap(all)) => match <[_; 1]>::try_from(all) {
                Ok([(service, count)]) => StepAction::on_hosts(Fault::Scale(count), vec![service]),
                Err(_) => {
                    let help = "write `scale: {backend: 3}`";
                    return Err(InvalidValue::new("`scale` takes exactly one service", help));
                }
            },
            Self::Exec(exec) => StepAction::Exec(exec.validated()?),

            Self::Apply(raw) => apply::apply(raw),
            Self::SetImage(images) => return apply::set_image(images),
            Self::DeletePod(names) => StepAction::on_hosts(KubectlVerb::DeletePod, names.0),
            Self::RolloutRestart(names) => {
                StepAction::on_hosts(KubectlVerb::RolloutRestart, names.0)
            }
            Self::Drain(names) => StepAction::on_hosts(KubectlVerb::Drain, names.0),
            Self::Cordon(names) => StepAction::on_hosts(KubectlVerb::Cordon, names.0),
            Self::Uncordon(names) => StepAction::on_hosts(KubectlVerb::Uncordon, names.0),

            Self::Isolate(names) => StepAction::on_links(LinkFault::Cut, all_links(names)),
            Self::Partition(sides) => {
                StepAction::on_links(LinkFault::Cut, partitioned_links(sides)?)
            }
            Self::Loss(loss) => link(loss.own, loss.common.into_fault()?)?,
            Self::Latency(Either::Left(delay)) => {
                let fault = LinkFault::Latency(RawLatency::from(delay).into());
                StepAction::on_links(fault, Links::between(None, None))
            }
            Self::Latency(Either::Right(delay)) => {
                link(delay.own, LinkFault::Latency(delay.common.into()))?
            }
            Self::Duplicate(raw) => link(raw.own, LinkFault::Duplicate(raw.common.into()))?,
            Self::Corrupt(raw) => link(raw.own, LinkFault::Corrupt(raw.common.into()))?,
            Self::Reorder(raw) => link(raw.own, LinkFault::Reorder(raw.common.into()))?,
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

            Self::Heal(scope) => StepAction::Heal(scope.unwrap_or(HealScope::All)),
            Self::Reset(links) => StepAction::on_links(Fault::Reset, selected_links(links)?),
            Self::PowerOff(names) => StepAction::on_hosts(Fault::PowerOff, names.0),
            Self::PowerOn(names) => StepAction::on_hosts(Fault::PowerOn, names.0),
            Self::Wipe(names) => StepAction::on_hosts(Fault::Damage(FileDamage::Wipe), names.0),
            Self::BitFlip(raw) => damage::bit_flip(raw),
            Self::Truncate(raw) => damage::truncate(raw),
            Self::Stall(time) => StepAction::on_hosts(Fault::Stall(time.0), Vec::new()),
            Self::Load(loads) => StepAction::Load(load::from_raw(loads, clients, problems)),
        }])
    }

    fn from_action(action: &StepAction, clients: &[ScenarioClient]) -> Self {
        match action {
            StepAction::Fault(fault, targets) => Self::from_fault(fault, targets),
            StepAction::Exec(exec) => Self::Exec(exec.clone()),
            StepAction::Chaos(applied) => Self::Chaos(match &applied.source {
                DocumentSource::File(name) => Either::Left(name.clone()),
                DocumentSource::Embedded(document) => Either::Right(document.clone()),
            }),
            StepAction::Heal(scope) => Self::Heal(Some(*scope)),
            StepAction::Load(changes) => Self::Load(load::to_raw(changes, clients)),
        }
    }

    fn from_fault(fault: &Fault, targets: &FaultTargets) -> Self {
        fn each<T: Clone>(names: RawNames, value: &T) -> OrderedMap<Located<String>, T> {
            OrderedMap(names.0.into_iter().map(|name| (name, value.clone())).collect())
        }
        let names = NonEmptyList(targets.names());
        match fault {
            Fault::Process(ProcessAction::Kill) => Self::Kill(names),
            Fault::Process(ProcessAction::Stop) => Self::Stop(names),
            Fault::Process(ProcessAction::Start) => Self::Start(names),
            Fault::Process(ProcessAction::Restart) => Self::Restart(names),
            Fault::Process(ProcessAction::Recreate) => Self::Recreate(names),
            Fault::Process(ProcessAction::Pause) => Self::Pause(names),
            Fault::Process(ProcessAction::Unpause) => Self::Unpause(names),
            Fault::Process(ProcessAction::Signal(signal)) => signal::to_raw(names, *signal),
            Fault::PowerOff => Self::PowerOff(names),
            Fault::PowerOn => Self::PowerOn(names),
            Fault::Stall(duration) => Self::Stall(Time(*duration)),
            Fault::Scale(replicas) => Self::Scale(each(names, replicas)),
            Fault::Deploy(deployment) => apply::to_raw(deployment, names.0),
            Fault::Kubectl(KubectlVerb::DeletePod) => Self::DeletePod(names),
            Fault::Kubectl(KubectlVerb::RolloutRestart) => Self::RolloutRestart(names),
            Fault::Kubectl(KubectlVerb::Drain) => Self::Drain(names),
            Fault::Kubectl(KubectlVerb::Cordon) => Self::Cordon(names),
            Fault::Kubectl(KubectlVerb::Uncordon) => Self::Uncordon(names),
            Fault::Link(faults) => Self::from_link_fault(&targets.links(), &faults[0]),
            Fault::Reset => Self::Reset((&targets.links()).into()),
            Fault::Host(fault) => Self::from_host_fault(names, fault),
            Fault::Damage(damage) => damage::to_raw(names, damage),
            Fault::Pod(_) | Fault::Command(_) => {
                unreachable!("only a `chaos` or `exec` step can inject {fault:?}")
            }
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
            LinkFault::BurstLoss(bursts) => Self::Loss(on(links, bursts)),
            LinkFault::Duplicate(probability) => Self::Duplicate(on(links, probability)),
            LinkFault::Corrupt(probability) => Self::Corrupt(on(links, probability)),
            LinkFault::Reorder(reorder) => Self::Reorder(on(links, reorder)),
            LinkFault::Rate(rate) => Self::Rate(on(links, rate)),
        }
    }

    /// Converts a host fault to a step action, using only the fault's first rule. Only chaos
    /// documents produce faults with several rules.
    fn from_host_fault(targets: RawNames, fault: &HostFault) -> Self {
        match fault {
            HostFault::Stress(all) => Self::Stress(RawStressFault::new(targets, &all[0])),
            HostFault::Disk(all) => Self::Disk(disk::to_raw(targets, &all[0])),
            HostFault::Clock(skew) => Self::Clock(RawClockFault::new(targets, *skew)),
            HostFault::Http(all) => Self::Http(http::RawHttpFault::new(targets, &all[0])),
            HostFault::Dns(all) => Self::Dns(RawDnsFault::new(targets, &all[0])),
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
    |scope| match scope {
        Self::All => "all",
        Self::Kind(kind) => kind.name(),
    }
);

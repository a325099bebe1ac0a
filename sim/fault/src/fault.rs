//! The [`Fault`] type. Its methods delegate to the module of each family.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::disk::{DiskEffect, DiskRule, FileDamage};
use crate::{Deployment, HostFault, KubectlVerb, LinkFault, PodFault, ProcessAction};

/// An operation that injects a fault, reconfigures the system or repairs it. It does not include its
/// targets or its trigger.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    Process(ProcessAction),
    PowerOff,
    PowerOn,
    /// Blocks the thread that reaches a failpoint for this duration.
    Stall(Duration),
    /// Scales a service to this number of containers.
    Scale(u32),
    /// Deploys another version to its targets or, if it has none, to the whole system.
    Deploy(Box<Deployment>),
    Kubectl(KubectlVerb),
    Pod(PodFault),
    /// Faults on the same links. Only a Chaos Mesh `netem` action has more than one.
    Link(Vec<LinkFault>),
    /// Resets the open TCP connections on links.
    Reset,
    Host(HostFault),
    Damage(FileDamage),
    /// The user-defined command with this name.
    Command(String),
}

/// The effect of a [`Fault`] on its targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultClass {
    /// A fault that terminates processes.
    Termination,
    /// A fault that suspends processes.
    Suspension,
    /// A fault under which processes keep running.
    Degradation,
    /// A change that is not a fault, such as a configuration reload.
    Reconfiguration,
    /// The end of a fault.
    Repair,
}

/// How a fault is undone.
#[derive(Clone, Debug, PartialEq)]
pub enum Undo {
    /// The fault is removed from the active faults of its links or hosts.
    Remove,
    /// This repair is applied to the same targets.
    Apply(Fault),
}

impl Fault {
    /// Returns a name that is equal for faults that differ at most in their strength.
    pub fn kind_name(&self) -> String {
        // The name of a variant, without its fields.
        let variant = |value: &dyn fmt::Debug| {
            let text = format!("{value:?}");
            text.split(['(', ' ']).next().unwrap_or_default().to_lowercase()
        };
        let mut parts = match self {
            Self::Process(ProcessAction::Signal(signal)) => vec![signal.to_string()],
            Self::Process(action) => vec![variant(action)],
            Self::Deploy(deployment) => vec![deployment.kind_name().to_owned()],
            Self::Kubectl(verb) => vec![variant(verb)],
            Self::Pod(fault) => vec![variant(self), variant(fault)],
            Self::Link(faults) => faults.iter().map(|fault| variant(&fault.kind())).collect(),
            Self::Host(fault) => {
                let http = if let HostFault::Http(rules) = fault { &rules[..] } else { &[] };
                let http = http.iter().map(|rule| variant(&rule.effect));
                let disk = self.disk_rules().iter().map(|rule| variant(&rule.effect));
                [variant(&fault.kind())].into_iter().chain(http).chain(disk).collect()
            }
            Self::Damage(damage) => vec![variant(damage)],
            Self::Command(name) => vec![name.clone()],
            _ => vec![variant(self)],
        };
        parts.dedup();
        parts.join(" ")
    }

    /// Returns true if the fault discards the files of a container that are not in a persistent volume.
    pub fn replaces_container(&self) -> bool {
        matches!(
            self,
            Self::Process(ProcessAction::Recreate)
                | Self::Damage(FileDamage::Wipe)
                | Self::Scale(_)
                | Self::Deploy(_)
                | Self::Kubectl(_)
        )
    }

    /// Returns true if the seed selects the packets or messages that the fault affects.
    pub fn depends_on_chance(&self) -> bool {
        use LinkFault::{BurstLoss, Corrupt, Duplicate, Loss, Reorder};
        let is_random = |fault: &LinkFault| {
            matches!(fault, Loss(_) | BurstLoss(_) | Duplicate(_) | Corrupt(_) | Reorder(_))
        };
        match self {
            Self::Host(HostFault::Http(rules)) => rules.iter().any(|rule| rule.probability < 1.0),
            _ => self.link_faults().iter().any(is_random),
        }
    }

    pub fn class(&self) -> FaultClass {
        match self {
            Self::Process(action) => action.class(),
            Self::Kubectl(verb) => verb.class(),
            Self::PowerOff | Self::Deploy(_) | Self::Pod(_) => FaultClass::Termination,
            Self::PowerOn => FaultClass::Repair,
            Self::Scale(_) => FaultClass::Reconfiguration,
            Self::Stall(_)
            | Self::Link(_)
            | Self::Reset
            | Self::Host(_)
            | Self::Damage(_)
            | Self::Command(_) => FaultClass::Degradation,
        }
    }

    /// Returns false for a reconfiguration or a repair.
    pub fn is_fault(&self) -> bool {
        !matches!(self.class(), FaultClass::Reconfiguration | FaultClass::Repair)
    }

    /// Returns true if processes of the targets may exit as a result.
    pub fn ends_processes(&self) -> bool {
        self.class() == FaultClass::Termination || matches!(self, Self::Scale(_))
    }

    /// Returns true if this can make a process or a request fail. A cordon affects only scheduling.
    pub fn is_disruptive(&self) -> bool {
        self.ends_processes() || (self.is_fault() && *self != Self::Kubectl(KubectlVerb::Cordon))
    }

    /// Returns true if the targets are started, possibly after their termination.
    pub fn starts_processes(&self) -> bool {
        match self {
            Self::Process(action) => action.starts_processes(),
            Self::Deploy(_) | Self::Kubectl(KubectlVerb::RolloutRestart) => true,
            other => *other == Self::PowerOn,
        }
    }

    /// Returns `None` if the fault cannot be undone.
    pub fn undo(&self) -> Option<Undo> {
        match self {
            Self::Process(action) => action.undo().map(|undo| Undo::Apply(undo.into())),
            Self::Kubectl(verb) => verb.undo().map(|undo| Undo::Apply(undo.into())),
            Self::PowerOff => Some(Undo::Apply(Self::PowerOn)),
            Self::Link(_) | Self::Host(_) | Self::Pod(PodFault::Failure) => Some(Undo::Remove),
            Self::PowerOn
            | Self::Stall(_)
            | Self::Scale(_)
            | Self::Deploy(_)
            | Self::Pod(_)
            | Self::Reset
            | Self::Damage(_)
            | Self::Command(_) => None,
        }
    }

    /// Returns a number that every [`Self::weaker`] version of the fault reduces.
    pub fn strength(&self) -> u128 {
        match self {
            Self::Link(faults) => faults.iter().map(LinkFault::strength).sum(),
            Self::Host(fault) => fault.strength(),
            _ => 0,
        }
    }

    /// Returns weaker versions of the fault, for shrinking. `shorter` returns the candidates for a
    /// duration.
    pub fn weaker(&self, shorter: fn(Duration) -> Vec<Duration>) -> Vec<Self> {
        match (self, self.link_faults()) {
            (Self::Host(fault), _) => fault.weaker(shorter).into_iter().map(Self::Host).collect(),
            (_, [fault]) => fault.weaker(shorter).into_iter().map(Self::from).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the link faults that this fault consists of.
    pub fn link_faults(&self) -> &[LinkFault] {
        if let Self::Link(faults) = self { faults } else { &[] }
    }

    /// Returns the disk rules that this fault consists of.
    fn disk_rules(&self) -> &[DiskRule] {
        if let Self::Host(HostFault::Disk(rules)) = self { rules } else { &[] }
    }

    /// Returns true if disk operations can fail or transfer corrupted data as a result.
    pub fn causes_disk_errors(&self) -> bool {
        self.disk_rules().iter().any(|rule| !matches!(rule.effect, DiskEffect::Delay(_)))
    }

    /// Returns true if data in files or in memory can be corrupted, also after the fault has ended.
    pub fn can_corrupt_data(&self) -> bool {
        matches!(self, Self::Damage(_))
            || self.disk_rules().iter().any(|it| matches!(it.effect, DiskEffect::Corrupt { .. }))
    }

    /// Returns the longest delay of one operation. The end of the fault does not shorten it.
    pub fn delay_max(&self) -> Duration {
        let delay = |rule: &DiskRule| match rule.effect {
            DiskEffect::Delay(time) => time,
            _ => Duration::ZERO,
        };
        match self {
            Self::Stall(time) => *time,
            _ => self.disk_rules().iter().map(delay).max().unwrap_or_default(),
        }
    }

    /// Returns the serialized strings that come from a project's files, in order to mask secrets.
    pub fn texts_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Deploy(it) => it.version.iter_mut().chain(&mut it.image).collect(),
            Self::Command(text) => vec![text],
            Self::Damage(FileDamage::BitFlip { path, .. } | FileDamage::Truncate { path, .. }) => {
                path.iter_mut().collect()
            }
            Self::Host(HostFault::Disk(rules)) => {
                rules.iter_mut().flat_map(|rule| &mut rule.path).collect()
            }
            Self::Host(HostFault::Dns(rules)) => {
                rules.iter_mut().flat_map(|rule| &mut rule.patterns).collect()
            }
            // The strings of HTTP rules are not serialized.
            Self::Host(HostFault::Stress(_) | HostFault::Clock(_) | HostFault::Http(_))
            | Self::Process(_)
            | Self::PowerOff
            | Self::PowerOn
            | Self::Stall(_)
            | Self::Scale(_)
            | Self::Kubectl(_)
            | Self::Pod(_)
            | Self::Link(_)
            | Self::Reset
            | Self::Damage(FileDamage::Wipe) => Vec::new(),
        }
    }
}

/// Describes the fault for reports, without its targets.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Process(action) => action.fmt(f),
            Self::PowerOff => f.write_str("power lost"),
            Self::PowerOn => f.write_str("power restored"),
            Self::Stall(_) => f.write_str("thread stalled"),
            Self::Scale(replicas) => write!(f, "scaled to {replicas}"),
            Self::Deploy(deployment) => deployment.fmt(f),
            Self::Kubectl(verb) => verb.fmt(f),
            Self::Pod(fault) => fault.fmt(f),
            Self::Link(faults) => {
                f.write_str(&Vec::from_iter(faults.iter().map(ToString::to_string)).join(", "))
            }
            Self::Reset => f.write_str("connections reset"),
            Self::Host(fault) => fault.fmt(f),
            Self::Damage(damage) => f.write_str(damage.name()),
            Self::Command(name) => write!(f, "command `{name}`"),
        }
    }
}

impl From<ProcessAction> for Fault {
    fn from(action: ProcessAction) -> Self {
        Self::Process(action)
    }
}

impl From<Deployment> for Fault {
    fn from(deployment: Deployment) -> Self {
        Self::Deploy(Box::new(deployment))
    }
}

impl From<KubectlVerb> for Fault {
    fn from(verb: KubectlVerb) -> Self {
        Self::Kubectl(verb)
    }
}

impl From<LinkFault> for Fault {
    fn from(fault: LinkFault) -> Self {
        Self::Link(vec![fault])
    }
}

impl From<HostFault> for Fault {
    fn from(fault: HostFault) -> Self {
        Self::Host(fault)
    }
}

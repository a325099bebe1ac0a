//! Steps that correspond to `kubectl` commands.

use std::fmt;

use squall_yaml::{InvalidValue, OrderedMap};

use super::{RawAction, StepAction};
use crate::file::Located;
use crate::file::values::{NonEmptyList, RawNames};

/// A `kubectl` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubectlCommand {
    pub verb: KubectlVerb,
    /// The workload, pod or node that the command applies to.
    pub target: String,
}

/// A `kubectl` subcommand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KubectlVerb {
    /// `kubectl delete pod` for each pod of the target.
    DeletePod,
    RolloutRestart,
    /// `kubectl set image WORKLOAD *=IMAGE`
    SetImage(String),
    Drain,
    Cordon,
    Uncordon,
}

impl KubectlVerb {
    /// Returns true if `uncordon` undoes this command.
    pub fn can_be_undone(&self) -> bool {
        matches!(self, Self::Drain | Self::Cordon)
    }

    pub fn targets_nodes(&self) -> bool {
        matches!(self, Self::Drain | Self::Cordon | Self::Uncordon)
    }
}

impl fmt::Display for KubectlCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = &self.target;
        match &self.verb {
            KubectlVerb::DeletePod => write!(f, "delete pod {target}"),
            KubectlVerb::RolloutRestart => write!(f, "rollout restart {target}"),
            KubectlVerb::SetImage(image) => write!(f, "set image {target} {image}"),
            KubectlVerb::Drain => write!(f, "drain {target}"),
            KubectlVerb::Cordon => write!(f, "cordon {target}"),
            KubectlVerb::Uncordon => write!(f, "uncordon {target}"),
        }
    }
}

fn command(verb: KubectlVerb, name: Located<String>) -> Located<KubectlCommand> {
    let (line, target) = (name.line, name.value);
    let value = KubectlCommand { verb, target };
    Located { line, value }
}

/// Builds an action that runs `verb` on each of `names`.
pub(super) fn each(names: RawNames, verb: &KubectlVerb) -> StepAction {
    let commands = names.0.into_iter().map(|name| command(verb.clone(), name));
    StepAction::Kubectl(commands.collect())
}

/// Builds a `set_image` action from `{WORKLOAD: IMAGE}`.
pub(super) fn set_image(
    images: OrderedMap<Located<String>, String>,
) -> Result<StepAction, InvalidValue> {
    if images.0.is_empty() {
        let help = "write `set_image: {backend: registry/backend:2}`";
        return Err(InvalidValue::new("no image is set", help));
    }
    let images = images.0.into_iter();
    let commands = images.map(|(workload, image)| command(KubectlVerb::SetImage(image), workload));
    Ok(StepAction::Kubectl(commands.collect()))
}

/// Converts commands to their YAML representation. They all have the same verb, because they were
/// parsed from one step.
pub(super) fn to_raw(commands: &[Located<KubectlCommand>]) -> RawAction {
    let mut key: fn(RawNames) -> RawAction = RawAction::DeletePod;
    let (mut names, mut images) = (Vec::new(), Vec::new());
    for Located { line, value } in commands {
        let target = Located { line: *line, value: value.target.clone() };
        match &value.verb {
            KubectlVerb::DeletePod => {}
            KubectlVerb::RolloutRestart => key = RawAction::RolloutRestart,
            KubectlVerb::Drain => key = RawAction::Drain,
            KubectlVerb::Cordon => key = RawAction::Cordon,
            KubectlVerb::Uncordon => key = RawAction::Uncordon,
            KubectlVerb::SetImage(image) => images.push((target.clone(), image.clone())),
        }
        names.push(target);
    }
    if images.is_empty() {
        key(NonEmptyList(names))
    } else {
        RawAction::SetImage(OrderedMap(images))
    }
}

//! Steps that correspond to `kubectl` commands.

use std::fmt;

use squall_yaml::{InvalidValue, OrderedMap};

use super::{KubectlVerb, StepAction};
use crate::file::Located;

/// A `kubectl` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubectlCommand {
    pub verb: KubectlVerb,
    /// The workload, pod or node that the command applies to.
    pub target: String,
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

/// Builds the actions of `set_image: {WORKLOAD: IMAGE}`.
pub(super) fn set_image(
    OrderedMap(images): OrderedMap<Located<String>, String>,
) -> Result<Vec<StepAction>, InvalidValue> {
    if images.is_empty() {
        let help = "write `set_image: {backend: registry/backend:2}`";
        return Err(InvalidValue::new("no image is set", help));
    }
    let action = |(name, image)| StepAction::on_hosts(KubectlVerb::SetImage(image), vec![name]);
    Ok(images.into_iter().map(action).collect())
}

//! PodChaos: `pod-kill`, `pod-failure` and `container-kill`.

use std::time::Duration;

use serde::Deserialize;
use squall_fault::{Fault, PodFault};
use squall_yaml::{BoundedInteger, Located};

use super::ChaosKind;
use crate::document::DocumentContext;
use crate::select::PodSelection;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PodChaos {
    action: Located<Action>,
    /// Grace period in seconds, at most one hour.
    grace_period: Option<Located<BoundedInteger<0, 3600>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Action {
    PodKill,
    PodFailure,
    ContainerKill,
}

impl ChaosKind for PodChaos {
    fn fault(self, selection: &PodSelection, context: &mut DocumentContext) -> Option<Fault> {
        if let (Some(grace), Action::PodFailure | Action::ContainerKill) =
            (&self.grace_period, *self.action)
        {
            let message = "`gracePeriod` requires `action: pod-kill`";
            context.error(grace.line, message, "remove it");
        }
        if *self.action == Action::ContainerKill && selection.containers.is_empty() {
            let message = "`action: container-kill` requires `containerNames`";
            context.error(self.action.line, message, "write `containerNames: [NAME]`");
        }
        let grace = self.grace_period.map_or(0, |grace| grace.value.0);
        Some(match *self.action {
            Action::PodKill => {
                Fault::Pod(PodFault::Kill { grace: Duration::from_secs(grace.into()) })
            }
            Action::PodFailure => Fault::Pod(PodFault::Failure),
            Action::ContainerKill => Fault::Pod(PodFault::KillContainer),
        })
    }
}

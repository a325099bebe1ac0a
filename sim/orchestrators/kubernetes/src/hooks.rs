//! Helm hooks, and the order in which `helm install`, `upgrade` and `rollback` create the objects of a release (Helm,
//! `pkg/action/hooks.go`).
//!
//! Helm runs the `pre-` hooks, creates or updates the other objects, and runs the `post-` hooks. As without
//! `--wait`, it does not wait for the other objects to become ready.

use std::fmt;
use std::sync::Arc;

use itertools::Itertools;
use squall_yaml::{YamlNode, YamlValue};

use crate::{SourceObject, helm, source};

const EVENTS: &str = "helm.sh/hook";
const WEIGHT: &str = "helm.sh/hook-weight";
const DELETE_POLICY: &str = "helm.sh/hook-delete-policy";

/// One step of an installation. It begins when the previous one is complete.
#[derive(Clone, Debug)]
pub enum InstallStep {
    /// Creates objects that are not hooks.
    Create(Vec<Arc<SourceObject>>),
    /// Creates a hook. If it is a Job or a Pod, the step is complete when that has succeeded.
    Hook(HookEvent, Arc<SourceObject>),
    /// Deletes a hook with the policy `hook-succeeded`.
    Delete(Arc<SourceObject>),
}

/// The time at which Helm runs a hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HookEvent {
    PreInstall,
    PostInstall,
    PreUpgrade,
    PostUpgrade,
    PreRollback,
    PostRollback,
}

/// The command that deploys a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HelmCommand {
    #[default]
    Install,
    Upgrade,
    /// It deploys the objects that the installation has rendered.
    Rollback,
}

impl HelmCommand {
    const ALL: [Self; 3] = [Self::Install, Self::Upgrade, Self::Rollback];

    /// Returns the events before and after the objects that are not hooks.
    fn events(self) -> [HookEvent; 2] {
        match self {
            Self::Install => [HookEvent::PreInstall, HookEvent::PostInstall],
            Self::Upgrade => [HookEvent::PreUpgrade, HookEvent::PostUpgrade],
            Self::Rollback => [HookEvent::PreRollback, HookEvent::PostRollback],
        }
    }
}

impl InstallStep {
    /// Returns the objects that the step creates.
    pub fn created(&self) -> &[Arc<SourceObject>] {
        match self {
            Self::Create(objects) => objects,
            Self::Hook(_, object) => std::slice::from_ref(object),
            Self::Delete(_) => &[],
        }
    }
}

impl HookEvent {
    /// Returns the first event of a hook whose events have been [selected](select_events).
    pub(crate) fn of(object: &YamlNode) -> Option<Self> {
        HelmCommand::ALL
            .into_iter()
            .flat_map(HelmCommand::events)
            .find(|event| event.is_listed(object))
    }

    /// Returns true if the event precedes the objects that are not hooks.
    pub(crate) fn is_early(self) -> bool {
        matches!(self, Self::PreInstall | Self::PreUpgrade | Self::PreRollback)
    }

    fn is_listed(self, object: &YamlNode) -> bool {
        lists(object, EVENTS, &self.to_string())
    }

    /// Returns true if the object is created at this event. A temporary hook is created at both, unless it is a Job or a Pod.
    fn creates(self, hook: &SourceObject) -> bool {
        let is_repeated = is_temporary(&hook.node) && !hook.runs_to_completion();
        Self::of(&hook.node) == Some(self) || (is_repeated && self.is_listed(&hook.node))
    }
}

impl fmt::Display for HookEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::PreInstall => "pre-install",
            Self::PostInstall => "post-install",
            Self::PreUpgrade => "pre-upgrade",
            Self::PostUpgrade => "post-upgrade",
            Self::PreRollback => "pre-rollback",
            Self::PostRollback => "post-rollback",
        })
    }
}

/// Reduces the events of a hook to those of a command. Returns false if the object then does not exist, such as a
/// test. An object that remains from the installation is not a hook in a later command.
pub(crate) fn select_events(object: &mut YamlNode, command: HelmCommand) -> bool {
    let listed = |command: HelmCommand| {
        command.events().into_iter().filter(|it| it.is_listed(object)).join(",")
    };
    let events = listed(command);
    let runs_to_completion =
        matches!(object.get("kind").and_then(YamlNode::text), Some("Job" | "Pod"));
    let remains =
        !listed(HelmCommand::Install).is_empty() && !runs_to_completion && !is_temporary(object);

    let path = ["metadata", "annotations", EVENTS];
    let Some(annotation) = path.into_iter().try_fold(object, source::child_mut) else {
        return true;
    };
    let exists = !events.is_empty() || remains;
    annotation.value = YamlValue::Text(events);
    exists
}

/// Returns true for a hook that has no upgrade event.
pub(crate) fn is_skipped_by_upgrade(object: &YamlNode) -> bool {
    HookEvent::of(object).is_some()
        && !HelmCommand::Upgrade.events().iter().any(|it| it.is_listed(object))
}

/// Returns true for a hook that is deleted when all hooks of its event have succeeded.
pub(crate) fn is_temporary(object: &YamlNode) -> bool {
    HookEvent::of(object).is_some() && lists(object, DELETE_POLICY, "hook-succeeded")
}

/// Returns the steps that install the files with hooks. Each chart is a release, and all other such files together
/// are one. The objects of the remaining files, such as a database that a chart expects, are in no step.
pub(crate) fn install_steps(objects: &[Arc<SourceObject>]) -> Vec<InstallStep> {
    let mut files = Vec::new();
    for hook in objects.iter().filter(|it| HookEvent::of(&it.node).is_some()) {
        files.extend(Some(&hook.file).filter(|file| !files.contains(file)));
    }
    let (charts, others): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|it| it.ends_with(helm::RENDERED));

    let mut steps = Vec::new();
    for files in [&others[..]].into_iter().filter(|it| !it.is_empty()).chain(charts.chunks(1)) {
        let release = objects.iter().filter(|it| files.contains(&&it.file));
        let run = |event: HookEvent| {
            hook_steps(event, release.clone().filter(|it| event.creates(it)).cloned().collect())
        };
        let resources = release.clone().filter(|it| HookEvent::of(&it.node).is_none());

        steps.extend(HelmCommand::ALL.into_iter().flat_map(|it| run(it.events()[0])));
        steps.push(InstallStep::Create(resources.cloned().collect()));
        steps.extend(HelmCommand::ALL.into_iter().flat_map(|it| run(it.events()[1])));
    }
    steps
}

/// Orders hooks by weight and then by name. Helm treats an invalid weight as 0.
fn hook_steps(event: HookEvent, mut hooks: Vec<Arc<SourceObject>>) -> Vec<InstallStep> {
    hooks.sort_by_cached_key(|hook| {
        let weight = annotation(&hook.node, WEIGHT).and_then(|it| it.parse::<i64>().ok());
        // Hooks with the same name are in the order of their kinds, in which Pods and Jobs are late.
        (weight.unwrap_or(0), hook.name.clone(), hook.runs_to_completion())
    });

    let created = hooks.iter().map(|hook| InstallStep::Hook(event, hook.clone()));
    let temporary = hooks.iter().filter(|hook| is_temporary(&hook.node));
    created.chain(temporary.cloned().map(InstallStep::Delete)).collect()
}

/// Returns true if the annotation `key` is a comma-separated list with `item`.
fn lists(object: &YamlNode, key: &str, item: &str) -> bool {
    let mut items = annotation(object, key).unwrap_or_default().split(',');
    items.any(|it| it.trim().eq_ignore_ascii_case(item))
}

fn annotation<'a>(object: &'a YamlNode, key: &str) -> Option<&'a str> {
    object.get("metadata")?.get("annotations")?.get(key)?.text()
}

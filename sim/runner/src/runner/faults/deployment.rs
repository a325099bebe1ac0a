//! Deploys a version, and records what that changes.

use std::collections::BTreeSet;

use squall_fault::{Deployment, KubectlVerb};
use squall_record::timed_event::SYSTEM;
use squall_record::untrusted::list_names;
use squall_record::{Event, Name, TimedEvent};
use squall_scenario::file::{KubectlCommand, Located, SystemManifests};
use squall_scenario::plan::VersionChanges;

use super::{FaultInjector, RunningStep};

/// Maximum number of names of one kind in a description.
const NAMES_MAX: usize = 6;

impl FaultInjector<'_> {
    /// The event has the services that the deployment may change. The control plane decides which it does.
    pub(super) fn deploy(
        &self,
        deployment: &Deployment,
        services: &[Located<String>],
    ) -> RunningStep {
        let services = Vec::from_iter(services.iter().map(|it| it.value.clone()));
        let changes = self.changes(deployment, &services);
        let host =
            changes.units.first().filter(|_| changes.units.len() == 1).map_or(SYSTEM, |it| it);

        let what = match &deployment.image {
            Some(image) => format!("set image {host} {image}"),
            None => format!("apply {}", deployment.version.as_deref().unwrap_or_default())
                .trim_end()
                .to_owned(),
        };
        self.track_match(&what);

        // New workloads and hooks have no host yet.
        let mut targets = self.target_names(changes.units.iter().map(String::as_str));
        let names = changes.units.iter().chain(&changes.hooks).map(|it| Name::from(it.as_str()));
        targets.extend(Vec::from_iter(names.filter(|it| !targets.contains(it))));
        let description = describe(deployment, &changes);
        let event = Event::Fault { fault: deployment.clone().into(), description };
        self.runner.journal.record(TimedEvent { targets, ..self.new_event(host, event) });

        let scenario = &self.runner.scenario;
        let only_restarts = scenario.is_redeploy()
            && matches!(scenario.system.manifests, SystemManifests::Kubernetes(_));
        let system = self.runner.system.clone();
        let applied = (!only_restarts).then(|| system.deploy(deployment, services));
        let restarted = deployment.restart.clone();
        let step = async move {
            if let Some(applied) = applied {
                applied.await?;
            }
            for target in restarted {
                system
                    .kubectl(KubectlCommand { verb: KubectlVerb::RolloutRestart, target })
                    .await?;
            }
            Ok(())
        };
        (what, Box::pin(step))
    }

    /// A rollback changes the same containers and volumes as the deployments before it.
    fn changes(&self, deployment: &Deployment, services: &[String]) -> VersionChanges {
        let outline = &self.runner.outline;
        let mut changes = VersionChanges::default();
        changes.units.extend(services.iter().chain(&deployment.restart).cloned());
        if services.is_empty() {
            changes.units.extend(outline.changed.iter().cloned());
            changes.volumes.extend(outline.versions.iter().flat_map(|it| it.volumes.clone()));
            changes.hooks.extend(
                outline.versions.get(deployment.index).into_iter().flat_map(|it| it.hooks.clone()),
            );
        }
        changes
    }
}

/// Returns `upgraded: api, worker; hooks: migrate`. A single service is the host of the event instead.
fn describe(deployment: &Deployment, changes: &VersionChanges) -> String {
    let list = |names: &BTreeSet<String>| list_names(names.iter().map(String::as_str), NAMES_MAX);
    let mut text = match changes.units.len() {
        0 => format!("{deployment}, with no changed container"),
        1 => deployment.to_string(),
        _ => format!("{deployment}: {}", list(&changes.units)),
    };
    for (label, names) in [("changed volumes", &changes.volumes), ("hooks", &changes.hooks)] {
        text.extend((!names.is_empty()).then(|| format!("; {label}: {}", list(names))));
    }
    text
}

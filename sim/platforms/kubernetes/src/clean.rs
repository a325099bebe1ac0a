//! Finds and removes the objects that runs have created.
//!
//! A run labels everything that it creates and removes it at the end. The leftovers of a killed run
//! are removed by the next run or by `squall clean`. Unlabelled objects and those of active runs
//! are never touched. A run is active if its directory is locked or, as seen from other machines,
//! if it has a recent heartbeat.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use itertools::Itertools;
use serde_json::Value;
use squall_platform_common::{CleanupReport, LABEL, RunOwner};
use squall_subprocess::kubectl::Kubectl;
use tokio::time::sleep;

use crate::run::{self, Error};
use crate::{ClusterContext, cordon, power};

/// The resource types that can have Squall's run label. A node is labelled when it is cordoned or
/// powered off.
const KINDS: &str = "namespaces,persistentvolumes,storageclasses,priorityclasses,runtimeclasses,clusterroles,\
                     clusterrolebindings,nodes";

/// The controller types that create pods.
const CONTROLLERS: &str = "deployments,replicasets,statefulsets,daemonsets,cronjobs,jobs";

/// Namespace annotation with the time of the run's last heartbeat, in Unix seconds.
const HEARTBEAT: &str = "dev.squall.run/seen";
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// A run without a heartbeat for this duration is dead.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(60);

/// Removes the leftovers of all runs on a cluster that are no longer active.
///
/// # Errors
/// Fails if the cluster is unreachable or returns an error.
pub fn clean(context: &ClusterContext) -> Result<CleanupReport, Error> {
    run::block_on(async { Ok(remove_dead(&context.kubectl()).await?) })
}

/// A cluster object with Squall's label.
struct Labelled {
    /// The kind and name, such as `namespace/shop`.
    name: String,
    owner: Option<RunOwner>,
    seen: Option<Duration>,
}

async fn all(kubectl: &Kubectl) -> Result<Vec<Labelled>, String> {
    let found = kubectl.get(&format!("{KINDS} --selector={LABEL}")).await?;
    let labelled = |object: &Value| {
        let kind = object["kind"].as_str()?.to_lowercase();
        let metadata = &object["metadata"];
        let seen = metadata["annotations"][HEARTBEAT].as_str().and_then(|seen| seen.parse().ok());
        Some(Labelled {
            name: format!("{kind}/{}", metadata["name"].as_str()?),
            owner: metadata["labels"][LABEL].as_str()?.parse().ok(),
            seen: seen.map(Duration::from_secs),
        })
    };
    Ok(found.iter().filter_map(labelled).collect())
}

pub(crate) async fn remove_dead(kubectl: &Kubectl) -> Result<CleanupReport, String> {
    let all = all(kubectl).await?;
    let is_recent =
        |one: &&Labelled| one.seen.is_some_and(|seen| now().abs_diff(seen) < HEARTBEAT_TIMEOUT);
    let seen: BTreeSet<RunOwner> =
        all.iter().filter(is_recent).filter_map(|one| one.owner.clone()).collect();
    let is_alive = |one: &Labelled| one.owner.as_ref().is_some_and(|owner| owner.is_alive(&seen));
    let (spared, dead): (Vec<_>, Vec<_>) = all.into_iter().partition(is_alive);
    for owner in dead.iter().filter_map(|one| one.owner.as_ref()) {
        // This also removes the run's local volumes. It fails harmlessly for the run's other
        // objects.
        let _ = owner.remove_directory();
    }
    delete(kubectl, &dead).await?;
    // Nodes are restored, not deleted.
    let reported = |name: String| {
        if name.starts_with("node/") { format!("faults on {name}") } else { name }
    };
    let removed = dead.into_iter().map(|one| reported(one.name)).collect();
    let spared = spared.into_iter().filter_map(|one| one.owner).map(|owner| owner.to_string());
    Ok(CleanupReport { removed, spared: spared.collect() })
}

/// Removes a run's objects and returns the names of those that remain.
pub(crate) async fn remove(kubectl: &Kubectl, owner: &RunOwner) -> Result<Vec<String>, String> {
    let left = async || {
        let all = all(kubectl).await?.into_iter();
        let owned = all.filter(|one| one.owner.as_ref() == Some(owner));
        Ok::<_, String>(owned.collect::<Vec<_>>())
    };
    // Failures are detected by listing again below.
    let _ = delete(kubectl, &left().await?).await;
    Ok(left().await?.into_iter().map(|one| one.name).collect())
}

async fn delete(kubectl: &Kubectl, objects: &[Labelled]) -> Result<(), String> {
    let nodes =
        objects.iter().filter_map(|one| Some((one.name.strip_prefix("node/")?, &one.owner)));
    let others = objects.iter().map(|one| &one.name).filter(|name| !name.starts_with("node/"));
    let others = Vec::from_iter(others);
    // Restore power first: pods on a powered-off node cannot terminate.
    for (node, _) in nodes.clone() {
        power::power_on(node).await?;
    }
    for namespace in others.iter().filter_map(|name| name.strip_prefix("namespace/")) {
        // Delete the controllers first, or they would replace the pods and delay the cleanup.
        let controllers = format!(
            "delete {CONTROLLERS} --all --cascade=orphan --wait=false --namespace {namespace} --ignore-not-found"
        );
        kubectl.run(&controllers).await?;
        // A graceful shutdown is unnecessary. If a namespace is deleted while it has pods, the
        // namespace controller checks again only after half their grace period. Leftovers are
        // detected at the end.
        let pods =
            format!("delete pods --all --grace-period=1 --timeout=60s --namespace {namespace}");
        let _ = kubectl.run(&pods).await;
    }
    for (node, owner) in nodes {
        if let Some(owner) = owner {
            cordon::set(kubectl, owner, node, false).await?;
        }
        kubectl.run(&format!("label node {node} {LABEL}-")).await?;
    }
    if !others.is_empty() {
        let others = others.into_iter().join(" ");
        kubectl.run(&format!("delete --ignore-not-found {others}")).await?;
    }
    Ok(())
}

/// Fails with a user-facing message if one of the `wanted` namespaces already exists.
pub(crate) async fn check_free(kubectl: &Kubectl, wanted: &BTreeSet<String>) -> Result<(), String> {
    for namespace in kubectl.get("namespaces").await?.iter().map(|one| &one["metadata"]) {
        let name = namespace["name"].as_str().unwrap_or_default();
        if !wanted.contains(name) {
            continue;
        }
        return Err(match namespace["labels"][LABEL].as_str() {
            Some(run) => {
                format!(
                    "namespace `{name}` is in use by the active run `{run}`; wait for it to finish"
                )
            }
            None => format!(
                "namespace `{name}` already exists and was not created by Squall; delete it, or run the \
                 scenario on another cluster"
            ),
        });
    }
    Ok(())
}

/// Periodically updates the run's heartbeat annotation. Never returns.
pub(crate) async fn heartbeat_loop(kubectl: &Kubectl, owner: &RunOwner) {
    loop {
        let seen = format!("{HEARTBEAT}={}", now().as_secs());
        let annotate = format!("annotate namespaces --overwrite --selector={LABEL}={owner} {seen}");
        // A failed heartbeat is retried in the next iteration.
        let _ = kubectl.run(&annotate).await;
        sleep(HEARTBEAT_INTERVAL).await;
    }
}

fn now() -> Duration {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}

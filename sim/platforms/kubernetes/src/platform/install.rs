//! Creates or updates the objects of a version in the order of its plan.

use std::sync::Arc;

use futures::future::try_join_all;
use itertools::Itertools;
use serde_json::Value;
use squall_kubernetes::plan::WorkloadPlan;
use squall_kubernetes::{InstallStep, SourceObject};
use tokio::time::sleep;

use super::{ClusterPlatform, POLL_INTERVAL, resource};
use crate::objects::{image_patch, namespace, submit};

impl ClusterPlatform {
    /// Deploys the version with this index, and deletes the objects that it lacks. Waits for hooks, but not for rollouts.
    pub(super) async fn install(&self, index: usize) -> Result<(), String> {
        let plan = &self.system().versions[index].plan;
        let later = Vec::from_iter(plan.install_steps.iter().flat_map(InstallStep::created));
        self.apply(index, |object| !later.iter().any(|it| Arc::ptr_eq(it, object))).await?;

        let last_release =
            plan.install_steps.iter().rposition(|it| matches!(it, InstallStep::Create(_)));
        if last_release.is_none() {
            self.prune(index).await?;
        }

        for (number, step) in plan.install_steps.iter().enumerate() {
            self.apply(index, |object| step.created().iter().any(|it| Arc::ptr_eq(it, object)))
                .await?;
            match step {
                InstallStep::Hook(event, hook) if hook.runs_to_completion() => {
                    let result = self.wait_for_hook(hook).await;
                    result
                        .map_err(|why| format!("the {event} hook {} failed: {why}", hook.name))?;
                }
                InstallStep::Delete(hook) => {
                    self.delete_objects("--wait=false", |it, _| is_same(it, hook)).await?
                }
                InstallStep::Create(_) if last_release == Some(number) => self.prune(index).await?,
                InstallStep::Hook(..) | InstallStep::Create(_) => {}
            }
        }
        Ok(())
    }

    /// Deploys only these workloads of a version.
    pub(super) async fn apply_workloads(
        &self,
        index: usize,
        names: &[String],
    ) -> Result<(), String> {
        let workloads: Vec<_> = names.iter().map(|name| self.workload(name)).try_collect()?;
        self.apply(index, |object| {
            workloads.iter().any(|it| object.is(it.kind.name(), &it.namespace, &it.name))
        })
        .await
    }

    /// Like `kubectl set image`, updates the containers of these workloads that have `image` in a version.
    pub(super) async fn set_image(
        &self,
        index: usize,
        names: &[String],
        image: &str,
    ) -> Result<(), String> {
        let targets: Vec<_> = names.iter().map(|name| self.workload(name)).try_collect()?;
        let version = &self.system().versions[index];
        let mut commands = Vec::new();
        for workload in &version.plan.workloads {
            if !targets.iter().any(|target| workload.has_name_of(target)) {
                continue;
            }
            let containers = workload.template.all_containers().filter(|it| it.image == image);
            let containers = Vec::from_iter(containers.map(|it| it.name.as_str()));
            for (object, value) in &version.objects {
                if object.is(workload.kind.name(), &workload.namespace, &workload.name) {
                    let patch = image_patch(value, &containers);
                    commands.push(format!("patch {} --patch={patch}", resource(workload)));
                }
            }
        }
        self.run_in_order(&commands).await
    }

    /// Waits for all workloads of the current version, other than the hooks that have completed or were deleted.
    pub(super) async fn wait_for_workloads(&self) -> Result<(), String> {
        let is_running = |hook: &WorkloadPlan| {
            let is_hook = |it: &SourceObject| it.is(hook.kind.name(), &hook.namespace, &hook.name);
            self.lock().objects.iter().any(|(it, _)| is_hook(it) && !it.runs_to_completion())
        };
        let version = self.lock().version;
        let workloads = self.system().versions[version].plan.workloads.iter();
        let workloads =
            Vec::from_iter(workloads.filter(|it| !it.is_hook || is_running(it))).into_iter();
        try_join_all(workloads.map(|it| self.wait_for_workload(it))).await.map(drop)
    }

    /// Creates or updates objects of a version. Hooks, and Jobs and pods that change, are deleted first.
    async fn apply(
        &self,
        index: usize,
        is_selected: impl Fn(&Arc<SourceObject>) -> bool,
    ) -> Result<(), String> {
        let versions = &self.system().versions;
        let selected = Vec::from_iter(
            versions[index].objects.iter().filter(|(it, _)| is_selected(it)).cloned(),
        );
        if selected.is_empty() {
            return Ok(());
        }

        let is_replaced = |old: &SourceObject, old_value: &Value| {
            selected.iter().any(|(new, value)| {
                is_same(old, new)
                    && (new.is_hook()
                        || (new.runs_to_completion()
                            && pod_template(value) != pod_template(old_value)))
            })
        };
        self.delete_objects("--cascade=foreground", is_replaced).await?;

        // `apply` stores each object in an annotation, whose size is limited.
        let command = if versions.len() > 1 { "apply" } else { "create" };
        let values = selected.iter().map(|(_, value)| value.clone());
        submit(&self.system().kubectl, command, values.collect()).await?;

        let objects = &mut self.lock().objects;
        objects.retain(|(old, _)| selected.iter().all(|(new, _)| !is_same(old, new)));
        objects.extend(selected);
        Ok(())
    }

    /// Deletes the objects that a version lacks, except hooks and storage.
    async fn prune(&self, index: usize) -> Result<(), String> {
        self.lock().version = index;
        let objects = &self.system().versions[index].objects;
        let is_pruned = |old: &SourceObject, _: &Value| {
            !old.is_hook()
                && !old.kind.starts_with("PersistentVolume")
                && objects.iter().all(|(new, _)| !is_same(old, new))
        };
        self.delete_objects("--wait=false", is_pruned).await
    }

    async fn delete_objects(
        &self,
        option: &str,
        is_selected: impl Fn(&SourceObject, &Value) -> bool,
    ) -> Result<(), String> {
        let deleted = Vec::from_iter(
            self.lock().objects.extract_if(.., |(it, value)| is_selected(it, value)).map(|it| it.1),
        );
        if deleted.is_empty() {
            return Ok(());
        }
        submit(&self.system().kubectl, &format!("delete --ignore-not-found {option}"), deleted)
            .await
    }

    /// Waits until a Job or a Pod has ended. One that does not exist is excluded, or has been deleted after its TTL.
    async fn wait_for_hook(&self, hook: &SourceObject) -> Result<(), String> {
        let SourceObject { kind, name, .. } = hook;
        let query = format!(
            "{kind} --field-selector=metadata.name={name} --namespace {}",
            namespace(&hook.namespace)
        );
        loop {
            let Some(object) = self.system().kubectl.get(&query).await?.pop() else {
                return Ok(());
            };
            let status = &object["status"];
            let conditions = status["conditions"].as_array().into_iter().flatten();
            let mut ends = conditions.filter(|it| it["status"] == "True");
            match (
                ends.find(|it| it["type"] == "Complete" || it["type"] == "Failed"),
                status["phase"].as_str(),
            ) {
                (Some(end), _) if end["type"] == "Failed" => {
                    return Err(end["reason"].as_str().unwrap_or_default().to_owned());
                }
                (_, Some("Failed")) => return Err("its pod failed".to_owned()),
                (Some(_), _) | (_, Some("Succeeded")) => return Ok(()),
                (None, _) => sleep(POLL_INTERVAL).await,
            }
        }
    }
}

/// Returns the immutable part of a Job or a Pod.
fn pod_template(object: &Value) -> &Value {
    object["spec"].get("template").unwrap_or(&object["spec"])
}

fn is_same(one: &SourceObject, other: &SourceObject) -> bool {
    one.is(other.kind, &other.namespace, &other.name)
}

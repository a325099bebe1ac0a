//! Creates the objects of a run in the order of its plan, and waits until they are ready.

use std::sync::Arc;

use futures::future::try_join_all;
use squall_kubernetes::{InstallStep, SourceObject};
use tokio::time::sleep;

use super::{ClusterPlatform, POLL_INTERVAL};
use crate::objects::{create, namespace};

impl ClusterPlatform {
    pub(super) async fn install(&self) -> Result<(), String> {
        let plan = &self.system().plan;
        let later = Vec::from_iter(plan.install_steps.iter().flat_map(InstallStep::created));
        self.create(|object| !later.iter().any(|it| Arc::ptr_eq(it, object))).await?;

        let mut workloads = Vec::from_iter(&plan.workloads);
        for step in &plan.install_steps {
            self.create(|object| step.created().iter().any(|it| Arc::ptr_eq(it, object))).await?;
            let ended = match step {
                InstallStep::Hook(event, hook) if hook.runs_to_completion() => {
                    let result = self.wait_for_hook(hook).await;
                    result
                        .map_err(|why| format!("the {event} hook {} failed: {why}", hook.name))?;
                    hook
                }
                InstallStep::Delete(hook) => {
                    self.delete_object(hook).await?;
                    hook
                }
                InstallStep::Hook(..) | InstallStep::Create(_) => continue,
            };
            workloads.retain(|it| !ended.is(it.kind.name(), &it.namespace, &it.name));
        }

        try_join_all(workloads.into_iter().map(|it| self.wait_for_workload(it))).await.map(drop)
    }

    async fn create(&self, is_selected: impl Fn(&Arc<SourceObject>) -> bool) -> Result<(), String> {
        let selected = self.system().objects.iter().filter(|(object, _)| is_selected(object));
        let values = Vec::from_iter(selected.map(|(_, value)| value.clone()));
        if values.is_empty() { Ok(()) } else { create(&self.system().kubectl, values, "").await }
    }

    async fn delete_object(&self, object: &Arc<SourceObject>) -> Result<(), String> {
        let mut objects = self.system().objects.iter();
        let Some((_, value)) = objects.find(|(it, _)| Arc::ptr_eq(it, object)) else {
            return Ok(());
        };
        let command = "delete --ignore-not-found --wait=false --filename=-";
        self.system().kubectl.run_with_input(command, &value.to_string()).await.map(drop)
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

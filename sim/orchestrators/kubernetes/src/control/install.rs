//! Creates the objects of a plan, as `kubectl apply` and `helm install` do.

use std::sync::Arc;

use tokio::time::Instant;

use super::ControlPlane;
use super::pods::{ClusterPod, PodPhase};
use super::state::KubeState;
use crate::plan::WorkloadKind;
use crate::{HookEvent, InstallStep, SourceObject};

/// The progress of the steps in [`KubePlan::install_steps`](crate::KubePlan::install_steps).
pub(super) struct Installation {
    steps: Vec<InstallStep>,
    /// The number of steps that have begun.
    begun: usize,
    /// The hook that the current step waits for, and its workload.
    pub(super) running_hook: Option<(HookEvent, usize)>,
}

impl Installation {
    pub(super) fn new(steps: Vec<InstallStep>) -> Self {
        Self { steps, begun: 0, running_hook: None }
    }

    /// Returns why an object does not exist, unless it does or is not in a step.
    fn absence(&self, kind: &str, namespace: &str, name: &str) -> Option<&'static str> {
        let is_object = |it: &Arc<SourceObject>| it.is(kind, namespace, name);
        let creates = |step: &InstallStep| step.created().iter().any(is_object);
        let deletes = |step: &InstallStep| matches!(step, InstallStep::Delete(it) if is_object(it));

        let (past, future) = self.steps.split_at(self.begun);
        match past.iter().rfind(|step| creates(step) || deletes(step)) {
            Some(step) if creates(step) => None,
            _ if future.iter().any(creates) => Some("Helm has not created yet"),
            last => last.map(|_| "Helm has deleted after `hook-succeeded`"),
        }
    }
}

impl ControlPlane {
    /// Creates all objects. Fails if a hook fails.
    pub(super) async fn install(self: &Arc<Self>) -> Result<(), String> {
        let steps = self.lock().installation.steps.clone();
        let is_in = |steps: &[InstallStep], kind: &str, namespace: &str, name: &str| {
            steps.iter().flat_map(InstallStep::created).any(|it| it.is(kind, namespace, name))
        };
        self.create(|kind, namespace, name| !is_in(&steps, kind, namespace, name));

        // The generated ingress controller resolves the names of its backends when it starts.
        let last_release = steps.iter().rposition(|it| matches!(it, InstallStep::Create(_)));
        if last_release.is_none() {
            self.start_ingress_controller();
        }

        for (index, step) in steps.iter().enumerate() {
            self.change(|state| state.installation.begun += 1);
            self.create(|kind, namespace, name| {
                is_in(&steps[index..=index], kind, namespace, name)
                    && !is_in(&steps[..index], kind, namespace, name)
            });

            match step {
                InstallStep::Hook(event, hook) if hook.runs_to_completion() => {
                    self.wait_for_hook(*event, hook).await?;
                }
                InstallStep::Delete(hook) => self.change(|state| state.delete_workload(hook)),
                InstallStep::Create(_) if last_release == Some(index) => {
                    self.start_ingress_controller()
                }
                InstallStep::Hook(..) | InstallStep::Create(_) => {}
            }
        }
        Ok(())
    }

    fn start_ingress_controller(self: &Arc<Self>) {
        let controller = self.lock().owners.iter().position(|it| it.workload.is_generated());
        if let Some(at) = controller {
            self.apply(at);
        }
    }

    /// Starts the controllers of the Services and workloads whose kind, namespace and name match.
    fn create(self: &Arc<Self>, is_selected: impl Fn(&str, &str, &str) -> bool) {
        let services = self.lock().services.clone();
        for (at, service) in services.into_iter().enumerate() {
            if is_selected("Service", &service.namespace, &service.name) {
                tokio::spawn(self.clone().slice(at, service.clone()));
                tokio::spawn(self.clone().proxy(at, service.clone()));
                tokio::spawn(self.clone().resolve(at, service));
            }
        }

        let workloads = Vec::from_iter(self.lock().owners.iter().map(|it| it.workload.clone()));
        for (at, workload) in workloads.iter().enumerate() {
            if !workload.is_generated()
                && is_selected(workload.kind.name(), &workload.namespace, &workload.name)
            {
                self.apply(at);
            }
        }
    }

    async fn wait_for_hook(&self, event: HookEvent, hook: &SourceObject) -> Result<(), String> {
        // The scenario may exclude it.
        let Some(at) = self.lock().owner_of(hook) else { return Ok(()) };
        self.lock().installation.running_hook = Some((event, at));

        let result = self.until(|state| state.hook_result(at)).await;
        self.lock().installation.running_hook = None;
        result.map_err(|why| format!("the {event} hook {} failed: {why}", hook.name))
    }
}

impl KubeState {
    /// Describes an object without which a pod cannot start, and which does not exist now.
    pub(super) fn missing_object(&self, pod: &ClusterPod) -> Option<String> {
        pod.template.required_objects.iter().find_map(|(kind, name)| {
            let why = self.installation.absence(kind, &pod.namespace, name)?;
            Some(format!("it needs the {kind} {name}, which {why}"))
        })
    }

    fn owner_of(&self, object: &SourceObject) -> Option<usize> {
        let mut workloads = self.owners.iter().map(|it| &it.workload);
        workloads.position(|it| object.is(it.kind.name(), &it.namespace, &it.name))
    }

    /// Returns the result of a Job or a standalone pod, once it has ended.
    fn hook_result(&self, at: usize) -> Option<Result<(), String>> {
        if let WorkloadKind::Job(_) = self.owners[at].workload.kind {
            return self.owners[at].job.end.clone();
        }
        let pod = self.pods_of(at).find(|pod| pod.finished())?;
        Some(if pod.phase == PodPhase::Succeeded {
            Ok(())
        } else {
            Err("its pod failed".to_owned())
        })
    }

    fn delete_workload(&mut self, object: &SourceObject) {
        let Some(at) = self.owner_of(object) else { return };
        self.owners[at].is_deleted = true;
        for id in Vec::from_iter(self.pods_of(at).map(|pod| pod.id)) {
            self.delete(id, None, Instant::now());
        }
    }
}

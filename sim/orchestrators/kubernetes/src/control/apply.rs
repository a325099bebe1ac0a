//! Creates, updates and deletes single workloads and Services, as the API server does for `kubectl apply --prune`.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::job::JobState;
use super::owners::WorkloadState;
use super::pods::PodId;
use super::state::KubeState;
use super::{ControlPlane, Kube};
use crate::KubePlan;
use crate::plan::{KubeService, ServiceAddress, WorkloadKind, WorkloadPlan};

/// When an update of a workload sets its replica count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplicaUpdate {
    /// Whenever this manifest or the previous one has a count, even with an autoscaler.
    Always,
    /// Only if the count in the manifest has changed.
    IfChanged,
}

impl Kube {
    /// `kubectl apply --prune`, `helm upgrade` or `helm rollback` with the objects of `plan`, which must be a result of the same
    /// [`plan_versions`](crate::plan::plan_versions) as the first plan. If `only` names workloads, it updates nothing
    /// else. Waits for hooks, but not for rollouts.
    ///
    /// # Errors
    /// Fails if a hook fails. The steps after that hook are not performed.
    pub async fn apply(&self, plan: &KubePlan, only: &[String]) -> Result<(), String> {
        let inner = &self.inner;
        if only.is_empty() {
            let _deployment = inner.deployment.lock().await;
            return inner.install(plan).await;
        }

        let is_named = |it: &WorkloadPlan| {
            only.contains(&it.name) || only.contains(&format!("{}/{}", it.namespace, it.name))
        };
        for workload in plan.workloads.iter().filter(|it| is_named(it)) {
            inner.apply_workload(workload, ReplicaUpdate::IfChanged).await;
        }
        Ok(())
    }
}

impl ControlPlane {
    /// Creates or updates a workload. A Job or a pod is immutable, so it is deleted first if it changes or is a hook.
    pub(super) async fn apply_workload(
        self: &Arc<Self>,
        workload: &Arc<WorkloadPlan>,
        update: ReplicaUpdate,
    ) {
        let at = self.lock().find_or_add(workload);
        let is_immutable = matches!(workload.kind, WorkloadKind::Job(_) | WorkloadKind::Pod);
        if is_immutable && self.lock().owners[at].exists() {
            if !workload.is_hook
                && self.lock().owners[at].workload.template.source == workload.template.source
            {
                return;
            }
            self.change(|state| state.delete_workload(at));
        }
        if matches!(workload.kind, WorkloadKind::Pod) {
            self.when(|state| state.pods_of(at).next().is_none()).await;
        }

        let mut state = self.lock();
        state.update_workload(at, workload, update);
        let mut tasks = Vec::from_iter(
            workload.autoscaler.map(|limits| spawn(self.clone().run_autoscaler(at, limits))),
        );
        if matches!(workload.kind, WorkloadKind::Pod) {
            let owner = &state.owners[at];
            let new = owner.pod(owner.current, workload.name.clone(), Vec::new());
            let id = state.create(at, new, Instant::now());
            self.publish_changes(&mut state);
            tokio::spawn(self.clone().run_pod_lifecycle(id));
        } else {
            tasks.push(spawn(self.clone().run_controller(at)));
        }
        state.owners[at].tasks.replace(tasks).iter().flatten().for_each(AbortHandle::abort);
    }

    /// Creates or updates a Service. A change of its ports or its selector takes effect immediately.
    pub(super) fn apply_service(self: &Arc<Self>, service: &Arc<KubeService>) {
        let mut state = self.lock();
        let same = state.services.iter().position(|it| it.full_name() == service.full_name());
        let at = same.unwrap_or_else(|| state.add_service(service));

        let old = std::mem::replace(&mut state.services[at], service.clone());
        if !state.service_tasks[at].is_empty() {
            if old.routes_like(service) {
                return;
            }
            state.service_tasks[at].iter().for_each(AbortHandle::abort);
            state.slices[at] = state.slice(service);
            state.routes[at] = state.desired_routes(at);
            self.remove_routes(&old);
            self.apply_routes(service, &state.routes[at]);
        }

        state.service_tasks[at] = vec![
            spawn(self.clone().slice(at, service.clone())),
            spawn(self.clone().proxy(at, service.clone())),
            spawn(self.clone().resolve(at, service.clone())),
        ];
    }

    /// Deletes the workloads and Services that `plan` lacks. As in Helm, hooks remain.
    pub(super) fn prune(self: &Arc<Self>, plan: &KubePlan) {
        let owners = self.lock().owners.len();
        for at in 0..owners {
            let workload = self.lock().owners[at].workload.clone();
            if !workload.is_hook && !plan.workloads.iter().any(|it| it.has_name_of(&workload)) {
                self.change(|state| state.delete_workload(at));
            }
        }

        // Other state refers to a Service by its index, so one without addresses takes its place.
        let mut services = self.lock().services.clone();
        services.retain(|old| plan.services.iter().all(|it| it.full_name() != old.full_name()));
        for service in services.into_iter().map(Arc::unwrap_or_clone) {
            let address = ServiceAddress::Headless;
            self.apply_service(&Arc::new(KubeService {
                address,
                selector: BTreeMap::new(),
                ports: Vec::new(),
                ..service
            }));
        }
    }
}

impl KubeState {
    /// Deletes a workload and its pods. Its claims remain.
    pub(super) fn delete_workload(&mut self, at: usize) {
        self.owners[at].is_deleted = true;
        let pods: Vec<PodId> = self.pods_of(at).map(|pod| pod.id).collect();
        for id in pods {
            self.delete(id, None, Instant::now());
        }
    }

    fn find_or_add(&mut self, workload: &Arc<WorkloadPlan>) -> usize {
        self.owners.iter().position(|it| it.workload.has_name_of(workload)).unwrap_or_else(|| {
            let is_ambiguous = self.owners.iter().any(|it| it.workload.name == workload.name);
            let prefix =
                if is_ambiguous { format!("{}/", workload.namespace) } else { String::new() };
            let mut owner =
                WorkloadState::new(workload.clone(), prefix + &workload.name, self.seed);
            owner.cron.last_scheduled = self.started.elapsed();
            self.owners.push(owner);
            self.owners.len() - 1
        })
    }

    fn update_workload(&mut self, at: usize, workload: &Arc<WorkloadPlan>, update: ReplicaUpdate) {
        let owner = &mut self.owners[at];
        let exists = owner.exists();
        if std::mem::take(&mut owner.is_deleted) {
            owner.job = JobState::new(workload.name.clone(), None);
            owner.revisions.iter_mut().for_each(|revision| revision.size = 0);
        }
        // A count that a manifest no longer has returns to the default.
        let declared = workload.declared_replicas.or(owner.workload.declared_replicas.map(|_| 1));
        match declared.filter(|_| exists && update == ReplicaUpdate::Always) {
            Some(replicas) => owner.replicas = replicas,
            None if !exists || owner.workload.replicas != workload.replicas => {
                owner.replicas = workload.replicas
            }
            None => {}
        }
        owner.workload = workload.clone();
        owner.revise(owner.revision().restarted);

        // A container that restarts gets the current contents of its ConfigMaps and Secrets.
        let pods = self
            .pods_mut()
            .filter(|pod| pod.owner == at && pod.template.source == workload.template.source);
        pods.for_each(|pod| pod.template = workload.template.clone());
    }

    fn add_service(&mut self, service: &Arc<KubeService>) -> usize {
        self.services.push(service.clone());
        self.service_tasks.push(Vec::new());
        self.slices.push(Vec::new());
        self.routes.push(vec![Vec::new(); service.ports.len()]);
        self.served_records.push(BTreeMap::new());
        self.services.len() - 1
    }
}

impl WorkloadState {
    fn exists(&self) -> bool {
        self.tasks.is_some() && !self.is_deleted
    }
}

impl KubeService {
    fn routes_like(&self, other: &Self) -> bool {
        (&self.address, &self.selector, &self.ports, self.publish_not_ready)
            == (&other.address, &other.selector, &other.ports, other.publish_not_ready)
    }
}

fn spawn(task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
    tokio::spawn(task).abort_handle()
}

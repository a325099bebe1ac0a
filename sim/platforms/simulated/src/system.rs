//! Implements the system under test on the simulated Compose control plane.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::daemon::Compose;
use squall_compose::plan::ComposePlan;
use squall_container::hosts::HostId;
use squall_engine::Control;
use squall_fault::Deployment;
use squall_host::Mutex;
use squall_runner::platform::{PodHosts, SystemFuture, SystemUnderTest};
use squall_scenario::file::ProcessAction;
use squall_scenario::members;
use tokio::time::{Instant, sleep};

use super::pods::Kubelet;
use super::startup::StartupTimes;
use super::warm::WarmFiles;

pub(super) struct ComposeSystem {
    pub(super) compose: Compose,
    pub(super) versions: Vec<ComposePlan>,
    /// The files to restore into the containers for a warm start, and the handle to do so.
    pub(super) warm: Option<(Arc<WarmFiles>, Control)>,
    pub(super) kubelet: Mutex<Kubelet>,
    pub(super) startup: Arc<StartupTimes>,
}

impl SystemUnderTest for ComposeSystem {
    fn up(&self) -> SystemFuture {
        let compose = self.compose.clone();
        let warm = self.warm.clone();
        let startup = self.startup.clone();
        Box::pin(async move {
            if let Some((files, control)) = warm {
                files.restore(&control, &compose).await?;
            }
            compose.up().await?;
            startup.wait_until_loaded().await;
            Ok(())
        })
    }

    fn services(&self) -> Vec<String> {
        let mut services = Vec::new();
        for status in self.compose.status() {
            if !services.contains(&status.service) {
                services.push(status.service);
            }
        }
        services
    }

    fn hosts(&self, service: &str) -> Vec<HostId> {
        self.compose.hosts(service).unwrap_or_default()
    }

    fn service_at(&self, address: IpAddr) -> Option<String> {
        self.compose
            .status()
            .into_iter()
            .find(|status| status.address == address)
            .map(|status| status.service)
    }

    fn skip_healthchecks(&self, services: Vec<String>) {
        self.compose.skip_healthchecks(services);
    }

    fn container_with_id(&self, id: &str) -> Option<String> {
        self.compose.container_with_id(id)
    }

    fn act(&self, service: &str, process: ProcessAction) -> SystemFuture {
        let compose = self.compose.clone();
        let service = service.to_owned();
        Box::pin(async move {
            match process {
                ProcessAction::Kill => compose.kill(&service).await,
                ProcessAction::Signal(signal) => compose.signal(&service, signal).await,
                ProcessAction::Stop => compose.stop(&service).await,
                ProcessAction::Start => compose.start(&service).await,
                ProcessAction::Restart => compose.restart(&service).await,
                ProcessAction::Recreate => compose.recreate(&service).await,
                ProcessAction::Pause => compose.pause(&service),
                ProcessAction::Unpause => compose.unpause(&service),
            }
        })
    }

    fn members(&self) -> Vec<PodHosts> {
        let pods = self.compose.containers().into_iter();
        pods.map(|(container, host, phase, project)| {
            let member = members::from_container(&container, &project, phase);
            let containers = member.containers.iter();
            PodHosts {
                name: member.name.clone(),
                host,
                containers: containers.map(|name| (name.clone(), host)).collect(),
                member,
            }
        })
        .collect()
    }

    /// A controller replaces a deleted pod immediately, so the container and its network are removed
    /// and started again.
    fn kill_pod(&self, pod: &str, grace: Duration) -> SystemFuture {
        let compose = self.compose.clone();
        let pod = pod.to_owned();
        Box::pin(async move {
            if grace.is_zero() {
                compose.kill(&pod).await?
            } else {
                compose.stop_within(&pod, grace).await?
            }
            compose.start(&pod).await
        })
    }

    /// The kubelet restarts a killed container in the same pod, so its network remains.
    fn kill_containers(&self, pod: &str, _: &[String]) -> SystemFuture {
        let backoff = self.kubelet.lock().backoff(pod, Instant::now());
        let compose = self.compose.clone();
        let pod = pod.to_owned();
        Box::pin(async move {
            compose.kill_process_only(&pod).await?;
            sleep(backoff).await;
            compose.start(&pod).await
        })
    }

    fn stop_without_restart(&self, target: &str) -> SystemFuture {
        let compose = self.compose.clone();
        let target = target.to_owned();
        Box::pin(async move { compose.kill_process_only(&target).await })
    }

    fn deploy(&self, deployment: &Deployment, services: Vec<String>) -> SystemFuture {
        let compose = self.compose.clone();
        let plan = self.versions[deployment.index].clone();
        // A deployment that was cancelled could leave a container in the middle of its start.
        let task = tokio::spawn(async move { compose.apply(&plan, &services).await });
        Box::pin(async move { task.await.map_err(|error| error.to_string())? })
    }

    fn wait_for_rollout(&self, _: Option<&str>) -> SystemFuture {
        let compose = self.compose.clone();
        let startup = self.startup.clone();
        Box::pin(async move {
            compose.wait_until_ready().await?;
            startup.wait_until_loaded().await;
            compose.wait_until_ready().await
        })
    }

    fn describe_unready(&self) -> Option<String> {
        Some(self.compose.describe_unready()).filter(|it| !it.is_empty())
    }

    fn on_power_lost(&self, target: &str) {
        self.compose.on_power_lost(target);
    }

    fn scale(&self, service: &str, replicas: u32) -> SystemFuture {
        let compose = self.compose.clone();
        let service = service.to_owned();
        Box::pin(async move { compose.scale(&service, replicas).await })
    }
}

//! Container and pod termination: preStop, SIGTERM, grace period, SIGKILL and network teardown.

use std::net::Ipv4Addr;
use std::pin::pin;
use std::time::Duration;

use futures::future::{Either, join_all, select};
use squall_container::hosts::{ContainerExit, HostId, HostSignal};
use tokio::time::{Instant, timeout, timeout_at};

use super::ControlPlane;
use super::pods::{ClusterPod, PodContainerPhase, PodId};
use crate::plan::LifecycleHook;

/// The delay between the exit of a pod's last process and the removal of its network. The kernel
/// sends FIN or RST for open connections during this time, and later packets are dropped. The
/// container runtime and network plugin take tens of milliseconds for this.
pub(super) const NETWORK_TEARDOWN: Duration = Duration::from_millis(50);

/// The minimum time between SIGTERM and SIGKILL, regardless of how long preStop took
/// (k8s.io/kubernetes, `pkg/kubelet/kuberuntime`, `minimumGracePeriodInSeconds`).
const GRACE_MIN: Duration = Duration::from_secs(2);

/// The grace period that the kubelet uses in place of zero (`pkg/kubelet/pod_workers.go`,
/// `calculateEffectiveGracePeriod`).
const GRACE_FORCED: Duration = Duration::from_secs(1);

/// The response timeout of an HTTP hook. The grace period also bounds it.
const HOOK_TIMEOUT: Duration = Duration::from_secs(30);

impl ControlPlane {
    /// Terminates a pod that is being deleted, and cleans it up.
    pub(super) async fn terminate_pod(&self, id: PodId) {
        let stopped = self.stop_processes(id);
        let probes = self.probe_while_terminating(id);
        select(pin!(stopped), pin!(probes)).await;
        self.when(|state| state.has_power(id)).await;
        let has_network = |pod: &ClusterPod| pod.host.is_some() && !pod.finished();
        if self.lock().pod(id).is_some_and(has_network) {
            tokio::time::sleep(NETWORK_TEARDOWN).await;
            self.unplug(id);
            tokio::time::sleep(self.jittered(self.parameters.cleanup)).await;
        }
        self.change(|state| state.forget(id));
    }

    /// Stops all processes of a pod. Sidecars stop last, in reverse order (KEP-753, sidecar
    /// containers).
    pub(super) async fn stop_processes(&self, id: PodId) {
        let (mains, sidecars, grace) = {
            let state = self.lock();
            let Some(pod) = state.pod(id) else { return };
            let with_process = |index: &usize| pod.containers[*index].process;
            let mains = pod.mains();
            let sidecars: Vec<usize> = (0..mains.start).filter(with_process).rev().collect();
            let mains: Vec<usize> = mains.filter(with_process).collect();
            let grace = pod.deletion.map_or(pod.template.grace, |deletion| deletion.grace);
            (mains, sidecars, grace.max(GRACE_FORCED))
        };
        let until = Instant::now() + grace;
        join_all(mains.into_iter().map(|index| self.stop(id, index, grace))).await;
        for index in sidecars {
            let left = until.saturating_duration_since(Instant::now());
            self.stop(id, index, left).await;
        }
    }

    /// Stops one container's process and returns its exit status.
    pub(super) async fn stop(&self, id: PodId, index: usize, grace: Duration) -> i32 {
        let target = self.read_pod(id, |pod| {
            Some((pod.containers[index].host?, pod.address?, pod.container(index).pre_stop.clone()))
        });
        let Some((host, address, hook)) = target else { return ContainerExit::KILLED };
        self.note(id, "Killing: stopping container");
        let started_at = Instant::now();
        let exit = self.manager.exit(host);
        if let Some(hook) = hook {
            let done = timeout(grace, self.hook(host, address, &hook)).await;
            if !matches!(done, Ok(true)) {
                self.note(id, "FailedPreStopHook");
            }
        }
        let left = (started_at + grace).max(Instant::now() + GRACE_MIN.min(grace));
        self.manager.signal(host, HostSignal::Terminate);
        let mut exit = pin!(exit);
        let expired = self.until_grace_expires(id, left);
        let status = match select(&mut exit, pin!(expired)).await {
            Either::Left((exit, _)) => exit.status(),
            Either::Right(_) => {
                self.manager.note(host, squall_record::Event::GraceExpired);
                self.manager.signal(host, HostSignal::Kill);
                exit.await.status()
            }
        };
        if self.lock().pod(id).is_some_and(ClusterPod::terminating) {
            self.manager.note(host, squall_record::Event::ContainerExited(status));
        }
        self.change_pod(id, |pod| {
            let state = &mut pod.containers[index];
            state.process = false;
            state.ready = false;
            state.phase = PodContainerPhase::Ended(status);
            pod.update_status(Instant::now());
        });
        status
    }

    /// Waits until the pod's grace period expires. Deleting the pod again can shorten the period.
    async fn until_grace_expires(&self, id: PodId, mut at: Instant) {
        loop {
            let shorter = self.until(|state| {
                let deletion = state.pod(id)?.deletion?;
                let observed = deletion.at + self.jittered(self.parameters.watch);
                let end = observed + deletion.grace.max(GRACE_FORCED);
                (end < at).then_some(end)
            });
            match timeout_at(at, shorter).await {
                Ok(end) => at = end,
                Err(_) => return,
            }
        }
    }

    /// Runs a lifecycle hook and returns true if it succeeded.
    pub(super) async fn hook(&self, host: HostId, address: Ipv4Addr, hook: &LifecycleHook) -> bool {
        match hook {
            LifecycleHook::Sleep(time) => {
                tokio::time::sleep(*time).await;
                true
            }
            LifecycleHook::Run(check) => {
                self.run_check(check, host, address, HOOK_TIMEOUT).await.status == 0
            }
        }
    }
}

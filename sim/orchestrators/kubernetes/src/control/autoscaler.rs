//! Keeps a workload's replica count within the limits of its HorizontalPodAutoscaler
//! (k8s.io/kubernetes, `pkg/controller/podautoscaler`).
//!
//! Out of scope: metrics, and therefore scaling under load.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::owners::RolloutProgress;
use super::{ControlPlane, probes};
use crate::plan::ReplicaLimits;

/// The default of `--horizontal-pod-autoscaler-sync-period`.
const SYNC_PERIOD: Duration = Duration::from_secs(15);

impl ControlPlane {
    /// Runs the autoscaler of a workload. Never returns.
    pub(super) async fn run_autoscaler(self: Arc<Self>, owner: usize, limits: ReplicaLimits) {
        let started = Instant::now();
        loop {
            let is_outside = |replicas| limits.apply(replicas) != replicas;
            self.when(|state| is_outside(state.owners[owner].replicas)).await;
            sleep_until(probes::tick(started + SYNC_PERIOD, SYNC_PERIOD, Instant::now())).await;
            self.change(|state| {
                let workload = &mut state.owners[owner];
                if is_outside(workload.replicas) {
                    workload.replicas = limits.apply(workload.replicas);
                    workload.progress = RolloutProgress::begin();
                    let message = format!(
                        "SuccessfulRescale: the HorizontalPodAutoscaler set {} replicas",
                        workload.replicas
                    );
                    self.manager.record_message(&workload.shown, message);
                }
            });
        }
    }
}

//! The Job controller (k8s.io/kubernetes, `pkg/controller/job/job_controller.go`).
//!
//! Out of scope: indexed Jobs, suspension, TTL after completion.

use std::time::Duration;

use tokio::time::Instant;

use super::owners::ReconcileActions;
use super::pods::{ClusterPod, PodId, PodPhase};
use super::state::{KubeState, NewPod};
use crate::plan::{JobCompletion, PodRestartPolicy};

/// The delay between a pod failure and the next pod, doubled after each failure
/// (`DefaultJobPodFailureBackOff`, `MaxJobPodFailureBackOff`).
const BACKOFF_FIRST: Duration = Duration::from_secs(10);
const BACKOFF_LAST: Duration = Duration::from_secs(360);

#[derive(Clone, Debug, Default)]
pub(super) struct JobState {
    began: Option<Instant>,
    counted: Vec<PodId>,
    succeeded: u32,
    failed: u32,
    last_failure: Option<Instant>,
    pub(super) end: Option<Result<(), String>>,
}

impl KubeState {
    pub(super) fn job(
        &mut self,
        owner: usize,
        job: JobCompletion,
        now: Instant,
    ) -> ReconcileActions {
        let mut work = ReconcileActions::default();
        if self.owners[owner].job.end.is_some() {
            return work;
        }
        self.count_ended(owner, now);
        let active = self.pods_of(owner).filter(|pod| pod.active());
        let active: Vec<PodId> = active.map(|pod| pod.id).collect();
        let mut state = self.owners[owner].job.clone();
        let began = *state.began.get_or_insert(now);
        let deadline = job.active_deadline.map(|after| began + after);
        if state.succeeded >= job.completions {
            state.end = Some(Ok(()));
        } else if deadline.is_some_and(|deadline| now >= deadline) {
            state.end = Some(Err("DeadlineExceeded".to_owned()));
        } else if self.exceeds_backoff_limit(owner, job, state.failed) {
            let reason = format!("BackoffLimitExceeded after {} failed pods", state.failed);
            state.end = Some(Err(reason));
        }
        work.ended = state.end.is_some();
        if work.ended {
            work.delete = active;
        } else {
            let wait = state.last_failure.map(|last| last + backoff(state.failed));
            // Excess pods could only result from editing the Job, which is not supported.
            let want = job.parallelism.min(job.completions - state.succeeded) as usize;
            let wait = wait.filter(|&until| until > now && active.len() < want);
            if wait.is_none() {
                work.create = (active.len()..want).map(|_| self.new_job_pod(owner)).collect();
            }
            work.again = deadline.into_iter().chain(wait).min();
        }
        self.owners[owner].job = state;
        work
    }

    /// Counts finished pods. A pod that is deleted before it finishes counts as failed.
    fn count_ended(&mut self, owner: usize, now: Instant) {
        let pods = self.pods_of(owner);
        let ended = pods.filter(|pod| pod.finished() || pod.terminating());
        let ended = ended.map(|pod| (pod.id, pod.phase == PodPhase::Succeeded));
        let ended: Vec<(PodId, bool)> = ended.collect();
        let state = &mut self.owners[owner].job;
        for (id, good) in ended {
            if state.counted.contains(&id) {
                continue;
            }
            state.counted.push(id);
            if good {
                state.succeeded += 1;
                state.last_failure = None;
            } else {
                state.failed += 1;
                state.last_failure = Some(now);
            }
        }
    }

    /// Returns true if failed pods, or restarts in `OnFailure` pods, exceed the back-off limit.
    fn exceeds_backoff_limit(&self, owner: usize, job: JobCompletion, failed: u32) -> bool {
        let is_meant =
            |pod: &&ClusterPod| pod.template.restart == PodRestartPolicy::OnFailure && pod.active();
        let pods = self.pods_of(owner).filter(is_meant);
        let restarts: u32 = pods.map(|pod| pod.restarts()).sum();
        failed > job.backoff_limit || (restarts > 0 && restarts >= job.backoff_limit)
    }

    fn new_job_pod(&mut self, at: usize) -> NewPod {
        let owner = &mut self.owners[at];
        let (job, suffix) = (owner.workload.name.clone(), owner.random.suffix());
        let labels = ["batch.kubernetes.io/job-name", "job-name"].map(|key| (key, job.clone()));
        owner.pod(owner.current, format!("{job}-{suffix}"), labels.into())
    }
}

fn backoff(failed: u32) -> Duration {
    let doublings = failed.saturating_sub(1).min(10);
    (BACKOFF_FIRST * 2_u32.pow(doublings)).min(BACKOFF_LAST)
}

impl JobState {
    pub(super) fn count(&self, completions: u32) -> String {
        let (succeeded, failed) = (self.succeeded, self.failed);
        format!("{succeeded} of {completions} complete, {failed} failed")
    }
}

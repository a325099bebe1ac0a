//! Interprets the status of a sweep's Job and pods.

use std::collections::BTreeSet;

use serde_json::Value;

/// The reasons of a container that cannot get its image. The kubelet has retried before the first.
const PULL_FAILURES: [&str; 3] = ["ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"];

#[derive(Debug, Default)]
pub(super) struct JobStatus {
    /// Whether the Job exists and has not ended.
    pub(super) is_active: bool,
    /// The names of the pods that can run a worker.
    pub(super) running: BTreeSet<String>,
    /// The reasons why other pods cannot.
    pub(super) problems: Vec<PodProblem>,
}

#[derive(Debug)]
pub(super) struct PodProblem {
    pub(super) kind: ProblemKind,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProblemKind {
    /// No node has capacity. An autoscaler may add one.
    Unschedulable,
    /// The image cannot be pulled or started.
    Image,
}

impl JobStatus {
    /// Reads the output of `kubectl get jobs,pods`.
    pub(super) fn from_list(list: &Value) -> Result<Self, String> {
        let mut status = Self::default();
        for item in list["items"].as_array().ok_or("kubectl returned no list of pods")? {
            if item["kind"] == "Job" {
                status.is_active = is_active(item);
            } else if !item["metadata"]["deletionTimestamp"].is_null() {
                // The Job replaces this pod.
            } else if condition(item, "Ready", "True").is_some() {
                status.running.extend(item["metadata"]["name"].as_str().map(str::to_owned));
            } else {
                status.problems.extend(problem(item));
            }
        }
        Ok(status)
    }
}

/// Returns true for a Job that is not ending. `job` is null if there is none.
pub(super) fn is_active(job: &Value) -> bool {
    let ended = ["Complete", "Failed", "FailureTarget"];
    job.is_object()
        && job["metadata"]["deletionTimestamp"].is_null()
        && ended.iter().all(|kind| condition(job, kind, "True").is_none())
}

fn condition<'a>(object: &'a Value, kind: &str, status: &str) -> Option<&'a Value> {
    let mut conditions = object["status"]["conditions"].as_array()?.iter();
    conditions.find(|it| it["type"] == kind && it["status"] == status)
}

fn problem(pod: &Value) -> Option<PodProblem> {
    let text = |value: &Value| value.as_str().unwrap_or_default().trim().to_owned();
    if let Some(unscheduled) = condition(pod, "PodScheduled", "False") {
        let message = format!(
            "a pod cannot be scheduled: {}\n    help: reduce `--workers`, `--jobs` or `--memory-limit`",
            text(&unscheduled["message"])
        );
        return Some(PodProblem { kind: ProblemKind::Unschedulable, message });
    }
    let state = &pod["status"]["containerStatuses"][0]["state"];
    let (action, state) = match (&state["waiting"], &state["terminated"]) {
        (waiting, _) if PULL_FAILURES.iter().any(|it| waiting["reason"] == *it) => {
            ("pull", waiting)
        }
        (_, terminated) if terminated["reason"] == "StartError" => ("start", terminated),
        _ => return None,
    };
    let message = format!(
        "cannot {action} the image {}: {}\n    help: pass `--worker-image` with an image that the nodes can pull and that has a shell",
        text(&pod["spec"]["containers"][0]["image"]),
        text(&state["message"])
    );
    Some(PodProblem { kind: ProblemKind::Image, message })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pods_are_classified_by_their_status() {
        let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        let waiting =
            |reason| json!({"containerStatuses": [{"state": {"waiting": {"reason": reason}}}]});
        let unscheduled = json!({"type": "PodScheduled", "status": "False", "message": "no cpu"});
        let list = json!({"items": [
            {"kind": "Job"},
            {"metadata": {"name": "ready"}, "status": ready},
            {"metadata": {"name": "deleted", "deletionTimestamp": "now"}, "status": ready},
            {"status": waiting("ContainerCreating")},
            {"status": waiting("ImagePullBackOff"), "spec": {"containers": [{"image": "x:1"}]}},
            {"status": {"conditions": [unscheduled]}},
        ]});
        let status = JobStatus::from_list(&list).unwrap();
        assert!(status.is_active);
        assert_eq!(Vec::from_iter(status.running), ["ready"]);
        let [image, unschedulable] = &status.problems[..] else { panic!("{:?}", status.problems) };
        assert!(image.message.starts_with("cannot pull the image x:1"));
        assert!(unschedulable.message.contains("cannot be scheduled: no cpu"));
    }

    #[test]
    fn expired_or_missing_job_is_not_active() {
        let expired = json!({"status": {"conditions": [{"type": "Failed", "status": "True"}]}});
        assert!(!is_active(&expired) && !is_active(&Value::Null));
    }
}

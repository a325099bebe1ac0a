//! The manifest of a sweep's Job. It contains nothing from the project.

use serde_json::{Value, json};

/// The label of a sweep's Job and pods. Its value is the Job's name.
pub(super) const LABEL: &str = "dev.squall.sweep";

/// The Job's annotation with the time of the client's last renewal, in Unix seconds.
pub(super) const HEARTBEAT: &str = "dev.squall.sweep/seen";

/// The Job ends this long after the client's last renewal.
const LEASE_S: u64 = 600;

/// The command of a pod. As pid 1, the shell reaps orphans and must handle SIGTERM explicitly. The
/// status is not 0, so that the Job replaces the pod.
const IDLE: &str = "trap 'exit 143' TERM; while sleep 3600 & wait $!; do :; done; exit 1";

/// The capabilities that unpacking the payload with its owners and modes requires.
const UNPACK_CAPABILITIES: [&str; 4] = ["CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID"];

/// The remaining default capabilities of a Docker container, which guests have.
const GUEST_CAPABILITIES: [&str; 9] = [
    "AUDIT_WRITE",
    "KILL",
    "NET_BIND_SERVICE",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// The capabilities that configure a sandbox's interfaces, create its namespaces and mounts, and
/// trace guests of any user. Guests do not have them.
const SANDBOX_CAPABILITIES: [&str; 3] = ["NET_ADMIN", "SYS_ADMIN", "SYS_PTRACE"];

pub(super) struct WorkerSpec {
    pub(super) image: String,
    pub(super) workers: u16,
    /// Number of parallel runs per worker.
    pub(super) jobs: usize,
    pub(super) run_memory_mib: u64,
    /// Whether the workers run guests or renderers, which need namespaces.
    pub(super) has_sandboxes: bool,
}

impl WorkerSpec {
    pub(super) fn job(&self, name: &str, now_s: u64) -> Value {
        json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {
                "name": name,
                "labels": {LABEL: name},
                "annotations": {HEARTBEAT: now_s.to_string()},
            },
            "spec": {
                "completionMode": "Indexed",
                "completions": self.workers,
                "parallelism": self.workers,
                // A lost pod is always replaced, and delays only the replacement of its own index.
                "backoffLimitPerIndex": i32::MAX,
                "activeDeadlineSeconds": LEASE_S,
                "ttlSecondsAfterFinished": 0,
                "template": {"metadata": {"labels": {LABEL: name}}, "spec": self.pod_spec()},
            },
        })
    }

    /// Returns a pod like those of the Job, for a dry run.
    pub(super) fn pod(&self) -> Value {
        let metadata = json!({"generateName": "squall-sweep-"});
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": self.pod_spec()})
    }

    fn pod_spec(&self) -> Value {
        let memory = format!("{}Mi", self.run_memory_mib.saturating_mul(self.jobs as u64));
        json!({
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "nodeSelector": {
                "kubernetes.io/os": "linux",
                "kubernetes.io/arch": squall_image::ARCHITECTURE,
            },
            "containers": [{
                "name": "worker",
                "image": self.image,
                "command": ["sh", "-c", IDLE],
                "resources": {"requests": {"cpu": self.jobs.to_string(), "memory": memory}},
                "securityContext": self.security_context(),
            }],
        })
    }

    fn security_context(&self) -> Value {
        let mut context = json!({
            "runAsUser": 0,
            "runAsGroup": 0,
            "capabilities": {"drop": ["ALL"], "add": UNPACK_CAPABILITIES},
        });
        if self.has_sandboxes {
            let all = [&UNPACK_CAPABILITIES[..], &GUEST_CAPABILITIES, &SANDBOX_CAPABILITIES];
            context["capabilities"]["add"] = json!(all.concat());
            // The default profiles deny `mount`, `pivot_root` and disabling ASLR.
            context["seccompProfile"] = json!({"type": "Unconfined"});
            context["appArmorProfile"] = json!({"type": "Unconfined"});
        } else {
            context["allowPrivilegeEscalation"] = json!(false);
            context["seccompProfile"] = json!({"type": "RuntimeDefault"});
        }
        context
    }
}

/// Returns the merge patch that extends the deadline of a Job.
pub(super) fn renewal(created_s: u64, now_s: u64) -> Value {
    json!({
        "metadata": {"annotations": {HEARTBEAT: now_s.to_string()}},
        "spec": {"activeDeadlineSeconds": now_s.saturating_sub(created_s) + LEASE_S},
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sandboxes_need_more_than_the_baseline_policy() {
        let pod = |has_sandboxes| {
            let image = String::new();
            WorkerSpec { image, workers: 1, jobs: 1, run_memory_mib: 1, has_sandboxes }
                .pod()
                .to_string()
        };
        for setting in ["SYS_ADMIN", "NET_RAW", "Unconfined"] {
            assert!(pod(true).contains(setting) && !pod(false).contains(setting), "{setting}");
        }
        assert!(!pod(true).contains("privileged") && !pod(true).contains("host"));
    }
}

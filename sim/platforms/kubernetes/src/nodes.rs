//! Provides access to the processes of pods: directly on the local machine, otherwise through a
//! helper pod on each node.
//!
//! A helper pod is privileged: it sees the node's processes and can enter their network namespaces.
//! Squall's HTTP and DNS proxies cannot run in it.

use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use rustix::process::Signal;
use serde_json::{Value, json};
use squall_platform_common::namespace::{ContainerNetwork, RemoteShell};
use squall_platform_common::needs::NetworkRequirement;
use squall_platform_common::{LABEL, RunOwner};
use squall_subprocess::kubectl::Kubectl;

use crate::images;
use crate::objects::{DRY_RUN, create};
use crate::pod_shell::PodShell;
use crate::pods::{ClusterPod, PodContainer};
use crate::processes;

/// The node access that a step requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeRequirement {
    Processes,
    Network(NetworkRequirement),
    /// The nodes must be on the local machine.
    LocalNodes,
}

/// How the processes on the nodes are accessed.
#[derive(Clone)]
pub(crate) enum NodeAccess {
    /// The nodes are local and this process is root.
    Local,
    /// The nodes are not accessible and no helper pods have been started. Contains the reason.
    Unavailable(&'static str),
    /// Processes are accessed through a helper pod on each node, keyed by node name.
    Pods(Arc<BTreeMap<String, PodShell>>),
}

/// The prefix of the namespace of the helper pods. The [`RunOwner`] follows it.
pub(crate) const HELPER_NAMESPACE: &str = "squall-nodes-";

/// The helper pod's image name.
const IMAGE: &str = "squall-node-tools:1";
const DOCKERFILE: &str = "FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends iproute2 nftables && rm -rf /var/lib/apt/lists/*
";

/// A script that sends signal `$1` to each process of the containers `$2`, and prints a line for
/// each.
const KILL: &str = r#"
for group in $(grep --files-with-matches --no-messages --regexp "$2" /proc/[0-9]*/cgroup); do
  process=${group#/proc/}
  kill -"$1" "${process%/cgroup}" 2>/dev/null && echo sent
done; :"#;

/// A script that sends signal `$1` to the oldest process of the container `$2`, and prints a line
/// if there is one. The start time is the 20th field after the process name (proc_pid_stat(5)).
const KILL_MAIN: &str = r#"
main=$(for group in $(grep --files-with-matches --no-messages --regexp "$2" /proc/[0-9]*/cgroup); do
  process=${group%/cgroup}
  start=$(sed 's/.*) //' "$process/stat" 2>/dev/null | cut -d ' ' -f 20)
  [ -z "$start" ] || echo "$start ${process#/proc/}"
done | sort -k 1,1n -k 2,2n | head -n 1)
[ -n "$main" ] && kill -"$1" "${main#* }" 2>/dev/null && echo sent; :"#;

/// A script that runs a command in the network namespace of the containers `$1`. Does nothing if
/// they have exited.
const ENTER: &str = r#"
group=$(grep --files-with-matches --no-messages --regexp "$1" /proc/[0-9]*/cgroup | head -n 1)
[ -n "$group" ] || exit 0
network=${group%/cgroup}/ns/net
if [ "$(readlink "$network")" = "$(readlink /proc/1/ns/net)" ]; then
  echo "the container uses the host network, which Squall does not modify" >&2
  exit 1
fi
shift
exec nsenter --net="$network" "$@""#;

impl NodeAccess {
    pub(crate) fn detect() -> Self {
        processes::missing().map_or(Self::Local, Self::Unavailable)
    }

    /// Starts the helper pods if they are needed, and waits until they are ready. They are removed
    /// with the run. The error is a user-facing message.
    pub(crate) async fn start_helpers(
        self,
        kubectl: &Kubectl,
        owner: &RunOwner,
    ) -> Result<Self, String> {
        let Self::Unavailable(why) = self else { return Ok(self) };
        let inaccessible = |output: String| {
            format!(
                "cannot access pod processes: {why}; and the helper pods cannot start: {output}"
            )
        };

        // Without Docker, the nodes may still have the image.
        let built = images::build(IMAGE, DOCKERFILE).await;
        if built.is_ok() {
            images::load_own(&kubectl.context, IMAGE).await.map_err(inaccessible)?;
        }

        let namespace = format!("{HELPER_NAMESPACE}{owner}");
        let labels = json!({
            LABEL: owner.to_string(),
            "pod-security.kubernetes.io/enforce": "privileged",
        });
        let namespace_object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": labels}});
        create(kubectl, vec![namespace_object], "").await?;

        let [pod, all] = objects(&namespace);
        // Dry-run a single pod first: creating a DaemonSet succeeds even if its pods are forbidden.
        create(kubectl, vec![pod], DRY_RUN).await.map_err(inaccessible)?;
        create(kubectl, vec![all], "").await?;

        let ready =
            format!("rollout status daemonset/{NAME} --namespace {namespace} --timeout=60s");
        if let Err(output) = kubectl.run(&ready).await {
            let pods = kubectl.get(&format!("pods --namespace {namespace}")).await?;
            let stuck = pods.iter().find_map(|pod| ClusterPod::from_json(pod).stuck_reason(false));
            return Err(inaccessible(
                [Some(stuck.unwrap_or(output)), built.err()].into_iter().flatten().join("; "),
            ));
        }

        let pods = kubectl.get(&format!("pods --namespace {namespace}")).await?;
        let shells = pods.iter().filter_map(|pod| {
            let node = pod["spec"]["nodeName"].as_str()?;
            let name = pod["metadata"]["name"].as_str()?;
            Some((node.to_owned(), PodShell::new(kubectl, &namespace, name, NAME)))
        });
        Ok(Self::Pods(Arc::new(shells.collect())))
    }

    /// Returns a user-facing message if the requirement is not met.
    pub(crate) async fn missing(&self, need: NodeRequirement) -> Option<String> {
        match (self, need) {
            (Self::Local, NodeRequirement::Processes) => None,
            (Self::Local, NodeRequirement::Network(need)) => need.missing(),
            (Self::Local, NodeRequirement::LocalNodes) => NetworkRequirement::Packets.missing(),
            (_, NodeRequirement::LocalNodes) => processes::missing().map(str::to_owned),
            (Self::Pods(shells), NodeRequirement::Network(need)) => {
                need.missing_on_remote(&remote_shell(shells.values().next()?.clone(), &[])).await
            }
            (Self::Unavailable(_) | Self::Pods(_), _) => None,
        }
    }

    /// Sends a signal to all processes of these containers. Returns true if there were any. The
    /// error is a user-facing message.
    pub(crate) async fn signal(
        &self,
        pod: &ClusterPod,
        containers: &[&PodContainer],
        signal: Signal,
    ) -> Result<bool, String> {
        match self {
            Self::Pods(_) => {
                let Some(ids) = ids(containers) else { return Ok(false) };
                let number = signal.as_raw().to_string();
                let command = ["sh", "-c", KILL, "sh", &number, &ids];
                self.shell(pod)?.run(&command, "").await.map(|output| !output.is_empty())
            }
            // `count` instead of `any`, so that every container is signalled.
            _ => Ok(containers.iter().filter(|one| processes::signal(&one.id, signal)).count() > 0),
        }
    }

    /// Sends a signal to a container's main process. Returns true if there is one.
    pub(crate) async fn signal_main(
        &self,
        pod: &ClusterPod,
        container: &PodContainer,
        signal: i32,
    ) -> Result<bool, String> {
        let Some(id) = ids(&[container]) else { return Ok(false) };
        if let Self::Pods(_) = self {
            let command = ["sh", "-c", KILL_MAIN, "sh", &signal.to_string(), &id];
            return self.shell(pod)?.run(&command, "").await.map(|output| !output.is_empty());
        }
        let target = processes::oldest(&id).zip(Signal::from_named_raw(signal));
        Ok(target.map(|(pid, signal)| processes::send(pid, signal)).is_some())
    }

    /// Returns a pod's network namespace, or `None` if its processes have just exited. The watch
    /// reports that exit and any restart.
    pub(crate) fn network(&self, pod: &ClusterPod) -> Result<Option<ContainerNetwork>, String> {
        let running: Vec<_> = pod.running().collect();
        if let Self::Pods(_) = self {
            let Some(ids) = ids(&running) else { return Ok(None) };
            let shell = remote_shell(self.shell(pod)?.clone(), &["sh", "-c", ENTER, "sh", &ids]);
            return Ok(Some(ContainerNetwork::Remote(shell)));
        }
        let process = running.iter().find_map(|container| processes::first(&container.id));
        let is_local =
            || pod.node.as_deref().is_some_and(|node| processes::kubelet(node).is_some());
        if process.is_none() && !is_local() {
            return Err(format!(
                "the node of the pod {pod} does not run on this machine",
                pod = pod.name
            ));
        }
        Ok(process.map(ContainerNetwork::Local))
    }

    fn shell(&self, pod: &ClusterPod) -> Result<&PodShell, String> {
        let Self::Pods(shells) = self else { return Err("no helper pods are running".to_owned()) };
        let node = pod.node.as_deref().unwrap_or_default();
        shells.get(node).ok_or_else(|| format!("no helper pod is running on the node `{node}`"))
    }
}

/// Returns a `grep` pattern for the container ids, or `None` if there are none: an empty pattern
/// would match every process on the node.
fn ids(containers: &[&PodContainer]) -> Option<String> {
    let ids = containers.iter().map(|one| one.id.as_str()).filter(|id| !id.is_empty());
    let pattern = ids.collect::<Vec<_>>().join(r"\|");
    (!pattern.is_empty()).then_some(pattern)
}

/// Returns a shell that prefixes each command with `before`.
fn remote_shell(shell: PodShell, before: &[&str]) -> RemoteShell {
    let before: Vec<String> = before.iter().map(|&word| word.to_owned()).collect();
    Arc::new(move |command, input| {
        let command = command.iter().map(|&word| word.to_owned());
        let words: Vec<String> = before.iter().cloned().chain(command).collect();
        let shell = shell.clone();
        let input = input.to_owned();
        Box::pin(async move { shell.run(&words, &input).await })
    })
}

const NAME: &str = "squall-node-tools";

/// Returns a single helper pod and the DaemonSet of helper pods.
fn objects(namespace: &str) -> [Value; 2] {
    let spec = json!({
        "hostPID": true,
        "automountServiceAccountToken": false,
        "terminationGracePeriodSeconds": 0,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{
            "name": NAME,
            "image": IMAGE,
            "imagePullPolicy": "IfNotPresent",
            "command": ["sleep", "infinity"],
            "securityContext": {"privileged": true},
        }],
    });
    let labels = json!({"app": NAME});
    let metadata = json!({"name": NAME, "namespace": namespace, "labels": labels});
    [
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}),
        json!({
            "apiVersion": "apps/v1",
            "kind": "DaemonSet",
            "metadata": metadata,
            "spec": {
                "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": spec},
            },
        }),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grep_pattern_for_container_ids_omits_empty_ids() {
        let container = |id: &str| PodContainer { id: id.to_owned(), ..PodContainer::default() };
        let one = container("a1");
        let other = container("b2");
        let none = container("");
        assert_eq!(ids(&[&one, &none, &other]).as_deref(), Some(r"a1\|b2"));
        assert_eq!(ids(&[&none]), None);
        assert_eq!(ids(&[]), None);
    }
}

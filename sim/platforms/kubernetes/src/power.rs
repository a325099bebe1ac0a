//! Emulates power loss for local nodes that have their own network namespace, as in kind, k3d and
//! minikube.
//!
//! Powering off drops all of the node's packets, kills the processes of its pods and stops its
//! kubelet, so they are not restarted. Powering on resumes the kubelet, which recreates them.

use std::collections::BTreeSet;

use rustix::process::Signal;
use serde_json::Value;
use squall_platform_common::namespace::{self, ContainerNetwork};
use squall_platform_common::packets::{self, TrafficBlock};
use squall_subprocess::kubectl::Kubectl;

use crate::nodes::HELPER_NAMESPACE;
use crate::processes;

/// Returns the reason if a node cannot be powered off.
pub(crate) fn missing(node: &str) -> Option<String> {
    let Some(kubelet) = processes::kubelet(node) else {
        return Some(format!("the kubelet of {node} must run on the local machine, as with kind"));
    };
    if let Err(why) = namespace::path(kubelet) {
        return Some(why);
    }
    processes::has_api_server(kubelet).then(|| {
        "the API server runs on that node, so the run could not continue; choose another node"
            .to_owned()
    })
}

/// Fails if one of `pods` is neither in an `allowed` namespace nor a part of the cluster or of Squall.
pub(crate) fn check_pods(pods: &[Value], allowed: &BTreeSet<String>) -> Result<(), String> {
    let is_infrastructure = |namespace: &str| {
        ["kube-", HELPER_NAMESPACE].iter().any(|prefix| namespace.starts_with(prefix))
            || namespace == "local-path-storage"
    };
    let running = pods.iter().filter(|pod| pod["status"]["phase"] == "Running");
    let mut namespaces = running.filter_map(|pod| pod["metadata"]["namespace"].as_str());
    match namespaces.find(|it| !allowed.contains(*it) && !is_infrastructure(it)) {
        Some(namespace) => Err(format!(
            "`power_off` could kill the pods in the namespace `{namespace}`, which are not part of this run; \
             use another cluster, or pass `--allow-external {namespace}`"
        )),
        None => Ok(()),
    }
}

/// Powers a node off, if its pods pass [`check_pods`]. The error is a user-facing message.
pub(crate) async fn power_off(
    kubectl: &Kubectl,
    node: &str,
    allowed: &BTreeSet<String>,
) -> Result<(), String> {
    let kubelet = processes::kubelet(node).ok_or_else(|| format!("{node} has no kubelet"))?;
    // List the node's pods, including other users', while it is still reachable.
    let pods = format!("pods --all-namespaces --field-selector spec.nodeName={node}");
    let pods = kubectl.get(&pods).await?;
    check_pods(&pods, allowed)?;
    packets::block_traffic(&ContainerNetwork::Local(kubelet), TrafficBlock::DropAll).await?;
    processes::send(kubelet, Signal::STOP);
    for uid in pods.iter().filter_map(|pod| pod["metadata"]["uid"].as_str()) {
        processes::signal(uid, Signal::KILL);
    }
    Ok(())
}

/// Powers a node on, if it is off. The error is a user-facing message.
pub(crate) async fn power_on(node: &str) -> Result<(), String> {
    let Some(kubelet) = processes::kubelet(node).filter(|pid| processes::is_stopped(*pid)) else {
        return Ok(());
    };
    packets::block_traffic(&ContainerNetwork::Local(kubelet), TrafficBlock::None).await?;
    processes::send(kubelet, Signal::CONT);
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn power_loss_needs_a_permission_to_kill_unrelated_pods() {
        let pods = ["kube-system", "squall", "billing"]
            .map(|it| json!({"metadata": {"namespace": it}, "status": {"phase": "Running"}}));
        let mut allowed = BTreeSet::from(["squall".to_owned()]);
        assert!(check_pods(&pods, &allowed).unwrap_err().contains("`--allow-external billing`"));
        allowed.insert("billing".to_owned());
        assert_eq!(check_pods(&pods, &allowed), Ok(()));
    }
}

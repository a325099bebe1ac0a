//! Emulates power loss for local nodes that have their own network namespace, as in kind, k3d and
//! minikube.
//!
//! Powering off drops all of the node's packets, kills the processes of its pods and stops its
//! kubelet, so they are not restarted. Powering on resumes the kubelet, which recreates them.

use rustix::process::Signal;
use squall_platform_common::namespace::{self, ContainerNetwork};
use squall_platform_common::packets::{self, TrafficBlock};
use squall_subprocess::kubectl::Kubectl;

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

/// Powers a node off. The error is a user-facing message.
pub(crate) async fn power_off(kubectl: &Kubectl, node: &str) -> Result<(), String> {
    let kubelet = processes::kubelet(node).ok_or_else(|| format!("{node} has no kubelet"))?;
    // List the node's pods, including other users', while it is still reachable.
    let pods = format!("pods --all-namespaces --field-selector spec.nodeName={node}");
    let pods = kubectl.get(&pods).await?;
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

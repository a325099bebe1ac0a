//! Loads local Docker images into the nodes of a local cluster.
//!
//! The cluster pulls any image that is not available locally, or reports why it cannot.

use std::collections::BTreeSet;
use std::fs;

/// A script that imports an image into containerd, unless it already has the same image under that
/// name.
const IMPORT: &str = r#"
id=$(docker image inspect --format '{{.Id}}' "$1")
export CONTAINERD_ADDRESS=$2 CONTAINERD_NAMESPACE=k8s.io
known=$(ctr images ls --quiet | grep --count --extended-regexp "^$id\$|(^|/)$1(:latest)?\$")
[ "$known" = 2 ] || docker save "$1" | ctr images import -"#;

/// Loads the `wanted` images that exist locally, replacing older images of the same name on the
/// nodes. The error is a user-facing message.
pub(crate) async fn load(context: &str, wanted: &BTreeSet<String>) -> Result<(), String> {
    for image in wanted {
        if succeeds(&["docker", "image", "inspect", image]).await {
            load_image(context, image).await?;
        }
    }
    Ok(())
}

/// Builds an image locally, unless one with this name exists. The error is a user-facing message.
pub(crate) async fn build(name: &str, dockerfile: &str) -> Result<(), String> {
    if succeeds(&["docker", "image", "inspect", name]).await {
        return Ok(());
    }
    let built =
        squall_subprocess::run_async(&["docker", "build", "--tag", name, "-"], dockerfile).await;
    built.map(drop).map_err(|error| {
        let why = error.reason.lines().last().unwrap_or_default();
        format!("cannot build the image {name}: {why}")
    })
}

async fn load_image(context: &str, image: &str) -> Result<(), String> {
    let cluster = |start| context.strip_prefix(start);
    let sockets = runtime_sockets();
    let commands = if let Some(name) = cluster("kind-") {
        vec![vec!["kind", "load", "docker-image", image, "--name", name]]
    } else if let Some(name) = cluster("k3d-") {
        vec![vec!["k3d", "image", "import", image, "--cluster", name]]
    } else if context.starts_with("minikube") {
        vec![vec!["minikube", "--profile", context, "image", "load", image]]
    } else {
        sockets.iter().map(|socket| vec!["sh", "-c", IMPORT, "import", image, socket]).collect()
    };
    for command in commands {
        if !succeeds(&command).await {
            return Err(format!(
                "cannot load the image {image} into the cluster's nodes: `{command}` failed",
                command = command.join(" ")
            ));
        }
    }
    Ok(())
}

/// Returns the container runtime sockets of the kubelets on this machine.
fn runtime_sockets() -> BTreeSet<String> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let commands = processes.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
    commands.filter_map(|command| runtime_socket(&String::from_utf8_lossy(&command))).collect()
}

/// Returns the container runtime socket from a kubelet's command line.
fn runtime_socket(command: &str) -> Option<String> {
    let mut words = command.split(['\0', '=']);
    words.find(|word| *word == "--container-runtime-endpoint")?;
    Some(words.next()?.trim_start_matches("unix://").to_owned())
}

async fn succeeds(command: &[&str]) -> bool {
    squall_subprocess::run_async(command, "").await.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runtime_socket_is_parsed_from_kubelet_arguments() {
        let socket = Some("/run/c.sock".to_owned());
        assert_eq!(
            runtime_socket("kubelet\0--container-runtime-endpoint\0unix:///run/c.sock\0"),
            socket
        );
        assert_eq!(
            runtime_socket("kubelet\0--container-runtime-endpoint=/run/c.sock\0--v=2"),
            socket
        );
        assert_eq!(runtime_socket("etcd\0--name=x"), None);
    }
}

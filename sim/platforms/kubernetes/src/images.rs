//! Loads local Docker images into the nodes of a local cluster.
//!
//! The cluster pulls any image that is not available locally, or reports why it cannot.

use std::collections::BTreeSet;

use crate::processes;

/// A script that imports an image into containerd, unless it already has the same image under that
/// name.
const IMPORT: &str = r#"
id=$(docker image inspect --format '{{.Id}}' "$1")
export CONTAINERD_ADDRESS=$2 CONTAINERD_NAMESPACE=k8s.io
known=$(ctr images ls --quiet | grep --count --line-regexp -E "$id|(docker.io/(library/)?)?$1(:latest)?")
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
    let sockets = processes::runtime_sockets();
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

async fn succeeds(command: &[&str]) -> bool {
    squall_subprocess::run_async(command, "").await.is_ok()
}

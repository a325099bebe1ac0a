//! Loads local Docker images into the nodes of a local cluster.
//!
//! An image is loaded under a tag of Squall's own, so that the nodes keep their image of the same
//! name. The cluster pulls any image that is not available locally, or reports why it cannot.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::Value;

use crate::processes;

/// A script that imports an image into containerd, unless it already has the same image under that
/// name.
const IMPORT: &str = r#"
id=$(docker image inspect --format '{{.Id}}' "$1")
export CONTAINERD_ADDRESS=$2 CONTAINERD_NAMESPACE=k8s.io
known=$(ctr images ls --quiet | grep --count --line-regexp -E "$id|(docker.io/(library/)?)?$1(:latest)?")
[ "$known" = 2 ] || docker save "$1" | ctr images import -"#;

/// Loads the `wanted` images that exist locally, and returns the tag of each on the `nodes`. The
/// error is a user-facing message.
pub(crate) async fn load(
    context: &str,
    nodes: &[Value],
    wanted: &BTreeSet<String>,
) -> Result<BTreeMap<String, String>, String> {
    let mut tags = BTreeMap::new();
    // A digest identifies the same image on the nodes.
    for image in wanted.iter().filter(|image| !image.contains('@')) {
        let inspect = ["docker", "image", "inspect", "--format", "{{.Id}}", "--", image];
        let Ok(id) = squall_subprocess::run_async(&inspect, "").await else { continue };
        let tag = own_tag(image, id.trim());
        let commands = load_commands(context, &tag, are_local(nodes));
        if commands.is_empty() {
            break;
        }

        run(image, &[words(&["docker", "tag", id.trim(), &tag])]).await?;
        let loaded = run(image, &commands).await;
        // The tag would keep the image on this machine after the user has replaced it.
        succeeds(&["docker", "image", "rm", "--no-prune", &tag]).await;
        loaded?;
        tags.insert(image.clone(), tag);
    }
    Ok(tags)
}

/// Loads an image whose name is Squall's own under that name. The error is a user-facing message.
pub(crate) async fn load_own(context: &str, image: &str) -> Result<(), String> {
    run(image, &load_commands(context, image, true)).await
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

/// Returns the tag of an image on the nodes. It depends on the name too, because a change of the
/// name alone starts a rollout.
fn own_tag(image: &str, id: &str) -> String {
    let mut hasher = DefaultHasher::new();
    (image, id).hash(&mut hasher);
    format!("localhost/squall-loaded:{:016x}", hasher.finish())
}

/// Returns true if all nodes run on this machine's kernel. Otherwise its kubelets may belong to
/// another cluster.
fn are_local(nodes: &[Value]) -> bool {
    let boot_id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    nodes.iter().all(|node| node["status"]["nodeInfo"]["bootID"] == boot_id.trim())
}

/// Returns the commands that load an image into all nodes, or none if Squall cannot do that.
fn load_commands(context: &str, image: &str, uses_local_kubelets: bool) -> Vec<Vec<String>> {
    if let Some(name) = context.strip_prefix("kind-") {
        vec![words(&["kind", "load", "docker-image", image, "--name", name])]
    } else if let Some(name) = context.strip_prefix("k3d-") {
        vec![words(&["k3d", "image", "import", image, "--cluster", name])]
    } else if context.starts_with("minikube") {
        vec![words(&["minikube", "--profile", context, "image", "load", image])]
    } else if uses_local_kubelets {
        let sockets = processes::runtime_sockets();
        sockets.iter().map(|socket| words(&["sh", "-c", IMPORT, "import", image, socket])).collect()
    } else {
        Vec::new()
    }
}

fn words(command: &[&str]) -> Vec<String> {
    command.iter().map(|word| (*word).to_owned()).collect()
}

/// Runs commands that load `image`, until one fails.
async fn run(image: &str, commands: &[Vec<String>]) -> Result<(), String> {
    for command in commands {
        if !succeeds(&Vec::from_iter(command.iter().map(String::as_str))).await {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn own_tag_changes_with_the_name_and_with_the_contents() {
        let tags = [own_tag("web:1", "a"), own_tag("web:2", "a"), own_tag("web:1", "b")];
        assert!(tags.iter().all(|tag| tag.starts_with("localhost/squall-loaded:")));
        assert_eq!(BTreeSet::from(tags).len(), 3);
    }

    #[test]
    fn images_are_not_loaded_into_nodes_on_other_machines() {
        let nodes = [json!({"status": {"nodeInfo": {"bootID": "other"}}})];
        assert!(!are_local(&nodes));
        assert!(load_commands("staging", "web", false).is_empty());
        assert_eq!(load_commands("minikube", "web", false).len(), 1);
    }
}

//! Cordons, drains and uncordons nodes. An annotation identifies the cordons of a run, so that those of the
//! user are never lifted.

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use squall_platform_common::{LABEL, RunOwner};
use squall_subprocess::kubectl::Kubectl;
use tokio::io::{self, AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

/// The annotation on a node that a run has cordoned. Its value is the [`RunOwner`].
const CORDONED_BY: &str = "dev.squall.run/cordoned";

/// Time for `kubectl drain` to report its cordon.
const CORDON_TIMEOUT: Duration = Duration::from_secs(60);

/// Cordons a node, or lifts the cordon of this run. Any other cordon is left as it is.
pub(crate) async fn set(
    kubectl: &Kubectl,
    owner: &RunOwner,
    node: &str,
    is_cordoned: bool,
) -> Result<(), String> {
    let found = kubectl.get(&format!("nodes --field-selector=metadata.name={node}")).await?;
    let object = found.first().ok_or_else(|| format!("the cluster has no node `{node}`"))?;
    if let Some(patch) = patch(object, owner, is_cordoned) {
        kubectl.run(&format!("patch node {node} --type=merge --patch={patch}")).await?;
    }
    Ok(())
}

/// Cordons a node, and returns the eviction of the run's pods from it, which never ends while a budget
/// forbids it.
///
/// The node must not be uncordoned until this returns: `kubectl drain` would cordon it again, without
/// the annotation.
pub(crate) async fn start_drain(
    kubectl: &Kubectl,
    owner: &RunOwner,
    node: &str,
) -> Result<impl Future<Output = Result<(), String>> + use<>, String> {
    set(kubectl, owner, node, true).await?;
    let own = format!("--pod-selector={LABEL}={owner}");
    let args = ["drain", &own, "--ignore-daemonsets", "--delete-emptydir-data", "--force", node];
    spawn_drain(kubectl.streaming_command(args)).await
}

/// Returns once `kubectl drain` has printed its first line, which reports the cordon.
async fn spawn_drain(
    mut command: Command,
) -> Result<impl Future<Output = Result<(), String>>, String> {
    fn failed(error: impl std::fmt::Display) -> String {
        format!("`kubectl drain` failed: {error}")
    }
    let mut child = command.stderr(Stdio::piped()).spawn().map_err(failed)?;
    let mut stdout = BufReader::new(child.stdout.take().ok_or_else(|| failed("it has no stdout"))?);
    timeout(CORDON_TIMEOUT, stdout.fill_buf()).await.map_err(failed)?.map_err(failed)?;

    Ok(async move {
        let mut sink = io::sink();
        let rest = io::copy(&mut stdout, &mut sink);
        let (_, output) = futures::future::join(rest, child.wait_with_output()).await;
        let output = output.map_err(failed)?;
        match String::from_utf8_lossy(&output.stderr).trim() {
            _ if output.status.success() => Ok(()),
            // `kubectl` does not retry this rejection.
            reason if reason.contains("more than one PodDisruptionBudget") => {
                std::future::pending().await
            }
            reason => Err(failed(reason)),
        }
    })
}

/// Returns the change to a node, if any. One request sets the cordon and its marks, so that a killed
/// run cannot leave one without the other.
fn patch(node: &Value, owner: &RunOwner, is_cordoned: bool) -> Option<Value> {
    let owner = owner.to_string();
    if is_cordoned {
        let metadata = json!({"labels": {LABEL: owner}, "annotations": {CORDONED_BY: owner}});
        let patch = json!({"metadata": metadata, "spec": {"unschedulable": true}});
        (node["spec"]["unschedulable"] != true).then_some(patch)
    } else {
        let metadata = json!({"annotations": {CORDONED_BY: null}});
        let patch = json!({"metadata": metadata, "spec": {"unschedulable": null}});
        (node["metadata"]["annotations"][CORDONED_BY] == owner).then_some(patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_lifts_only_its_own_cordons() {
        let run = RunOwner::generate();
        let cordoned = patch(&json!({"spec": {}}), &run, true).unwrap();
        assert_eq!(cordoned["spec"]["unschedulable"], true);
        assert_eq!(patch(&cordoned, &run, false).unwrap()["spec"], json!({"unschedulable": null}));
        assert_eq!(patch(&cordoned, &RunOwner::generate(), false), None);

        // The run has powered off a node that the user had cordoned.
        let metadata = json!({"labels": {LABEL: run.to_string()}});
        let node = json!({"metadata": metadata, "spec": {"unschedulable": true}});
        assert_eq!(patch(&node, &run, true), None);
        assert_eq!(patch(&node, &run, false), None);
    }

    #[tokio::test]
    async fn drain_has_cordoned_the_node_once_it_has_started() {
        let directory = tempfile::tempdir().unwrap();
        let script =
            "sleep 0.1; touch cordon; echo cordoned; echo evicting; echo denied >&2; exit 1";
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(&directory).stdout(Stdio::piped());
        let eviction = spawn_drain(command).await.unwrap();
        assert!(directory.path().join("cordon").exists());
        assert_eq!(eviction.await, Err("`kubectl drain` failed: denied".to_owned()));
    }
}

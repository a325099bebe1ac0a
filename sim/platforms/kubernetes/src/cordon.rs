//! Cordons and uncordons nodes. An annotation identifies the cordons of a run, so that those of the
//! user are never lifted.

use serde_json::{Value, json};
use squall_platform_common::{LABEL, RunOwner};
use squall_subprocess::kubectl::Kubectl;

/// The annotation on a node that a run has cordoned. Its value is the [`RunOwner`].
const CORDONED_BY: &str = "dev.squall.run/cordoned";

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
}

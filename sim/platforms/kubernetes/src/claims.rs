//! Provisions hostPath volumes for PersistentVolumeClaims on a local cluster that has no default
//! StorageClass.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use squall_platform_common::{LABEL, RunOwner};
use squall_subprocess::kubectl::Kubectl;

use crate::objects::create;
use crate::processes;

/// Creates a StorageClass for [`provision`] and returns its name, unless the nodes are remote. It is
/// not the cluster's default, which would also apply to the claims of others. The error is a user-facing
/// message.
pub(crate) async fn create_class(
    kubectl: &Kubectl,
    owner: &RunOwner,
) -> Result<Option<String>, String> {
    if processes::missing().is_some() {
        return Ok(None);
    }
    let name = format!("squall-{owner}");
    let class = json!({
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name, "labels": {LABEL: owner.to_string()}},
        "provisioner": "dev.squall.run/directory",
    });
    create(kubectl, vec![class], "").await?;
    Ok(Some(name))
}

/// Provisions a directory for each claim of `class`, and reports errors to `fail`. Never returns.
pub(crate) async fn provision(
    kubectl: &Kubectl,
    owner: &RunOwner,
    class: &str,
    fail: impl Fn(String),
) {
    let mut known = BTreeSet::new();
    let (sender, mut claims) = tokio::sync::mpsc::unbounded_channel();
    let watch = kubectl.watch("persistentvolumeclaims --all-namespaces", |claim, _| {
        let is_new = claim["spec"]["storageClassName"] == class
            && known.insert(claim["metadata"]["uid"].to_string());
        if is_new {
            let _ = sender.send(claim.clone());
        }
    });
    let provision = async {
        while let Some(claim) = claims.recv().await {
            if let Err(why) = create_volume(kubectl, owner, class, &claim).await {
                fail(format!(
                    "cannot provision a volume for the claim {}: {why}",
                    claim["metadata"]["name"]
                ));
            }
        }
    };
    futures::join!(watch, provision);
}

async fn create_volume(
    kubectl: &Kubectl,
    owner: &RunOwner,
    class: &str,
    claim: &Value,
) -> Result<(), String> {
    let metadata = &claim["metadata"];
    let [namespace, name] =
        ["namespace", "name"].map(|key| metadata[key].as_str().unwrap_or_default());
    let directory = owner.directory().join(format!("{namespace}-{name}"));
    // Mode 0777, as other provisioners use, because the container's uid is unknown.
    let created = fs::create_dir_all(&directory)
        .and_then(|()| fs::set_permissions(&directory, Permissions::from_mode(0o777)));
    created.map_err(|error| format!("{}: {error}", directory.display()))?;
    let volume = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": format!("squall-{owner}-{namespace}-{name}"), "labels": {LABEL: owner.to_string()}},
        "spec": {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": namespace, "name": name},
            "hostPath": {"path": directory},
            "storageClassName": class,
        },
    });
    create(kubectl, vec![volume], "").await
}

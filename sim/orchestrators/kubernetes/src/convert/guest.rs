//! The user, credentials, read-only paths and runtime settings of a container that runs a guest,
//! from an image or from the local machine.

use squall_host::container::{Capabilities, ContainerSettings, SHM_DIRECTORY};
use squall_yaml::{YamlNode, YamlValue};

use super::template::PodContext;
use super::volumes::PodVolumes;
use crate::api;
use crate::api_server::credentials::MOUNT_PATH;
use crate::field_path::FieldPath;
use crate::plan::{DeployedContainer, PodContainerAccess, ServiceAccountName};

pub(super) fn access(
    container: &api::Container,
    image: Option<&DeployedContainer>,
    volumes: &PodVolumes<'_>,
    place: &FieldPath<'_>,
    pod: &PodContext<'_>,
) -> PodContainerAccess {
    let security = |name| pod.security(place, name).and_then(YamlNode::text);
    let user = security("runAsUser").or(image.and_then(|image| image.user.as_deref()));
    let user = match security("runAsGroup") {
        Some(group) => {
            let name = user.and_then(|user| user.split(':').next()).unwrap_or("0");
            Some(format!("{name}:{group}"))
        }
        None => user.map(str::to_owned),
    };
    let marked = container.volumeMounts.iter().filter(|mount| mount.readOnly);
    let marked = marked.map(|mount| mount.mountPath.trim_end_matches('/'));
    let mut read_only_mounts: Vec<String> =
        marked.chain(volumes.read_only(container)).map(str::to_owned).collect();
    read_only_mounts.sort();
    read_only_mounts.dedup();
    let has_read_only_root = security("readOnlyRootFilesystem") == Some("true");
    let writable_volumes = volumes.writable(container).into_iter().map(str::to_owned).collect();
    let executable_mounts = volumes.executable(container);
    PodContainerAccess {
        user,
        has_read_only_root,
        read_only_mounts,
        writable_volumes,
        executable_mounts,
        container: runtime_settings(container, volumes, place, pod),
        mounted_account: None,
    }
}

/// Returns the account whose token is mounted automatically. The container's own mount at the same
/// path takes precedence.
pub(super) fn mounted_account(
    container: &api::Container,
    pod: &PodContext<'_>,
) -> Option<ServiceAccountName> {
    let mut paths = container.volumeMounts.iter().map(|it| it.mountPath.trim_end_matches('/'));
    (pod.mounts_token() && !paths.any(|path| path == MOUNT_PATH)).then(|| pod.service_account())
}

fn runtime_settings(
    container: &api::Container,
    volumes: &PodVolumes<'_>,
    place: &FieldPath<'_>,
    pod: &PodContext<'_>,
) -> ContainerSettings {
    let [added, dropped] = ["add", "drop"]
        .map(|key| scalars(pod.security(place, "capabilities").and_then(|node| node.get(key))));
    let is_set = |key| place.key(key).node().and_then(YamlNode::text) == Some("true");
    let groups = ["fsGroup", "supplementalGroups"].map(|key| scalars(pod.security(place, key)));
    let is_privileged = pod.security(place, "privileged").and_then(YamlNode::text) == Some("true");
    let profile = pod.security(place, "seccompProfile").and_then(|node| node.get("type"));
    let mut settings = ContainerSettings {
        capabilities: Capabilities::new(&added, &dropped),
        has_default_seccomp_profile: !is_privileged
            && profile.and_then(YamlNode::text) == Some("RuntimeDefault"),
        groups: groups.concat(),
        has_open_stdin: is_set("stdin") || is_set("tty"),
        ..ContainerSettings::default()
    };
    let mut mounts = container.volumeMounts.iter();
    if let Some(mount) = mounts.find(|it| it.mountPath.trim_end_matches('/') == SHM_DIRECTORY) {
        settings.set_shm_size(volumes.memory_sizes_bytes.get(mount.name.as_str()).copied());
    }
    settings
}

/// Returns the text of a scalar, or of each item of a list.
fn scalars(node: Option<&YamlNode>) -> Vec<String> {
    let items: Vec<&YamlNode> = match node.map(|node| &node.value) {
        Some(YamlValue::List(items)) => items.iter().collect(),
        _ => node.into_iter().collect(),
    };
    items.into_iter().filter_map(YamlNode::text).map(str::to_owned).collect()
}

//! The user and read-only paths of a container that runs a guest, from an image or from the local
//! machine.

use squall_yaml::YamlNode;

use super::template::PodContext;
use super::volumes::PodVolumes;
use crate::api;
use crate::field_path::FieldPath;
use crate::plan::{DeployedContainer, PodContainerAccess};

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
        has_init: false,
    }
}

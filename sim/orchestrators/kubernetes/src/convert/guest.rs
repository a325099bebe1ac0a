//! The user, credentials, read-only paths and runtime settings of a container that runs a guest,
//! from an image or from the local machine.

use itertools::Itertools;
use squall_host::container::{Capabilities, ContainerSettings, SHM_DIRECTORY};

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
    field: &FieldPath<'_>,
    pod: &PodContext<'_>,
) -> PodContainerAccess {
    let security = |name| pod.security(field, name).text();
    let user = security("runAsUser").or(image.and_then(|image| image.user.as_deref()));
    let user = match security("runAsGroup") {
        Some(group) => {
            let name = user.and_then(|user| user.split(':').next()).unwrap_or("0");
            Some(format!("{name}:{group}"))
        }
        None => user.map(str::to_owned),
    };
    let marked = container.volumeMounts.iter().filter(|mount| mount.readOnly);
    let marked = marked.map(|mount| mount.target().to_owned());
    let read_only_mounts = marked.chain(volumes.read_only(container)).sorted().dedup().collect();
    PodContainerAccess {
        user,
        has_read_only_root: pod.security(field, "readOnlyRootFilesystem").is_true(),
        read_only_mounts,
        writable_volumes: volumes.writable(container),
        executable_mounts: volumes.executable(container),
        container: runtime_settings(container, volumes, field, pod),
        mounted_account: None,
    }
}

/// Returns the account whose token is mounted automatically. The container's own mount at the same
/// path takes precedence.
pub(super) fn mounted_account(
    container: &api::Container,
    pod: &PodContext<'_>,
) -> Option<ServiceAccountName> {
    let is_overridden = container.volumeMounts.iter().any(|mount| mount.target() == MOUNT_PATH);
    (pod.mounts_token() && !is_overridden).then(|| pod.service_account())
}

fn runtime_settings(
    container: &api::Container,
    volumes: &PodVolumes<'_>,
    field: &FieldPath<'_>,
    pod: &PodContext<'_>,
) -> ContainerSettings {
    let security = |name| pod.security(field, name);
    let [added, dropped] = ["add", "drop"].map(|key| scalars(&security("capabilities").key(key)));
    let mut settings = ContainerSettings {
        capabilities: Capabilities::new(&added, &dropped),
        has_default_seccomp_profile: !security("privileged").is_true()
            && security("seccompProfile").key("type").text() == Some("RuntimeDefault"),
        groups: ["fsGroup", "supplementalGroups"].map(|key| scalars(&security(key))).concat(),
        has_open_stdin: field.key("stdin").is_true() || field.key("tty").is_true(),
        ..ContainerSettings::default()
    };
    if let Some(mount) = container.volumeMounts.iter().find(|it| it.target() == SHM_DIRECTORY) {
        settings.set_shm_size(volumes.memory_sizes_bytes.get(mount.name.as_str()).copied());
    }
    settings
}

/// Returns the text of a scalar, or of each item of a list.
fn scalars(field: &FieldPath<'_>) -> Vec<String> {
    let items = field.items().filter_map(|item| item.text());
    field.text().into_iter().chain(items).map(str::to_owned).collect()
}

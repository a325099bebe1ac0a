//! Finds and removes the resources that runs have created.
//!
//! A run labels everything that it creates and removes it at the end. The leftovers of a killed run
//! are removed by the next run or by `squall clean`. A cleanup never removes an unlabelled resource,
//! an unmarked directory, or anything that belongs to an active run. A run is active if its directory
//! is locked or, as seen from other machines, if it has a recent heartbeat.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::{fmt, fs, io};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, HostConfig, Volume};
use bollard::query_parameters::{
    CreateContainerOptions, ListContainersOptionsBuilder, ListNetworksOptionsBuilder,
    ListVolumesOptionsBuilder, RemoveContainerOptionsBuilder, RemoveVolumeOptions,
    WaitContainerOptions,
};
use futures::StreamExt;
use serde_json::Value;
use squall_platform_common::{CleanupReport, LABEL, RunOwner};

use crate::containers::is_gone;
use crate::{heartbeat, run};

/// Name of the Compose file in a run's directory. Its content is JSON.
pub(crate) const COMPOSE: &str = "compose.yaml";

pub(crate) fn owner_of(volume: &Volume) -> Option<RunOwner> {
    volume.labels.get(LABEL)?.parse().ok()
}

/// A resource that a run created: a labelled Docker object or a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunLeftover {
    kind: Kind,
    name: String,
    owner: Option<RunOwner>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Container,
    Network,
    Volume,
    /// The run's directory, which contains its files and copies of the user's bind mounts.
    Directory,
}

impl fmt::Display for RunLeftover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::Container => "container",
            Kind::Network => "network",
            Kind::Volume => "volume",
            Kind::Directory => "directory",
        };
        write!(f, "{kind} {}", self.name)
    }
}

/// Removes the leftovers of all runs that are no longer active.
///
/// # Errors
/// Fails if the Docker daemon is unreachable or returns an error.
pub fn clean() -> Result<CleanupReport, run::Error> {
    run::block_on(async { Ok(remove_dead(&run::daemon().await?).await?) })
}

pub(crate) async fn remove_dead(docker: &Docker) -> Result<CleanupReport, Error> {
    let all = list_resources(docker).await?;
    // Read heartbeats after listing the resources, or a run that has just started would appear
    // dead.
    let now = docker.info().await?.system_time.unwrap_or_default();
    let seen = heartbeat::alive(&volumes(docker).await?, &now);
    let mut cleaned = CleanupReport::default();
    for resource in all {
        match &resource.owner {
            Some(owner) if owner.is_alive(&seen) => {
                cleaned.spared.insert(owner.to_string());
            }
            _ => {
                remove(docker, &resource).await?;
                cleaned.removed.push(resource.to_string());
            }
        }
    }
    Ok(cleaned)
}

/// Removes a run's leftovers and returns those that remain.
///
/// Killing Compose does not cancel its requests, so the daemon may still start a container.
pub(crate) async fn remove_leftovers(
    docker: &Docker,
    owner: &RunOwner,
) -> Result<Vec<RunLeftover>, Error> {
    for resource in leftovers_of(docker, owner).await? {
        // Failures are detected by listing again below.
        let _ = remove(docker, &resource).await;
    }
    leftovers_of(docker, owner).await
}

async fn leftovers_of(docker: &Docker, owner: &RunOwner) -> Result<Vec<RunLeftover>, Error> {
    let mut left = list_resources(docker).await?;
    left.retain(|resource| resource.owner.as_ref() == Some(owner));
    Ok(left)
}

/// Lists the resources of all runs. Containers come first, because they hold references to the
/// others.
async fn list_resources(docker: &Docker) -> Result<Vec<RunLeftover>, Error> {
    let labelled = labelled();
    let resource = |kind, name: Option<String>, labels: Option<HashMap<String, String>>| {
        let labels = labels.unwrap_or_default();
        let owner = labels.get(LABEL).and_then(|owner| owner.parse().ok());
        RunLeftover { kind, name: name.unwrap_or_default(), owner }
    };
    let mut found = Vec::new();
    let containers = ListContainersOptionsBuilder::default().all(true);
    let containers = containers.filters(&labelled).build();
    for one in docker.list_containers(Some(containers)).await? {
        let name = one.names.unwrap_or_default().into_iter().next();
        let name = name.map(|name| name.trim_start_matches('/').to_owned());
        found.push(resource(Kind::Container, name.or(one.id), one.labels));
    }
    let networks = ListNetworksOptionsBuilder::default().filters(&labelled);
    for one in docker.list_networks(Some(networks.build())).await? {
        found.push(resource(Kind::Network, one.name, one.labels));
    }
    for one in volumes(docker).await? {
        found.push(resource(Kind::Volume, Some(one.name), Some(one.labels)));
    }
    found.extend(RunOwner::with_directories().map(|owner| RunLeftover {
        kind: Kind::Directory,
        name: owner.directory().display().to_string(),
        owner: Some(owner),
    }));
    Ok(found)
}

fn labelled() -> HashMap<&'static str, Vec<String>> {
    HashMap::from([("label", vec![LABEL.to_owned()])])
}

async fn volumes(docker: &Docker) -> Result<Vec<Volume>, Error> {
    let options = ListVolumesOptionsBuilder::default().filters(&labelled());
    let found = docker.list_volumes(Some(options.build())).await?;
    Ok(found.volumes.unwrap_or_default())
}

/// Removes a run's directory. Files that containers wrote as another user are removed from inside a
/// container, because the current user lacks permission.
pub(crate) async fn remove_directory(docker: &Docker, owner: &RunOwner) -> Result<(), Error> {
    let images = images(&owner.directory());
    for image in images.into_iter().map(Some).chain([None]) {
        match (owner.remove_directory(), image) {
            (Ok(()), _) => break,
            (Err(error), _) if error.kind() == io::ErrorKind::NotFound => break,
            (Err(_), Some(image)) => empty_directory(docker, owner, &image).await?,
            (Err(error), None) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Returns the images in a run's Compose file.
fn images(directory: &Path) -> BTreeSet<String> {
    let file = fs::read(directory.join(COMPOSE)).unwrap_or_default();
    let file: Value = serde_json::from_slice(&file).unwrap_or_default();
    let services = file["services"].as_object().into_iter().flatten();
    let images = services.filter_map(|(_, service)| service["image"].as_str());
    images.map(str::to_owned).collect()
}

/// Empties a run's directory as root, using `rm` from `image`. Has no effect if the image has no
/// `rm`.
async fn empty_directory(docker: &Docker, owner: &RunOwner, image: &str) -> Result<(), Error> {
    let directory = owner.directory();
    let paths = owner.entries()?.into_iter().filter_map(|name| name.into_string().ok());
    let mut command = vec!["-rf".to_owned(), "--".to_owned()];
    command.extend(paths.map(|name| format!("/squall/{name}")));
    let body = ContainerCreateBody {
        image: Some(image.to_owned()),
        user: Some("0".to_owned()),
        entrypoint: Some(vec!["rm".to_owned()]),
        cmd: Some(command),
        labels: Some([(LABEL.to_owned(), owner.to_string())].into()),
        host_config: Some(HostConfig {
            binds: Some(vec![format!("{}:/squall", directory.display())]),
            network_mode: Some("none".to_owned()),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    };
    let none = None::<CreateContainerOptions>;
    // The caller detects failure from the files that remain.
    let Ok(created) = docker.create_container(none, body).await else {
        return Ok(());
    };
    if docker.start_container(&created.id, None).await.is_ok() {
        let exit = docker.wait_container(&created.id, None::<WaitContainerOptions>);
        exit.for_each(async |_| ()).await;
    }
    remove_container(docker, &created.id).await
}

async fn remove(docker: &Docker, resource: &RunLeftover) -> Result<(), Error> {
    let name = &resource.name;
    let removed = match resource.kind {
        Kind::Container => remove_container(docker, name).await,
        Kind::Network => docker.remove_network(name).await,
        Kind::Volume => docker.remove_volume(name, None::<RemoveVolumeOptions>).await,
        Kind::Directory => match &resource.owner {
            Some(owner) => remove_directory(docker, owner).await,
            None => Ok(()),
        },
    };
    removed.or_else(|error| if is_gone(&error) { Ok(()) } else { Err(error) })
}

/// Removes a container and its anonymous volumes.
async fn remove_container(docker: &Docker, id: &str) -> Result<(), Error> {
    let options = RemoveContainerOptionsBuilder::default().force(true).v(true);
    docker.remove_container(id, Some(options.build())).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cleanup_reads_image_names_from_saved_compose_file() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        assert_eq!(images(directory), BTreeSet::new());
        let file =
            r#"{"services": {"a": {"image": "x:1"}, "b": {"image": "x:1"}, "c": {"image": "y"}}}"#;
        fs::write(directory.join(COMPOSE), file).unwrap();
        assert_eq!(images(directory), ["x:1".to_owned(), "y".to_owned()].into());
    }
}

//! The typed model of a Compose project, after interpolation and before images and files are
//! resolved.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ipnet::Ipv4Net;
use serde::Deserialize;
use squall_container::dockerfile::DockerfileImage;
use squall_container::{
    BaseDirectory, FileSource, Healthcheck, ImageBuild, PullPolicy, WithOrigin, images,
};
use squall_host::container::{ContainerSettings, TmpfsOptions};
use squall_host::diagnostic::KeyPath;
use squall_host::{Diagnostic, Diagnostics, Origin};

use super::ServiceBuild;

/// A parsed `docker-compose.yml`.
#[derive(Clone, Debug)]
pub struct ComposeProject {
    /// The project name, from `name:`, `COMPOSE_PROJECT_NAME` in `.env`, or the directory name.
    pub name: String,
    /// The path of the Compose file, as displayed to the user.
    pub file: Arc<str>,
    /// That file, followed by those that were merged into it.
    pub files: Vec<String>,
    /// The file reader used for files that the Compose file references.
    pub source: FileSource,
    /// The active services, in file order.
    pub services: Vec<ComposeService>,
    /// Services that do not run because their profile is inactive or they are excluded.
    pub inactive: Vec<ComposeService>,
    /// The top-level networks, and Docker's default bridge.
    pub networks: BTreeMap<String, WithOrigin<ComposeNetwork>>,
    /// Keys that are accepted but ignored.
    pub ignored: Vec<(String, Origin)>,
    /// Warnings about likely errors, such as an unset variable.
    pub warnings: Vec<Diagnostic>,
    /// An error for each path outside the project, with the name of the service that uses it.
    pub outside_paths: Vec<(String, Diagnostic)>,
    pub versions: VersionSettings,
}

/// Settings for planning several versions of a project in one run.
#[derive(Clone, Debug, Default)]
pub struct VersionSettings {
    /// The directory of the current Compose file. It provides the bind mounts that this version lacks, such as
    /// a data directory that is not in Git.
    pub current_directory: Option<BaseDirectory>,
    /// Whether every image that it builds belongs to this version, and not only those that the versions build differently.
    pub has_own_tags: bool,
    /// The top-level `name`.
    pub(crate) written_name: Option<String>,
    /// The `name` of each volume, by its key.
    pub(crate) volume_names: BTreeMap<String, Option<String>>,
    /// The images of `set_image`, by service. A program for such an image takes precedence over that for its service.
    pub set_images: BTreeMap<String, String>,
    /// The named volumes that the versions mount in different places. They are stored like shared volumes.
    pub(crate) moved_volumes: BTreeSet<String>,
    /// The references of the images that the versions build differently.
    pub(crate) rebuilt_images: BTreeSet<String>,
    /// The paths that differ between the versions, by the source of a shared and writable bind mount.
    pub(crate) changed_binds: BTreeMap<String, BTreeSet<PathBuf>>,
}

impl ComposeProject {
    /// Returns the local path of a bind mount's source. It is that of the current version if this one has no files there.
    pub(crate) fn mount_path(&self, source: &str) -> String {
        let own = BaseDirectory::from_file(&self.file).resolve(source);
        let Some(current) = &self.versions.current_directory else { return own };
        let current = current.resolve(source);

        // Git tracks a data directory by a placeholder, and ignores its contents.
        let is_placeholder = |entry: std::io::Result<std::fs::DirEntry>| {
            entry.is_ok_and(|it| {
                [".gitignore", ".gitkeep", ".keep"].iter().any(|name| it.file_name() == *name)
            })
        };
        let is_empty =
            || self.source.find(&own).read_dir().is_ok_and(|mut it| it.all(is_placeholder));
        if self.source.exists(&current) && (!self.source.exists(&own) || is_empty()) {
            current
        } else {
            own
        }
    }

    /// Returns the `build` sections of all services.
    pub(crate) fn builds(&self) -> impl Iterator<Item = &ServiceBuild> {
        self.services.iter().chain(&self.inactive).filter_map(|it| it.build_section.as_deref())
    }

    /// Fails if an active service uses a path outside the project.
    pub fn check_paths(&self) -> Result<(), Diagnostics> {
        let is_active = |name: &String| self.services.iter().any(|service| service.name == *name);
        let active = self.outside_paths.iter().filter(|(service, _)| is_active(service));
        Diagnostics::check(active.map(|(_, error)| error.clone()).collect())
    }
}

/// One entry of the top-level `networks:`.
#[derive(Clone, Debug, Default)]
pub struct ComposeNetwork {
    /// The network's name in Docker, if it is not `PROJECT_KEY`.
    pub name: Option<String>,
    /// The first IPv4 subnet in `ipam.config`.
    pub subnet: Option<Ipv4Net>,
    /// The location of `enable_ipv4: false`, if set.
    pub ipv4_disabled: Option<Origin>,
}

#[derive(Clone, Debug)]
pub struct ComposeService {
    /// The service's key under `services:`.
    pub name: String,
    pub origin: Origin,
    /// The merged and interpolated definition, for comparing versions.
    pub config: Arc<serde_json::Value>,
    pub image: Option<WithOrigin<String>>,
    pub build: Option<WithOrigin<ImageBuild>>,
    /// All of `build`. It remains if a scenario replaces the image, because other services may use that.
    pub build_section: Option<Arc<ServiceBuild>>,
    /// `x-squall.use`.
    pub implementation_name: Option<String>,
    /// `build.dockerfile_inline`.
    pub inline_dockerfile: Option<String>,
    /// `command:`. An empty list clears the image's command.
    pub command: Option<WithOrigin<Vec<String>>>,
    /// `entrypoint:`. An empty list clears the image's entrypoint.
    pub entrypoint: Option<WithOrigin<Vec<String>>>,
    /// Variables from `env_file:`, overridden by `environment:`.
    pub environment: BTreeMap<String, String>,
    /// Labels from `label_file:`, overridden by `labels:`.
    pub labels: BTreeMap<String, String>,
    pub ports: Vec<WithOrigin<PortMapping>>,
    /// Ports from `expose:`, which is only documentation.
    pub exposed: Vec<WithOrigin<u16>>,
    pub depends_on: Vec<WithOrigin<ServiceDependency>>,
    pub healthcheck: HealthcheckSetting,
    /// The restart policy, from `deploy.restart_policy` or else `restart:`.
    pub restart: ComposeRestartPolicy,
    /// The attached networks: `default` if none is listed, the bridge with `network_mode: bridge`,
    /// and none with `network_mode: host` or `none`. With a `network_owner`, that service's networks.
    pub networks: Vec<WithOrigin<ServiceNetwork>>,
    /// Whether `network_mode: host` is set.
    pub host_network: bool,
    /// The service whose first container provides the network namespace (`network_mode: service:`).
    pub network_owner: Option<WithOrigin<String>>,
    /// Static addresses that the container does not get, because it has a single IPv4 address.
    pub extra_addresses: Vec<WithOrigin<IpAddr>>,
    /// `dns:`. Containers always use Docker's embedded server.
    pub dns_servers: Vec<WithOrigin<IpAddr>>,
    /// Mounts from `volumes:`, `volumes_from:`, `configs:` and `secrets:`.
    pub mounts: Vec<WithOrigin<ComposeMount>>,
    /// `volumes_from:`. The sources' own mounts are in `mounts`; planning adds their images' volumes.
    pub volumes_from: Vec<WithOrigin<VolumesFrom>>,
    /// The paths at which the Docker socket is mounted.
    pub docker_sockets: Vec<WithOrigin<String>>,
    pub cpu_limit: Option<f64>,
    pub memory_limit_bytes: Option<u64>,
    /// The number of containers, from `deploy.replicas` or `scale`.
    pub replicas: WithOrigin<u32>,
    pub container_name: Option<WithOrigin<String>>,
    pub hostname: Option<String>,
    /// `stop_grace_period:`. Default: 10s, as in Docker.
    pub stop_grace: Duration,
    /// `stop_signal:`, as a full name such as `SIGTERM`.
    pub stop_signal: Option<String>,
    pub pull_policy: PullPolicy,
    /// `extra_hosts:`. An address of `None` means `host-gateway`.
    pub extra_hosts: Vec<WithOrigin<(String, Option<IpAddr>)>>,
    pub user: Option<WithOrigin<String>>,
    /// The location of `read_only: true`, if set.
    pub read_only: Option<Origin>,
    pub runtime: RuntimeSettings,
    pub working_dir: Option<String>,
    pub post_start: Vec<WithOrigin<ComposeHook>>,
    pub pre_stop: Vec<WithOrigin<ComposeHook>>,
    /// Settings that are not simulated and can decide a verdict.
    pub unsupported: Vec<WithOrigin<String>>,
}

/// The keys that the container runtime applies, other than mounts.
#[derive(Clone, Debug, Default)]
pub struct RuntimeSettings {
    pub container: ContainerSettings,
    /// The keys that are set. They have an effect only on real programs.
    pub keys: Vec<WithOrigin<&'static str>>,
    /// The location of `cap_drop:`, which has an effect only on a program from its image.
    pub cap_drop: Option<Origin>,
    /// The location of `tty: true`, if set.
    pub tty: Option<Origin>,
}

/// One entry of `volumes_from:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumesFrom {
    pub service: String,
    pub is_read_only: bool,
}

/// A command that Compose runs in a container after starting it or before stopping it.
#[derive(Clone, Debug)]
pub struct ComposeHook {
    pub command: Vec<String>,
    /// Variables in addition to the container's.
    pub environment: BTreeMap<String, String>,
    pub user: Option<String>,
    pub is_privileged: bool,
    pub working_dir: Option<String>,
}

impl ComposeService {
    /// Returns true if this service is a job: one of `services` waits for it to complete
    /// successfully.
    pub fn is_job_among<'a>(&self, services: impl IntoIterator<Item = &'a Self>) -> bool {
        let mut dependencies = services.into_iter().flat_map(|service| &service.depends_on);
        dependencies.any(|WithOrigin { value, .. }| {
            value.service == self.name
                && value.condition == DependencyCondition::CompletedSuccessfully
        })
    }

    /// Returns the kind of the service's image if it is well known, or `None` for the user's own
    /// services.
    pub fn image_kind(&self) -> Option<images::ImageKind> {
        let image = self.image.as_ref().filter(|_| self.build.is_none())?;
        Some(images::known(&image.value)?.kind)
    }

    /// Returns `image:`, or else the name that Compose gives to the image that it builds.
    pub(crate) fn image_reference(&self, project: &str) -> String {
        let built = || format!("{project}-{}", self.name);
        self.image.as_ref().map_or_else(built, |image| image.value.clone())
    }

    /// Returns the image's variables, overridden by the service's.
    pub(crate) fn environment_with(&self, image: &DockerfileImage) -> BTreeMap<String, String> {
        image.env.clone().into_iter().chain(self.environment.clone()).collect()
    }

    /// Returns the service whose network namespace this service uses, which may be itself.
    pub(crate) fn namespace(&self) -> &str {
        self.network_owner.as_ref().map_or(&self.name, |owner| &owner.value)
    }

    /// Returns the service's key path, for diagnostics.
    pub(crate) fn path(&self) -> String {
        service_path(&self.name).to_string()
    }
}

/// Returns the key path of the service `name`.
pub(super) fn service_path(name: &str) -> KeyPath {
    KeyPath::default().key("services").key(name)
}

/// A single port mapping from `ports:`, after range expansion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortMapping {
    /// The host address, or `None` for all addresses.
    pub host_ip: Option<IpAddr>,
    /// The host port, or `None` for any free port.
    pub published: Option<u16>,
    pub target: u16,
    pub udp: bool,
}

/// One entry of `depends_on:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceDependency {
    /// The service that must start first.
    pub service: String,
    pub condition: DependencyCondition,
    /// Whether it is an error if the dependency is not defined.
    pub required: bool,
    /// Whether the dependent service restarts when Compose restarts the dependency.
    pub restart: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum DependencyCondition {
    #[serde(rename = "service_started")]
    Started,
    #[serde(rename = "service_healthy")]
    Healthy,
    /// The dependency exited with status 0.
    #[serde(rename = "service_completed_successfully")]
    CompletedSuccessfully,
}

/// A service's `healthcheck:` setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HealthcheckSetting {
    /// Not set. The Dockerfile's health check is used, if any.
    Image,
    /// `disable: true` or `test: NONE`.
    Disabled,
    /// Set explicitly. Empty and zero fields are inherited from the image.
    Given(WithOrigin<Healthcheck>),
}

/// The restart policy applied when a container's process exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComposeRestartPolicy {
    No,
    Always,
    /// Restarts the container if its exit status is nonzero.
    OnFailure {
        /// Maximum number of restarts, or `None` for no limit.
        retries_max: Option<u32>,
    },
    /// Like `Always`, except when the Docker daemon itself restarts.
    UnlessStopped,
}

impl ComposeRestartPolicy {
    pub(super) fn on_failure(retries_max: u32) -> Self {
        Self::OnFailure { retries_max: Some(retries_max).filter(|&retries| retries > 0) }
    }
}

/// One entry of a service's `networks:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceNetwork {
    pub network: String,
    pub aliases: Vec<String>,
    pub address: Option<Ipv4Addr>,
}

/// A file or directory mounted into a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComposeMount {
    pub source: MountSource,
    pub target: String,
    /// Whether Docker creates a missing source as a directory, as with the short syntax.
    pub create: bool,
    pub is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MountSource {
    /// An absolute path, or a path relative to the Compose file.
    Path(String),
    /// Inline text from the Compose file (`configs: {a: {content: …}}`).
    Content(String),
    /// A named volume from the top-level `volumes:`, or a new anonymous volume if the name is
    /// empty. An anonymous volume that `volumes_from:` shares is named `SERVICE:TARGET`.
    Volume(String),
    /// A tmpfs, which is empty at each start.
    Memory(TmpfsOptions),
}

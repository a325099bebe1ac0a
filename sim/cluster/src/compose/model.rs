//! A Compose project as types, after variables are replaced and before anything is looked up.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::Ipv4Net;
use serde::Deserialize;
use squall_host::{Diagnostic, Origin};

use crate::files::FileSource;
use crate::images;

/// A value and where the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithOrigin<T> {
    pub value: T,
    pub origin: Origin,
}

impl<T> WithOrigin<T> {
    /// Another value in the same place.
    pub(crate) fn with<U>(&self, value: U) -> WithOrigin<U> {
        let origin = self.origin.clone();
        WithOrigin { value, origin }
    }
}

/// One `docker-compose.yml`.
#[derive(Clone, Debug)]
pub struct ComposeProject {
    /// The project's name: `name:`, `COMPOSE_PROJECT_NAME` of `.env`, or the folder's.
    pub name: String,
    /// The compose file, as the user would open it.
    pub file: Arc<str>,
    /// Where the files that it names are read from.
    pub source: FileSource,
    /// Its services in the order of the file, those of inactive profiles left out.
    pub services: Vec<ComposeService>,
    /// Services that do not run: those of profiles that are not active, or that are left out.
    pub idle: Vec<ComposeService>,
    /// Networks of the top level with their `ipam.config[0].subnet`, and Docker's own bridge.
    pub networks: BTreeMap<String, WithOrigin<Option<Ipv4Net>>>,
    /// Keys that are accepted and do nothing here.
    pub without_effect: Vec<(String, Origin)>,
    /// What is probably not meant, as a variable without a value.
    pub warnings: Vec<Diagnostic>,
}

#[derive(Clone, Debug)]
pub struct ComposeService {
    /// Its key under `services:`.
    pub name: String,
    pub origin: Origin,
    pub image: Option<WithOrigin<String>>,
    pub build: Option<WithOrigin<ImageBuild>>,
    /// `command:`; empty to drop the image's.
    pub command: Option<WithOrigin<Vec<String>>>,
    /// `entrypoint:`; empty to drop the image's.
    pub entrypoint: Option<WithOrigin<Vec<String>>>,
    /// `env_file:` and over it `environment:`.
    pub environment: BTreeMap<String, String>,
    /// `labels:`; they do nothing but tell services apart.
    pub labels: BTreeMap<String, String>,
    pub ports: Vec<WithOrigin<PortMapping>>,
    /// `expose:`, which only tells readers.
    pub exposed: Vec<WithOrigin<u16>>,
    pub depends_on: Vec<WithOrigin<ServiceDependency>>,
    pub healthcheck: HealthcheckSetting,
    /// `deploy.restart_policy`, else `restart:`.
    pub restart: ComposeRestartPolicy,
    /// `networks:`, `default` when none is named, `bridge` with its `network_mode`; empty with `network_mode: host`.
    pub networks: Vec<WithOrigin<ServiceNetwork>>,
    /// `network_mode: host`.
    pub host_network: bool,
    /// Files and folders of `volumes:`, `configs:` and `secrets:`.
    pub mounts: Vec<WithOrigin<ComposeMount>>,
    pub cpu_limit: Option<f64>,
    pub memory_limit_bytes: Option<u64>,
    /// `deploy.replicas` or `scale`.
    pub replicas: WithOrigin<u32>,
    pub container_name: Option<WithOrigin<String>>,
    pub hostname: Option<String>,
    /// `stop_grace_period:`, else Docker's 10 s.
    pub stop_grace: Duration,
    /// `stop_signal:`, by its whole name.
    pub stop_signal: Option<String>,
    /// `extra_hosts:`; `None` stands for `host-gateway`.
    pub extra_hosts: Vec<WithOrigin<(String, Option<IpAddr>)>>,
    pub user: Option<WithOrigin<String>>,
    /// Where it says `read_only: true`.
    pub read_only: Option<Origin>,
    /// `tty:` or `stdin_open:`, without which prompts end at once.
    pub is_attended: bool,
    /// What `cap_add:` and `cap_drop:` say.
    pub cap_add: Vec<String>,
    pub cap_drop: Vec<String>,
    pub working_dir: Option<String>,
}

impl ComposeService {
    /// Whether it is a job: one of these services starts only when this one has ended well.
    pub fn is_job_among<'a>(&self, services: impl IntoIterator<Item = &'a Self>) -> bool {
        let mut dependencies = services.into_iter().flat_map(|service| &service.depends_on);
        dependencies.any(|WithOrigin { value, .. }| {
            value.service == self.name
                && value.condition == DependencyCondition::CompletedSuccessfully
        })
    }

    /// The program that plays its image, if that is a well-known one; none for a service of the user's own.
    pub fn known_program(&self) -> Option<&'static str> {
        let image = self.image.as_ref().filter(|_| self.build.is_none())?;
        Some(images::known(&image.value)?.program)
    }

    /// Where it is in the file, for messages.
    pub(crate) fn path(&self) -> String {
        format!("services.{}", self.name)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageBuild {
    /// The folder, from the compose file's.
    pub context: String,
    /// The Dockerfile, from the context.
    pub dockerfile: String,
    pub args: BTreeMap<String, String>,
    pub target: Option<String>,
}

/// One entry of `ports:`, ranges taken apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortMapping {
    /// The address on the host side; every address when absent.
    pub host_ip: Option<IpAddr>,
    /// The port on the host side; any free one when absent.
    pub published: Option<u16>,
    pub target: u16,
    pub udp: bool,
}

/// One entry of `depends_on:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceDependency {
    /// The service that must be there first.
    pub service: String,
    pub condition: DependencyCondition,
    /// Whether its absence is an error.
    pub required: bool,
    /// Whether a restart of it by Compose is followed by one here.
    pub restart: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum DependencyCondition {
    #[serde(rename = "service_started")]
    Started,
    #[serde(rename = "service_healthy")]
    Healthy,
    /// It ended with status 0.
    #[serde(rename = "service_completed_successfully")]
    CompletedSuccessfully,
}

/// `healthcheck:` of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HealthcheckSetting {
    /// Not given: the image's, when its Dockerfile has one.
    Image,
    /// `disable: true` or `test: NONE`.
    Disabled,
    /// Given; what is empty or zero is the image's.
    Given(WithOrigin<Healthcheck>),
}

/// How a container's health is found out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Healthcheck {
    /// The command; `CMD-SHELL` is `sh -c` here. Status 0 is healthy.
    pub test: Vec<String>,
    /// Between the end of one and the start of the next.
    pub interval: Duration,
    pub timeout: Duration,
    /// Failures in a row that make it unhealthy.
    pub retries: u32,
    /// After the start, failures do not count for so long.
    pub start_period: Duration,
    pub start_interval: Duration,
}

/// Docker's defaults (docs.docker.com, "Dockerfile reference", HEALTHCHECK).
pub(crate) const HEALTHCHECK_DEFAULT: Healthcheck = Healthcheck {
    test: Vec::new(),
    interval: Duration::from_secs(30),
    timeout: Duration::from_secs(30),
    retries: 3,
    start_period: Duration::ZERO,
    start_interval: Duration::from_secs(5),
};

impl Healthcheck {
    /// With the image's settings where this one has none.
    pub(crate) fn over(mut self, image: &Self) -> Self {
        if self.test.is_empty() {
            self.test.clone_from(&image.test);
        }
        if self.retries == 0 {
            self.retries = image.retries;
        }
        for (own, image) in [
            (&mut self.interval, image.interval),
            (&mut self.timeout, image.timeout),
            (&mut self.start_period, image.start_period),
            (&mut self.start_interval, image.start_interval),
        ] {
            if own.is_zero() {
                *own = image;
            }
        }
        self
    }
}

/// What happens when a container's process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComposeRestartPolicy {
    No,
    Always,
    /// It is started again when its status is not 0, so many times at most.
    OnFailure {
        /// `None` for no limit.
        retries_max: Option<u32>,
    },
    /// As `Always`, but for the daemon's own restart.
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

/// A file or folder that is put into a container.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "squall_yaml::Either<String, super::file::LongVolume>")]
pub struct ComposeMount {
    pub source: MountSource,
    pub target: String,
    /// Docker makes an absent source a new folder (short syntax).
    pub create: bool,
    pub is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MountSource {
    /// A path from the compose file's folder, or an absolute one.
    Path(String),
    /// Text from the compose file (`configs: {a: {content: …}}`).
    Content(String),
    /// A volume of the top level's `volumes:`; without a name a new and empty one.
    Volume(String),
    /// A folder in memory, which is empty at each start.
    Memory,
}

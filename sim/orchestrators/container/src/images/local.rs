//! Images that are unpacked on the local machine, so that a container runs exactly the deployed
//! program.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_host::Origin;

use crate::dockerfile::DockerfileImage;
use crate::{HEALTHCHECK_DEFAULT, Healthcheck, WithOrigin};

/// An image as referenced by a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedImage {
    /// The image reference, such as `redis:7`, or `PROJECT-SERVICE` for an image that Compose
    /// builds.
    pub reference: String,
    /// The build settings, if a Compose file builds the image.
    pub build: Option<ComposeBuild>,
    /// The manifest's `pull_policy` or `imagePullPolicy`.
    pub pull: PullPolicy,
}

/// When an image is pulled from its registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PullPolicy {
    #[default]
    Missing,
    Never,
    Always,
}

impl PullPolicy {
    pub const ALL: [Self; 3] = [Self::Missing, Self::Never, Self::Always];

    /// Returns the policy's name in Compose and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Never => "never",
            Self::Always => "always",
        }
    }
}

impl WantedImage {
    /// Returns the names under which an engine may already have the image, in order of preference: the
    /// user's names if they identify it, then the tag of an earlier build.
    pub fn existing_names(&self) -> Vec<String> {
        let is_versioned = self.build.as_ref().is_some_and(|build| build.is_versioned);
        let names = [self.reference.clone()].into_iter().chain(self.older_reference());
        let own_tag = self.build.as_ref().map(|build| build.image.tag.clone());
        names.filter(|_| !is_versioned).chain(own_tag).collect()
    }

    /// Returns the name that the legacy `docker-compose` gives to the built image.
    pub fn older_reference(&self) -> Option<String> {
        let build = self.build.as_ref()?;
        let (project, service) = (&build.project, &build.image.service);
        (self.reference == format!("{project}-{service}")).then(|| format!("{project}_{service}"))
    }
}

/// How the project builds an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComposeBuild {
    /// The absolute path of the Compose file's directory.
    pub directory: PathBuf,
    pub project: String,
    /// The builds of the project's other images that this one uses, in the order in which they must run.
    pub bases: Vec<BuildStep>,
    pub image: BuildStep,
    /// True if the image belongs to one of several versions of the project. Its reference then does
    /// not identify it.
    pub is_versioned: bool,
}

/// The build of one service. Its variables have been interpolated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildStep {
    pub service: String,
    /// The only tag of the built image. It is Squall's own, and depends on all other fields but `secrets`.
    pub tag: String,
    /// The absolute path of the context, or a URL.
    pub context: String,
    /// The path of the Dockerfile, relative to the context.
    pub dockerfile: String,
    /// The text to build instead of that file.
    pub dockerfile_text: Option<String>,
    /// The service's `platform`.
    pub platform: Option<String>,
    /// The other keys of the `build` section.
    pub keys: serde_json::Map<String, serde_json::Value>,
    pub secrets: BTreeMap<String, BuildSecret>,
}

/// The source of a secret that a build mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BuildSecret {
    File(String),
    Value(String),
}

/// An image that is unpacked on the local machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalImage {
    /// The directory that holds the image's root file system.
    pub root: PathBuf,
    /// The `config` object of the OCI image specification (config.md), as JSON.
    pub config: String,
    /// True if the project builds the image or always pulls it, but this is an existing one.
    pub not_rebuilt: bool,
}

/// Why an image lookup returned no image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageUnavailable {
    /// The image is not on the local machine, and was neither built nor pulled. Contains the reason.
    Absent(String),
    /// Building, pulling, reading or unpacking the image failed. Contains the error message.
    Broken(String),
}

impl ImageUnavailable {
    /// Returns the error for an image that was only searched for.
    pub fn not_found(image: &WantedImage) -> Self {
        Self::Absent(format!("{} is not on this machine", image.reference))
    }
}

/// Looks up an image on the local machine.
pub type ImageSource<'a> = dyn Fn(&WantedImage) -> Result<LocalImage, ImageUnavailable> + 'a;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ImageConfig {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    labels: Option<BTreeMap<String, String>>,
    user: String,
    working_dir: String,
    stop_signal: Option<String>,
    exposed_ports: Option<BTreeMap<String, serde::de::IgnoredAny>>,
    volumes: Option<BTreeMap<String, serde::de::IgnoredAny>>,
    healthcheck: Option<ImageHealthcheck>,
}

/// An image's health check. Durations are in nanoseconds, and zero selects Docker's default.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ImageHealthcheck {
    test: Vec<String>,
    interval: u64,
    timeout: u64,
    start_period: u64,
    start_interval: u64,
    retries: u32,
}

impl LocalImage {
    pub fn new(root: impl Into<PathBuf>, config: impl Into<String>) -> Self {
        Self { root: root.into(), config: config.into(), not_rebuilt: false }
    }

    /// Returns an image without files, with which a system can be validated but not run.
    pub fn placeholder() -> Self {
        Self::new("/nonexistent/squall", "{}")
    }

    /// Converts the image's configuration to the equivalent Dockerfile settings. `origin` is where
    /// the manifest references the image.
    pub fn read(&self, origin: &Origin) -> Result<DockerfileImage, String> {
        let config: ImageConfig = serde_json::from_str(&self.config)
            .map_err(|error| format!("cannot parse the image configuration: {error}"))?;
        let env = config.env.unwrap_or_default();
        let env = env.iter().filter_map(|pair| pair.split_once('='));
        let ports = config.exposed_ports.unwrap_or_default().into_keys();
        let ports: BTreeSet<u16> =
            ports.filter_map(|port| port.split('/').next()?.parse().ok()).collect();
        let healthcheck = config.healthcheck.map(ImageHealthcheck::read);
        let user = Some(config.user).filter(|user| !user.is_empty());
        Ok(DockerfileImage {
            env: env.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            labels: config.labels.unwrap_or_default(),
            entrypoint: config.entrypoint,
            cmd: config.cmd,
            healthcheck: healthcheck.map(|check| Some(WithOrigin::new(check?, origin))),
            exposed: ports.into_iter().map(|port| WithOrigin::new(port, origin)).collect(),
            workdir: Some(config.working_dir)
                .filter(|directory| !directory.is_empty())
                .unwrap_or_else(|| "/".to_owned()),
            user: user.map(|user| WithOrigin::new(user, origin)),
            stop_signal: config.stop_signal,
            volumes: config.volumes.unwrap_or_default().into_keys().collect(),
            ..DockerfileImage::default()
        })
    }
}

impl ImageHealthcheck {
    /// Converts the health check, or returns `None` for `NONE`.
    fn read(self) -> Option<Healthcheck> {
        let test = match &self.test[..] {
            [kind, line] if kind == "CMD-SHELL" => {
                ["/bin/sh", "-c", line].map(str::to_owned).to_vec()
            }
            [kind, words @ ..] if kind == "CMD" => words.to_vec(),
            _ => return None,
        };
        let check = Healthcheck {
            test,
            interval: Duration::from_nanos(self.interval),
            timeout: Duration::from_nanos(self.timeout),
            retries: self.retries,
            start_period: Duration::from_nanos(self.start_period),
            start_interval: Duration::from_nanos(self.start_interval),
        };
        Some(check.with_defaults_from(&HEALTHCHECK_DEFAULT))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_config_maps_to_dockerfile_settings() {
        let config = r#"{
            "User": "app", "WorkingDir": "/srv", "Env": ["PATH=/bin", "A=b=c"], "Cmd": ["serve"],
            "Entrypoint": ["tini", "--"], "ExposedPorts": {"80/tcp": {}, "53/udp": {}}, "Volumes": {"/data": {}},
            "Healthcheck": {"Test": ["CMD-SHELL", "true"], "Interval": 2000000000}, "Labels": null
        }"#;
        let image = LocalImage::new("", config);
        let image = image.read(&Origin::new("a.yml", 3)).unwrap();
        assert_eq!(image.env["A"], "b=c");
        assert_eq!((image.user.unwrap().value.as_str(), image.workdir.as_str()), ("app", "/srv"));
        let check = image.healthcheck.flatten().unwrap().value;
        assert_eq!(check.test, ["/bin/sh", "-c", "true"]);
        assert_eq!((check.interval, check.retries), (Duration::from_secs(2), 3));
        assert_eq!(image.volumes, ["/data"]);
        let ports: Vec<u16> = image.exposed.iter().map(|port| port.value).collect();
        assert_eq!(ports, [53, 80]);
    }

    #[test]
    fn empty_image_config_defaults_to_root_workdir() {
        let image = LocalImage::new("", "{}");
        let image = image.read(&Origin::new("a.yml", 3)).unwrap();
        assert_eq!((image.workdir.as_str(), image.user), ("/", None));
    }
}

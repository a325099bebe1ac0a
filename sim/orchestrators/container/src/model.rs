//! Container settings that occur in Compose files, Dockerfiles and image configs.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_host::Origin;

/// A value with its source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithOrigin<T> {
    pub value: T,
    pub origin: Origin,
}

impl<T> WithOrigin<T> {
    pub fn new(value: T, origin: &Origin) -> Self {
        Self { value, origin: origin.clone() }
    }

    /// Returns `value` with the same source location as `self`.
    pub fn with<U>(&self, value: U) -> WithOrigin<U> {
        WithOrigin::new(value, &self.origin)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageBuild {
    /// The build context directory, relative to the Compose file.
    pub context: String,
    /// The Dockerfile path, relative to the build context.
    pub dockerfile: String,
    pub args: BTreeMap<String, String>,
    pub target: Option<String>,
}

/// A container health check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Healthcheck {
    /// The command, with `CMD-SHELL` converted to `sh -c`. Exit status 0 means healthy.
    pub test: Vec<String>,
    /// Time between the end of one check and the start of the next.
    pub interval: Duration,
    pub timeout: Duration,
    /// Number of consecutive failures after which the container is unhealthy.
    pub retries: u32,
    /// Time after startup during which failures are not counted.
    pub start_period: Duration,
    pub start_interval: Duration,
}

/// Docker's defaults (docs.docker.com, "Dockerfile reference", HEALTHCHECK).
pub const HEALTHCHECK_DEFAULT: Healthcheck = Healthcheck {
    test: Vec::new(),
    interval: Duration::from_secs(30),
    timeout: Duration::from_secs(30),
    retries: 3,
    start_period: Duration::ZERO,
    start_interval: Duration::from_secs(5),
};

impl Healthcheck {
    /// Fills unset fields from the image's health check.
    pub fn with_defaults_from(mut self, image: &Self) -> Self {
        if self.test.is_empty() {
            self.test.clone_from(&image.test);
        }
        if self.retries == 0 {
            self.retries = image.retries;
        }
        for (value, image) in [
            (&mut self.interval, image.interval),
            (&mut self.timeout, image.timeout),
            (&mut self.start_period, image.start_period),
            (&mut self.start_interval, image.start_interval),
        ] {
            if value.is_zero() {
                *value = image;
            }
        }
        self
    }
}

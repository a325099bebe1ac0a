//! How each container was run. Reports show this first, because it determines what the results
//! mean.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::untrusted::list_names;

/// Maximum number of containers that are named next to a verdict, for each kind of substitute.
const NAMES_MAX: usize = 8;

/// A container, or a group of identical replicas, and the implementation that ran it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContainerInfo {
    /// The service or workload name, plus the container name in a multi-container pod:
    /// `shop/proxy`.
    pub name: String,
    /// The image reference, or `None` if the container only has a `build`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    pub implementation: Implementation,
    pub program: String,
    /// The package version of a locally installed program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Values assumed for settings that the configuration does not specify, each with its reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assumed: Vec<String>,
    /// True if the project builds the image or always pulls it, but an existing one ran. It may have
    /// older code.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_rebuilt: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Implementation {
    /// A built-in emulator of well-known software.
    Emulator,
    /// A service compiled into the simulator, such as the user's own Rust code.
    Service,
    Image,
    /// An unmodified program installed on the local machine.
    RealProgram,
    /// The generic stub service.
    Stub,
    Skipped,
}

/// The containers whose current code a verdict may not cover, because a substitute or an existing
/// image ran.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReplacedContainers {
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub emulators: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub installed: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stubs: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub skipped: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub not_rebuilt: BTreeSet<String>,
}

impl ReplacedContainers {
    pub fn new(containers: &[ContainerInfo]) -> Self {
        let names = |implementation| {
            let matching = containers.iter().filter(|one| one.implementation == implementation);
            matching.map(|one| one.name.clone()).collect()
        };
        let not_rebuilt = containers.iter().filter(|one| one.not_rebuilt);
        Self {
            not_rebuilt: not_rebuilt.map(|one| one.name.clone()).collect(),
            emulators: names(Implementation::Emulator),
            installed: names(Implementation::RealProgram),
            stubs: names(Implementation::Stub),
            skipped: names(Implementation::Skipped),
        }
    }

    /// Adds the containers of another run.
    pub fn extend(&mut self, other: &Self) {
        self.emulators.extend(other.emulators.iter().cloned());
        self.installed.extend(other.installed.iter().cloned());
        self.stubs.extend(other.stubs.iter().cloned());
        self.skipped.extend(other.skipped.iter().cloned());
        self.not_rebuilt.extend(other.not_rebuilt.iter().cloned());
    }

    /// Returns ` (web ran as a stub; admin was skipped)`, or an empty string if there are none.
    pub fn verdict_suffix(&self) -> String {
        let describe = |names: &BTreeSet<String>, singular: &str, plural: &str| {
            let listed = list_names(names.iter().map(String::as_str), NAMES_MAX);
            let predicate = if names.len() == 1 { singular } else { plural };
            (!names.is_empty()).then(|| format!("{listed} {predicate}"))
        };
        let parts = [
            describe(&self.emulators, "was emulated", "were emulated"),
            describe(&self.installed, "ran as an installed program", "ran as installed programs"),
            describe(&self.stubs, "ran as a stub", "ran as stubs"),
            describe(&self.skipped, "was skipped", "were skipped"),
            describe(
                &self.not_rebuilt,
                "ran an image that was not rebuilt or updated",
                "ran images that were not rebuilt or updated",
            ),
        ];
        let text = Vec::from_iter(parts.into_iter().flatten()).join("; ");
        if text.is_empty() { text } else { format!(" ({text})") }
    }
}

//! How each container was run. Reports show this first, because it determines what the results
//! mean.

use serde::{Deserialize, Serialize};

/// A container, or a group of identical replicas, and the implementation that ran it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

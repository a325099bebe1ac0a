//! Registry of this workspace's services, and of the commands that healthchecks can run in their
//! containers.
//!
//! Both the `squall-service SERVICE` binary and the simulator start services from [`programs`], so
//! there is only one way to start a service. Out of scope: the behaviour of the services.
//!
//! Each emulator and reference application is a Cargo feature. A disabled program stays registered,
//! and fails to load with an error that names the feature.

pub mod process;
mod programs;
mod tools;

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_shell::InstalledCommands;

pub use programs::{BuiltinProgram, programs, settings, supported};

/// Returns the error message for a program whose feature is disabled.
#[allow(dead_code, reason = "unused when all features are enabled")]
fn missing_feature_message(feature: &str) -> String {
    format!(
        "this build is without `{feature}`: add that feature to `squall` in your Cargo.toml, or run \
         `cargo run --features all -- …` in Squall's own directory"
    )
}

/// The commands available on every host.
static INSTALLED: InstalledCommands = InstalledCommands {
    tools: tools::TOOLS,
    // Emulators are named after the programs they emulate; Debian's executable names use
    // underscores.
    program: |executable| {
        let program = programs().remove(&*executable.replace('_', "-"))?;
        Some(program.load)
    },
};

/// Checks that [`exec`] supports this command and its options.
///
/// # Errors
/// Describes the unsupported part. For an unknown command, lists the supported ones.
pub fn validate_command(command: &[String]) -> Result<(), String> {
    INSTALLED.validate_command(command)
}

/// Runs a command on `host` with a container's environment. Its output is returned, not logged.
pub fn exec<'a>(
    host: &'a Host,
    env: &'a BTreeMap<String, String>,
    command: &'a [String],
) -> BoxFuture<'a, CommandOutput> {
    Box::pin(INSTALLED.exec(host, env, command))
}

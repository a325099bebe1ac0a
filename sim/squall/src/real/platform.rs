//! The real platform that the environment selects.

use squall_host::{Diagnostic, Diagnostics};
use squall_record::PlatformKind;
use squall_testbed::{PlatformError, RealPlatform};

/// The environment variable that selects the platform.
const ON: &str = "SQUALL_ON";

/// Returns the value of [`ON`], unless it selects the simulation.
pub(crate) fn selected() -> Option<String> {
    std::env::var(ON).ok().filter(|name| !["", "simulation"].contains(&name.as_str()))
}

/// Returns `None` for the simulation. A cluster is that of `SQUALL_CONTEXT`, or else the current one if it
/// is local.
pub(crate) fn platform() -> Result<Option<RealPlatform>, Diagnostic> {
    let Some(name) = selected() else { return Ok(None) };
    let kind = match name.as_str() {
        "docker" => PlatformKind::Docker,
        "kubernetes" => PlatformKind::Kubernetes,
        _ => {
            return Err(Diagnostic::new(format!("invalid platform in {ON}={name}"))
                .help("write `docker`, `kubernetes` or `simulation`"));
        }
    };

    match RealPlatform::new(kind, std::env::var("SQUALL_CONTEXT").ok().as_deref()) {
        Ok(None) => {
            Err(Diagnostic::new(format!("{ON}={name} needs the feature `{name}` of `squall`"))
                .help(format!("run `cargo test --features squall/{name}`")))
        }
        result => result.map_err(|why| {
            Diagnostic::new(why).help("in a test, SQUALL_CONTEXT replaces `--context`")
        }),
    }
}

pub(crate) fn to_diagnostics(error: PlatformError) -> Diagnostics {
    match error {
        PlatformError::Unsupported(errors) => errors,
        // The platform has handled the signal, so the remaining tests would otherwise run.
        PlatformError::Interrupted => std::process::exit(130),
        error => Diagnostic::new(error.to_string()).into(),
    }
}

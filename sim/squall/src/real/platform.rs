//! The real platform that the environment selects.

use squall_host::{Diagnostic, Diagnostics};
use squall_record::RunRecord;
use squall_runner::RunOptions;
use squall_scenario::ScenarioPlan;

use crate::cores::Permit;

/// The environment variable that selects the platform.
pub(crate) const ON: &str = "SQUALL_ON";

/// A platform that no other test uses while this value exists.
pub(crate) struct RealPlatform {
    check: Box<Check>,
    run: Box<Run>,
    _permit: Permit,
}

type Check = dyn Fn(&ScenarioPlan) -> Result<(), Diagnostics>;
type Run = dyn Fn(&ScenarioPlan, &RunOptions) -> Result<RunRecord, Diagnostics>;

/// Returns the value of [`ON`], unless it selects the simulation.
pub(crate) fn selected() -> Option<String> {
    std::env::var(ON).ok().filter(|name| !["", "simulation"].contains(&name.as_str()))
}

impl RealPlatform {
    /// Returns `None` for the simulation. Waits until the platform is free.
    pub(crate) fn from_env() -> Result<Option<Self>, Diagnostic> {
        let Some(name) = selected() else { return Ok(None) };
        let platform = match name.as_str() {
            #[cfg(feature = "docker")]
            "docker" => Ok(docker()),
            #[cfg(feature = "kubernetes")]
            "kubernetes" => kubernetes(),
            name if ["docker", "kubernetes"].contains(&name) => {
                Err(Diagnostic::new(format!("{ON}={name} needs the feature `{name}` of `squall`"))
                    .help(format!("run `cargo test --features squall/{name}`")))
            }
            name => Err(Diagnostic::new(format!("invalid platform in {ON}={name}"))
                .help("write `docker`, `kubernetes` or `simulation`")),
        };
        platform.map(|(check, run)| Some(Self { check, run, _permit: Permit::acquire_platform() }))
    }

    /// Checks that the platform supports every step.
    pub(super) fn check(&self, plan: &ScenarioPlan) -> Result<(), Diagnostics> {
        (self.check)(plan).map_err(|errors| plan.secrets.masked_errors(errors))
    }

    pub(super) fn run(
        &self,
        plan: &ScenarioPlan,
        options: &RunOptions,
    ) -> Result<RunRecord, Diagnostics> {
        (self.run)(plan, options).map_err(|errors| plan.secrets.masked_errors(errors))
    }
}

/// Converts the error of a platform.
#[cfg(any(feature = "docker", feature = "kubernetes"))]
macro_rules! to_diagnostics {
    ($platform:ident) => {
        |error| match error {
            $platform::Error::Unsupported(errors) => errors,
            // The platform has handled the signal, so the remaining tests would otherwise run.
            $platform::Error::Interrupted => std::process::exit(130),
            error => Diagnostics::from(Diagnostic::new(squall_host::launch::chain(&error))),
        }
    };
}

#[cfg(feature = "docker")]
fn docker() -> (Box<Check>, Box<Run>) {
    use squall_platform_docker as docker;
    let run = |plan: &ScenarioPlan, options: &RunOptions| {
        docker::run(plan, options, std::sync::Arc::new(())).map_err(to_diagnostics!(docker))
    };
    (Box::new(docker::check), Box::new(run))
}

/// Uses the context in `SQUALL_CONTEXT`, or else the current one if it is a local cluster.
#[cfg(feature = "kubernetes")]
fn kubernetes() -> Result<(Box<Check>, Box<Run>), Diagnostic> {
    use squall_platform_kubernetes as kubernetes;
    let context =
        kubernetes::ClusterContext::choose(std::env::var("SQUALL_CONTEXT").ok().as_deref())
            .map_err(|why| {
                Diagnostic::new(why).help("in a test, SQUALL_CONTEXT replaces `--context`")
            })?;
    let checked = context.clone();
    let check = move |plan: &ScenarioPlan| {
        kubernetes::check(plan, &checked).map_err(to_diagnostics!(kubernetes))
    };
    let run = move |plan: &ScenarioPlan, options: &RunOptions| {
        kubernetes::run(plan, &context, options, std::sync::Arc::new(()))
            .map_err(to_diagnostics!(kubernetes))
    };
    Ok((Box::new(check), Box::new(run)))
}

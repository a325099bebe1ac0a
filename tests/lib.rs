//! Helpers for the workspace-wide tests: finding, planning and running scenarios.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use squall_check::InvariantRegistry;
use squall_host::Diagnostics;
use squall_record::RunRecord;
use squall_runner::{RunError, RunOptions};
use squall_scenario::ScenarioPlan;
use squall_scenario::file::{RequestPace, Scenario};

/// Returns the workspace root directory.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests are a directory of the workspace")
        .to_owned()
}

/// Returns the repository's files with one of these extensions, sorted. Skips build output and
/// installed packages.
pub fn texts(extensions: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut directories = vec![root()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            let name = entry.file_name();
            let is_skipped =
                ["target", "node_modules", ".git"].iter().any(|skipped| name == *skipped);
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) && !is_skipped {
                directories.push(path);
            } else if path.extension().is_some_and(|end| extensions.iter().any(|it| end == *it)) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Returns the generic invariants and those of the reference systems.
pub fn invariants() -> InvariantRegistry {
    let mut registry = InvariantRegistry::default();
    squall_splitdim_invariants::register(&mut registry);
    squall_ha_counter_invariants::register(&mut registry);
    squall_weather_patroni_invariants::register(&mut registry);
    registry
}

/// Reads and plans a scenario with all built-in programs available.
pub fn plan(path: &Path) -> Result<ScenarioPlan, Diagnostics> {
    plan_variant(path, None, 1)
}

/// Like [`plan`], but applies `variant` if one is given, and reduces the load: the request interval
/// or think time of each client is multiplied by `load_divisor`, up to one second.
pub fn plan_variant(
    path: &Path,
    variant: Option<&str>,
    load_divisor: u32,
) -> Result<ScenarioPlan, Diagnostics> {
    let mut scenario = Scenario::open_as(path, variant, &invariants())?;
    for client in &mut scenario.clients {
        let (RequestPace::Open { period: interval } | RequestPace::Closed { pause: interval }) =
            &mut client.pace;
        *interval = Duration::from_secs(1).clamp(*interval, *interval * load_divisor);
    }
    plan_scenario(scenario, path.parent().unwrap_or(Path::new("")))
}

/// Plans a scenario whose relative paths resolve against `directory`.
pub fn plan_scenario(scenario: Scenario, directory: &Path) -> Result<ScenarioPlan, Diagnostics> {
    let programs = squall_platform_simulated::programs(
        squall_service::programs(),
        squall_service::validate_command,
    );
    ScenarioPlan::new(scenario, directory, &programs)
}

/// Runs a plan once with the given seed.
pub fn run_seed(plan: &ScenarioPlan, seed: u64) -> Result<RunRecord, RunError> {
    run_seed_traced(plan, seed, None)
}

/// Runs a plan once and writes its trace to `trace`, if given.
pub fn run_seed_traced(
    plan: &ScenarioPlan,
    seed: u64,
    trace: Option<PathBuf>,
) -> Result<RunRecord, RunError> {
    let options = RunOptions { seed, trace, ..RunOptions::default() };
    squall_platform_simulated::run(plan, squall_service::exec, &options, Arc::new(()))
}

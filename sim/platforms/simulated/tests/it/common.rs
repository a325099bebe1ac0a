//! A web server for the containers, and helpers that write and run a scenario.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use axum::Router;
use axum::routing::get;
use futures::future::BoxFuture;
use squall_host::command::CommandOutput;
use squall_host::launch::LoadFn;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::RunRecord;
use squall_runner::RunOptions;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};

/// A web server that returns its name.
pub(crate) fn load(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    let name = spec.env.get("NAME").cloned().unwrap_or_default();
    Ok(Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let body = format!("{{\"name\":\"{name}\"}}");
        async move {
            host.out.line("Server web/me is UP");
            let slow = || async { tokio::time::sleep(Duration::from_secs(40)).await };
            let app = Router::new()
                .route("/", get(move || async move { body }))
                .route("/slow", get(slow));
            serve(&host, app, shutdown).await
        }
    }))
}

/// Serves `app` on port 80 until a shutdown is requested.
pub(crate) async fn serve(host: &Host, app: Router, shutdown: Shutdown) -> io::Result<()> {
    let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
    axum::serve(listener, app)
        .with_graceful_shutdown(async move { shutdown.requested().await })
        .await
}

/// Reports success for every command.
pub(crate) fn exec(
    _: &Host,
    _: &BTreeMap<String, String>,
    _: &[String],
) -> BoxFuture<'static, CommandOutput> {
    Box::pin(async { CommandOutput::status(0) })
}

/// Creates a directory for a test. Its name becomes that of the Compose project.
pub(crate) fn test_directory(test: &str) -> PathBuf {
    // The tests of all crates share the parent directory.
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("simulated").join(test);
    fs::create_dir_all(&directory).unwrap();
    directory
}

/// Returns a registry with these programs and the loader for guests.
pub(crate) fn registry(programs: &[(&str, LoadFn)]) -> ProgramRegistry {
    squall_platform_simulated::programs(programs.iter().copied(), |_| Ok(()))
}

/// Writes `scenario.yaml` and `files` to a directory, and plans the scenario.
pub(crate) fn open_plan(
    directory: &Path,
    scenario: &str,
    files: &[(&str, &str)],
    programs: &ProgramRegistry,
) -> Result<ScenarioPlan, Diagnostics> {
    for (name, text) in files.iter().chain(&[("scenario.yaml", scenario)]) {
        fs::write(directory.join(name), text).unwrap();
    }
    ScenarioPlan::open(&directory.join("scenario.yaml"), programs)
}

/// Plans a valid scenario in the test's directory.
#[track_caller]
pub(crate) fn valid_plan(
    test: &str,
    scenario: &str,
    files: &[(&str, &str)],
    programs: &[(&str, LoadFn)],
) -> ScenarioPlan {
    let plan = open_plan(&test_directory(test), scenario, files, &registry(programs));
    plan.unwrap_or_else(|errors| panic!("{errors}"))
}

/// Plans the serialized form of a scenario, which `shrink` and `init` write.
pub(crate) fn serialized_plan(
    directory: &Path,
    scenario: &str,
    programs: &[(&str, LoadFn)],
) -> Result<ScenarioPlan, Diagnostics> {
    let scenario = Scenario::read("x.yaml".into(), scenario)?;
    let written = squall_scenario::file::write::write(&scenario, "");
    let scenario = Scenario::read("x.yaml".into(), &written).unwrap();
    ScenarioPlan::new(
        scenario,
        directory,
        &ProgramRegistry::new(programs.iter().copied(), |_| Ok(())),
    )
}

#[track_caller]
pub(crate) fn simulate(plan: &ScenarioPlan, seed: u64) -> RunRecord {
    simulate_with(plan, &RunOptions { seed, ..RunOptions::default() })
}

#[track_caller]
pub(crate) fn simulate_with(plan: &ScenarioPlan, options: &RunOptions) -> RunRecord {
    squall_platform_simulated::run(plan, exec, options, Arc::new(())).unwrap()
}

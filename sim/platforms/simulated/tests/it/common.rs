//! A web server for the containers, and helpers that write and run a scenario.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use futures::future::BoxFuture;
use squall_host::command::CommandOutput;
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};
use squall_record::RunRecord;
use squall_runner::RunOptions;
use squall_scenario::ScenarioPlan;

/// A web server that returns its name.
pub(crate) fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let name = launch.env.get("NAME").cloned().unwrap_or_default();
    Ok(Program::new(ProgramInfo::default(), move |host: Host, shutdown: Shutdown| {
        let body = format!("{{\"name\":\"{name}\"}}");
        async move {
            let listener = host.net.listen("0.0.0.0:80".parse().unwrap())?;
            host.out.line("Server web/me is UP");
            let slow = || async {
                tokio::time::sleep(Duration::from_secs(40)).await;
            };
            let app = Router::new()
                .route("/", get(move || async move { body }))
                .route("/slow", get(slow));
            axum::serve(listener, app)
                .with_graceful_shutdown(async move { shutdown.requested().await })
                .await
        }
    }))
}

/// Reports success for every command.
pub(crate) fn exec(
    _: &Host,
    _: &BTreeMap<String, String>,
    _: &[String],
) -> BoxFuture<'static, CommandOutput> {
    Box::pin(async { CommandOutput::status(0) })
}

/// Writes `scenario.yaml` and `files` to the test's directory, and returns the scenario's path.
pub(crate) fn write_scenario(test: &str, scenario: &str, files: &[(&str, &str)]) -> PathBuf {
    // The tests of all crates share the parent directory.
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("simulated").join(test);
    fs::create_dir_all(&directory).unwrap();
    for (name, text) in files {
        fs::write(directory.join(name), text).unwrap();
    }
    let path = directory.join("scenario.yaml");
    fs::write(&path, scenario).unwrap();
    path
}

#[track_caller]
pub(crate) fn simulate(plan: &ScenarioPlan, seed: u64) -> RunRecord {
    simulate_with(plan, &RunOptions { seed, ..RunOptions::default() })
}

#[track_caller]
pub(crate) fn simulate_with(plan: &ScenarioPlan, options: &RunOptions) -> RunRecord {
    squall_platform_simulated::run(plan, exec, options, Arc::new(())).unwrap()
}

//! What the tests of the whole workspace (`it`) share: all scenarios, and how one is played.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_host::Diagnostics;
use squall_record::RunRecord;
use squall_stage::{RunError, RunOptions};
use squall_story::ScenarioPlan;
use squall_story::file::Scenario;

/// The root of the workspace.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests are a folder of the workspace")
        .to_owned()
}

/// The files of the repository whose names end in one of these, sorted: without what is built or installed.
pub fn texts(extensions: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            let name = entry.file_name();
            let is_made = ["target", "node_modules", ".git"].iter().any(|made| name == *made);
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) && !is_made {
                folders.push(path);
            } else if path.extension().is_some_and(|end| extensions.iter().any(|it| end == *it)) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Every scenario file of the labs, sorted.
pub fn scenarios() -> Vec<PathBuf> {
    let labs = root().join("scenarios");
    let is_scenario = |text: String| squall_story::file::is_scenario(&text);
    let mut found = texts(&["yaml"]);
    found.retain(|path| {
        path.starts_with(&labs) && std::fs::read_to_string(path).is_ok_and(is_scenario)
    });
    found
}

/// Reads a scenario, as it stands, with all programs that there are.
pub fn plan(path: &Path) -> Result<ScenarioPlan, Diagnostics> {
    plan_as(path, None)
}

/// Reads a scenario, as one of its variants or as it stands, with all programs that there are.
pub fn plan_as(path: &Path, variant: Option<&str>) -> Result<ScenarioPlan, Diagnostics> {
    let folder = path.parent().unwrap_or(Path::new(""));
    plan_of(Scenario::open_as(path, variant, &|_| Ok(Vec::new()))?, folder)
}

/// Makes a plan of a scenario whose files are in `folder`.
pub fn plan_of(scenario: Scenario, folder: &Path) -> Result<ScenarioPlan, Diagnostics> {
    let mut programs = squall_simulated::programs(squall_node::programs(), squall_node::knows);
    programs.stand_in = Some("app");
    ScenarioPlan::of(scenario, folder, &programs)
}

/// Plays a plan once.
pub fn play(plan: &ScenarioPlan, seed: u64) -> Result<RunRecord, RunError> {
    play_traced(plan, seed, None)
}

/// Plays a plan once and writes its trace.
pub fn play_traced(
    plan: &ScenarioPlan,
    seed: u64,
    trace: Option<PathBuf>,
) -> Result<RunRecord, RunError> {
    let options = RunOptions { seed, trace };
    squall_simulated::run(plan, squall_node::exec, &options, Arc::new(()))
}

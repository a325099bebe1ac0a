//! Writes the file of a finding, for every command and for Rust tests.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_record::{RunRecord, Selection};
use squall_scenario::Scenario;
use squall_scenario::file::SavedFinding;
use squall_scenario::file::relocate::relocate;
use squall_scenario::file::write::write;
use squall_testbed::PlannedRun;
use squall_testbed::finding::{self, FindingFile, FindingId};
use squall_view::output::TEMPORARY_PREFIX;
use tempfile::NamedTempFile;

use super::gaps::find_gaps;
use crate::SweepScenario;

/// Maximum length of a file name without its number and extension, in bytes.
const STEM_BYTES_MAX: usize = 200;

/// Where a finding is saved.
#[derive(Clone, Debug)]
pub enum Destination {
    /// A new file in the findings directory, whose name is derived from this text.
    New(String),
    /// Like `New`, in the directory of the source. A simulator error is not a finding.
    NextToSource(String),
    /// A file that this command has created, or that the user has allowed it to replace.
    Replace(PathBuf),
}

/// The file of the finding that a run has failed with.
pub struct SavedRun {
    pub path: PathBuf,
    pub is_new: bool,
    /// False if the file has other times or settings, or lacks variables, so that it may not repeat the run.
    pub has_same_run: bool,
}

/// Saves a scenario that reproduces a failure of `source`, with `comment` after the line that names the
/// `command`. The file has variables in place of credentials. Returns its path and its contents.
/// The error is a message for the user.
pub fn save(
    source: &SweepScenario,
    mut scenario: Scenario,
    (command, comment): (&str, &str),
    destination: &Destination,
) -> Result<(PathBuf, Scenario), String> {
    let path = match destination {
        Destination::New(name) => {
            finding::directory(Path::new(&source.file))?.join(file_name(name, 1))
        }
        Destination::NextToSource(name) => {
            Path::new(&source.file).with_file_name(file_name(name, 1))
        }
        Destination::Replace(path) => path.clone(),
    };
    let cannot = |error: io::Error| format!("{}: cannot write the file: {error}", path.display());
    fs::create_dir_all(directory(&path)).map_err(cannot)?;
    let from = scenario.file.clone();
    relocate(&mut scenario, Path::new(&*from), &path);
    source.testbed.base().conceal_commands(&mut scenario);
    let help = variables_help(source, &scenario, &path);
    let mut comment = format!("Written by: {command}\n{comment}");
    comment.extend(help.iter().map(|help| format!("\nCredentials are omitted: {help}")));
    let text = write(&scenario, &comment);
    let is_update = matches!(destination, Destination::Replace(path) if path.exists());

    let path = match destination {
        Destination::New(name) | Destination::NextToSource(name) => create(&path, name, &text),
        Destination::Replace(_) => replace(&path, &text).map(|()| path.clone()),
    };
    let path = path.map_err(cannot)?;
    if let Some(help) = help.filter(|_| !is_update) {
        let path = path.display();
        source.testbed.print(&format!("note: {path} omits credentials; to run that file, {help}"));
    }
    Ok((path, scenario))
}

/// Returns how to supply the credentials that the file of a concealed scenario omits, if it needs any.
fn variables_help(source: &SweepScenario, scenario: &Scenario, path: &Path) -> Option<String> {
    let base = source.testbed.base();
    let Selection { setup, test, .. } = &source.selection;
    let has_options = base.scenario.is_generated() || !setup.is_empty() || test.is_some();
    // A finding that is near its source reads the passwords of its commands from that file.
    let file = Path::new(&source.file);
    let is_near = directory(path) == directory(file)
        || finding::directory(file).is_ok_and(|it| Path::new(".").join(it) == directory(path));
    let reads_source = scenario.finding.is_some() && is_near && !has_options;
    base.missing_variables_help(scenario).filter(|_| !reads_source)
}

/// Saves a failed run as a new finding called `name`, unless one with its identity exists and is not accepted.
///
/// If `passed_attempts` is known, they and this run are its failure rate.
pub fn save_run(
    source: &SweepScenario,
    (run, record): (&PlannedRun, &RunRecord),
    passed_attempts: Option<u32>,
    (name, command): (String, &str),
) -> Result<SavedRun, String> {
    let id = FindingId::of_run(&run.plan, &record.summary).ok_or("no check has failed")?;
    let mut scenario = Scenario { seed: Some(run.seed), ..Scenario::clone(&run.plan.scenario) };
    // The experiments that did not run affect the trace only through this setting.
    let may_lose_power = scenario.may_lose_power();
    if !record.summary.experiments.is_empty() {
        scenario.select_experiments(&record.summary.experiment_names());
    } else if let Some(first) = scenario.experiments().get(..1) {
        // It failed during startup.
        scenario.select_experiments(first);
        scenario.remove_faults();
    }
    scenario.system.tracks_writes |= may_lose_power && !scenario.may_lose_power();

    let mut files = source.testbed.findings().iter().filter(|it| it.saved.accepted.is_none());
    if let Some(file) = files.find(|file| file.id.matches(&id, &record.summary)) {
        scenario.finding.clone_from(&file.scenario.finding);
        relocate(&mut scenario, Path::new(&*run.plan.scenario.file), &file.path);
        source.testbed.base().conceal_commands(&mut scenario);
        let has_same_run = write(&scenario, "") == write(&file.scenario, "")
            && variables_help(source, &scenario, &file.path).is_none();
        return Ok(SavedRun { path: file.path.clone(), is_new: false, has_same_run });
    }

    scenario.finding = Some(SavedFinding {
        failed: passed_attempts.map(|_| 1),
        passed: passed_attempts,
        gaps: find_gaps(&run.plan, &id.signature, record).into_iter().collect(),
        ..super::describe(source, &scenario, id.signature.clone())
    });
    let comment = format!("Failed check: {}", id.signature);
    let (path, saved) = save(source, scenario, (command, &comment), &Destination::New(name))?;
    let has_same_run = variables_help(source, &saved, &path).is_none();
    Ok(SavedRun { path, is_new: true, has_same_run })
}

/// Replaces the `finding` key of a file, unless that would discard comments or formatting.
pub(super) fn update(file: &FindingFile, saved: &SavedFinding) -> Result<(), String> {
    let cannot =
        |why: String| format!("{}: cannot save the failure rate: {why}", file.path.display());
    let text = fs::read_to_string(&file.path).map_err(|error| cannot(error.to_string()))?;
    let Some(comment) = text.strip_suffix(&write(&file.scenario, "")) else {
        let key = serde_json::to_string(saved).unwrap_or_default();
        return Err(cannot(format!(
            "the file has been edited\n  help: set `finding: {key}` in it"
        )));
    };

    let scenario = Scenario { finding: Some(saved.clone()), ..file.scenario.clone() };
    let text = format!("{comment}{}", write(&scenario, ""));
    replace(&file.path, &text).map_err(|error| cannot(error.to_string()))
}

/// Writes the first of `NAME.yaml`, `NAME-2.yaml` and so on that does not exist, next to `path`.
fn create(path: &Path, name: &str, text: &str) -> io::Result<PathBuf> {
    let mut file = stage(path, text)?;
    let mut number = 1;
    loop {
        let path = path.with_file_name(file_name(name, number));
        match file.persist_noclobber(&path) {
            Ok(_) => return Ok(path),
            Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => file = error.file,
            Err(error) => return Err(error.error),
        }
        number += 1;
    }
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    stage(path, text)?.persist(path)?;
    Ok(())
}

/// Writes a temporary file next to `path`.
fn stage(path: &Path, text: &str) -> io::Result<NamedTempFile> {
    let permissions = path.metadata().map_or(Permissions::from_mode(0o666), |it| it.permissions());
    let mut builder = tempfile::Builder::new();
    builder.prefix(TEMPORARY_PREFIX).permissions(permissions);
    let mut file = builder.tempfile_in(directory(path))?;
    file.write_all(text.as_bytes()).map(|()| file)
}

fn directory(path: &Path) -> PathBuf {
    Path::new(".").join(path.parent().unwrap_or(path))
}

/// Returns `kill-db.yaml` for `kill db` and 1, and `kill-db-2.yaml` for 2.
fn file_name(name: &str, number: u32) -> String {
    let words = name.split(|char: char| !char.is_alphanumeric() && char != '_');
    let mut stem = Vec::from_iter(words.filter(|it| !it.is_empty())).join("-");
    stem.truncate(stem.floor_char_boundary(STEM_BYTES_MAX));
    if number == 1 { format!("{stem}.yaml") } else { format!("{stem}-{number}.yaml") }
}

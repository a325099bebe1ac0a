//! Writes the file of a finding, for every command and for Rust tests.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_record::{RunRecord, Selection};
use squall_scenario::file::SavedFinding;
use squall_scenario::file::relocate::relocate;
use squall_scenario::file::write::write;
use squall_scenario::{Scenario, ScenarioPlan};
use squall_view::output::TEMPORARY_PREFIX;
use squall_yaml::YamlValue;
use tempfile::NamedTempFile;

use crate::{FindingFile, FindingId, Source, find_gaps, measure_size};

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

impl Source<'_> {
    /// Saves a scenario that reproduces a failure, with `comment` after the line that names the `command`.
    /// Returns the path and the contents of the file. The error is a message for the user.
    pub fn save(
        &self,
        scenario: Scenario,
        (command, comment): (&str, &str),
        destination: &Destination,
    ) -> Result<(PathBuf, Scenario), String> {
        let path = match destination {
            Destination::New(name) => crate::directory(self.file)?.join(file_name(name, 1)),
            Destination::NextToSource(name) => self.file.with_file_name(file_name(name, 1)),
            Destination::Replace(path) => path.clone(),
        };
        let cannot =
            |error: io::Error| format!("{}: cannot write the file: {error}", path.display());
        fs::create_dir_all(directory(&path)).map_err(cannot)?;
        let scenario = self.for_file(scenario, &path);
        let help = self.variables_help(&scenario, &path);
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
            (self.print)(&format!("note: {path} omits credentials; to run that file, {help}"));
        }
        Ok((path, scenario))
    }

    /// Saves a failed run as a new finding called `name`, unless one with its identity exists and is not accepted.
    ///
    /// If `passed_attempts` is known, they and this run are its failure rate.
    pub fn save_run(
        &self,
        (plan, record): (&ScenarioPlan, &RunRecord),
        passed_attempts: Option<u32>,
        (name, command): (String, &str),
    ) -> Result<SavedRun, String> {
        let id = FindingId::of_run(plan, &record.summary).ok_or("no check has failed")?;
        let mut scenario = executed_part(plan, record);

        let findings = self.lock();
        let same = findings.open.iter().filter(|file| file.is(&id, self.plan));
        if let Some(file) = same.min_by_key(|file| file.id.faults != id.faults) {
            scenario.finding.clone_from(&file.scenario.finding);
            let scenario = self.for_file(scenario, &file.path);
            let has_same_run = write(&scenario, "") == write(&file.scenario, "")
                && self.variables_help(&scenario, &file.path).is_none();
            return Ok(SavedRun { path: file.path.clone(), is_new: false, has_same_run });
        }

        let comment = format!("Failed check: {}", id.signature);
        let size = measure_size(record, &id.signature.check);
        scenario.finding = Some(SavedFinding {
            failed: passed_attempts.map(|_| 1),
            passed: passed_attempts,
            gaps: find_gaps(plan, &id.signature, record).into_iter().collect(),
            ..self.describe(&scenario, id.signature, size)
        });
        let (path, saved) = self.save(scenario, (command, &comment), &Destination::New(name))?;
        let has_same_run = self.variables_help(&saved, &path).is_none();
        Ok(SavedRun { path, is_new: true, has_same_run })
    }

    /// Sets the `finding` key of a file, and `system` if a migration has changed it. The rest of the text remains.
    /// The error is a message for the user.
    pub fn update(&self, file: &mut FindingFile, saved: SavedFinding) -> Result<(), String> {
        let scenario = Scenario { finding: Some(saved.clone()), ..file.scenario.clone() };
        let expected = write(&scenario, "");
        let is_expected = |text: &String| {
            let read =
                Scenario::read_as(scenario.file.clone(), text, None, &self.programs.invariants);
            read.is_ok_and(|it| write(&it, "") == expected)
        };
        let result = fs::read_to_string(&file.path).and_then(|text| {
            let edited = replace_key(&text, &expected, "finding");
            // The new format number ends the migration of this key.
            let migrated = edited.as_ref().and_then(|text| replace_key(text, &expected, "system"));
            let edited = edited.into_iter().chain(migrated).find(is_expected);
            let why =
                "`finding` or `system` has comments or blank lines, or the file has another layout";
            replace(&file.path, &edited.ok_or(io::Error::other(why))?)
        });
        result.map_err(|why| {
            let key = self.plan.secrets.masked(&serde_json::to_string(&saved).unwrap_or_default());
            let path = file.path.display();
            format!(
                "{path}: cannot update the file: {why}\n  help: set `finding: {key}` in it. If it is from an earlier \
                 release, also apply the changelog's upgrade steps to it"
            )
        })?;
        (file.scenario, file.saved) = (scenario, saved);
        Ok(())
    }

    /// Returns a scenario as the file at `path` has it: with commits in place of Git revisions, which can move, and
    /// with variables in place of credentials.
    fn for_file(&self, mut scenario: Scenario, path: &Path) -> Scenario {
        let from = scenario.file.clone();
        self.plan.pin_versions(&mut scenario);
        relocate(&mut scenario, Path::new(&*from), path);
        self.plan.conceal_commands(&mut scenario);
        scenario
    }

    /// Returns how to supply the credentials that the file of a concealed scenario omits, if it needs any.
    fn variables_help(&self, scenario: &Scenario, path: &Path) -> Option<String> {
        let Selection { setup, test, .. } = self.selection;
        let has_options = self.has_default_phases() || !setup.is_empty() || test.is_some();
        // A finding that is near its source reads the passwords of its commands from that file.
        let is_near = directory(path) == directory(self.file)
            || crate::directory(self.file)
                .is_ok_and(|it| Path::new(".").join(it) == directory(path));
        let reads_source = scenario.finding.is_some() && is_near && !has_options;
        self.plan.missing_variables_help(scenario).filter(|_| !reads_source)
    }
}

/// Returns the scenario of a run, with its seed and without the experiments that it did not reach.
fn executed_part(plan: &ScenarioPlan, RunRecord { summary, .. }: &RunRecord) -> Scenario {
    let mut scenario = Scenario { seed: Some(summary.seed), ..Scenario::clone(&plan.scenario) };
    // The experiments that did not run affect the trace only through this setting.
    let may_lose_power = scenario.may_lose_power();
    if !summary.experiments.is_empty() {
        scenario.select_experiments(&summary.experiment_names());
    } else if let Some(first) = scenario.experiments().get(..1) {
        // It failed during startup.
        scenario.select_experiments(first);
        scenario.remove_faults();
    }
    scenario.system.tracks_writes |= may_lose_power && !scenario.may_lose_power();
    scenario
}

/// Returns `text` with a top-level key of `other`, unless that would discard a comment.
fn replace_key(text: &str, other: &str, key: &str) -> Option<String> {
    let [(old, old_lines), (new, new_lines)] =
        [split_at_key(text, key)?, split_at_key(other, key)?];
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let key = new[new_lines].concat().replace('\n', newline);
    let comments = |text: &str| text.matches('#').count();
    (comments(&old[old_lines.clone()].concat()) <= comments(&key))
        .then(|| old[..old_lines.start].concat() + &key + &old[old_lines.end..].concat())
}

/// Returns the lines of a scenario, and the indices of those of a top-level key.
fn split_at_key<'a>(text: &'a str, name: &str) -> Option<(Vec<&'a str>, Range<usize>)> {
    let YamlValue::Map(entries) = squall_yaml::parse("", text).ok()?.value else { return None };
    let (key, _) = entries.iter().find(|(key, _)| key.text == name)?;
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    let start = (key.line as usize).checked_sub(1)?;
    let indented = lines.get(start + 1..)?.iter().take_while(|line| line.starts_with(' ')).count();
    Some((lines, start..start + 1 + indented))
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

//! The scenario in which findings are found, and the files in its directory of findings.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_container::ProjectBoundary;
use squall_host::Diagnostics;
use squall_record::Selection;
use squall_scenario::file::is_scenario;
use squall_scenario::{ProgramRegistry, Scenario, ScenarioPlan};
use squall_view::output::FINDINGS;

use crate::FindingFile;

/// Another command holds the lock only while it reads the findings and writes one.
const LOCK_ATTEMPTS: u32 = 1_000;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// An opened scenario, with the file and the options that select it.
pub struct Source<'a> {
    pub file: &'a Path,
    /// Its credentials must be masked.
    pub selection: &'a Selection,
    /// The user's scenario. That of `plan` may have been generated from it.
    pub written: &'a Scenario,
    pub plan: &'a ScenarioPlan,
    pub programs: &'a ProgramRegistry,
    /// Prints a note or a warning.
    pub print: Box<dyn Fn(&str) + 'a>,
}

/// The findings of a source, to which no other command adds one while this value exists.
pub struct LockedFindings {
    /// Those that are not accepted.
    pub open: Vec<FindingFile>,
    lock: Option<File>,
}

/// Returns the findings directory of a scenario file, unless a symlink moves it out of the project.
pub fn directory(file: &Path) -> Result<PathBuf, String> {
    let directory = file.trim_prefix(".").with_file_name(FINDINGS);
    ProjectBoundary::check_output(&directory).map(|()| directory)
}

impl Source<'_> {
    /// Reads the findings of the selected system, sorted by name.
    ///
    /// # Errors
    ///
    /// Fails if a file has an unsupported format. Its failure would be saved again.
    pub fn read(&self) -> Result<Vec<FindingFile>, Diagnostics> {
        // Another program, with other invariants, may have written a file. Ignoring it accepts no failure.
        self.read_files(&|why| (self.print)(&format!("warning: ignored a finding: {why}")))
    }

    /// Reads the findings again, because a concurrent command may have saved one. Call it before saving one.
    pub fn lock(&self) -> LockedFindings {
        // Saving reports a directory that cannot be written. Without a lock, it can only save a duplicate.
        let directory = directory(self.file).ok().filter(|it| fs::create_dir_all(it).is_ok());
        let lock = directory.and_then(|it| File::open(it).ok()).filter(acquire);
        let mut open = self.read_files(&|_| ()).unwrap_or_default();
        open.retain(|it| it.saved.accepted.is_none());
        LockedFindings { open, lock }
    }

    /// Returns true if Squall has chosen the phases, which may therefore differ in each release.
    pub(crate) fn has_default_phases(&self) -> bool {
        self.written.is_starter || self.written.default_experiments.is_some()
    }

    /// Returns the value of `finding.options`.
    pub(crate) fn system_options(&self) -> Vec<String> {
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_default();
        let source = absolute(self.file);
        let directory = source.parent().unwrap_or(&source);

        let files = self.selection.files.iter().map(|it| absolute(Path::new(it)));
        let others = files.filter(|it| *it != source);
        let files = others.map(|it| format!("--file {}", it.trim_prefix(directory).display()));
        let profiles = BTreeSet::from_iter(&self.selection.profiles);
        files.chain(profiles.iter().map(|name| format!("--profile {name}"))).collect()
    }

    fn read_files(&self, warn: &dyn Fn(&dyn Display)) -> Result<Vec<FindingFile>, Diagnostics> {
        let file = self.file;
        let Ok(directory) = directory(file).map_err(|why| warn(&why)) else {
            return Ok(Vec::new());
        };
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let mut paths = BTreeSet::from_iter(entries.map(|entry| entry.path()));
        paths.retain(|path| path.extension().is_some_and(|it| it == "yaml" || it == "yml"));

        let mut all = Vec::new();
        for path in paths {
            if !path.symlink_metadata().is_ok_and(|it| it.is_file()) {
                warn(&format!("{}: not a regular file", path.display()));
                continue;
            }
            // Opening an unreadable file reports it.
            let text = fs::read_to_string(&path).ok();
            if text.as_ref().is_some_and(|text| !is_scenario(text)) {
                continue;
            }
            let scenario = match self.programs.open_scenario(&path, None) {
                Ok(scenario) => scenario,
                Err(errors) if text.as_deref().is_some_and(has_unsupported_format) => {
                    return Err(errors);
                }
                Err(errors) => {
                    warn(&errors);
                    continue;
                }
            };
            let source = scenario.finding.as_ref().map(|it| file.with_file_name(&it.source));
            if source.as_deref() == Some(file) {
                all.extend(FindingFile::new(path, scenario, self.plan));
            } else if source.is_none_or(|source| !source.exists()) {
                warn(&format!(
                    "{}: `finding.source` does not name an existing file",
                    path.display()
                ));
            }
        }

        let options = self.system_options();
        all.retain(|it| it.saved.variant == self.selection.variant && it.saved.options == options);
        Ok(all)
    }
}

fn has_unsupported_format(text: &str) -> bool {
    squall_yaml::parse("", text)
        .is_ok_and(|mut root| squall_stored::migrate_finding(&mut root, text).is_err())
}

#[expect(clippy::disallowed_methods, reason = "findings are not saved in a simulation")]
fn acquire(directory: &File) -> bool {
    for _ in 0..LOCK_ATTEMPTS {
        match directory.try_lock() {
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
            result => return result.is_ok(),
        }
    }
    false
}

impl Drop for LockedFindings {
    fn drop(&mut self) {
        // Closing does not release the lock if another thread has forked.
        drop(self.lock.as_ref().map(File::unlock));
    }
}

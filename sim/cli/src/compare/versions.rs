//! Plans a scenario with each of two versions of a file or directory.
//!
//! Both versions are substituted for the same path when the system's files are read. Nothing on
//! disk is modified.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use squall_container::{ContainerImplementation, FileSource};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_testbed::{OpenError, Project, Request, Testbed};

/// Maximum number of paths listed in an error message.
const LISTED_MAX: usize = 12;

/// The scenario, planned with one of the two configuration versions being compared.
pub(super) struct ScenarioVersion {
    /// The version's path, as given by the caller.
    pub(super) name: String,
    pub(super) replaced_path: String,
    pub(super) testbed: Testbed,
    source: FileSource,
}

/// Opens a request with each of two versions of a file or directory that it reads. If the scenario is generated,
/// both get the one for `old`.
///
/// # Errors
///
/// Fails if the scenario reads neither version or both, or if they are identical or invalid. Errors
/// refer to the path of the invalid version.
pub(super) fn open(
    request: Request,
    [old, new]: [&Path; 2],
) -> Result<[ScenarioVersion; 2], OpenError> {
    check(old, new)?;
    let request = Request { findings: None, ..request };

    // The current files may be invalid; planning only needs to reveal which files are read.
    let current = FileSource::default();
    let read = Project::read(Request { files: Some(current.clone()), ..request.clone() });
    let replaced_path = match replaced_path(current.files_read().keys(), old, new) {
        Ok(replaced_path) => replaced_path,
        Err(unknown) => return Err(read.err().unwrap_or_else(|| unknown.into()).into()),
    };

    let version = |request: Request, path: &Path| {
        let source = FileSource::with_substitute(&replaced_path, path)
            .map_err(|error| Diagnostics::from(at(&replaced_path, error.to_string())))?;
        let project = Project::read(Request { files: Some(source.clone()), ..request });
        let project = project.map_err(|Diagnostics(mut problems)| {
            let origins = problems.iter_mut().filter_map(|one| one.origin.as_mut());
            origins.for_each(|origin| *origin = source_origin(&source, origin));
            Diagnostics(problems)
        })?;
        if path == new && project.needs_discovery() {
            let error = at(path, "this version has a port for HTTP, but the other has none");
            return Err(Diagnostics::from(error.help("write a scenario file")).into());
        }
        Ok::<_, OpenError>(ScenarioVersion {
            name: path.display().to_string(),
            replaced_path: replaced_path.display().to_string(),
            testbed: Testbed::open(project)?,
            source,
        })
    };

    let first = version(request, old)?;
    let second = version(first.testbed.request(), new)?;
    let versions = [first, second];
    if versions[0].source.files_read() == versions[1].source.files_read() {
        let message = format!(
            "this configuration is identical to `{old}` in all files that the system reads",
            old = old.display()
        );
        let help = "there is nothing to compare: name two versions that differ";
        return Err(Diagnostics::from(at(new, message).help(help)).into());
    }
    Ok(versions)
}

/// Checks that both paths exist and that both are files or both are directories.
fn check(old: &Path, new: &Path) -> Result<(), Diagnostics> {
    let missing = [old, new].into_iter().filter(|path| !path.exists());
    let missing = missing.map(|path| at(path, "no such file or directory"));
    Diagnostics::check(missing.collect())?;
    let [old_kind, new_kind] =
        [old, new].map(|path| if path.is_dir() { "directory" } else { "file" });
    if old_kind == new_kind {
        Ok(())
    } else {
        Err(at(new, format!("a {new_kind}, but {} is a {old_kind}", old.display())).into())
    }
}

/// Returns the path at which the system reads the compared configuration: `old` or `new` if the
/// system reads one of them, and otherwise a path with the same file name.
fn replaced_path<'a>(
    read: impl Iterator<Item = &'a String> + Clone,
    old: &Path,
    new: &Path,
) -> Result<PathBuf, Diagnostic> {
    let is_read = |path: &&Path| {
        let real = path.canonicalize().ok();
        let mut files = read.clone().filter_map(|file| Path::new(file).canonicalize().ok());
        files.any(|file| real.as_ref().is_some_and(|real| file.starts_with(real)))
    };
    let named: Vec<&Path> = [old, new].into_iter().filter(is_read).collect();
    match named[..] {
        [replaced_path] => return Ok(replaced_path.to_owned()),
        [_, _] => {
            let message = format!(
                "the system under test uses both this configuration file and {other_version}, \
                 so they cannot be compared as alternatives",
                other_version = old.display()
            );
            let help = "one version replaces the other, so copy one of them to a path that the system does not use";
            return Err(at(new, message).help(help));
        }
        _ => {}
    }

    let names = [old.file_name(), new.file_name()];
    let paths = read.clone().flat_map(|file| Path::new(file).ancestors());
    let same_name: BTreeSet<&Path> = paths
        .filter(|path| path.file_name().is_some() && names.contains(&path.file_name()))
        .filter(|path| path.is_dir() == old.is_dir())
        .collect();
    let same_name: Vec<&Path> = same_name.into_iter().collect();
    let list = |paths: &[&Path]| {
        let shown = paths.iter().take(LISTED_MAX);
        let shown: Vec<String> = shown.map(|path| path.display().to_string()).collect();
        let more = paths.len().saturating_sub(LISTED_MAX);
        match more {
            0 => shown.join(", "),
            more => format!("{} and {more} more", shown.join(", ")),
        }
    };

    match same_name[..] {
        [replaced_path] => Ok(replaced_path.to_owned()),
        [] => {
            let files: Vec<&Path> = read.map(Path::new).collect();
            let message = format!(
                "the system under test uses neither this configuration file nor {other_version}",
                other_version = old.display()
            );
            Err(at(new, message).help(format!("it uses {}", list(&files))))
        }
        _ => {
            let message = "the system uses several paths with this name";
            let help = format!("pass one of these as OLD or NEW: {}", list(&same_name));
            Err(at(new, message).help(help))
        }
    }
}

impl ScenarioVersion {
    /// Returns the services that run programs from the local machine. Their working directory
    /// contains the unmodified files on disk, so they see the compared version only where it is
    /// mounted or copied.
    pub(super) fn real_programs(&self) -> Vec<&str> {
        let units = self.testbed.base().outline.units.iter();
        let is_real = |program: &String| ContainerImplementation::from_name(program).is_real();
        let real = units.filter(|unit| unit.programs.iter().any(is_real));
        real.map(|unit| unit.name.as_str()).collect()
    }

    /// Returns the ignored settings that only this version has: `gzip (new.conf:3)`.
    pub(super) fn ignored_settings(&self, other: &Self) -> Vec<String> {
        let files = self.source.files_read();
        let others = other.source.files_read();
        let entries = self.testbed.base().outline.without_effect.iter();
        let entries = entries.filter(|(_, origin)| {
            let file: &str = &origin.file;
            let number = (origin.line as usize).checked_sub(1);
            let line = files.get(file).and_then(|text| text.lines().nth(number?));
            let is_shared =
                |line| others.get(file).is_some_and(|text| text.lines().any(|l| l == line));
            line.is_some_and(|line| !is_shared(line))
        });
        let shown = entries
            .map(|(what, origin)| format!("{what} ({})", source_origin(&self.source, origin)));
        shown.collect()
    }
}

/// Maps a location in the replaced path to the version that was actually read.
fn source_origin(source: &FileSource, origin: &Origin) -> Origin {
    let file = source.find(&origin.file).display().to_string();
    Origin::new(file, origin.line)
}

fn at(path: &Path, message: impl Into<String>) -> Diagnostic {
    Diagnostic::at(Origin::new(path.display().to_string(), 0), message)
}

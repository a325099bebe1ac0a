//! Finds scenario files in directories.

mod search;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use squall_compose::DEFAULT_FILE_NAMES;
use squall_host::Diagnostics;
use squall_host::diagnostic::nearest;
use squall_record::shell_quote;
use squall_scenario::file;

use crate::exit::print_stderr;
use search::Search;

/// Maximum directory depth searched for a suggestion.
const SUGGESTION_DEPTH_MAX: usize = 2;

/// Maximum number of files that a suggestion names.
const SUGGESTIONS_MAX: usize = 5;

/// Returns the paths and contents of the scenario files under a directory, sorted by name. Fails if an
/// unreadable file may be one.
pub(crate) fn find_in(directory: &Path) -> Result<Vec<(PathBuf, String)>, Diagnostics> {
    Search::new(directory, usize::MAX).scenarios()
}

/// Reads a scenario's name and variants. Errors are reported when the scenario is opened.
pub(crate) fn title(path: &Path) -> Option<file::Title> {
    // Reading from a pipe would consume its data.
    let text = path.is_file().then(|| squall_container::limits::read_named_file(path))?.ok()?;
    file::title(&path.display().to_string().into(), &text).ok()
}

/// The file that a FILE argument selects.
#[derive(Clone, Debug)]
pub(crate) struct ResolvedFile {
    pub(crate) path: PathBuf,
    /// A note that names the file, if the argument was a directory.
    pub(crate) note: Option<String>,
}

/// Like [`resolve`], but prints the note.
pub(crate) fn file(argument: &str) -> Result<PathBuf, String> {
    let ResolvedFile { path, note } = resolve(argument)?;
    note.into_iter().for_each(print_stderr);
    Ok(path)
}

/// Resolves a FILE argument. A directory resolves to its only scenario, or to its [`system_file`]
/// if it has no scenario.
pub(crate) fn resolve(argument: &str) -> Result<ResolvedFile, String> {
    let argument = crate::stdin::path(argument)?;
    if !argument.exists()
        && !squall_kubernetes::represents_directory(&argument)
        && let Some(similar) = similar_file(&argument)
    {
        return Err(format!("there is no such file; did you mean `{}`?", similar.display()));
    }
    if !argument.is_dir() {
        return Ok(ResolvedFile { path: argument, note: None });
    }

    let found = Search::new(&argument, 0).scenarios().map_err(|errors| errors.to_string())?;
    let mut scenarios = Vec::from_iter(found.iter().map(|(path, _)| path));
    let compose = || compose_file(&argument);
    let system = system_file(&argument);
    if matches!(system, Ok(Some(_))) || !scenarios.iter().all(|path| is_shrunk(path)) {
        scenarios.retain(|path| !is_shrunk(path));
    }

    let found = match &scenarios[..] {
        [one] => PathBuf::clone(one),
        [] => system?.ok_or_else(|| {
            let help = suggest_files(&argument, "run").map(|help| format!("\n    help: {help}"));
            format!(
                "this directory has no scenario, Helm chart, Kubernetes manifests or Compose file with a default name{}",
                help.unwrap_or_default()
            )
        })?,
        several => {
            let names = several.iter().filter_map(|path| path.file_name());
            let names: Vec<_> = names.map(|name| name.to_string_lossy()).collect();
            return Err(format!(
                "this directory has several scenarios; name one: {scenario_files}",
                scenario_files = names.join(", ")
            ));
        }
    };

    let other = compose().filter(|other| *other != found);
    let other =
        other.map(|other| format!("; pass {} to run the default scenario", other.display()));
    let note = format!("note: using {}{}", found.display(), other.unwrap_or_default());
    Ok(ResolvedFile { path: found, note: Some(note) })
}

/// Returns the paths and contents of the YAML files that a suggestion may name.
fn nearby_files(directory: &Path) -> impl Iterator<Item = (PathBuf, String)> {
    Search::new(directory, SUGGESTION_DEPTH_MAX).files.into_iter()
}

/// Returns help that names the scenarios and Compose files under a directory, if there are any.
pub(crate) fn suggest_files(directory: &Path, subcommand: &str) -> Option<String> {
    let ranked = nearby_files(directory).filter_map(|(path, text)| {
        let is_scenario = file::is_scenario(&text);
        let has_default_name = DEFAULT_FILE_NAMES.iter().any(|name| path.ends_with(name));
        (is_scenario || text.lines().any(|line| line.starts_with("services:"))).then_some((
            !is_scenario,
            !has_default_name,
            path,
        ))
    });
    let paths = BTreeSet::from_iter(ranked).into_iter().take(SUGGESTIONS_MAX);
    let paths = Vec::from_iter(paths.map(|(_, _, path)| path.display().to_string()));
    let example = shell_quote(paths.first()?);
    Some(format!("found {}; name the file: `squall {subcommand} {example}`", paths.join(", ")))
}

/// Returns the path that defines the system in a directory: its Compose file, or else its
/// kustomization, chart or manifests. Fails if that is ambiguous.
pub(crate) fn system_file(directory: &Path) -> Result<Option<PathBuf>, String> {
    if let Some(compose) = compose_file(directory) {
        return Ok(Some(compose));
    }
    let mut systems = squall_kubernetes::find_systems(directory);
    if systems.len() > 1 {
        let directories = systems.iter().filter_map(|path| path.parent()?.to_str());
        let directories = Vec::from_iter(directories).join(", ");
        return Err(format!(
            "this directory has several Kubernetes systems; name one: {directories}"
        ));
    }
    Ok(systems.pop())
}

/// Returns the Compose file of a directory, if it has one.
pub(crate) fn compose_file(directory: &Path) -> Option<PathBuf> {
    DEFAULT_FILE_NAMES.iter().map(|name| directory.join(name)).find(|path| path.is_file())
}

/// Returns true if a file has a name that `shrink` or `sweep` generates. Saving a run must not
/// change what a directory selects.
pub(crate) fn is_shrunk(path: &Path) -> bool {
    path.to_string_lossy().ends_with("-shrunk.yaml")
}

/// Returns the file in the same directory whose name is most similar to the missing one, or the file
/// of the scenario with that name.
fn similar_file(missing: &Path) -> Option<PathBuf> {
    let directory =
        missing.parent().filter(|directory| *directory != Path::new("")).unwrap_or(Path::new("."));
    let name = missing.file_name()?.to_str()?;
    let has_name = |(path, text): &(PathBuf, String)| {
        file::is_scenario(text)
            && (path.file_stem() == missing.file_name()
                || file::title(&"".into(), text).is_ok_and(|title| title.name == name))
    };
    if let Some((path, _)) = nearby_files(directory).find(has_name) {
        return Some(path);
    }
    let names = std::fs::read_dir(directory).ok()?.flatten();
    let mut names: Vec<String> =
        names.map(|file| file.file_name().to_string_lossy().into()).collect();
    names.sort();
    let similar = nearest(name, &names)?.to_owned();
    Some(missing.with_file_name(similar))
}

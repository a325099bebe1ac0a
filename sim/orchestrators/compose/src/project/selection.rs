//! Selects the files of a project: those that are named, those in `COMPOSE_FILE`, or the defaults.

use std::collections::BTreeMap;
use std::path::Path;

use squall_container::BaseDirectory;
use squall_host::{Diagnostic, Origin};

use super::{ComposeOptions, DEFAULT_FILE_NAMES};

/// The variable that lists a project's files.
pub(super) const COMPOSE_FILE: &str = "COMPOSE_FILE";

const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// Returns true if `path` stands for the project in its directory, like `docker compose` without `-f`.
pub(super) fn is_default(path: &str, options: &ComposeOptions) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    options.override_files.is_empty() && DEFAULT_FILE_NAMES.contains(&name)
}

/// Returns the project's files in merge order. There is at least one.
pub(super) fn files(
    path: &str,
    variables: &BTreeMap<String, String>,
    options: &ComposeOptions,
) -> Result<Vec<String>, Diagnostic> {
    let mut files = vec![path.to_owned()];
    if !is_default(path, options) {
        files.extend(options.override_files.iter().filter(|file| *file != path).cloned());
        return Ok(files);
    }

    let directory = BaseDirectory::from_file(path);
    let value = |name: &str| variables.get(name).map(String::as_str).filter(|it| !it.is_empty());
    let Some(list) = value(COMPOSE_FILE) else {
        let mut overrides = OVERRIDES.iter().map(|name| directory.resolve(name));
        files.extend(overrides.find(|path| Path::new(path).is_file()));
        return Ok(files);
    };

    let error = |message: String| {
        Diagnostic::at(Origin::new(path, 0), format!("{COMPOSE_FILE}: {message}"))
    };
    let names = list.split(value("COMPOSE_PATH_SEPARATOR").unwrap_or(":"));
    let files = Vec::from_iter(names.map(|name| directory.resolve(name)));
    if let Some(missing) = files.iter().find(|file| !options.source.find(file).exists()) {
        return Err(error(format!("no file `{missing}`")).help("correct the list in `.env`"));
    }
    // Relative paths and `.env` belong to the directory of the first file.
    let parent =
        |file: &str| Path::new(&BaseDirectory::from_file(file).resolve(".")).canonicalize().ok();
    if parent(&files[0]) != parent(path) {
        let help = "name the files with `-f`, or list them in `system.compose`";
        return Err(
            error(format!("the first file, `{}`, is in another directory", files[0])).help(help)
        );
    }
    Ok(files)
}

//! Searches a directory for scenarios. A file that may be one is either found or named in an error.

use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

use squall_container::ProjectBoundary;
use squall_container::limits::{ascii_only, read_named_file};
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_scenario::file;
use squall_view::output::FINDINGS;
use squall_view::{has_dependencies, read_start};

/// Maximum number of bytes that are searched for the keys of a scenario, in a file that cannot be loaded.
const SEARCHED_BYTES_MAX: u64 = 256 << 20;

const HELP: &str =
    "fix, move or hide it with a leading `.`, or name the files to run instead of the directory";

/// The YAML files under a directory.
#[derive(Default)]
pub(super) struct Search {
    /// The paths and contents of the files that were read, sorted by path.
    pub(super) files: Vec<(PathBuf, String)>,
    /// An error for each unreadable entry that may be or contain a scenario.
    errors: Vec<Diagnostic>,
}

impl Search {
    /// Reads the files within `depth_max` levels of subdirectories. Skips hidden entries, saved findings,
    /// installed dependencies, and directories outside the project.
    pub(super) fn new(root: &Path, depth_max: usize) -> Self {
        let boundary = ProjectBoundary::new(root, &[]);
        let mut search = Self::default();
        let mut visited = BTreeSet::new();
        let mut pending = VecDeque::from([(root.to_owned(), 0)]);
        while let Some((directory, depth)) = pending.pop_front() {
            if directory.canonicalize().is_ok_and(|real| !visited.insert(real)) {
                continue;
            }
            for path in search.list(&directory) {
                if !path.is_dir() {
                    search.read(path, &boundary);
                } else if depth == depth_max || path.ends_with(FINDINGS) || has_dependencies(&path)
                {
                    continue;
                } else if !path.is_symlink() {
                    pending.push_front((path, depth + 1));
                } else if boundary.check(&path).is_ok() {
                    // Symlinks come last, so that a directory is found under its own name.
                    pending.push_back((path, depth + 1));
                }
            }
        }
        search.files.sort();
        search
    }

    /// Returns the scenarios, including invalid ones. Fails if one may have been missed.
    pub(super) fn scenarios(mut self) -> Result<Vec<(PathBuf, String)>, Diagnostics> {
        Diagnostics::check(self.errors)?;
        self.files.retain(|(_, text)| {
            file::is_scenario(text)
                || (has_scenario_key(text) && squall_yaml::parse("", text).is_err())
        });
        Ok(self.files)
    }

    /// Returns the sorted paths of the entries that are not hidden.
    fn list(&mut self, directory: &Path) -> BTreeSet<PathBuf> {
        let paths = fs::read_dir(directory).and_then(|entries| {
            let is_hidden =
                |entry: &fs::DirEntry| entry.file_name().as_encoded_bytes().starts_with(b".");
            let entries = entries.filter(|entry| !entry.as_ref().is_ok_and(is_hidden));
            // This fails in a directory that can be listed but not entered.
            entries.map(|entry| entry.and_then(|it| it.metadata().map(|_| it.path()))).collect()
        });
        paths.unwrap_or_else(|error| {
            self.reject(
                directory,
                format!("cannot list this directory, which may have scenarios: {error}"),
            );
            BTreeSet::new()
        })
    }

    fn read(&mut self, path: PathBuf, boundary: &ProjectBoundary) {
        let extension = path.extension().unwrap_or_default();
        if !["yaml", "yml"].iter().any(|yaml| extension.eq_ignore_ascii_case(yaml)) {
            return;
        }
        let reason = if path.is_symlink() && path.exists() && boundary.check(&path).is_err() {
            "it is a symlink that leaves the project".to_owned()
        } else {
            match read_named_file(&path) {
                Ok(text) if !text.contains('\0') => return self.files.push((path, text)),
                Ok(_) => "it has NUL bytes; convert it to UTF-8".to_owned(),
                Err(error) => error.to_string(),
            }
        };
        if !is_unrelated(&path) {
            self.reject(&path, format!("cannot read this file, which may be a scenario: {reason}"));
        }
    }

    fn reject(&mut self, path: &Path, message: String) {
        let origin = Origin::new(path.display().to_string(), 0);
        self.errors.push(Diagnostic::at(origin, message).help(HELP));
    }
}

/// Returns true if the bytes of a file show that it is not a scenario.
fn is_unrelated(path: &Path) -> bool {
    let metadata =
        fs::metadata(path).ok().filter(|it| it.is_file() && it.len() <= SEARCHED_BYTES_MAX);
    let bytes = metadata.and_then(|metadata| read_start(path, metadata.len()).ok());
    bytes.is_some_and(|bytes| !has_scenario_key(&ascii_only(&bytes)))
}

/// Returns true if a text has the top-level keys by which [`file::is_scenario`] recognizes a scenario. It
/// need not be valid YAML.
fn has_scenario_key(text: &str) -> bool {
    let has_key = |key: &str| {
        let mut rests = text.lines().filter_map(|line| line.strip_prefix(key));
        rests.any(|rest| rest.trim_start().starts_with(':'))
    };
    has_key(file::FIRST_KEY)
        || (has_key("system") && (text.contains("compose:") || text.contains("kubernetes:")))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    const SCENARIO: &str = "scenario: a\nsystem: {compose: compose.yaml}\n";

    /// Returns the names of the scenarios that a search finds, or its errors.
    fn search(prepare: impl FnOnce(&Path)) -> Result<Vec<String>, String> {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("project");
        write(&root, ".squall-root", "");
        prepare(&root);
        let found = Search::new(&root, usize::MAX).scenarios().map_err(|it| it.to_string())?;
        Ok(found.iter().map(|(path, _)| path.trim_prefix(&root).display().to_string()).collect())
    }

    fn write(root: &Path, path: &str, contents: impl AsRef<[u8]>) {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), contents).unwrap();
    }

    /// Returns `text` in forms that cannot be loaded.
    fn unreadable(text: &str) -> [Vec<u8>; 4] {
        [
            [text.as_bytes(), b"# Ren\xe9\n"].concat(),
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
            text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            format!("#{}\n{text}", " ".repeat(squall_view::FILE_MAX_BYTES as usize)).into(),
        ]
    }

    #[test]
    fn unreadable_file_is_an_error_unless_it_is_unrelated() {
        for contents in unreadable(SCENARIO) {
            let error = search(|root| write(root, "tests/a.yaml", contents)).unwrap_err();
            assert!(error.contains("tests/a.yaml") && error.contains(HELP), "{error}");
        }
        for contents in unreadable("openapi: 3.1.0\n") {
            assert_eq!(search(|root| write(root, "a.yaml", contents)), Ok(Vec::new()));
        }
    }

    #[test]
    fn scenario_is_found_in_any_style() {
        for text in [
            r#"{"scenario": "a", "system": {"compose": "c.yaml"}}"#,
            "  scenario: a\n  system: {compose: c.yaml}",
            "description: b\nscenario: a\nsystem: {compsoe: c.yaml}",
        ] {
            assert_eq!(search(|root| write(root, "a.yaml", text)).unwrap().len(), 1, "{text}");
        }
    }

    #[test]
    fn dangling_link_or_link_to_an_outside_scenario_is_an_error() {
        for target in ["missing.yaml", "a.yaml", "../outside.yaml"] {
            let result = search(|root| {
                write(root, "../outside.yaml", SCENARIO);
                symlink(target, root.join("a.yaml")).unwrap();
            });
            assert!(result.unwrap_err().contains("project/a.yaml"), "{target}");
        }
    }

    #[test]
    fn large_deep_linked_and_invalid_scenarios_are_found() {
        let deep = format!("{}a.yaml", "d/".repeat(20));
        let found = search(|root| {
            write(root, "bom.YML", "\u{feff}scenario: a");
            write(root, &deep, SCENARIO);
            write(root, "invalid.yaml", format!("description: [\n{SCENARIO}"));
            write(root, "large.yaml", format!("{SCENARIO}#{}", " ".repeat(2 << 20)));
            write(root, ".shared/a.yaml", SCENARIO);
            symlink(".shared", root.join("linked")).unwrap();
            symlink(".", root.join("loop")).unwrap();
            write(root, "template.yaml", "{{ if .Values.enabled }}: [");
        });
        assert_eq!(
            found.unwrap(),
            ["bom.YML", &deep, "invalid.yaml", "large.yaml", "linked/a.yaml"]
        );
    }
}

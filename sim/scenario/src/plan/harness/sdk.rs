//! Detects the Antithesis SDKs and the Python assertion catalog in a container.

use std::io::Read;
use std::path::{Path, PathBuf};

use super::InspectedContainer;
use super::container_files::FileKind;

/// The directory with the sources from which the assertion catalog is generated.
const CATALOG: &str = "/opt/antithesis/catalog";

/// Maximum number of files that are examined in [`CATALOG`].
const CATALOG_FILES_MAX: usize = 10_000;

/// Every SDK that is compiled into a program contains the name of the library that it loads.
const LIBRARY_NAME: &str = "libvoidstar";

/// Docker's default `PATH`.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

impl InspectedContainer {
    pub(super) fn uses_sdk(&self) -> bool {
        let exists = |path: &Path| self.files.kind(path).is_some();
        ["/opt/antithesis", "/usr/lib/libvoidstar.so"].iter().any(|path| exists(Path::new(path)))
            || self.python_paths().any(|path| exists(&path.join("antithesis/assertions.py")))
            // The program may follow a wrapper, as in `tini -- server`.
            || self.args.iter().any(|program| self.loads_library(program))
    }

    /// Returns a command that prints the assertions in the catalog's Python files, if it has any.
    pub(super) fn catalog_command(&self) -> Option<Vec<String>> {
        let catalog = self.files.resolve(Path::new(CATALOG))?;
        // The scanner follows no symlinks, but the catalog often consists of them.
        let names = self.files.list(&catalog).ok()?;
        let targets = names.iter().filter_map(|name| self.files.resolve(&catalog.join(name)));
        let mut sources: Vec<PathBuf> =
            targets.filter(|path| !path.starts_with(&catalog)).collect();
        sources.insert(0, catalog);
        sources.retain(|source| self.has_python_files(source));
        let python = ["python3", "python"].into_iter().find(|name| self.which(name).is_some())?;
        let command = [python, "-m", "antithesis.catalog"].map(str::to_owned).into_iter();
        let paths = sources.iter().map(|path| path.display().to_string());
        (!sources.is_empty()).then(|| command.chain(paths).collect())
    }

    fn has_python_files(&self, source: &Path) -> bool {
        let mut pending = vec![source.to_owned()];
        for _ in 0..CATALOG_FILES_MAX {
            let Some(path) = pending.pop() else { break };
            if path.extension().is_some_and(|extension| extension == "py") {
                return true;
            }
            let names = self.files.list(&path).unwrap_or_default();
            let paths = names.iter().map(|name| path.join(name));
            pending.extend(paths.filter(|path| self.files.resolve(path).as_ref() == Some(path)));
        }
        false
    }

    fn loads_library(&self, program: &str) -> bool {
        const CHUNK_BYTES: u64 = 1 << 20;
        let file = self.which(program).and_then(|path| self.files.open(&path));
        let (Some(file), Ok(name)) = (file, regex::bytes::Regex::new(LIBRARY_NAME)) else {
            return false;
        };
        let mut buffer = Vec::new();
        while let Ok(1..) = (&file).take(CHUNK_BYTES).read_to_end(&mut buffer) {
            if name.is_match(&buffer) {
                return true;
            }
            // The name may span two chunks.
            buffer.drain(..buffer.len().saturating_sub(LIBRARY_NAME.len()));
        }
        false
    }

    /// Finds an executable as `execvp` does.
    fn which(&self, program: &str) -> Option<PathBuf> {
        let directories =
            if program.contains('/') { vec![Path::new(&self.workdir)] } else { self.search_path() };
        let mut paths = directories.into_iter().map(|directory| directory.join(program));
        paths.find(|path| self.files.kind(path) == Some(FileKind::Executable))
    }

    fn search_path(&self) -> Vec<&Path> {
        let path = self.env.get("PATH").map_or(DEFAULT_PATH, String::as_str);
        path.split(':').map(Path::new).collect()
    }

    /// Returns `PYTHONPATH`, and the package directories of the Python installations in `PATH`.
    fn python_paths(&self) -> impl Iterator<Item = PathBuf> {
        let prefixes = self.search_path().into_iter().filter_map(Path::parent);
        let installed = prefixes.map(|prefix| prefix.join("lib")).flat_map(|lib| {
            let names = self.files.list(&lib).unwrap_or_default().into_iter();
            let versions = names.filter(|name| name.starts_with("python3"));
            versions.flat_map(move |version| {
                ["site-packages", "dist-packages"].map(|name| lib.join(&version).join(name))
            })
        });
        let listed = self.env.get("PYTHONPATH").into_iter().flat_map(|paths| paths.split(':'));
        installed.chain(listed.map(PathBuf::from))
    }
}

//! Reads the files that a manifest refers to during planning, and formats their paths for display.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_host::{Mutex, launch};
use squall_view::{FILE_MAX_BYTES, ProjectView};

use crate::ProjectBoundary;

/// The source of a system's files: the local disk, optionally with one file or directory
/// substituted. A [confined](Self::confined) source reads nothing outside its project.
#[derive(Clone, Debug, Default)]
pub struct FileSource {
    /// The path substitution, if any, as (original file or directory, path to read instead).
    substitute: Option<(PathBuf, PathBuf)>,
    boundary: Option<Arc<ProjectBoundary>>,
    /// The variables of the process environment that the project may use.
    variables: Arc<BTreeMap<String, String>>,
    is_for_real_platform: bool,
    view: ProjectView,
    /// The texts read so far. Clones share this map and `generated`.
    read: Arc<Mutex<BTreeMap<String, String>>>,
    generated: Arc<Mutex<BTreeMap<String, String>>>,
}

impl FileSource {
    /// Returns a source that reads `replacement` instead of the file or directory `original`. No
    /// files are modified.
    ///
    /// # Errors
    ///
    /// Fails if `original` does not exist.
    pub fn with_substitute(original: &Path, replacement: &Path) -> io::Result<Self> {
        let substitute = Some((original.canonicalize()?, replacement.to_owned()));
        Ok(Self { substitute, ..Self::default() })
    }

    /// Reads through `view` instead of a view of its own.
    #[must_use]
    pub fn with_view(self, view: ProjectView) -> Self {
        Self { view, ..self }
    }

    pub fn view(&self) -> &ProjectView {
        &self.view
    }

    /// Restricts this source to `boundary`, and to the substitute if there is one.
    #[must_use]
    pub fn confined(mut self, boundary: ProjectBoundary) -> Self {
        let substitutes = self.substitute.iter();
        let boundary =
            substitutes.fold(boundary, |boundary, (_, replacement)| boundary.allow(replacement));
        self.boundary = Some(Arc::new(boundary));
        self
    }

    /// Lets the project use these variables of the process environment.
    #[must_use]
    pub fn with_variables(self, variables: BTreeMap<String, String>) -> Self {
        Self { variables: Arc::new(variables), ..self }
    }

    /// Returns the variables from [`Self::with_variables`].
    pub fn variables(&self) -> &BTreeMap<String, String> {
        &self.variables
    }

    /// Extends the boundary, if there is one, to these directories.
    #[must_use]
    pub fn allowing(mut self, directories: &[PathBuf]) -> Self {
        let extend = |boundary| {
            directories.iter().fold(boundary, |it: ProjectBoundary, path| it.allow(path))
        };
        self.boundary = self.boundary.map(Arc::unwrap_or_clone).map(extend).map(Arc::new);
        self
    }

    /// Marks the files as inputs of Docker or Kubernetes, which use paths that the simulation
    /// ignores.
    #[must_use]
    pub fn for_real_platform(mut self) -> Self {
        self.is_for_real_platform = true;
        self
    }

    pub fn is_for_real_platform(&self) -> bool {
        self.is_for_real_platform
    }

    pub fn is_confined(&self) -> bool {
        self.boundary.is_some()
    }

    pub fn boundary(&self) -> Option<&ProjectBoundary> {
        self.boundary.as_deref()
    }

    /// Checks that the project may use `path`. See [`ProjectBoundary::check`].
    pub fn check(&self, path: &Path) -> Result<(), String> {
        self.boundary.as_ref().map_or(Ok(()), |boundary| boundary.check(path))
    }

    /// Checks a file that the user named, which can leave the project only as a symlink. Links such
    /// as `/dev/stdin` are allowed.
    pub fn check_named(&self, path: &Path) -> Result<(), String> {
        let is_system = path.starts_with("/dev") || path.starts_with("/proc");
        if path.is_symlink() && !is_system { self.check(path) } else { Ok(()) }
    }

    /// Like [`Self::find`], but fails if the result is outside the project.
    fn find_inside(&self, path: &str) -> Result<PathBuf, String> {
        let found = self.find(path);
        self.check(&found).map(|()| found)
    }

    /// Returns the text of every file read so far, keyed by its path before substitution.
    pub fn files_read(&self) -> BTreeMap<String, String> {
        self.read.lock().clone()
    }

    /// Records a text that a program generated from the files, such as a rendered chart.
    pub fn add_generated(&self, name: &str, text: &str) {
        self.generated.lock().insert(name.to_owned(), text.to_owned());
    }

    /// Returns the texts from [`Self::add_generated`] by name.
    pub fn generated(&self) -> BTreeMap<String, String> {
        self.generated.lock().clone()
    }

    /// Returns the path that is actually read for `path`, after substitution.
    pub fn find(&self, path: &str) -> PathBuf {
        let path = PathBuf::from(path);
        let Some((original, replacement)) = &self.substitute else {
            return path;
        };
        // The path may exist only in the substitute, so canonicalize its nearest existing ancestor.
        let real = path.ancestors().find_map(|ancestor| {
            let rest = path.strip_prefix(ancestor).ok()?;
            // The last ancestor of a relative path is empty, which means the current directory.
            Some(Path::new(".").join(ancestor).canonicalize().ok()?.join(rest))
        });
        match real.as_deref().map(|real| real.strip_prefix(original)) {
            // Joining an empty path would add a trailing slash, which fails for a file.
            Some(Ok(rest)) if rest.as_os_str().is_empty() => replacement.clone(),
            Some(Ok(rest)) => replacement.join(rest),
            _ => path,
        }
    }

    pub fn exists(&self, path: &str) -> bool {
        self.find_inside(path).is_ok_and(|path| path.exists())
    }

    pub fn is_dir(&self, path: &str) -> bool {
        self.find_inside(path).is_ok_and(|path| path.is_dir())
    }

    /// Reads a file as text. The error message does not include the path.
    pub fn read_text(&self, path: &str) -> Result<String, String> {
        let text = launch::text(self.read_bytes(path)?).map_err(|error| error.to_string())?;
        self.read.lock().insert(path.to_owned(), text.clone());
        Ok(text)
    }

    /// Reads a file without making it an input of the plan.
    pub fn read_bytes(&self, path: &str) -> Result<Vec<u8>, String> {
        let bytes = self.view().read(&self.find_inside(path)?).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => "no such file".to_owned(),
            io::ErrorKind::IsADirectory => "is a directory, not a file".to_owned(),
            io::ErrorKind::InvalidInput => error.to_string(),
            io::ErrorKind::FileTooLarge => format!(
                "the file is larger than {FILE_MAX_BYTES} bytes, which is the limit for files that Squall reads"
            ),
            _ => format!("cannot read: {error}"),
        })?;
        Ok(bytes.to_vec())
    }

    /// Returns true if only the file's owner can read it, and the owner is root or a regular user.
    pub fn is_private(&self, path: &str) -> bool {
        let metadata = std::fs::metadata(self.find(path));
        metadata.is_ok_and(|metadata| {
            metadata.mode() & 0o044 == 0 && (metadata.uid() == 0 || metadata.uid() >= 1000)
        })
    }

    /// Returns the sorted entry names of a directory, without Squall's output.
    pub fn list(&self, path: &str) -> Vec<String> {
        let names = self.find_inside(path).ok().and_then(|path| self.view().list(&path).ok());
        names
            .unwrap_or_default()
            .iter()
            .filter_map(|name| Some(name.to_str()?.to_owned()))
            .collect()
    }
}

/// The base directory for relative paths, as the user wrote it. Empty for the current directory.
#[derive(Clone, Debug)]
pub struct BaseDirectory(String);

impl BaseDirectory {
    pub fn from_file(path: &str) -> Self {
        let directory = match path.rsplit_once('/') {
            Some(("", _)) => "/",
            Some((directory, _)) => directory,
            None => "",
        };
        Self(directory.to_owned())
    }

    pub fn inner(&self, path: &str) -> Self {
        Self(self.resolve(path))
    }

    pub fn name(&self) -> String {
        let path = match self.0.as_str() {
            "" => ".",
            path => path,
        };
        // The names of `.` and `..` require canonicalization.
        let absolute = std::fs::canonicalize(path).unwrap_or_else(|_| path.into());
        let name = absolute.file_name().and_then(|name| name.to_str());
        name.unwrap_or_default().to_owned()
    }

    /// Joins `path` to this directory and normalizes it, for display and for opening.
    pub fn resolve(&self, path: &str) -> String {
        if path.starts_with('/') {
            return path.to_owned();
        }
        let mut parts: Vec<&str> = Vec::new();
        let absolute = self.0.starts_with('/');
        for part in self.0.split('/').chain(path.split('/')) {
            match part {
                "" | "." => {}
                ".." if parts.last().is_some_and(|last| *last != "..") => {
                    parts.pop();
                }
                part => parts.push(part),
            }
        }
        let joined = parts.join("/");
        match (absolute, joined.as_str()) {
            (true, _) => format!("/{joined}"),
            (false, "") => ".".to_owned(),
            (false, _) => joined,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substituted_file_or_directory_is_read_instead_of_the_original() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let path = |name: &str| format!("{}/{name}", root.display());
        for (name, text) in [
            ("now/conf.d/a.conf", "a"),
            ("now/conf.d/gone.conf", "gone"),
            ("now/main.conf", "main"),
            ("new/conf.d/a.conf", "new a"),
            ("new/conf.d/more/b.conf", "new b"),
            ("new/main.conf", "new main"),
        ] {
            let file = root.join(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        let with = |name: &str| {
            let original = format!("now/{name}");
            let replacement = format!("new/{name}");
            FileSource::with_substitute(&root.join(original), &root.join(replacement)).unwrap()
        };
        let file = with("main.conf");
        let directory = with("conf.d");
        let read = |source: &FileSource, name: &str| source.read_text(&path(name));
        // Substitution applies to any spelling of the path.
        assert_eq!(read(&file, "now/conf.d/../main.conf").unwrap(), "new main");
        assert_eq!(read(&file, "now/conf.d/a.conf").unwrap(), "a");
        assert_eq!(read(&directory, "now/main.conf").unwrap(), "main");
        assert_eq!(directory.list(&path("now/conf.d")), ["a.conf", "more"]);
        assert!(directory.is_dir(&path("now/conf.d/more")));
        assert_eq!(read(&directory, "now/conf.d/more/b.conf").unwrap(), "new b");
        assert!(read(&directory, "now/conf.d/gone.conf").is_err());
        let paths_read: Vec<String> = directory.files_read().into_keys().collect();
        let expected = ["now/conf.d/more/b.conf", "now/main.conf"].map(path);
        assert_eq!(paths_read, expected);
    }

    #[test]
    fn paths_resolve_against_the_base_directory() {
        for (file, path, shown) in [
            ("docker-compose.yml", "./nginx.conf", "nginx.conf"),
            ("a/b/docker-compose.yml", "./nginx.conf", "a/b/nginx.conf"),
            ("a/b/c.yml", "../x", "a/x"),
            ("c.yml", "../x", "../x"),
            ("../c.yml", "../x", "../../x"),
            ("/etc/c.yml", "x/", "/etc/x"),
            ("a/c.yml", "/abs", "/abs"),
            ("c.yml", ".", "."),
        ] {
            assert_eq!(BaseDirectory::from_file(file).resolve(path), shown, "{file} {path}");
        }
    }
}

//! The archive that each worker receives: this executable with its shared libraries, the project, the
//! unpacked images, and a script that starts the worker.
//!
//! The executable runs with the client's dynamic loader and libc, so it does not depend on those of the
//! worker image. The payload is sent only through `kubectl exec`, so the project's secrets are never
//! stored in an API object.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use squall_subprocess::Subprocess;
use xxhash_rust::xxh3::Xxh3;

use super::file_list::{FileList, image_archives};
use super::{ClusterOptions, ImageTable};
use crate::SweepScenario;

/// The directory of Squall's own files on a worker.
const DIRECTORY: &str = "/.squall";

/// The file of the client's [`ImageTable`] on a worker.
pub const IMAGE_TABLE: &str = "/.squall/images.json";

/// The script that starts a worker.
pub(super) const LAUNCHER: &str = "/.squall/start.sh";

/// The command that succeeds if a pod has the payload.
pub(super) const PROBE: [&str; 3] = ["sh", "-c", "[ -e /.squall/complete ]"];

/// The command that unpacks the archive from stdin, once per pod. The lock excludes the upload of a
/// client that was killed. With containerd, `kubectl exec` hangs unless stdin is read to its end.
pub(super) const UNPACK: [&str; 5] = [
    "flock",
    "/.squall.lock",
    "sh",
    "-c",
    "[ -e /.squall/complete ] || { tar -xzf - -C / --numeric-owner --warning=no-timestamp \
     --delay-directory-restore --xattrs --xattrs-include=security.capability && : >/.squall/complete; }; \
     status=$?; cat >/dev/null; exit $status",
];

const EXECUTABLE: &str = "/proc/self/exe";

pub(super) struct Payload {
    files: FileList,
    /// The executable's shared libraries. The first is the dynamic loader.
    libraries: Vec<PathBuf>,
    launcher: String,
    image_table: String,
    stamp: u64,
}

impl Payload {
    pub(super) fn new(
        options: &ClusterOptions,
        scenarios: &[SweepScenario],
        images: &ImageTable,
    ) -> io::Result<Self> {
        let mut files = FileList::default();
        files.add_path(Path::new("."))?;
        for scenario in scenarios {
            files.add_path(Path::new(&scenario.file))?;
            files.add_project(scenario.testbed.base())?;
            for finding in
                scenario.testbed.findings().iter().filter(|it| it.saved.accepted.is_some())
            {
                files.add_path(&finding.path)?;
            }
        }
        // `--allow-path` can name a symlink, which the worker must resolve in the same way.
        for path in scenarios.iter().flat_map(|it| &it.testbed.base().permissions.paths) {
            files.add_path(path)?;
        }
        let libraries = libraries()?;
        let launcher = launcher(options, scenarios, libraries.first())?;
        let image_table = images.to_json()?;
        // An image's path contains its digest, so its files need not be part of the stamp.
        let mut hasher = Xxh3::new();
        hasher.update(format!("{launcher} {:?}", images.roots()).as_bytes());
        hash_metadata(&mut hasher, &files);
        for root in images.roots() {
            files.add_tree(&root, &|_| true)?;
        }
        Ok(Self { files, libraries, launcher, image_table, stamp: hasher.digest() })
    }

    /// Returns a hash that changes when the executable, an image or a project file does.
    pub(super) fn stamp(&self) -> u64 {
        self.stamp
    }

    /// Writes the compressed archive to an unnamed file in `directory`.
    pub(super) fn archive(&self, directory: &Path) -> io::Result<File> {
        let staging = tempfile::tempdir_in(directory)?;
        let private = staging.path().join(&DIRECTORY[1..]);
        fs::create_dir(&private)?;
        fs::set_permissions(&private, fs::Permissions::from_mode(0o700))?;
        fs::copy(EXECUTABLE, private.join("squall"))?;
        for library in &self.libraries {
            fs::copy(library, private.join(library.file_name().unwrap_or_default()))?;
        }
        fs::write(staging.path().join(&LAUNCHER[1..]), &self.launcher)?;
        fs::write(staging.path().join(&IMAGE_TABLE[1..]), &self.image_table)?;
        let mut list = Vec::new();
        for path in &self.files.0 {
            list.write_all(&[b".", path.as_os_str().as_bytes(), b"\0"].concat())?;
        }
        fs::write(staging.path().join("list"), list)?;
        let archive = tempfile::tempfile_in(directory)?;
        let mut tar = Command::new("tar");
        tar.args(["--create", "--file=-", "--use-compress-program=gzip -1", "--numeric-owner"]);
        // The pax format preserves file capabilities, and the nanoseconds of timestamps.
        tar.args(["--format=pax", "--xattrs", "--xattrs-include=security.capability"]);
        tar.arg("--directory").arg(staging.path()).arg(&DIRECTORY[1..]);
        tar.args(["--directory=/", "--no-recursion", "--null", "--files-from"]);
        tar.arg(std::path::absolute(staging.path().join("list"))?).env_remove("TAR_OPTIONS");
        let tar = Subprocess::spawn_with(&mut tar, Stdio::null(), archive.try_clone()?.into());
        let output = tar.and_then(|tar| tar.wait(None)).map_err(io::Error::other)?;
        // Status 1 means that a file, such as a log, changed while it was read.
        if !matches!(output.status.code(), Some(0 | 1)) {
            return Err(io::Error::other(format!(
                "tar: {}\n{}",
                output.status,
                output.stderr.trim()
            )));
        }
        Ok(archive)
    }
}

/// Hashes the names, sizes and times of the files and the executable.
fn hash_metadata(hasher: &mut Xxh3, files: &FileList) {
    let inputs = files.0.iter().map(|path| (path.as_path(), path.symlink_metadata()));
    for (path, metadata) in inputs.chain([(Path::new(EXECUTABLE), fs::metadata(EXECUTABLE))]) {
        // The time of a directory changes whenever an output is created in it.
        let file = metadata.ok().filter(|it| !it.is_dir());
        let file = file.map(|it| (it.len(), it.mode(), it.ctime(), it.ctime_nsec()));
        hasher.update(format!("{path:?} {file:?}").as_bytes());
    }
}

/// Returns the dynamic loader and the shared libraries of this executable, as `ldd` finds them. A
/// static executable has none.
fn libraries() -> io::Result<Vec<PathBuf>> {
    let mut command = Command::new(EXECUTABLE);
    let output = command.arg("--version").env("LD_TRACE_LOADED_OBJECTS", "1").output()?;
    Ok(parse_libraries(&String::from_utf8_lossy(&output.stdout)))
}

fn parse_libraries(trace: &str) -> Vec<PathBuf> {
    let paths = trace.lines().filter_map(|line| {
        let (path, _address) = line.trim().rsplit(" => ").next()?.rsplit_once(" (")?;
        path.starts_with('/').then(|| PathBuf::from(path))
    });
    let mut paths = Vec::from_iter(paths);
    paths.sort_by_key(|path| !path.file_name().unwrap_or_default().as_bytes().starts_with(b"ld-"));
    paths
}

/// Returns the script that starts a worker with the client's directory, variables and options.
fn launcher(
    options: &ClusterOptions,
    scenarios: &[SweepScenario],
    loader: Option<&PathBuf>,
) -> io::Result<String> {
    let directory = std::env::current_dir()?;
    let mut script = format!("set -e\ncd {}\n", quote(&directory.to_string_lossy()));
    let plans = || scenarios.iter().map(|scenario| scenario.testbed.base());
    // Planning requires the archives to exist, but the image table replaces their contents.
    for archive in plans().flat_map(image_archives) {
        script += &format!("[ -e {0} ] || mkdir -p -- {0}\n", quote(&archive.to_string_lossy()));
    }
    // The project's boundary depends on the home directory.
    let home = std::env::home_dir().unwrap_or_else(|| "/".into());
    let mut variables = vec![format!("HOME={}", home.display())];
    for name in plans().take(1).flat_map(|plan| &plan.permissions.variables) {
        variables.extend(std::env::var(name).map(|value| format!("{name}={value}")));
    }
    variables.push(format!("SQUALL_IMAGES={DIRECTORY}/images"));
    for variable in variables {
        script += &format!("export {}\n", quote(&variable));
    }
    let mut command = Vec::new();
    if let Some(name) = loader.and_then(|path| path.file_name()) {
        command.push(format!("{DIRECTORY}/{}", name.display()));
        command.extend(["--library-path", DIRECTORY].map(str::to_owned));
    }
    command.push(format!("{DIRECTORY}/squall"));
    command.extend(options.worker_args.iter().cloned());
    Ok(format!("{script}exec {}\n", Vec::from_iter(command.iter().map(|it| quote(it))).join(" ")))
}

/// Quotes a word for a POSIX shell.
fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loader_is_the_first_library() {
        let trace = "\tlinux-vdso.so.1 (0x7f01)\n\tlibc.so.6 => /my libs/libc.so.6 (0x7f02)\n\
                     \t/lib64/ld-linux-x86-64.so.2 (0x7f03)\n";
        let expected = ["/lib64/ld-linux-x86-64.so.2", "/my libs/libc.so.6"].map(PathBuf::from);
        assert_eq!(parse_libraries(trace), expected);
        assert!(parse_libraries("squall 0.1.0 (877a7ca0)\n").is_empty());
    }
}

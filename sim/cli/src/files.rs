//! Writes output files atomically, through a temporary file and a rename. Refuses to overwrite a
//! file of another type, and checks this before the run starts.
//!
//! Out of scope: the files' contents.

use std::fmt::Display;
use std::fs::{File, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_container::ProjectBoundary;
use squall_view::output::{HEAD_BYTES, OutputFormat, TEMPORARY_PREFIX};
use squall_view::read_start;
use tempfile::NamedTempFile;

use crate::exit::{CommandExit, bad_input};

/// Checks in advance that `file` can be written and would not replace an unrelated file. Prints any
/// error.
pub(crate) fn check(file: &Path, format: OutputFormat) -> Result<(), CommandExit> {
    let cannot = |why: &str| Err(write_error(file, why));
    ProjectBoundary::check_output(file).or_else(|why| cannot(&why))?;
    let path = resolve_path(file);
    if path.is_dir() {
        return cannot("this is a directory");
    }
    let directory = directory(&path);
    if !directory.is_dir() {
        return cannot(&format!("there is no directory {}", directory.display()));
    }
    if is_special(&path) {
        return Ok(());
    }
    match is_replaceable(&path, format) {
        Ok(true) => {}
        Ok(false) => {
            let why = "refusing to overwrite an unrelated file\n  help: choose another path, or remove the file";
            return cannot(why);
        }
        Err(error) => return cannot(&error.to_string()),
    }
    temp_file_in(directory).map(drop).map_err(|error| write_error(file, error))
}

/// Writes a file atomically. Prints any error.
pub(crate) fn write(
    file: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), CommandExit> {
    ProjectBoundary::check_output(file).map_err(|why| write_error(file, why))?;
    let path = resolve_path(file);
    let fill = |out: File| {
        let mut out = BufWriter::new(out);
        write(&mut out)?;
        out.flush()
    };
    let result = if is_special(&path) {
        File::create(&path).and_then(fill)
    } else {
        temp_file_in(directory(&path)).and_then(|out| {
            path.metadata()
                .map_or(Ok(()), |old| out.as_file().set_permissions(old.permissions()))?;
            fill(out.as_file().try_clone()?)?;
            out.persist(&path)?;
            Ok(())
        })
    };
    result.map_err(|error| write_error(file, error))
}

/// Prints that a scenario would be replaced.
pub(crate) fn already_exists(file: &Path) -> CommandExit {
    bad_input(format_args!(
        "{} already exists\n  help: pass `--force` to overwrite it, or `--output FILE`",
        file.display()
    ))
}

fn write_error(file: &Path, why: impl Display) -> CommandExit {
    bad_input(format_args!("{}: cannot write the file: {why}", file.display()))
}

/// Resolves symlinks, so that the rename replaces the target and not the link.
fn resolve_path(file: &Path) -> PathBuf {
    file.canonicalize().unwrap_or_else(|_| file.to_owned())
}

fn directory(file: &Path) -> &Path {
    let directory = file.parent().filter(|it| !it.as_os_str().is_empty());
    directory.unwrap_or(Path::new("."))
}

/// Returns true for special files such as `/dev/stdout`, which are written directly.
fn is_special(path: &Path) -> bool {
    path.starts_with("/proc/self/fd") || path.metadata().is_ok_and(|it| !it.is_file())
}

/// Returns true if the file is missing, is empty or has this format.
fn is_replaceable(path: &Path, format: OutputFormat) -> io::Result<bool> {
    match read_start(path, HEAD_BYTES) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        head => head.map(|head| head.is_empty() || format.matches(&head)),
    }
}

fn temp_file_in(directory: &Path) -> io::Result<NamedTempFile> {
    // The umask applies, as for any new file.
    let read_write = Permissions::from_mode(0o666);
    let mut builder = tempfile::Builder::new();
    builder.prefix(TEMPORARY_PREFIX).permissions(read_write).tempfile_in(directory)
}

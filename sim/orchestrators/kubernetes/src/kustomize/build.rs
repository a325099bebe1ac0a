//! Builds a kustomization with the installed `kustomize` or `kubectl`, in a sandbox that contains
//! only the project. Both programs disable plugins and Helm by default.

use std::path::{Path, PathBuf};

use squall_container::{BaseDirectory, ProjectBoundary};
use squall_host::Origin;
use squall_subprocess::installation;
use squall_subprocess::sandbox::{Sandbox, SandboxError};

use super::references;
use crate::documents::ManifestReader;
use crate::subprocess::{self, RenderError};

const PIPE: &str = "kustomize runs without network access, plugins and files outside the project; \
    if it needs them, build the kustomization yourself and pipe the output to `squall run -`";

/// Returns the installed program and its subcommand.
pub(super) fn find_program() -> Option<(PathBuf, &'static str)> {
    let programs = [("kustomize", "build"), ("kubectl", "kustomize")];
    programs.into_iter().find_map(|(name, command)| Some((installation::find(name)?, command)))
}

/// Reads the objects of the kustomization in `file`.
pub(super) fn read(file: &str, (program, command): (PathBuf, &str), reader: &mut ManifestReader) {
    let errors_before = reader.notes.problems.borrow().len();
    let found = references::read(file, reader);
    if reader.notes.problems.borrow().len() > errors_before {
        return;
    }
    let directory = super::canonical(&BaseDirectory::from_file(file).resolve("."));
    let boundary = reader.source.boundary().cloned();
    let boundary = boundary.unwrap_or_else(|| ProjectBoundary::new(&directory, &[]));
    let mut sandbox = Sandbox::for_program(&program);
    for path in boundary.paths() {
        sandbox.expose(&path);
        sandbox.hide(&path.join(".git"));
    }
    // A symlink outside the project can lead to an allowed path.
    found.allowed_paths.iter().for_each(|path| sandbox.add_symlinks(Path::new(path)));
    let args = [command.to_owned(), directory.display().to_string()];
    let origin = Origin::new(file, 0);
    match subprocess::output(&sandbox, &program, &args, Path::new("/")) {
        Ok(text) => reader.rendered(&format!("{file} (kustomize build)"), &text),
        Err(RenderError::Sandbox(cause)) => {
            let message = format!("cannot run `{}`: {cause}", program.display());
            reader.notes.report_error(&origin, message, SandboxError::HELP);
        }
        Err(RenderError::Failed(cause)) => {
            reader.notes.problems.borrow_mut().extend(found.outside_paths);
            reader.notes.report_error(&origin, format!("`kustomize build` failed: {cause}"), PIPE);
        }
    }
}

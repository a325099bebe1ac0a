//! What the user permits a project to do on the local machine, and how planning applies it.

use std::path::{Path, PathBuf};

use squall_container::{FileSource, ProjectBoundary, PullPolicy, RUN};
use squall_host::Diagnostics;

use super::ProgramRegistry;
use crate::file::{ComposeSelection, Scenario};

/// What a project may use in addition to its own files. It comes from the command line or from
/// test code, never from a file of the project.
#[derive(Clone, Debug, Default)]
pub struct ProjectPermissions {
    /// Files and directories outside the project.
    pub paths: Vec<PathBuf>,
    /// Variables of the process environment that Compose files and clients may use.
    pub variables: Vec<String>,
    /// Whether the project's Dockerfiles must not be built.
    pub forbids_builds: bool,
    /// The pull policy that overrides those of the manifests.
    pub pull: Option<PullPolicy>,
    /// Whether a generated scenario may send writes on a real platform.
    pub allows_writes: bool,
    /// Volumes, networks and other resources that a run on a real platform may use although it did not create them.
    pub external: Vec<String>,
}

impl ProjectPermissions {
    /// Returns the source for the files of the project in `directory`.
    pub fn source(&self, directory: &Path) -> FileSource {
        self.confine(FileSource::default(), directory)
    }

    /// Limits `source` to the project in `directory` and to what is permitted.
    pub fn confine(&self, source: FileSource, directory: &Path) -> FileSource {
        let variables = self.variables.iter();
        let variables =
            variables.filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)));
        source
            .confined(ProjectBoundary::new(directory, &self.paths))
            .with_variables(variables.collect())
    }

    /// Returns the source for the files of the project that contains `file`.
    pub fn source_for_file(&self, file: &Path) -> FileSource {
        self.source(file.parent().unwrap_or(Path::new("")))
    }
}

impl ProgramRegistry {
    /// Returns the source for the files of the project in `directory`, on this registry's platform.
    pub fn source(&self, directory: &Path) -> FileSource {
        let mut source = self.permissions.source(directory);
        if let Some(view) = &self.view {
            source = source.with_view(view.clone());
        }
        if self.is_for_real_platform() { source.for_real_platform() } else { source }
    }

    /// Reads the scenario at `path` and applies `variant`, if any.
    pub fn open_scenario(
        &self,
        path: &Path,
        variant: Option<&str>,
    ) -> Result<Scenario, Diagnostics> {
        self.open_scenario_with(path, variant, &ComposeSelection::default())
    }

    /// Like [`Self::open_scenario`], with further Compose files and profiles.
    pub fn open_scenario_with(
        &self,
        path: &Path,
        variant: Option<&str>,
        selection: &ComposeSelection,
    ) -> Result<Scenario, Diagnostics> {
        let source = self.source(path.parent().unwrap_or(Path::new("")));
        Scenario::open_from(&source, path, variant, selection, &self.invariants)
    }

    /// Returns a registry whose guests can mount only what `source` may read.
    #[must_use]
    pub fn confined_to(&self, source: &FileSource) -> Self {
        let mut programs = self.clone();
        if let Some(loader) = self.confined_guest_loader {
            programs.loaders.insert(RUN.to_owned(), loader(source.clone()));
        }
        programs
    }
}

/// Checks that the scenario's image archives are inside the project.
pub(super) fn check_archives(
    scenario: &Scenario,
    directory: &Path,
    source: &FileSource,
) -> Result<(), Diagnostics> {
    let errors = scenario.system.images.iter().filter_map(|archive| {
        let error = source.check(&directory.join(&archive.value)).err()?;
        Some(scenario.diagnostic(archive.line, format!("{}: {error}", archive.value)))
    });
    Diagnostics::check(errors.collect())
}

//! `-f` and `--profile`: the Compose files and profiles that the command line adds to a scenario.

use std::path::Path;

use squall_compose::ComposeOptions;
use squall_container::FileSource;
use squall_host::{Diagnostic, Diagnostics, Origin};

use super::{Scenario, SystemManifests};

/// Additions to a scenario's `system`.
#[derive(Clone, Debug, Default)]
pub struct ComposeSelection {
    /// Files to merge over the scenario's, relative to the current directory. As in Compose, any
    /// entry disables `COMPOSE_FILE` and the default override file. For Kubernetes,
    /// they are further manifests.
    pub files: Vec<String>,
    pub profiles: Vec<String>,
}

impl ComposeSelection {
    /// Returns the options with which to read the Compose file at `path`.
    pub(super) fn options(
        &self,
        path: &Path,
        source: &FileSource,
    ) -> Result<ComposeOptions, Diagnostics> {
        if let Some(file) = self.files.iter().find(|file| !Path::new(file).exists()) {
            return Err(Diagnostic::at(Origin::new(file.as_str(), 0), "no such file").into());
        }
        let files = self.relative_files(path).map(|file| directory(path).join(file));
        Ok(ComposeOptions {
            override_files: files.map(|file| file.display().to_string()).collect(),
            profiles: self.profiles.clone(),
            source: source.clone(),
            ..ComposeOptions::default()
        })
    }

    /// Adds the files and profiles to the scenario that was read from `path`.
    pub(super) fn apply(
        &self,
        mut scenario: Scenario,
        path: &Path,
        source: &FileSource,
    ) -> Result<Scenario, Diagnostics> {
        let (paths, is_compose) = match &mut scenario.system.manifests {
            SystemManifests::Compose(paths) => (paths, true),
            SystemManifests::Kubernetes(kubernetes) => (&mut kubernetes.paths, false),
        };
        if !is_compose && !self.profiles.is_empty() {
            return Err(scenario.diagnostic(0, "`--profile` requires a Compose system").into());
        }
        let absolute = |file: &str| std::path::absolute(directory(path).join(file)).ok();
        let mut names_listed_file = false;
        for file in self.relative_files(path) {
            if paths.iter().any(|existing| absolute(existing) == absolute(&file)) {
                names_listed_file = true;
            } else if path.file_name() != Some(file.as_ref()) {
                paths.push(file.into());
            }
        }
        if let [only] = &paths[..]
            && is_compose
            && names_listed_file
        {
            let main = directory(path).join(&only.value).display().to_string();
            let options = ComposeOptions { source: source.clone(), ..ComposeOptions::default() };
            if !squall_compose::files(&main, &options).is_ok_and(|files| files == [main.as_str()]) {
                // See `ComposeOptions::override_files`.
                paths.push(only.clone());
            }
        }
        scenario.system.profiles.extend(self.profiles.iter().cloned());
        Ok(scenario)
    }

    /// Returns the files relative to the directory of `path`, or as absolute paths.
    fn relative_files(&self, path: &Path) -> impl Iterator<Item = String> {
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let path = absolute(path);
        self.files.iter().map(move |file| {
            let file = absolute(Path::new(file));
            file.strip_prefix(directory(&path)).unwrap_or(&file).display().to_string()
        })
    }
}

fn directory(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

//! Decides whether an image is pulled, and reports the progress and the failures of pulls.

use std::collections::BTreeSet;
use std::path::Path;

use indicatif::ProgressBar;
use squall_container::{PullPolicy, WantedImage};
use squall_host::Mutex;
use squall_image::{ImageError, is_pullable};
use squall_scenario::ProjectPermissions;

use crate::args::CliCommand;
use crate::exit::print_stderr;
use crate::sweep::progress::bar;

/// A file that makes `never` the pull policy of the manifests in and below its directory.
pub(crate) const NO_PULL_FILE: &str = ".squall-no-pull";

/// The pulls that a command may cause.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PullMode {
    /// The command does not simulate a system.
    Disabled,
    /// The command repeats a run, so an image must not be replaced even if its tag has moved.
    MissingOnly,
    Enabled,
}

/// Prints each failed pull once. A run can continue with an emulator or an installed program.
#[derive(Default)]
pub(super) struct Warnings(Mutex<BTreeSet<String>>);

impl PullMode {
    pub(crate) fn for_command(command: &CliCommand) -> Self {
        match command {
            _ if !command.may_build() => Self::Disabled,
            CliCommand::Run(run)
                if run.expected.is_some() || run.expect_trace.is_some() || run.parent.is_some() =>
            {
                Self::MissingOnly
            }
            _ => Self::Enabled,
        }
    }

    /// Returns the effective policy for an image.
    pub(super) fn policy(
        self,
        image: &WantedImage,
        permissions: &ProjectPermissions,
    ) -> PullPolicy {
        // Compose derives the name of a service without `image:`, which is in no registry.
        let has_derived_name = image.older_reference().is_some();
        if self == Self::Disabled || has_derived_name || !is_pullable(&image.reference) {
            return PullPolicy::Never;
        }
        // `--no-build` is for untrusted projects, which must not use the network or credentials.
        let is_off = || permissions.forbids_builds || has_no_pull_file(&image.manifest);
        let default = || if is_off() { PullPolicy::Never } else { image.pull };
        match permissions.pull.unwrap_or_else(default) {
            PullPolicy::Always if self == Self::MissingOnly => PullPolicy::Missing,
            policy => policy,
        }
    }
}

impl Warnings {
    pub(super) fn report(&self, error: &ImageError) {
        if matches!(error, ImageError::Pull { .. }) && self.0.lock().insert(error.to_string()) {
            print_stderr(format_args!("warning: {error}"));
        }
    }
}

/// Returns a callback that draws the progress of a download, if stderr is a terminal.
pub(super) fn progress_bar() -> impl Fn(Option<(u64, u64)>) + Send + Sync {
    const TEMPLATE: &str = "[{bar:30}] {decimal_bytes} of {decimal_total_bytes}, {eta} left";
    let current: Mutex<Option<ProgressBar>> = Mutex::default();
    move |progress| match progress {
        Some((done_bytes, total_bytes)) => {
            let mut current = current.lock();
            current.get_or_insert_with(|| bar(total_bytes, TEMPLATE)).set_position(done_bytes);
        }
        None => current.lock().take().iter().for_each(ProgressBar::finish_and_clear),
    }
}

/// Looks for [`NO_PULL_FILE`] from a manifest's directory up to the root of its Git repository.
fn has_no_pull_file(manifest: &Path) -> bool {
    // A manifest that a program generated has a name, but no file.
    let path = Path::new(".").join(manifest);
    let path = path.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let is_last = |path: &&Path| [NO_PULL_FILE, ".git"].iter().any(|it| path.join(it).exists());
    path.ancestors().find(is_last).is_some_and(|path| path.join(NO_PULL_FILE).exists())
}

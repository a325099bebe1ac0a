//! Copies a Git revision of a project to the user's cache directory. The work tree and the index are not changed.

use std::fs::{self, DirBuilder};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use squall_subprocess::{Subprocess, cache};

/// The directory of the checkouts in the cache.
pub const CHECKOUTS: &str = "checkouts";

/// The file that makes a checkout the root of a project, and lets `squall clean` remove it.
pub const CHECKOUT_MARKER: &str = ".squall-root";

/// A larger ignored file is assumed to be a build result or data.
const IGNORED_BYTES_MAX: u64 = 64 << 10;

const GIT_TIMEOUT: Duration = Duration::from_secs(600);

/// A revision of a repository.
pub(super) struct Checkout {
    /// The root of the work tree.
    pub(super) repository: PathBuf,
    /// The directory with the files of the revision.
    pub(super) root: PathBuf,
    /// The full hash of the revision.
    pub(super) commit: String,
}

impl Checkout {
    /// Checks out a revision of the repository that contains `directory`, unless it is cached.
    pub(super) fn new(directory: &Path, revision: &str) -> Result<Self, String> {
        let repository =
            git(&Path::new(".").join(directory), &["rev-parse", "--show-toplevel"], None);
        let repository = PathBuf::from(
            repository.map_err(|_| "the project is not in a Git repository".to_owned())?,
        );
        let commit = git(
            &repository,
            &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")],
            None,
        );
        let commit = commit.map_err(|_| "Git has no such revision".to_owned())?;

        let ignored = ignored_files(&repository)
            .map_err(|error| format!("cannot list the ignored files: {error}"))?;
        let mut hasher = DefaultHasher::new();
        (&repository, &ignored).hash(&mut hasher);
        let parent =
            cache::directory().ok_or("there is no cache directory for a checkout")?.join(CHECKOUTS);
        let root = parent.join(format!("{commit:.12}-{:08x}", hasher.finish() as u32));

        let checkout = Self { repository, root, commit };
        checkout
            .write(&parent, &checkout.commit, &ignored)
            .map_err(|error| format!("cannot check it out: {error}"))?;
        Ok(checkout)
    }

    fn write(
        &self,
        parent: &Path,
        commit: &str,
        ignored: &[(String, String)],
    ) -> std::io::Result<()> {
        if self.root.exists() {
            return Ok(());
        }
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
        let staging = tempfile::tempdir_in(parent)?;
        fs::write(staging.path().join(CHECKOUT_MARKER), "")?;
        let tree = staging.path().join("tree");
        let index = staging.path().join("index");

        git(&self.repository, &["read-tree", commit], Some(&index))?;
        git(
            &self.repository,
            &["checkout-index", "--all", &format!("--prefix={}/", tree.display())],
            Some(&index),
        )?;
        fs::write(tree.join(CHECKOUT_MARKER), "")?;

        for (name, _) in ignored {
            let copy = tree.join(name);
            // A symlink in the revision must not redirect the copy.
            let is_inside =
                copy.ancestors().take_while(|it| *it != tree).all(|it| !it.is_symlink());
            if is_inside && !copy.exists() && copy.parent().is_some_and(Path::is_dir) {
                fs::copy(self.repository.join(name), copy)?;
            }
        }

        // A concurrent process may have created it.
        fs::rename(tree, &self.root)
            .or_else(|error| if self.root.exists() { Ok(()) } else { Err(error) })
    }
}

/// Returns the names and contents of the small text files that Git ignores, such as `.env`, because they would remain
/// after `git switch`. Directories that are ignored as a whole are omitted.
fn ignored_files(repository: &Path) -> std::io::Result<Vec<(String, String)>> {
    let args = ["ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"];
    let names = git(repository, &args, None)?;
    let files = names.split('\0').filter_map(|name| {
        let path = repository.join(name);
        path.symlink_metadata().ok().filter(|it| it.is_file() && it.len() <= IGNORED_BYTES_MAX)?;
        Some((name.to_owned(), fs::read_to_string(path).ok()?))
    });
    Ok(files.collect())
}

fn git(directory: &Path, args: &[&str], index: Option<&Path>) -> std::io::Result<String> {
    let mut command = Command::new("git");
    command.arg("-C").arg(directory).args(["-c", "core.fsmonitor=false"]).args(args);
    command.envs(index.map(|index| ("GIT_INDEX_FILE", index)));

    let output =
        Subprocess::spawn(&mut command, "").and_then(|it| it.wait(Some(GIT_TIMEOUT))?.into_text());
    Ok(output.map_err(|error| std::io::Error::other(error.reason))?.trim_end().to_owned())
}

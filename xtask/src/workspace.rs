//! The workspace's directories, release binaries and Git revision.

use std::ffi::OsStr;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

pub(crate) struct Workspace {
    pub(crate) root: PathBuf,
    /// Cargo's target directory.
    pub(crate) target: PathBuf,
    /// The `squall` binary to test instead of a release build. `squall-service` is next to it.
    pub(crate) prebuilt: Option<PathBuf>,
}

/// The state of the source files.
pub(crate) struct Revision {
    /// Changes with the content of any file that Git does not ignore, and with a prebuilt binary.
    pub(crate) id: String,
    pub(crate) label: String,
}

impl Workspace {
    pub(crate) fn from_environment() -> io::Result<Self> {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize()?;
        let path = |name| env::var_os(name).map(std::path::absolute).transpose();
        let target = path("CARGO_TARGET_DIR")?.unwrap_or_else(|| root.join("target"));
        Ok(Self { root, target, prebuilt: path("SQUALL")? })
    }

    /// Returns a command that has the paths of the binaries in `SQUALL` and `SQUALL_SERVICE`.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        // `cargo run` sets these for xtask. Build scripts that track them would run again.
        for (name, _) in env::vars_os() {
            let text = name.to_string_lossy();
            if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
                command.env_remove(name);
            }
        }
        let squall = self.prebuilt.clone().unwrap_or_else(|| self.target.join("release/squall"));
        command.env("SQUALL_SERVICE", squall.with_file_name("squall-service"));
        command.env("SQUALL", squall);
        command
    }

    /// Builds the release binaries with all features, unless there is a prebuilt binary.
    pub(crate) fn build_release(&self) -> io::Result<()> {
        if let Some(path) = self.prebuilt.as_ref().filter(|path| !path.is_file()) {
            return Err(io::Error::other(format!("SQUALL: {} is not a file", path.display())));
        }
        let mut cargo = self.command("cargo");
        cargo.args(["build", "--locked", "--release", "--features", "all"]).current_dir(&self.root);
        if self.prebuilt.is_some() || cargo.status()?.success() {
            Ok(())
        } else {
            Err(io::Error::other("cannot build `squall`"))
        }
    }

    pub(crate) fn revision(&self) -> io::Result<Revision> {
        let commit = self.git(&["rev-parse", "--short", "HEAD"])?.trim().to_owned();
        let diff = self.git(&["diff", "--binary", "HEAD"])?;
        let untracked = self.git(&["ls-files", "-z", "--others", "--exclude-standard"])?;
        let mut hasher = DefaultHasher::new();
        (&diff, &untracked).hash(&mut hasher);
        for file in untracked.split_terminator('\0') {
            fs::read(self.root.join(file)).ok().hash(&mut hasher);
        }
        let mut label = commit.clone();
        if !diff.is_empty() || !untracked.is_empty() {
            label += " with uncommitted changes";
        }
        if let Some(binary) = &self.prebuilt {
            fs::read(binary).ok().hash(&mut hasher);
            label += &format!(", using {}", binary.display());
        }
        Ok(Revision { id: format!("{commit} {:x}", hasher.finish()), label })
    }

    fn git(&self, args: &[&str]) -> io::Result<String> {
        let output = Command::new("git").args(args).current_dir(&self.root).output()?;
        if !output.status.success() {
            let error = String::from_utf8_lossy(&output.stderr);
            return Err(io::Error::other(format!("git {}: {}", args[0], error.trim())));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

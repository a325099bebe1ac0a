//! Looks up a program's version in the dpkg database. The program is not executed, because a
//! version flag may have side effects.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use squall_guest::postgres_bin_dirs;

/// The dpkg database directory.
const DPKG: &str = "/var/lib/dpkg";

/// Directories in which packages install programs.
const DIRECTORIES: [&str; 4] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// The packages that dpkg has installed on the local machine. Empty on systems without dpkg.
/// Reading the database takes milliseconds, so each part is read at most once, on first use.
#[derive(Default)]
pub(super) struct InstalledPackages {
    /// Contents of dpkg's `status` file, with one entry per package.
    status: OnceCell<String>,
    /// Package names, some with an architecture: `libc6:amd64`.
    names: OnceCell<Vec<String>>,
    /// The results of earlier lookups, by program name.
    versions: BTreeMap<String, Option<String>>,
}

impl InstalledPackages {
    /// Returns the upstream version of the package that provides a program, or `None` if no package
    /// does.
    pub(super) fn version(&mut self, program: &str) -> Option<String> {
        let name = program.rsplit('/').next()?;
        if !self.versions.contains_key(name) {
            self.versions.insert(name.to_owned(), self.read_version(name));
        }
        self.versions[name].clone()
    }

    fn read_version(&self, program: &str) -> Option<String> {
        let header = format!("Package: {}\n", self.owner(program)?);
        let read = || fs::read_to_string(Path::new(DPKG).join("status")).unwrap_or_default();
        let mut entries = self.status.get_or_init(read).split("\n\n");
        let entry = entries.find(|entry| entry.starts_with(&header))?;
        let version = entry.lines().find_map(|line| line.strip_prefix("Version: "));
        version.map(|version| upstream(version).to_owned())
    }

    /// Returns the name of the package that provides a program.
    fn owner(&self, program: &str) -> Option<&str> {
        let directories = DIRECTORIES.map(PathBuf::from).into_iter().chain(postgres_bin_dirs());
        let paths = directories.map(|directory| directory.join(program));
        // No package lists the symlinks of update-alternatives(1).
        let is_alternative =
            |path: &Path| path.read_link().is_ok_and(|it| it.starts_with("/etc/alternatives"));
        let paths: Vec<PathBuf> = paths.filter(|it| it.exists() && !is_alternative(it)).collect();
        let target = paths.first()?.canonicalize().ok()?;
        let lines: Vec<String> = paths.iter().map(|it| format!("\n{}\n", it.display())).collect();
        let suffix = format!("/{program}\n");
        let provides_program = |package: &&String| {
            let files = fs::read_to_string(format!("{DPKG}/info/{package}.list"));
            files.is_ok_and(|it| it.contains(&suffix) && lines.iter().any(|line| it.contains(line)))
        };
        // Check packages with a similar name first: `postgres` is in postgresql-15, and `sh` is a
        // symlink to `dash`. Many other commands are in coreutils.
        let prefixes = [program, target.file_name()?.to_str()?];
        let prefixes = prefixes.map(|name| name.chars().take(4).collect::<String>());
        let names = self.names.get_or_init(package_names).iter();
        let (likely, others): (Vec<_>, Vec<_>) = names.partition(|name| {
            *name == "coreutils" || prefixes.iter().any(|start| name.starts_with(start))
        });
        likely.into_iter().chain(others).find(provides_program)?.split(':').next()
    }
}

fn package_names() -> Vec<String> {
    let lists = fs::read_dir(Path::new(DPKG).join("info")).into_iter().flatten().flatten();
    let names = lists.filter_map(|list| {
        let name = list.file_name().into_string().ok()?;
        Some(name.strip_suffix(".list")?.to_owned())
    });
    names.collect()
}

/// Strips the Debian epoch and revision: `5:7.0.15-1~deb12u10` becomes `7.0.15`.
fn upstream(version: &str) -> &str {
    let version = version.split_once(':').map_or(version, |(_, version)| version);
    version.rsplit_once('-').map_or(version, |(version, _)| version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upstream_version_strips_debian_epoch_and_revision() {
        assert_eq!(upstream("5:7.0.15-1~deb12u10"), "7.0.15");
        assert_eq!(upstream("1.22.1-9+deb12u12"), "1.22.1");
        assert_eq!(upstream("2.0"), "2.0");
        assert_eq!(InstalledPackages::default().version("/no/such/program"), None);
    }
}

//! Looks up a program's version in the dpkg database. The program is not executed, because a
//! version flag may have side effects.

use std::fs;
use std::path::Path;

use squall_guest::postgres_bin_dirs;

/// The dpkg database directory.
const DPKG: &str = "/var/lib/dpkg";

/// Directories in which packages install programs.
const DIRECTORIES: [&str; 4] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// The packages that dpkg has installed on the local machine. Empty on systems without dpkg.
pub(super) struct InstalledPackages {
    /// Contents of dpkg's `status` file, with one entry per package.
    status: String,
    /// Package names, some with an architecture: `libc6:amd64`.
    names: Vec<String>,
}

impl InstalledPackages {
    /// Reads the dpkg database. This takes a few milliseconds, so reuse the result.
    pub(super) fn read() -> Self {
        let lists = fs::read_dir(Path::new(DPKG).join("info")).into_iter().flatten().flatten();
        let names = lists.filter_map(|list| {
            let name = list.file_name().into_string().ok()?;
            Some(name.strip_suffix(".list")?.to_owned())
        });
        let status = fs::read_to_string(Path::new(DPKG).join("status")).unwrap_or_default();
        Self { status, names: names.collect() }
    }

    /// Returns the upstream version of the package that provides a program, or `None` if no package
    /// does.
    pub(super) fn version(&self, program: &str) -> Option<String> {
        let first = format!("Package: {}\n", self.owner(program.rsplit('/').next()?)?);
        let entry = self.status.split("\n\n").find(|entry| entry.starts_with(&first))?;
        let version = entry.lines().find_map(|line| line.strip_prefix("Version: "));
        version.map(|version| upstream(version).to_owned())
    }

    /// Returns the name of the package that provides a program.
    fn owner(&self, program: &str) -> Option<&str> {
        let own = postgres_bin_dirs().map(|directory| directory.to_string_lossy().into_owned());
        let directories = DIRECTORIES.map(str::to_owned).into_iter().chain(own);
        let paths = directories.map(|directory| format!("\n{directory}/{program}\n"));
        let (paths, ending): (Vec<String>, _) = (paths.collect(), format!("/{program}\n"));
        let has = |package: &&String| {
            let files = fs::read_to_string(format!("{DPKG}/info/{package}.list"));
            let has = |files: String| {
                files.contains(&ending) && paths.iter().any(|path| files.contains(path))
            };
            files.is_ok_and(has)
        };
        // Check packages with a similar name first: `postgres` is in postgresql-15.
        let start: String = program.chars().take(4).collect();
        let (likely, others): (Vec<_>, Vec<_>) =
            self.names.iter().partition(|name| name.starts_with(&start));
        likely.into_iter().chain(others).find(has)?.split(':').next()
    }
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
        assert_eq!(InstalledPackages::read().version("/no/such/program"), None);
    }
}

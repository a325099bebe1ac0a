//! The version of a program, as this machine's package manager knows it. Nothing is started for that: a program that is
//! asked for its version may do something else.

use std::fs;
use std::path::Path;

use crate::entry;

/// Where dpkg keeps what it has installed.
const DPKG: &str = "/var/lib/dpkg";

/// Where programs of packages are.
const FOLDERS: [&str; 4] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// What the package manager has installed. Nothing, if this machine has another one.
pub struct InstalledPackages {
    /// The text with an entry for each.
    status: String,
    /// Their names, some with an architecture: `libc6:amd64`.
    names: Vec<String>,
}

impl InstalledPackages {
    /// Takes some milliseconds, so read it once for all programs.
    #[must_use]
    pub fn read() -> Self {
        let lists = fs::read_dir(Path::new(DPKG).join("info")).into_iter().flatten().flatten();
        let names = lists.filter_map(|list| {
            let name = list.file_name().into_string().ok()?;
            Some(name.strip_suffix(".list")?.to_owned())
        });
        let status = fs::read_to_string(Path::new(DPKG).join("status")).unwrap_or_default();
        Self { status, names: names.collect() }
    }

    /// The version of the package that has the program of this name; `None` if it comes from elsewhere.
    #[must_use]
    pub fn version(&self, program: &str) -> Option<String> {
        let first = format!("Package: {}\n", self.owner(program.rsplit('/').next()?)?);
        let entry = self.status.split("\n\n").find(|entry| entry.starts_with(&first))?;
        let version = entry.lines().find_map(|line| line.strip_prefix("Version: "));
        version.map(|version| upstream(version).to_owned())
    }

    /// The package that has this program.
    fn owner(&self, program: &str) -> Option<&str> {
        let own = entry::postgres().map(|folder| folder.to_string_lossy().into_owned());
        let folders = FOLDERS.map(str::to_owned).into_iter().chain(own);
        let paths = folders.map(|folder| format!("\n{folder}/{program}\n"));
        let (paths, ending): (Vec<String>, _) = (paths.collect(), format!("/{program}\n"));
        let has = |package: &&String| {
            let files = fs::read_to_string(format!("{DPKG}/info/{package}.list"));
            let has = |files: String| {
                files.contains(&ending) && paths.iter().any(|path| files.contains(path))
            };
            files.is_ok_and(has)
        };
        // Most packages begin as their programs do: `postgres` is in postgresql-15.
        let start: String = program.chars().take(4).collect();
        let (likely, others): (Vec<_>, Vec<_>) =
            self.names.iter().partition(|name| name.starts_with(&start));
        likely.into_iter().chain(others).find(has)?.split(':').next()
    }
}

/// `5:7.0.15-1~deb12u10` is 7.0.15 for everybody but Debian.
fn upstream(version: &str) -> &str {
    let version = version.split_once(':').map_or(version, |(_, version)| version);
    version.rsplit_once('-').map_or(version, |(version, _)| version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_what_its_authors_call_it() {
        assert_eq!(upstream("5:7.0.15-1~deb12u10"), "7.0.15");
        assert_eq!(upstream("1.22.1-9+deb12u12"), "1.22.1");
        assert_eq!(upstream("2.0"), "2.0");
        assert_eq!(InstalledPackages::read().version("/no/such/program"), None);
    }
}

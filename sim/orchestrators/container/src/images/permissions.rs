//! Checks a container's security settings against what official images need to start: a user with
//! write access, writable directories, and capabilities.
//!
//! Only certain failures are reported. Such a container exits immediately, or never starts.

use std::path::Path;

use super::entry::initializes;
use super::{NGINX, known, plain, shell};

/// The permissions that a manifest gives a container.
#[derive(Debug, Default)]
pub struct ContainerPermissions<'a> {
    /// The configured user.
    pub user: Option<&'a str>,
    /// Whether `runAsNonRoot` is set.
    pub is_root_forbidden: bool,
    /// Whether the root file system is read-only.
    pub is_read_only: bool,
    pub dropped: Vec<&'a str>,
    pub added: Vec<&'a str>,
    /// The mount points of the user's volumes and files.
    pub mounted: Vec<&'a str>,
    /// The text of the Dockerfile's `RUN` instructions, which may change a directory's owner.
    pub installed: &'a str,
}

/// The startup requirements of an official image.
struct ImageNeeds {
    names: &'static [&'static str],
    /// Directories that the program writes to at startup, other than the image's volumes.
    directories: &'static [&'static str],
    /// The path of the program's configuration. Files mounted there may make the program write
    /// elsewhere than to `directories`.
    settings: &'static str,
    capabilities: &'static [&'static str],
}

/// The capabilities that entrypoint scripts need to switch user (gosu(1)).
const SWITCH_USER_CAPS: &[&str] = &["SETGID", "SETUID"];

/// The directory in which nginx creates subdirectories at startup.
const CACHE: &str = "/var/cache/nginx";

const NEEDS: [ImageNeeds; 4] = [
    ImageNeeds {
        names: &[NGINX],
        directories: &[CACHE, "/run"],
        settings: "/etc/nginx/nginx.conf",
        capabilities: &["CHOWN", "SETGID", "SETUID"],
    },
    ImageNeeds {
        names: &["postgres"],
        directories: &["/run/postgresql"],
        settings: "/etc/postgresql",
        capabilities: SWITCH_USER_CAPS,
    },
    ImageNeeds {
        names: &["mariadb", "mysql"],
        directories: &["/run/mysqld"],
        settings: "/etc/mysql",
        capabilities: SWITCH_USER_CAPS,
    },
    ImageNeeds {
        names: &["mongo"],
        directories: &[],
        settings: "/etc/mongo",
        capabilities: SWITCH_USER_CAPS,
    },
];

/// Substrings of command-line options that can change the directories that a program writes to.
const OPTIONS: [&str; 3] = ["config", "pid", "socket"];

/// Official images that set no numeric user, in addition to the Debian-based ones.
const NO_NUMERIC_USER: [&str; 9] =
    ["alpine", "busybox", "caddy", "mariadb", "mongo", "mysql", "rabbitmq", "traefik", "zookeeper"];

impl ContainerPermissions<'_> {
    /// Returns an error message and a help line if the container would not start. `is_first` is
    /// true if the command line `argv` is passed to the image's entrypoint script.
    pub fn startup_error(
        &self,
        image: &str,
        is_first: bool,
        argv: &[String],
    ) -> Option<(String, String)> {
        let name = plain(image);
        if self.is_root_forbidden && self.may_be_root(name) {
            let why =
                "the container does not start: `runAsNonRoot` requires a numeric non-root user";
            return Some((why.to_owned(), "set a non-root uid: `runAsUser: 1000`".to_owned()));
        }
        let needs = NEEDS.iter().find(|needs| needs.names.contains(&name))?;
        let mut programs = known(image)?.executables.iter();
        let is_by_script = programs.find_map(|program| initializes(program, is_first, argv))?;
        let names_others = self.mounted.iter().any(|path| {
            Path::new(path).starts_with(needs.settings)
                || Path::new(needs.settings).starts_with(path)
        });
        let lacking = |directory: &&&str| !names_others && !self.has_volume_at(directory);
        if !is_root(self.user) {
            let is_locked_out = lacking(&&CACHE) && !self.installed.contains(CACHE);
            return (name == NGINX && is_locked_out).then(|| {
                let why = format!("only root may write to {CACHE}, so nginx does not start as this user");
                let help =
                    "use the image nginxinc/nginx-unprivileged, or mount a directory there and at /run";
                (why, help.to_owned())
            });
        }
        let names_one = argv.iter().any(|word| OPTIONS.iter().any(|part| word.contains(part)));
        if self.is_read_only
            && !names_one
            && let Some(directory) = needs.directories.iter().find(lacking)
        {
            let why = format!("{name} does not start, since it cannot write to {directory}");
            return Some((why, "mount a tmpfs or an emptyDir there".to_owned()));
        }
        let taken = needs.capabilities.iter().filter(|capability| self.lacks(capability));
        let taken: Vec<&str> = taken.copied().collect();
        ((name == NGINX || is_by_script) && !taken.is_empty()).then(|| {
            let taken = taken.join(", ");
            let why = format!(
                "{name} initially runs as root, and does not start without the capabilities {taken}"
            );
            (why, format!("add {taken} to its capabilities"))
        })
    }

    /// Returns true if the container is not known to run as a non-root user.
    fn may_be_root(&self, name: &str) -> bool {
        match self.user {
            Some(user) => is_root(Some(user)),
            None => shell::ON_DEBIAN.contains(&name) || NO_NUMERIC_USER.contains(&name),
        }
    }

    fn has_volume_at(&self, directory: &str) -> bool {
        let mut mounted = self.mounted.iter().map(|path| {
            path.strip_prefix("/var/run")
                .map_or_else(|| (*path).to_owned(), |rest| format!("/run{rest}"))
        });
        mounted.any(|path| Path::new(directory).starts_with(path))
    }

    fn lacks(&self, capability: &str) -> bool {
        let names = |words: &[&str]| {
            let mut words = words.iter().map(|word| word.to_uppercase());
            words.any(|word| word == "ALL" || word.trim_start_matches("CAP_") == capability)
        };
        names(&self.dropped) && !names(&self.added)
    }
}

/// Returns true if a `USER[:GROUP]` setting means root. Images with an entrypoint script default to
/// root.
pub(super) fn is_root(user: Option<&str>) -> bool {
    matches!(user.and_then(|user| user.split(':').next()), None | Some("" | "0" | "root"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(image: &str, line: &str, rights: &ContainerPermissions<'_>) -> Option<String> {
        let argv = crate::values::split_args(line).unwrap();
        rights.startup_error(image, true, &argv).map(|(why, _)| why)
    }

    #[test]
    fn non_root_nginx_needs_writable_cache_dir() {
        for (image, user, installed, mounted, is_locked_out) in [
            ("nginx:1.27", Some("101"), "", "/etc/nginx/conf.d", true),
            ("nginx:1.27", Some("101"), "", "/etc/nginx/nginx.conf", false),
            ("nginx:1.27", Some("nginx:nginx"), "", "/var/cache/nginx/", false),
            ("nginx:1.27", Some("nginx"), "chown -R nginx /var/cache/nginx", "/x", false),
            ("nginx:1.27", Some("0:0"), "", "/x", false),
            ("nginx:1.27", None, "", "/x", false),
            ("nginxinc/nginx-unprivileged", Some("101"), "", "/x", false),
        ] {
            let rights = ContainerPermissions {
                user,
                installed,
                mounted: vec![mounted],
                ..Default::default()
            };
            let found = refused(image, "", &rights);
            assert_eq!(found.is_some(), is_locked_out, "{image} {user:?} {installed} {mounted}");
        }
    }

    #[test]
    fn read_only_container_needs_writable_mounts() {
        for (image, line, mounted, directory) in [
            ("nginx", "", &[][..], Some(CACHE)),
            ("nginx", "", &["/var/cache/nginx"], Some("/run")),
            ("nginx", "", &["/var/cache/nginx", "/var/run"], None),
            ("nginx", "", &["/etc/nginx/nginx.conf"], None),
            ("nginx", "sleep 5", &[], None),
            ("postgres:16", "", &["/tmp"], Some("/run/postgresql")),
            ("postgres:16", "", &["/tmp", "/run"], None),
            ("postgres:16", "-c unix_socket_directories=/tmp", &["/tmp"], None),
            ("mysql:8", "", &["/var/lib/mysql"], Some("/run/mysqld")),
            ("redis", "", &[], None),
            ("mine/nginx", "", &[], None),
        ] {
            let rights = ContainerPermissions {
                is_read_only: true,
                mounted: mounted.to_vec(),
                ..Default::default()
            };
            let found = refused(image, line, &rights);
            let expected = directory.map(|directory| format!("write to {directory}"));
            assert_eq!(
                found.is_some(),
                expected.is_some(),
                "{image} {line} {mounted:?}: {found:?}"
            );
            assert!(found.is_none_or(|why| why.ends_with(&expected.unwrap())), "{image}");
        }
    }

    #[test]
    fn switching_user_requires_capabilities() {
        for (image, line, dropped, added, taken) in [
            ("nginx", "", "ALL", "NET_BIND_SERVICE", Some("CHOWN, SETGID, SETUID")),
            ("nginx", "", "all", "cap_chown", Some("SETGID, SETUID")),
            ("postgres", "", "CAP_SETUID", "", Some("SETUID")),
            ("mongo:7", "", "ALL", "", Some("SETGID, SETUID")),
            ("mariadb", "", "ALL", "SETUID SETGID", None),
            ("postgres", "", "NET_RAW", "", None),
            ("postgres", "sleep 5", "ALL", "", None),
            ("redis", "", "ALL", "", None),
        ] {
            let added = added.split(' ').collect();
            let rights =
                ContainerPermissions { dropped: vec![dropped], added, ..Default::default() };
            let found = refused(image, line, &rights);
            assert_eq!(found.is_some(), taken.is_some(), "{image} {line}: {found:?}");
            assert!(found.is_none_or(|why| why.ends_with(taken.unwrap())), "{image}");
        }
    }

    #[test]
    fn run_as_non_root_requires_numeric_user() {
        for (image, user, is_refused) in [
            ("nginx", None, true),
            ("haproxy:3", None, true),
            ("nginxinc/nginx-unprivileged", None, false),
            ("nginxinc/nginx-unprivileged", Some("0"), true),
            ("python:3.12", Some("1000"), false),
            ("mine/api", None, false),
        ] {
            let rights =
                ContainerPermissions { user, is_root_forbidden: true, ..Default::default() };
            assert_eq!(
                refused(image, "sleep 5", &rights).is_some(),
                is_refused,
                "{image} {user:?}"
            );
        }
    }
}

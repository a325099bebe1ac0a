//! What manifests can take away from a container, and what the programs of official images do not start without: a user
//! who may write, folders to write to, and capabilities.
//!
//! Only what is sure is said. Such a container ends at once, or never starts.

use std::path::Path;

use super::entry::prepares;
use super::{NGINX, known, plain, shell};

/// What a manifest lets a container do.
#[derive(Debug, Default)]
pub(crate) struct ContainerRights<'a> {
    /// Whom it names as the user.
    pub(crate) user: Option<&'a str>,
    /// Whether it forbids root (`runAsNonRoot`).
    pub(crate) is_root_forbidden: bool,
    /// Whether it can write to volumes alone.
    pub(crate) is_read_only: bool,
    pub(crate) dropped: Vec<&'a str>,
    pub(crate) added: Vec<&'a str>,
    /// Where volumes and files of the user's own are.
    pub(crate) mounted: Vec<&'a str>,
    /// What a Dockerfile runs, which may have given a folder to the user.
    pub(crate) installed: &'a str,
}

/// What the program of an official image needs.
struct ImageNeeds {
    names: &'static [&'static str],
    /// Folders to which it writes at its start, unless they are volumes of the image.
    folders: &'static [&'static str],
    /// Where files of the user's own may name other folders.
    settings: &'static str,
    capabilities: &'static [&'static str],
}

/// What entry scripts need that become another user (gosu(1)).
const BECOMES: &[&str] = &["SETGID", "SETUID"];

/// Where nginx makes folders at its start.
const CACHE: &str = "/var/cache/nginx";

const NEEDS: [ImageNeeds; 4] = [
    ImageNeeds {
        names: &[NGINX],
        folders: &[CACHE, "/run"],
        settings: "/etc/nginx/nginx.conf",
        capabilities: &["CHOWN", "SETGID", "SETUID"],
    },
    ImageNeeds {
        names: &["postgres"],
        folders: &["/run/postgresql"],
        settings: "/etc/postgresql",
        capabilities: BECOMES,
    },
    ImageNeeds {
        names: &["mariadb", "mysql"],
        folders: &["/run/mysqld"],
        settings: "/etc/mysql",
        capabilities: BECOMES,
    },
    ImageNeeds { names: &["mongo"], folders: &[], settings: "/etc/mongo", capabilities: BECOMES },
];

/// Parts of options that name other folders.
const OPTIONS: [&str; 3] = ["config", "pid", "socket"];

/// Official images that name no user, or none by a number, beside those on Debian.
const NAMELESS: [&str; 9] =
    ["alpine", "busybox", "caddy", "mariadb", "mongo", "mysql", "rabbitmq", "traefik", "zookeeper"];

impl ContainerRights<'_> {
    /// Why the container does not start, and what to do. `argv` is its command line, and `is_first` says that it begins
    /// with the image's entry script.
    pub(crate) fn refuse(
        &self,
        image: &str,
        is_first: bool,
        argv: &[String],
    ) -> Option<(String, String)> {
        let name = plain(image);
        if self.is_root_forbidden && self.may_be_root(name) {
            let why = "it is not started, since `runAsNonRoot` wants to see the number of its user";
            return Some((
                why.to_owned(),
                "name one that is not root: `runAsUser: 1000`".to_owned(),
            ));
        }
        let needs = NEEDS.iter().find(|needs| needs.names.contains(&name))?;
        let mut programs = known(image)?.executables.iter();
        let is_by_script = programs.find_map(|program| prepares(program, is_first, argv))?;
        let names_others = self.mounted.iter().any(|path| {
            Path::new(path).starts_with(needs.settings)
                || Path::new(needs.settings).starts_with(path)
        });
        let lacking = |folder: &&&str| !names_others && !self.has_volume_at(folder);
        if !is_root(self.user) {
            let is_locked_out = lacking(&&CACHE) && !self.installed.contains(CACHE);
            return (name == NGINX && is_locked_out).then(|| {
                let why = format!("only root may write to {CACHE}, so nginx does not start as this user");
                let help =
                    "take the image nginxinc/nginx-unprivileged, or mount a folder there and at /run";
                (why, help.to_owned())
            });
        }
        let names_one = argv.iter().any(|word| OPTIONS.iter().any(|part| word.contains(part)));
        if self.is_read_only
            && !names_one
            && let Some(folder) = needs.folders.iter().find(lacking)
        {
            let why = format!("{name} does not start, since it cannot write to {folder}");
            return Some((why, "mount a folder in memory there".to_owned()));
        }
        let taken = needs.capabilities.iter().filter(|capability| self.lacks(capability));
        let taken: Vec<&str> = taken.copied().collect();
        ((name == NGINX || is_by_script) && !taken.is_empty()).then(|| {
            let taken = taken.join(", ");
            let why = format!("{name} begins as root, and does not start without {taken}");
            (why, format!("add {taken} to its capabilities"))
        })
    }

    /// Whether nothing shows that its user is somebody else.
    fn may_be_root(&self, name: &str) -> bool {
        match self.user {
            Some(user) => is_root(Some(user)),
            None => shell::ON_DEBIAN.contains(&name) || NAMELESS.contains(&name),
        }
    }

    fn has_volume_at(&self, folder: &str) -> bool {
        let mut mounted = self.mounted.iter().map(|path| {
            path.strip_prefix("/var/run")
                .map_or_else(|| (*path).to_owned(), |rest| format!("/run{rest}"))
        });
        mounted.any(|path| Path::new(folder).starts_with(path))
    }

    fn lacks(&self, capability: &str) -> bool {
        let names = |words: &[&str]| {
            let mut words = words.iter().map(|word| word.to_uppercase());
            words.any(|word| word == "ALL" || word.trim_start_matches("CAP_") == capability)
        };
        names(&self.dropped) && !names(&self.added)
    }
}

/// Whether a manifest's user, with or without a group, is root, as it is without one in images with an entry script.
pub(super) fn is_root(user: Option<&str>) -> bool {
    matches!(user.and_then(|user| user.split(':').next()), None | Some("" | "0" | "root"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(image: &str, line: &str, rights: &ContainerRights<'_>) -> Option<String> {
        let argv = crate::compose::values::words(line).unwrap();
        rights.refuse(image, true, &argv).map(|(why, _)| why)
    }

    #[test]
    fn nginx_needs_a_folder_that_its_user_may_write_to() {
        for (image, user, installed, mounted, is_locked_out) in [
            ("nginx:1.27", Some("101"), "", "/etc/nginx/conf.d", true),
            ("nginx:1.27", Some("101"), "", "/etc/nginx/nginx.conf", false),
            ("nginx:1.27", Some("nginx:nginx"), "", "/var/cache/nginx/", false),
            ("nginx:1.27", Some("nginx"), "chown -R nginx /var/cache/nginx", "/x", false),
            ("nginx:1.27", Some("0:0"), "", "/x", false),
            ("nginx:1.27", None, "", "/x", false),
            ("nginxinc/nginx-unprivileged", Some("101"), "", "/x", false),
        ] {
            let rights =
                ContainerRights { user, installed, mounted: vec![mounted], ..Default::default() };
            let found = refused(image, "", &rights);
            assert_eq!(found.is_some(), is_locked_out, "{image} {user:?} {installed} {mounted}");
        }
    }

    #[test]
    fn a_container_that_cannot_write_needs_folders_in_memory() {
        for (image, line, mounted, folder) in [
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
            let rights = ContainerRights {
                is_read_only: true,
                mounted: mounted.to_vec(),
                ..Default::default()
            };
            let found = refused(image, line, &rights);
            let expected = folder.map(|folder| format!("write to {folder}"));
            assert_eq!(
                found.is_some(),
                expected.is_some(),
                "{image} {line} {mounted:?}: {found:?}"
            );
            assert!(found.is_none_or(|why| why.ends_with(&expected.unwrap())), "{image}");
        }
    }

    #[test]
    fn who_becomes_another_user_needs_the_right_to() {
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
            let rights = ContainerRights { dropped: vec![dropped], added, ..Default::default() };
            let found = refused(image, line, &rights);
            assert_eq!(found.is_some(), taken.is_some(), "{image} {line}: {found:?}");
            assert!(found.is_none_or(|why| why.ends_with(taken.unwrap())), "{image}");
        }
    }

    #[test]
    fn where_root_is_forbidden_a_user_has_a_number() {
        for (image, user, is_refused) in [
            ("nginx", None, true),
            ("haproxy:3", None, true),
            ("nginxinc/nginx-unprivileged", None, false),
            ("nginxinc/nginx-unprivileged", Some("0"), true),
            ("python:3.12", Some("1000"), false),
            ("mine/api", None, false),
        ] {
            let rights = ContainerRights { user, is_root_forbidden: true, ..Default::default() };
            assert_eq!(
                refused(image, "sleep 5", &rights).is_some(),
                is_refused,
                "{image} {user:?}"
            );
        }
    }
}

//! Where PostgreSQL's image has its data, which its entry script insists on.

use std::path::Path;

use super::plain;

/// The volume's place until version 17.
const BEFORE: &str = "/var/lib/postgresql/data";

/// Why the image ends at its start if a volume is mounted here, and what to do. `is_told` says that `PGDATA` is set.
pub(crate) fn refuses(image: &str, is_told: bool, mounted: &str) -> Option<(String, &'static str)> {
    // A colon before the last slash is a registry's port. A tag without a number is the newest.
    let name = image.rsplit('/').next().unwrap_or_default();
    let tag = name.split_once(':').map_or("latest", |(_, tag)| tag);
    let major = tag.split(['.', '-']).next().and_then(|major| major.parse::<u32>().ok());
    let is_refused = plain(image) == "postgres"
        && !image.contains('@')
        && major.unwrap_or(u32::MAX) >= 18
        && mounted.trim_end_matches('/') == BEFORE
        && !is_told;
    is_refused.then(|| {
        let why = format!("{mounted}: since version 18 the image has its data elsewhere, and ends if a volume is here");
        (why, "mount it at /var/lib/postgresql, or take postgres:17")
    })
}

/// What is said of a first start if a volume or a file is mounted here, and what to do. `data` is what `PGDATA` says, and
/// `is_disk` that the volume may be a file system of its own.
pub(crate) fn crowds(
    image: &str,
    data: Option<&str>,
    mounted: &str,
    is_disk: bool,
) -> Option<(String, &'static str)> {
    let (data, mounted) = (Path::new(data.unwrap_or(BEFORE)), Path::new(mounted));
    if plain(image) != "postgres" || !mounted.starts_with(data) {
        return None;
    }
    if mounted != data {
        let why = format!(
            "{}: a first start fails, because initdb(1) wants {} to be empty",
            mounted.display(),
            data.display()
        );
        return Some((
            why,
            "mount it elsewhere, and name it on the command line: `-c config_file=FILE`",
        ));
    }
    is_disk.then(|| {
        let why = "if the volume is a disk of its own, as clouds have them, it begins with a folder `lost+found`, and a first start fails";
        (why.to_owned(), "set `PGDATA` to a folder in the volume, or mount one with `subPath`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn since_18_a_volume_is_refused_where_data_was_before() {
        for (image, is_told, mounted, expected) in [
            ("postgres:18-alpine", false, BEFORE, true),
            ("docker.io/library/postgres:18.1", false, "/var/lib/postgresql/data/", true),
            ("postgres", false, BEFORE, true),
            ("postgres:latest", false, BEFORE, true),
            ("localhost:5000/library/postgres:alpine", false, BEFORE, true),
            ("postgres:17.2", false, BEFORE, false),
            ("postgres:9-alpine", false, BEFORE, false),
            ("postgres@sha256:12", false, BEFORE, false),
            ("postgres:18", false, "/var/lib/postgresql", false),
            ("postgres:18", true, BEFORE, false),
        ] {
            assert_eq!(refuses(image, is_told, mounted).is_some(), expected, "{image}");
        }
    }

    #[test]
    fn the_folder_of_the_data_is_to_be_empty() {
        for (image, data, mounted, is_disk, is_doubted) in [
            ("postgres:16", None, "/var/lib/postgresql/data/postgresql.conf", false, true),
            ("postgres:16", None, "/var/lib/postgresql/data", false, false),
            ("postgres:16", None, "/var/lib/postgresql/data/", true, true),
            ("postgres:16", Some("/var/lib/postgresql/data/own"), BEFORE, true, false),
            ("postgres:16", Some("/data"), "/data/conf", false, true),
            ("postgres:16", None, "/etc/postgresql.conf", true, false),
            ("mine/postgres", None, BEFORE, true, false),
        ] {
            let found = crowds(image, data, mounted, is_disk);
            assert_eq!(found.is_some(), is_doubted, "{image} {data:?} {mounted}");
        }
    }
}

//! Checks mounts against the data directory that the PostgreSQL image's entrypoint script requires.

use std::path::Path;

use super::plain;

/// The data directory up to version 17.
const LEGACY_DATA_DIR: &str = "/var/lib/postgresql/data";

/// Returns an error message and a help line if the image would exit at startup with a volume at
/// `mounted`. `has_pgdata` is true if `PGDATA` is set.
pub fn legacy_mount_error(
    image: &str,
    has_pgdata: bool,
    mounted: &str,
) -> Option<(String, &'static str)> {
    // A colon before the last slash is a registry port. A tag without a number means the latest
    // version.
    let name = image.rsplit('/').next().unwrap_or_default();
    let tag = name.split_once(':').map_or("latest", |(_, tag)| tag);
    let major = tag.split(['.', '-']).next().and_then(|major| major.parse::<u32>().ok());
    let is_refused = plain(image) == "postgres"
        && !image.contains('@')
        && major.unwrap_or(u32::MAX) >= 18
        && mounted.trim_end_matches('/') == LEGACY_DATA_DIR
        && !has_pgdata;
    is_refused.then(|| {
        let why = format!("{mounted}: since version 18 the postgres image stores its data elsewhere, and exits if a volume is mounted here");
        (why, "mount it at /var/lib/postgresql, or use postgres:17")
    })
}

/// Returns a warning and a help line if a mount at `mounted` can make the first start fail. `data`
/// is the value of `PGDATA`, and `is_disk` is true if the volume may be a separate file system.
pub fn nonempty_data_dir_warning(
    image: &str,
    data: Option<&str>,
    mounted: &str,
    is_disk: bool,
) -> Option<(String, &'static str)> {
    let (data, mounted) = (Path::new(data.unwrap_or(LEGACY_DATA_DIR)), Path::new(mounted));
    if plain(image) != "postgres" || !mounted.starts_with(data) {
        return None;
    }
    if mounted != data {
        let why = format!(
            "{mount_path}: with this mount, the first start fails, because initdb(1) requires \
             {data_directory} to be empty",
            mount_path = mounted.display(),
            data_directory = data.display()
        );
        return Some((
            why,
            "mount it elsewhere, and pass it on the command line: `-c config_file=FILE`",
        ));
    }
    is_disk.then(|| {
        let why = "if the volume is a separate disk, as is common in clouds, it contains `lost+found` and initdb fails";
        (why.to_owned(), "set `PGDATA` to a directory in the volume, or mount one with `subPath`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postgres_18_rejects_volume_at_legacy_data_dir() {
        for (image, has_pgdata, mounted, expected) in [
            ("postgres:18-alpine", false, LEGACY_DATA_DIR, true),
            ("docker.io/library/postgres:18.1", false, "/var/lib/postgresql/data/", true),
            ("postgres", false, LEGACY_DATA_DIR, true),
            ("postgres:latest", false, LEGACY_DATA_DIR, true),
            ("localhost:5000/library/postgres:alpine", false, LEGACY_DATA_DIR, true),
            ("postgres:17.2", false, LEGACY_DATA_DIR, false),
            ("postgres:9-alpine", false, LEGACY_DATA_DIR, false),
            ("postgres@sha256:12", false, LEGACY_DATA_DIR, false),
            ("postgres:18", false, "/var/lib/postgresql", false),
            ("postgres:18", true, LEGACY_DATA_DIR, false),
        ] {
            assert_eq!(
                legacy_mount_error(image, has_pgdata, mounted).is_some(),
                expected,
                "{image}"
            );
        }
    }

    #[test]
    fn nonempty_data_dir_is_reported() {
        for (image, data, mounted, is_disk, is_doubted) in [
            ("postgres:16", None, "/var/lib/postgresql/data/postgresql.conf", false, true),
            ("postgres:16", None, "/var/lib/postgresql/data", false, false),
            ("postgres:16", None, "/var/lib/postgresql/data/", true, true),
            ("postgres:16", Some("/var/lib/postgresql/data/own"), LEGACY_DATA_DIR, true, false),
            ("postgres:16", Some("/data"), "/data/conf", false, true),
            ("postgres:16", None, "/etc/postgresql.conf", true, false),
            ("mine/postgres", None, LEGACY_DATA_DIR, true, false),
        ] {
            let found = nonempty_data_dir_warning(image, data, mounted, is_disk);
            assert_eq!(found.is_some(), is_doubted, "{image} {data:?} {mounted}");
        }
    }
}

//! Derives the default start time from the X.509 certificates in a plan's inputs, so that none of
//! them is "not yet valid".

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use chrono::{Days, NaiveDate, NaiveTime};
use squall_container::FileSource;
use squall_view::{EntryKind, has_dependencies};

use super::PlanInputs;
use crate::file::{StartMode, StartTime};

/// The files that are searched in images and in mounted directories.
const EXTENSIONS: [&str; 7] = ["cer", "cert", "crt", "der", "jks", "keystore", "pem"];
/// Directories of third-party code, whose test certificates may be dated in the future.
const SKIPPED: [&str; 7] =
    [".cargo", "dist-packages", "gems", "node_modules", "pkg/mod", "site-packages", "vendor"];
const FILE_MAX_BYTES: u64 = 1 << 20;

const PEM_START: &str = "CERTIFICATE-----";
/// The start of a PEM file in base64, as in a Kubernetes Secret.
const ENCODED_PEM_START: &str = "LS0tLS1CRUdJ";

/// Returns the first midnight at which all certificates have become valid, or `None` if they have at
/// the fixed default. With a warm start, they must be valid one day earlier.
pub(super) fn start_time(
    inputs: &PlanInputs,
    source: &FileSource,
    mode: StartMode,
) -> Option<StartTime> {
    let mut dates = BTreeSet::new();
    for text in source.files_read().values().chain(&inputs.rendered) {
        search_text(text, &mut dates);
    }
    let roots = inputs.guests.iter().flat_map(|guest| {
        guest.binds.values().chain(guest.settings.as_ref().map(|_| &inputs.directory))
    });
    for root in BTreeSet::from_iter(roots) {
        for (path, entry) in &inputs.view.tree(&Path::new(".").join(root)).entries {
            if path.ancestors().any(is_skipped) {
                continue;
            }
            let path = root.join(path);
            match &entry.kind {
                EntryKind::File(bytes) if path == *root || has_extension(&path) => {
                    search_file(bytes, &mut dates)
                }
                EntryKind::Live if !has_dependencies(&path) => search_directory(&path, &mut dates),
                _ => {}
            }
        }
    }
    BTreeSet::from_iter(inputs.images.values())
        .iter()
        .for_each(|it| search_directory(it, &mut dates));
    let date = *dates.last()? + Days::new(1 + u64::from(mode == StartMode::Warm));
    StartTime::new(date.and_time(NaiveTime::MIN).and_utc()).filter(|it| *it > StartTime::default())
}

/// Does not follow symlinks.
fn search_directory(directory: &Path, dates: &mut BTreeSet<NaiveDate>) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) && !is_skipped(&path) {
            search_directory(&path, dates);
        } else if has_extension(&path)
            && entry.metadata().is_ok_and(|it| it.is_file() && it.len() <= FILE_MAX_BYTES)
        {
            search_file(&fs::read(path).unwrap_or_default(), dates);
        }
    }
}

fn is_skipped(directory: &Path) -> bool {
    SKIPPED.iter().any(|name| directory.ends_with(name))
}

fn has_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| EXTENSIONS.iter().any(|it| extension == *it))
}

fn search_file(bytes: &[u8], dates: &mut BTreeSet<NaiveDate>) {
    match str::from_utf8(bytes) {
        Ok(text) => search_text(text, dates),
        Err(_) => dates.extend(not_before_dates(bytes)),
    }
}

fn search_text(text: &str, dates: &mut BTreeSet<NaiveDate>) {
    for rest in text.split(PEM_START).skip(1) {
        dates.extend(not_before_dates(&decode_prefix(rest)).next());
    }
    for rest in text.split(ENCODED_PEM_START).skip(1) {
        search_text(&String::from_utf8_lossy(&decode_prefix(rest)), dates);
    }
}

/// Decodes the complete groups of base64 at the start of `text`. Line breaks may be escaped.
fn decode_prefix(text: &str) -> Vec<u8> {
    let bytes = text.split("\\n").flat_map(str::bytes).filter(|byte| !byte.is_ascii_whitespace());
    let digits =
        Vec::from_iter(bytes.take_while(|it| it.is_ascii_alphanumeric() || b"+/".contains(it)));
    BASE64_STANDARD.decode(&digits[..digits.len() / 4 * 4]).unwrap_or_default()
}

/// Finds each `Validity` that starts from 2000 to 2049: a DER sequence of a `UTCTime` and another
/// time (RFC 5280, section 4.1.2.5). This also works in a Java keystore.
fn not_before_dates(der: &[u8]) -> impl Iterator<Item = NaiveDate> {
    der.windows(18).filter_map(|window| match window {
        [0x30, 30 | 32, 0x17, 13, time @ .., b'Z', 0x17 | 0x18] if time[0] < b'5' => {
            NaiveDate::parse_from_str(str::from_utf8(&time[..6]).ok()?, "%y%m%d").ok()
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Valid from 2026-06-15 at 09:30.
    const PEM: &str = "-----BEGIN CERTIFICATE-----
MIHDMHegAwIBAgIBATAFBgMrZXAwDDEKMAgGA1UEAwwBYTAeFw0yNjA2MTUwOTMw
MDBaFw0yNjA3MTUwOTMwMDBaMAwxCjAIBgNVBAMMAWEwKjAFBgMrZXADIQBXb3AA
gReufOYEOKTLOOwKMzm+yxlQ0F5FWbeBuBYLPzAFBgMrZXADQQD9h/Z8dK2qf3MZ
ENPfkdE0m4Osh+zjQdnZiPzbZCgkV7Ay0glM1RCeFVaMeYV1eFOoR2/AYt48cTnS
J0O6AtgB
-----END CERTIFICATE-----
";

    #[test]
    fn certificate_is_found_in_every_encoding() {
        let bundle = format!("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n{PEM}");
        for bytes in [
            PEM.replace('\n', "\r\n    ").into_bytes(),
            format!("{PEM:?}").into_bytes(),
            format!("data:\n  tls.crt: {}\n  other: a", BASE64_STANDARD.encode(bundle))
                .into_bytes(),
            decode_prefix(PEM.split_once(PEM_START).unwrap().1),
        ] {
            let mut dates = BTreeSet::new();
            search_file(&bytes, &mut dates);
            assert_eq!(Vec::from_iter(dates.iter().map(ToString::to_string)), ["2026-06-15"]);
        }
    }

    #[test]
    fn certificate_in_an_image_counts_unless_it_belongs_to_a_dependency() {
        let root = tempfile::tempdir().unwrap();
        let images = [(String::new(), root.path().to_owned())].into();
        let inputs = PlanInputs { images, ..PlanInputs::default() };
        let start = |mode| start_time(&inputs, &FileSource::default(), mode).map(String::from);
        fs::create_dir_all(root.path().join("app/node_modules")).unwrap();
        fs::write(root.path().join("app/node_modules/a.pem"), PEM).unwrap();
        assert_eq!(start(StartMode::Cold), None);
        fs::write(root.path().join("app/a.crt"), PEM).unwrap();
        assert_eq!(start(StartMode::Cold).unwrap(), "2026-06-16T00:00:00Z");
        assert_eq!(start(StartMode::Warm).unwrap(), "2026-06-17T00:00:00Z");
    }
}

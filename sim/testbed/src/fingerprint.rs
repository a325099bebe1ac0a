//! Compares the fingerprints of plans, which cover everything other than the seed and the options that
//! determines a run.

use std::collections::BTreeSet;

pub(crate) use squall_platform_simulated::fingerprint::digest;
pub use squall_platform_simulated::fingerprint::{
    Fingerprint, NOT_HASHED, PROJECT_NAME, REVISION, compute,
};
use squall_record::untrusted::one_line;

/// The prefixes of the names whose values are hashes.
const HASHED: [&str; 6] = ["directory ", "file ", "image ", "program ", "rendered ", "variable "];

/// Maximum number of differences that are listed.
const DIFFERENCES_MAX: usize = 20;

/// Maximum length of a difference, in characters.
const DIFFERENCE_CHARS_MAX: usize = 300;

/// Describes each difference between two fingerprints on one printable line.
pub fn differences(old: &Fingerprint, new: &Fingerprint) -> Vec<String> {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let mut lines: Vec<(bool, String)> = Vec::new();
    for name in names {
        let line = match (old.get(name), new.get(name)) {
            (old, new) if old == new => continue,
            (Some(old), Some(new)) => describe_change(name, old, new),
            (Some(_), None) => format!("{name} is missing or no longer used"),
            // Earlier releases did not record these.
            (None, _) if name == PROJECT_NAME || name.starts_with(REVISION) => continue,
            (None, _) => format!("{name} is new"),
        };
        // List files last, because there may be many.
        lines.push((name.starts_with("file "), one_line(&line, DIFFERENCE_CHARS_MAX)));
    }
    lines.sort();
    let omitted = lines.len().saturating_sub(DIFFERENCES_MAX);
    let lines = lines.into_iter().take(DIFFERENCES_MAX).map(|(_, line)| line);
    lines.chain((omitted > 0).then(|| format!("and {omitted} more differences"))).collect()
}

fn describe_change(name: &str, old: &str, new: &str) -> String {
    if HASHED.iter().any(|prefix| name.starts_with(prefix)) {
        return format!("{name} changed");
    }
    if !name.ends_with("features") && !name.ends_with("flags") {
        return format!("{name} changed from {old} to {new}");
    }
    let [old, new] = [old, new].map(|list| {
        list.split([' ', ',']).filter(|word| !word.is_empty()).collect::<BTreeSet<&str>>()
    });
    let changes = [(&old - &new, "missing"), (&new - &old, "added")].into_iter();
    let changes = changes.filter(|(words, _)| !words.is_empty());
    let changes = changes.map(|(words, how)| format!("{} {how}", Vec::from_iter(words).join(", ")));
    format!("{name}: {}", changes.collect::<Vec<_>>().join("; "))
}

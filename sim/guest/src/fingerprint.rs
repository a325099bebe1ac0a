//! Describes the properties of the local machine that [`crate::machine`] does not virtualise.

use std::collections::BTreeMap;

use squall_host::container::RLIMITS;

use crate::machine::arch::missing_features;
use crate::{arch, proc, sys};

/// Returns the properties of the local machine that can change a run with guests, by name. A seed
/// may produce another run on a machine with other values.
pub fn machine_fingerprint() -> BTreeMap<String, String> {
    let read = |path: &str| proc::read(path).unwrap_or_default();
    let mut properties = vec![
        ("kernel", read("sys/kernel/osrelease").trim().to_owned()),
        ("page size", sys::page_bytes().to_string()),
        ("missing CPU features", missing_features().join(" ")),
        ("lower hard limits", lower_hard_limits(&read("self/limits"))),
    ];
    properties.extend(arch::cpu_fingerprint());
    properties.retain(|(_, value)| !value.is_empty());
    properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Returns the values of these fields of the real /proc/cpuinfo, separated by slashes.
pub(crate) fn cpuinfo_fields(names: &[&str]) -> String {
    let cpuinfo = proc::read("cpuinfo").unwrap_or_default();
    let values = names.iter().map(|name| proc::field(&cpuinfo, name).unwrap_or_default());
    Vec::from_iter(values.map(|value| value.trim_start_matches([':', ' ']))).join(" / ")
}

/// Lists the hard limits in /proc/self/limits that are below those of guests. A guest inherits
/// them unless Squall may raise them.
fn lower_hard_limits(limits: &str) -> String {
    const HARD_LIMIT_COLUMN: usize = 47;
    // `--memory-limit` sets `RLIMIT_DATA`, so it differs between a sweep and its replay.
    let resources = RLIMITS.into_iter().filter(|(resource, ..)| *resource != libc::RLIMIT_DATA);
    let lower = resources.filter_map(|(resource, name, _, wanted)| {
        let line = limits.lines().nth(1 + resource as usize)?;
        let hard: u64 = line.get(HARD_LIMIT_COLUMN..)?.split(' ').next()?.parse().ok()?;
        (hard < wanted).then(|| format!("{name}={hard}"))
    });
    lower.collect::<Vec<_>>().join(" ")
}

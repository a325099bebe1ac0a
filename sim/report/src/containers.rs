//! Describes each container's implementation, with the same wording in all reports.

use squall_record::{BuildInfo, ContainerInfo, Implementation};

/// Maximum number of container names listed in one group.
const NAMED_MAX: usize = 8;

pub(crate) fn describe_implementation(resolved: &ContainerInfo) -> String {
    let program = resolved.program.rsplit('/').next().unwrap_or_default();
    match resolved.implementation {
        Implementation::Emulator => "built-in emulator".to_owned(),
        Implementation::Service => format!("{program}, an in-process service"),
        Implementation::Image => "unmodified image".to_owned(),
        Implementation::RealProgram => match &resolved.version {
            Some(version) => format!("the real {program} {version}"),
            None => format!("the real {program}"),
        },
        Implementation::Stub => "stub, replacing your service".to_owned(),
        Implementation::Skipped => "skipped".to_owned(),
    }
}

/// Describes a container's implementation and all assumptions about it.
pub(crate) fn describe_with_assumptions(resolved: &ContainerInfo) -> String {
    let by = std::iter::once(describe_implementation(resolved));
    let parts: Vec<String> = by.chain(resolved.assumed.iter().cloned()).collect();
    parts.join("; ")
}

/// Returns one line, `api1, api2: …`, per group of containers with the same description.
pub(crate) fn lines(cast: &[ContainerInfo]) -> Vec<String> {
    let lines = group_by_description(cast, describe_with_assumptions).into_iter();
    lines.map(|(names, output)| format!("{}: {output}", names.join(", "))).collect()
}

/// Returns container names and their implementation with its version, without assumptions: `web1,
/// web2`, `built-in emulator of nginx:1.27`.
pub(crate) fn implementation_groups(cast: &[ContainerInfo]) -> Vec<(String, String)> {
    let output = |resolved: &ContainerInfo| {
        let image = resolved.image.as_deref().and_then(|image| image.rsplit('/').next());
        match (resolved.implementation, image) {
            (Implementation::Emulator, Some(image)) => format!("built-in emulator of {image}"),
            (Implementation::Image, Some(image)) => format!("the image {image}"),
            _ => describe_implementation(resolved),
        }
    };
    let all = group_by_description(cast, output).into_iter().map(|(names, output)| {
        let names = match names.len().checked_sub(NAMED_MAX) {
            Some(more @ 2..) => format!("{} and {more} more", names[..NAMED_MAX].join(", ")),
            _ => names.join(", "),
        };
        (names, output)
    });
    all.collect()
}

/// Groups container names by description, without duplicates.
pub(crate) fn group_by_description(
    cast: &[ContainerInfo],
    output: fn(&ContainerInfo) -> String,
) -> Vec<(Vec<&str>, String)> {
    let mut all: Vec<(Vec<&str>, String)> = Vec::new();
    for resolved in cast {
        let (name, output) = (resolved.name.as_str(), output(resolved));
        match all.iter_mut().find(|(_, other)| *other == output) {
            Some((names, _)) if names.contains(&name) => {}
            Some((names, _)) => names.push(name),
            None => all.push((vec![name], output)),
        }
    }
    all
}

pub(crate) fn describe_build(made: &BuildInfo) -> String {
    format!("{} by Squall {}", made.date, made.squall)
}

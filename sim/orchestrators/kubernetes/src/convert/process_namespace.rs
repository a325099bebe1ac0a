//! Applies `shareProcessNamespace`.
//!
//! The pause container is then pid 1, so it reaps orphans, and a signal without a handler terminates
//! a container's program. An init process in each container has the same effects. Containers still
//! do not see each other's processes.

use crate::field_path::FieldPath;
use crate::plan::{FileValue, PodContainer, PodTemplate};

/// Programs that find or signal other processes.
const PROCESS_TOOLS: [&str; 7] = ["kill", "killall", "pkill", "pgrep", "pidof", "ps", "nsenter"];

pub(super) fn share(template: &mut PodTemplate, field: &FieldPath<'_>) {
    for container in template.init.iter_mut().chain(&mut template.containers) {
        container.access.container.has_init = true;
    }
    let concurrent: Vec<_> = template.concurrent_containers().collect();
    let user = concurrent.iter().find_map(|it| Some((&it.name, process_access(it)?)));
    match user.filter(|_| concurrent.len() > 1) {
        Some((container, access)) => field.report_unsupported(format!(
            "container {container} uses `{access}`, but simulated containers do not see each other's processes"
        )),
        None => field.note_ignored(
            "containers do not see each other's processes, and an emulated shell still ignores SIGTERM",
        ),
    }
}

/// Returns the first sign that a container's commands or scripts access other processes.
fn process_access(container: &PodContainer) -> Option<&str> {
    let checks = container.exec_commands().flatten();
    let scripts = container.files.iter().filter_map(|(path, file)| match file {
        FileValue::Text(file) if path.ends_with(".sh") || file.content.starts_with("#!") => {
            Some(&*file.content)
        }
        _ => None,
    });
    let commands = container.args.iter().chain([&container.command]).chain(checks);
    let is_separator = |c: char| !c.is_alphanumeric() && !"-_./".contains(c);
    let mut words =
        commands.map(String::as_str).chain(scripts).flat_map(|it| it.split(is_separator));
    words.find(|word| {
        let program = word.rsplit('/').next().unwrap_or_default();
        let is_pid = |rest: &str| rest.is_empty() || rest.starts_with(|c: char| c.is_ascii_digit());
        PROCESS_TOOLS.contains(&program) || word.strip_prefix("/proc/").is_some_and(is_pid)
    })
}

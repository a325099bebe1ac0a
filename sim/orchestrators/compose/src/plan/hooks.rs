//! Plans a service's `post_start` and `pre_stop` hooks.

use squall_container::WithOrigin;

use super::service::ServicePlanner;
use crate::project::ComposeHook;

impl ServicePlanner<'_> {
    /// Returns the command of each hook that can run, and reports the other hooks as ignored. The
    /// emulated shell runs those for which `runs_in_guest` is false.
    pub(super) fn hook_commands(
        &self,
        key: &str,
        hooks: &[WithOrigin<ComposeHook>],
        runs_in_guest: impl Fn(&[String]) -> bool,
    ) -> Vec<WithOrigin<Vec<String>>> {
        let mut commands = Vec::new();
        for hook in hooks {
            let command = full_command(&hook.value);
            if !runs_in_guest(&hook.value.command)
                && (self.context.check_command)(&command).is_err()
            {
                let what = format!("{key}: the command is skipped, because it requires the image");
                self.notes.note_ignored(&hook.origin, what);
                continue;
            }
            if hook.value.user.is_some() {
                let what = format!("{key}: user; the command runs as the container's user");
                self.notes.note_ignored(&hook.origin, what);
            }
            if hook.value.is_privileged {
                self.notes.note_ignored(&hook.origin, format!("{key}: privileged"));
            }
            commands.push(hook.with(command));
        }
        commands
    }
}

/// Returns a command that sets the hook's working directory and variables, then runs the hook.
fn full_command(hook: &ComposeHook) -> Vec<String> {
    let mut command = Vec::new();
    if let Some(directory) = &hook.working_dir {
        command.extend(["sh", "-c", r#"cd "$0" && exec "$@""#, directory].map(str::to_owned));
    }
    if !hook.environment.is_empty() {
        command.push("env".to_owned());
        command.extend(hook.environment.iter().map(|(name, value)| format!("{name}={value}")));
    }
    command.extend(hook.command.iter().cloned());
    command
}

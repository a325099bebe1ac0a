//! A shell wrapper for commands, because `kubectl exec` cannot set variables or share files.
//!
//! The wrapper reports on stderr, in lines that start with a marker. SDK messages go to a temporary
//! directory and are printed when the command exits. Operations and stop-faults requests are printed
//! immediately, because their time matters.

use squall_antithesis::LIBRARY_PATH;
use squall_platform_common::commands::marker_variable;
use squall_runner::platform::ContainerCommand;

/// The note for runs that use the SDK protocol.
pub(crate) const SDK_NOTE: &str = "on Kubernetes, SDK assertions are collected only from commands, \
    when they exit: not from the main process of a container, and not from a command whose \
    container stops";

/// The start of a wrapper line. The brace gives it the maximum length of a JSON line.
const MARKER: &str = "{squall} ";

/// The line that `kubectl exec` prints before a non-zero exit status.
const KUBECTL_STATUS: &str = "command terminated with exit code ";

/// A line of stderr that does not come from the command.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StderrLine<'a> {
    /// The program exists and is being started.
    Started,
    Message(&'a str),
    /// SDK messages are lost, for this reason.
    Uncollected(&'a str),
    Exited(i32),
}

/// Returns the arguments that run a command in the wrapper.
pub(crate) fn wrap(command: &ContainerCommand, provides_sdk: bool) -> Vec<String> {
    let run = format!(r#"export {}; exec "$@""#, marker_variable(command.id));
    let run = if provides_sdk { with_sdk(&run) } else { run };
    let script = format!(
        r#"program=$(command -v "$1") && case $program in */*) [ -x "$program" ];; esac ||
  {{ echo "$1: executable file not found" >&2; exit 127; }}
echo '{MARKER}started' >&2
{run}"#
    );
    let wrapper = ["sh".to_owned(), "-c".to_owned(), script, "sh".to_owned()];
    wrapper.into_iter().chain(command.args.iter().cloned()).collect()
}

/// Splits a line of stderr into the command's own output and a line that follows it. A line has
/// both if the command's output does not end with a newline.
pub(crate) fn parse_stderr(line: &str) -> (&str, Option<StderrLine<'_>>) {
    if let Some((output, report)) = line.split_once(MARKER) {
        let parsed = match report.trim().split_once(' ').unwrap_or((report.trim(), "")) {
            ("started", _) => StderrLine::Started,
            ("message", json) => StderrLine::Message(json),
            ("uncollected", why) => StderrLine::Uncollected(why),
            _ => return (line, None),
        };
        return (output, Some(parsed));
    }
    let status = line.rsplit_once(KUBECTL_STATUS).and_then(|(output, status)| {
        Some((output, Some(StderrLine::Exited(status.trim().parse().ok()?))))
    });
    status.unwrap_or((line, None))
}

/// Returns a script that runs `run` in a subshell with the SDK variables, then prints the messages.
/// The outer shell lacks the marker variable, so it also does that if the command is killed.
fn with_sdk(run: &str) -> String {
    format!(
        r#"[ -e {LIBRARY_PATH} ] && echo '{MARKER}uncollected the image has its own {LIBRARY_PATH}' >&2
dir=$(mktemp -d 2>/dev/null || mktemp -d /dev/shm/squall.XXXXXX) ||
  {{ echo '{MARKER}uncollected cannot create a temporary directory' >&2; {run}; }}
cat >"$dir/stop-faults" <<EOF
#!/bin/sh
echo "{MARKER}message {{\"squall_stop_faults\":{{\"seconds\":\$1}}}}" >>/proc/$$/fd/2
sleep 1
EOF
chmod +x "$dir/stop-faults"
export ANTITHESIS_OUTPUT_DIR="$dir" ANTITHESIS_SDK_LOCAL_OUTPUT="$dir/command.jsonl"
export ANTITHESIS_STOP_FAULTS="$dir/stop-faults" SQUALL_HISTORY=/proc/$$/fd/1
({run})
status=$?
for file in "$dir"/*.jsonl "$dir"/*.json; do
  [ -f "$file" ] && while IFS= read -r line || [ -n "$line" ]; do
    [ -z "$line" ] || printf '{MARKER}message %s\n' "$line" >&2
  done <"$file"
done
rm -rf "$dir"
exit $status"#
    )
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Output};

    use super::*;

    fn run(args: &[&str]) -> Output {
        let command = ContainerCommand {
            id: 3,
            args: args.iter().map(|&it| it.into()).collect(),
            is_fault: false,
        };
        let args = wrap(&command, true);
        Command::new(&args[0]).args(&args[1..]).output().unwrap()
    }

    #[test]
    fn wrapper_forwards_sdk_messages_and_keeps_the_output_and_exit_status() {
        let script = r#"printf '{"a":"\\n"}' >"$ANTITHESIS_SDK_LOCAL_OUTPUT"
            echo '{"f":1}' >>"$SQUALL_HISTORY"; printf partial >&2; exit 4"#;
        let output = run(&["sh", "-c", script]);
        assert_eq!((output.status.code(), &*output.stdout), (Some(4), &b"{\"f\":1}\n"[..]));
        let stderr = String::from_utf8(output.stderr).unwrap();
        let lines: Vec<_> = stderr.lines().map(parse_stderr).collect();
        let message = StderrLine::Message(r#"{"a":"\n"}"#);
        assert_eq!(lines, [("", Some(StderrLine::Started)), ("partial", Some(message))]);
    }

    #[test]
    fn missing_program_is_not_reported_as_started() {
        assert_eq!(
            run(&["no-such-program"]).stderr,
            b"no-such-program: executable file not found\n"
        );
        let status = parse_stderr("command terminated with exit code 127\n");
        assert_eq!(status, ("", Some(StderrLine::Exited(127))));
    }
}

//! A shell wrapper for commands, because `kubectl exec` cannot set variables or share files.
//!
//! The wrapper reports on stderr, in lines that start with a marker. SDK messages go to a temporary
//! directory and are printed when the command exits. Operations and the helper's requests are printed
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

const HELPER: &str = include_str!("helper.sh");

/// The line that `kubectl exec` prints before a non-zero exit status.
pub(crate) const KUBECTL_STATUS: &str = "command terminated with exit code ";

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

/// Returns the arguments that respond to the helper's request `id`, which is the path of a file.
pub(crate) fn respond<'a>(id: &'a str, response: &'a str) -> [&'a str; 6] {
    let script = r#"[ ! -e "$1" ] || { printf %s "$2" >"$1.new" && mv "$1.new" "$1"; }"#;
    ["sh", "-c", script, "sh", id, response]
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
cat >"$dir/squall" <<EOF
#!/bin/sh
send() {{ printf '%s\n' "{MARKER}message \$1" >>/proc/$$/fd/2; }}
EOF
cat >>"$dir/squall" <<'EOF'
{HELPER}EOF
chmod +x "$dir/squall"
export ANTITHESIS_OUTPUT_DIR="$dir" ANTITHESIS_SDK_LOCAL_OUTPUT="$dir/command.jsonl"
export SQUALL="$dir/squall" ANTITHESIS_STOP_FAULTS="$dir/squall" SQUALL_HISTORY=/proc/$$/fd/1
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
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Output, Stdio};

    use serde_json::{Value, json};

    use super::*;

    fn run(args: &[&str]) -> Output {
        wrapped(args).output().unwrap()
    }

    fn wrapped(args: &[&str]) -> Command {
        let command = ContainerCommand {
            id: 3,
            args: args.iter().map(|&it| it.into()).collect(),
            ..Default::default()
        };
        let args = wrap(&command, true);
        let mut command = Command::new(&args[0]);
        command.args(&args[1..]).env("SQUALL", "/inherited");
        command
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
    fn concurrent_helpers_send_their_arguments_and_exit_as_their_responses_specify() {
        let step = "{log: \"a\\b\t'é' $(false) `false` %s {squall} \"}\n# *";
        let script = r#"("$SQUALL" step "$1" 2>&1; echo "step $?") &
            "$ANTITHESIS_STOP_FAULTS" 5; status=$?; wait; echo "stop $status""#;
        let mut command = wrapped(&["sh", "-c", script, "sh", step]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let messages = lines.by_ref().filter_map(|line| match parse_stderr(&line.unwrap()).1? {
            StderrLine::Message(text) => Some(serde_json::from_str::<Value>(text).unwrap()),
            _ => None,
        });
        // Both requests arrive before either has a response.
        for message in Vec::from_iter(messages.take(2)) {
            let request = &message["squall_request"];
            let is_step = request["args"] == json!(["step", step]);
            assert!(is_step || request["args"] == json!(["5"]), "{request}");
            let response = if is_step { "2no `*`\n    help: %s\n" } else { "0" };
            let args = respond(request["id"].as_str().unwrap(), response);
            assert!(Command::new(args[0]).args(&args[1..]).status().unwrap().success());
        }
        let output = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
        assert_eq!(output, "no `*`\n    help: %s\nstep 2\nstop 0\n");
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

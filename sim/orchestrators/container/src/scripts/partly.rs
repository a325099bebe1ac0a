//! Reduces a script to its supported commands, in order. Unsupported commands are treated as
//! successful.
//!
//! A loop with an unsupported condition exits immediately. `for`, `case` and functions run entirely
//! or not at all.

use super::pieces::{Piece, pieces};
use super::{is_shell, quoted};
use crate::values::split_args;

/// Commands that do no useful work. A script whose only supported commands are these is skipped
/// entirely.
const TRIVIAL: [&str; 5] = ["true", "false", "exit", "echo", ":"];

/// Returns the supported part of a shell command and the list of skipped commands, or `None` if
/// nothing useful remains.
pub fn partly(
    command: &[String],
    check_command: &dyn Fn(&[String]) -> Result<(), String>,
) -> Option<(Vec<String>, Vec<String>)> {
    let [shell, flags, line, args @ ..] = command else {
        return None;
    };
    if !is_shell(shell) || !flags.starts_with('-') || !flags.ends_with('c') {
        return None;
    }
    let with = |line: &str| {
        let prefix = [shell.as_str(), flags, line].map(str::to_owned);
        [&prefix, args].concat()
    };
    let (mut resolved, mut ignored) = (String::new(), Vec::new());
    let mut count = 0;
    // Set while parsing a loop condition: true for `until`, false for `while`.
    let mut until = None;
    let mut negated = false;
    for piece in pieces(line) {
        let (command, is_background) = match piece {
            Piece::Command { text, is_background } => (text, is_background),
            // Background commands run in the foreground.
            Piece::Other("&") => {
                resolved.push(';');
                continue;
            }
            Piece::Other(word) => {
                match word {
                    "while" | "until" => until = Some(word == "until"),
                    "do" | "then" => until = None,
                    _ => {}
                }
                negated = word == "!" || negated && word.trim().is_empty();
                resolved.push_str(word);
                continue;
            }
        };
        let word = command.split_whitespace().next().unwrap_or_default();
        let inside = || partly(&split_args(command).ok()?, check_command);
        if !is_background && check_command(&with(command)).is_ok() {
            resolved.push_str(command);
            count += usize::from(!TRIVIAL.contains(&word));
        } else if let Some((inner, rest)) = inside().filter(|_| !is_background) {
            resolved.push_str(&quoted(&inner));
            ignored.extend(rest);
            count += 1;
        } else {
            let succeeds = until.is_none_or(|until| until != negated);
            resolved.push_str(if succeeds { "true" } else { "false" });
            ignored.push(command.to_owned());
        }
        negated = false;
    }
    let resolved = with(&resolved);
    (count > 0 && check_command(&resolved).is_ok()).then_some((resolved, ignored))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripts::pieces::KEYWORDS;

    /// Accepts one-line scripts that use only a few commands, such as `sleep`, `pg_isready` and
    /// `true`.
    fn check_supported(command: &[String]) -> Result<(), String> {
        let known = ["sleep", "pg_isready", "true", "false", "echo", "exit"];
        let inner = KEYWORDS.iter().chain(&["!"]);
        let inner: Vec<&str> = inner.copied().collect();
        let mut words = command[2].split([';', '&', '|', '\n']);
        let is_supported = words.all(|part| {
            let mut words = part.split_whitespace().skip_while(|word| inner.contains(word));
            words.next().is_none_or(|name| known.contains(&name)) && !part.contains('>')
        });
        is_supported.then_some(()).ok_or_else(|| "unknown".to_owned())
    }

    #[test]
    fn unsupported_script_commands_are_replaced_and_the_rest_kept() {
        for (line, resolved, ignored) in [
            ("touch /tmp/stop; sleep 5", "true; sleep 5", &["touch /tmp/stop"][..]),
            ("echo bye > /tmp/a && sleep 5", "true && sleep 5", &["echo bye > /tmp/a"]),
            (
                "nginx -s quit; while killall -0 nginx; do sleep 1; done",
                "true; while false; do sleep 1; done",
                &["nginx -s quit", "killall -0 nginx"],
            ),
            (
                "until nc -z db 1 || pg_isready; do sleep 1; done\nmigrate 'a;b' $(c; d)",
                "until true || pg_isready; do sleep 1; done\ntrue",
                &["nc -z db 1", "migrate 'a;b' $(c; d)"],
            ),
            ("while ! curl x; do sleep 1; done", "while ! true; do sleep 1; done", &["curl x"]),
            (
                "for i in 1 2; do for j in 3; do ls; done; done; sleep 3 # why",
                "true; sleep 3 # why",
                &["for i in 1 2; do for j in 3; do ls; done; done"],
            ),
            ("server & sleep 1", "true ; sleep 1", &["server"]),
        ] {
            let command = ["sh", "-c", line].map(str::to_owned);
            let (command, left) = partly(&command, &check_supported).unwrap();
            let left: Vec<&str> = left.iter().map(String::as_str).collect();
            assert_eq!((command[2].as_str(), &left[..]), (resolved, ignored));
        }
        // These have no useful supported command.
        for command in [&["touch", "/tmp/stop"][..], &["sh", "-c", "ls || exit 1"]] {
            let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
            assert_eq!(partly(&command, &check_supported), None);
        }
    }
}

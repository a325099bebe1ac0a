//! Determines which shell wraps a container's program, and whether signals reach the program.
//!
//! On Debian and Ubuntu images, `sh -c 'python app.py'` runs dash, which forks the program and
//! waits. As pid 1, dash ignores SIGTERM, so the program never receives it and is killed when the
//! grace period expires. bash and BusyBox ash instead exec the last command of the line.

use super::{file_name, plain};

/// Shell keywords that can precede a command.
pub(crate) const COMMAND_PREFIXES: [&str; 10] =
    ["!", "do", "elif", "else", "exec", "if", "then", "time", "until", "while"];

/// Official images based on Debian or Ubuntu, unless their tag contains `alpine`.
const ON_DEBIAN: [&str; 19] = [
    "debian",
    "eclipse-temurin",
    "golang",
    "gradle",
    "haproxy",
    "httpd",
    "maven",
    "memcached",
    "nginx",
    "node",
    "perl",
    "php",
    "postgres",
    "python",
    "redis",
    "ruby",
    "rust",
    "tomcat",
    "ubuntu",
];

/// Returns true if the image's `sh` is known to be dash.
fn has_dash(image: &str) -> bool {
    ON_DEBIAN.contains(&plain(image)) && !image.contains("alpine")
}

/// The warning and help line for a shell that does not forward SIGTERM.
pub(crate) const SIGNAL_NOT_FORWARDED: (&str, &str) = (
    "its shell does not forward the stop signal, so the program is killed at the end of the grace period",
    "put `exec` before the program, or write the command as a list",
);

/// Returns true if the program in this command line is certain not to receive the stop signal.
pub(crate) fn swallows_stop_signal(image: &str, written: &[String]) -> bool {
    let mut words = written.iter().map(String::as_str);
    // Official entrypoint scripts exec their arguments.
    let shell = words.find(|word| !file_name(word).contains("entrypoint"));
    match (shell.map(file_name), words.next(), words.next()) {
        (Some("sh"), Some("-c"), Some(line)) => {
            has_dash(image) && !line.split([' ', '\n', ';', '&']).any(|word| word == "exec")
        }
        _ => false,
    }
}

/// Replaces a leading `sh` with `ash` on Alpine images, whose shell is BusyBox's.
pub(crate) fn with_image_shell(image: &str, mut argv: Vec<String>) -> Vec<String> {
    if let Some(shell) = argv.first_mut()
        && file_name(shell) == "sh"
        && image.contains("alpine")
    {
        "ash".clone_into(shell);
    }
    argv
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dash_does_not_forward_stop_signal() {
        for (image, line, expected) in [
            ("python:3.12-slim", "/bin/sh -c 'python app.py'", true),
            ("python:3.12-slim", "/bin/sh -c 'exec python app.py'", false),
            ("python:3.12-slim", "/bin/sh -c 'migrate && exec python app.py'", false),
            ("python:3.12-alpine", "/bin/sh -c 'python app.py'", false),
            ("python:3.12-slim", "bash -c 'python app.py'", false),
            ("nginx", "/docker-entrypoint.sh sh -c nginx", true),
            ("nginx", "nginx -g 'daemon off;'", false),
            ("mine/api", "sh -c 'python app.py'", false),
        ] {
            let words = crate::values::split_args(line).unwrap();
            assert_eq!(swallows_stop_signal(image, &words), expected, "{image}: {line}");
        }
    }
}

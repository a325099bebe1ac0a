//! Determines which shell wraps a container's program, and whether signals reach the program.
//!
//! On Debian and Ubuntu images, `sh -c 'python app.py'` runs dash, which forks the program and
//! waits. As pid 1, dash ignores SIGTERM, so the program never receives it and is killed when the
//! grace period expires. Under an init process, the signal terminates dash, which ends the container
//! at once. bash and BusyBox ash instead exec the last command of the line.

use squall_fault::ProcessSignal;
use squall_host::launch::{BoxError, ExitError, ProgramLoader};
use squall_host::{ProcessSpec, Program, Shutdown};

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
    "its shell does not forward the stop signal, so the program is killed instead of shutting down",
    "put `exec` before the program, or write the command as a list",
);

/// Returns true if the program in this command line is certain not to receive the stop signal.
pub(crate) fn swallows_stop_signal(image: &str, written: &[String]) -> bool {
    let mut words = written.iter().map(String::as_str);
    // Official entrypoint scripts exec their arguments.
    let shell = words.find(|word| !file_name(word).contains("entrypoint"));
    match (shell.map(file_name), words.next(), words.next()) {
        (Some(shell), Some("-c" | "-ec"), Some(line)) => {
            let is_dash = shell == "dash" || (shell == "sh" && has_dash(image));
            is_dash && !line.split([' ', '\n', ';', '&']).any(|word| word == "exec")
        }
        _ => false,
    }
}

/// Makes a program stop as it does when it is a child of dash: it never receives the stop signal,
/// and is killed if that signal terminates the shell.
pub(crate) fn as_child_of_dash(
    load: ProgramLoader,
    image_stop_signal: Option<&'static str>,
) -> ProgramLoader {
    ProgramLoader::from(move |spec: &ProcessSpec| {
        let program = load.load(spec)?;
        let name = spec.stop_signal.as_deref().or(image_stop_signal).unwrap_or("SIGTERM");
        let status = dash_exit_status(name).filter(|_| spec.container.has_init);
        Ok(Program::new(program.info.clone(), move |host, shutdown: Shutdown| {
            let running = program.start(host, Shutdown::never());
            async move {
                let Some(status) = status else { return running.await };
                tokio::select! {
                    biased;
                    () = shutdown.requested() => {
                        let message = "the stop signal terminated its shell".to_owned();
                        Err(BoxError::from(ExitError { status, message }))
                    }
                    result = running => result,
                }
            }
        }))
    })
}

/// Returns the exit status if this signal terminates a dash that is not pid 1 and waits for a child.
fn dash_exit_status(signal: &str) -> Option<i32> {
    let signal = ProcessSignal::parse(signal)?;
    // dash defers SIGINT until the child has exited. The others are not fatal by default.
    let survives = matches!(&*signal.to_string(), "SIGINT" | "SIGTTIN" | "SIGTTOU" | "SIGWINCH");
    (!survives).then_some(128 + signal.number())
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

    /// Measured with `docker run --init --stop-signal SIGNAL debian:bookworm-slim sh -c 'sleep 99'`.
    #[test]
    fn dash_exits_on_most_stop_signals() {
        let statuses = ["TERM", "HUP", "QUIT", "USR1", "INT", "WINCH"].map(dash_exit_status);
        assert_eq!(statuses, [Some(143), Some(129), Some(131), Some(138), None, None]);
    }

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
            ("mine/api", "dash -c 'python app.py'", true),
            ("nginx", "sh -ec nginx", true),
        ] {
            let words = crate::values::split_args(line).unwrap();
            assert_eq!(swallows_stop_signal(image, &words), expected, "{image}: {line}");
        }
    }
}

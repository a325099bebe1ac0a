//! Runs commands on the local machine.

use std::io::Write as _;
use std::process::{Command, Stdio};

/// Runs a command with `input` on stdin. Returns its stdout, or a user-facing error message.
pub fn run(program: &str, args: &[&str], input: &str) -> Result<String, String> {
    let mut command = Command::new(program);
    command.args(args).stdin(Stdio::piped());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut run = || {
        let mut child = command.spawn()?;
        // If the command exits early, its own error is more useful than the write error.
        let fed = child.stdin.take().map(|mut to| to.write_all(input.as_bytes()));
        let output = child.wait_with_output()?;
        if output.status.success() { fed.unwrap_or(Ok(())).map(|()| output) } else { Ok(output) }
    };
    let output = run().map_err(|error: std::io::Error| format!("{program}: {error}"))?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        let text = String::from_utf8_lossy(&output.stderr);
        Err(format!("{program} {}: {}", args.join(" "), text.trim()))
    }
}

/// Like [`run`], but on a blocking thread so that other tasks continue.
pub async fn run_async(program: &str, args: &[&str], input: &str) -> Result<String, String> {
    let (program, input) = (program.to_owned(), input.to_owned());
    let args: Vec<String> = args.iter().map(|&arg| arg.to_owned()).collect();
    let run = move || run(&program, &args.iter().map(String::as_str).collect::<Vec<_>>(), &input);
    let ended = tokio::task::spawn_blocking(run).await;
    ended.map_err(|error| error.to_string())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subprocess_receives_its_stdin_and_its_stderr_is_included_in_errors() {
        assert_eq!(run("cat", &[], "a\nb"), Ok("a\nb".to_owned()));
        let failed = run("sh", &["-c", "echo no >&2; exit 3"], &"long ".repeat(99_999));
        assert_eq!(failed, Err("sh -c echo no >&2; exit 3: no".to_owned()));
        assert!(run("no-such-program", &[], "").unwrap_err().starts_with("no-such-program: "));
    }
}

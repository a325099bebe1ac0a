//! Runs the installed programs that render manifests, with limits and a minimal environment.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

/// Maximum time for one rendering.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of the rendered manifests.
const OUTPUT_MAX_BYTES: u64 = 16 << 20;

/// Maximum length of the program's error output in a message, in characters.
const ERROR_CHARS_MAX: usize = 2_000;

/// Limits memory to 2 GiB, files to 32 MiB and CPU time to 120 s, and then runs the arguments. The
/// CPU limit also ends a program whose parent was killed.
const WITH_LIMITS: &str =
    r#"{ ulimit -d 2097152; ulimit -f 65536; ulimit -t 120; } 2>/dev/null; exec "$0" "$@""#;

/// Variables that disable plugins, the user's configuration, clusters and downloads. The relative
/// paths do not exist, and nothing listens on port 0.
const ENVIRONMENT: [(&str, &str); 10] = [
    ("GIT_ALLOW_PROTOCOL", "none"),
    ("HELM_CACHE_HOME", "helm"),
    ("HELM_CONFIG_HOME", "helm"),
    ("HELM_DATA_HOME", "helm"),
    ("HELM_NO_PLUGINS", "1"),
    ("HTTPS_PROXY", "127.0.0.1:0"),
    ("HTTP_PROXY", "127.0.0.1:0"),
    ("KUBECONFIG", "none"),
    ("KUBERC", "off"),
    ("KUSTOMIZE_PLUGIN_HOME", "none"),
];

/// Finds an executable in the absolute directories of `PATH`.
pub(super) fn find(name: &str) -> Option<PathBuf> {
    let search = std::env::var_os("PATH")?;
    let directories = std::env::split_paths(&search).filter(|directory| directory.is_absolute());
    directories.map(|directory| directory.join(name)).find(|path| {
        path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    })
}

/// Runs `program` and returns its standard output. `directory` is its working directory, which
/// must be a private temporary directory.
pub(super) fn output(program: &Path, args: &[String], directory: &Path) -> Result<String, String> {
    output_within(program, args, directory, TIMEOUT)
}

fn output_within(
    program: &Path,
    args: &[String],
    directory: &Path,
    timeout: Duration,
) -> Result<String, String> {
    let run = || {
        // Unlike pipes, files need no concurrent reader.
        let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
        // The shims of version managers need these.
        let inherited = ["HOME", "PATH"].map(|name| Some((name, std::env::var_os(name)?)));
        let mut child = Command::new("/bin/sh")
            .args(["-c", WITH_LIMITS])
            .arg(program)
            .args(args)
            .current_dir(directory)
            .env_clear()
            .envs(inherited.into_iter().flatten())
            .envs(ENVIRONMENT)
            .stdin(Stdio::null())
            .stdout(stdout.try_clone()?)
            .stderr(stderr.try_clone()?)
            .spawn()?;
        let status = wait(&mut child, timeout);
        if !matches!(status, Ok(Some(_))) {
            child.kill()?;
            child.wait()?;
        }
        io::Result::Ok((status?, contents(stdout)?, contents(stderr)?))
    };
    let (status, stdout, stderr) = run().map_err(|error| error.to_string())?;
    let status = status.ok_or_else(|| format!("timed out after {} s", timeout.as_secs()))?;
    if stdout.len() as u64 > OUTPUT_MAX_BYTES {
        return Err(format!("the output exceeds the limit of {OUTPUT_MAX_BYTES} bytes"));
    }
    if !status.success() {
        let stderr = String::from_utf8_lossy(&stderr);
        // Warnings precede the error.
        let error = stderr.find("Error: ").map_or(&*stderr, |start| &stderr[start + 7..]).trim();
        let error: String = error.chars().take(ERROR_CHARS_MAX).collect();
        return Err(if error.is_empty() { status.to_string() } else { error });
    }
    String::from_utf8(stdout).map_err(|_| "the output is not UTF-8".to_owned())
}

/// Returns the child's exit status, or `None` after the timeout.
fn wait(child: &mut Child, timeout: Duration) -> io::Result<Option<ExitStatus>> {
    let deadline = Instant::now() + timeout;
    let process = pidfd_open(Pid::from_child(child), PidfdFlags::empty())?;
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let remaining = Timespec::try_from(remaining).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&remaining)) {
            Ok(0) => return Ok(None),
            Ok(_) => return child.wait().map(Some),
            Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

fn contents(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.take(OUTPUT_MAX_BYTES + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, timeout: Duration) -> Result<String, String> {
        let args = ["-c", script].map(str::to_owned);
        output_within(Path::new("/bin/sh"), &args, Path::new("/"), timeout)
    }

    #[test]
    fn renderers_have_limits_and_do_not_inherit_the_environment() {
        let error = shell("exec sleep 30", Duration::from_millis(50)).unwrap_err();
        assert!(error.starts_with("timed out"), "{error}");
        let error = shell("exec cat /dev/zero", TIMEOUT).unwrap_err();
        assert!(error.contains("exceeds the limit"), "{error}");
        assert!(std::env::var_os("CARGO_PKG_NAME").is_some());
        assert_eq!(shell("echo $CARGO_PKG_NAME; ulimit -d", TIMEOUT).unwrap(), "\n2097152\n");
    }
}

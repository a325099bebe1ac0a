//! Runs the installed programs that render manifests, with limits and a minimal environment.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use squall_subprocess::{Subprocess, SubprocessOutput};

/// Maximum time for one rendering.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of the rendered manifests.
const OUTPUT_MAX_BYTES: usize = 16 << 20;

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
    // The shims of version managers need these.
    let inherited = ["HOME", "PATH"].map(|name| Some((name, std::env::var_os(name)?)));
    let mut command = Command::new("/bin/sh");
    command.args(["-c", WITH_LIMITS]).arg(program).args(args).current_dir(directory);
    command.env_clear().envs(inherited.into_iter().flatten()).envs(ENVIRONMENT);
    let output = Subprocess::spawn(&mut command, "").and_then(|it| it.wait(Some(timeout)));
    let SubprocessOutput { status, stdout, stderr, .. } = output.map_err(|error| error.reason)?;
    if stdout.len() > OUTPUT_MAX_BYTES {
        return Err(format!("the output exceeds the limit of {OUTPUT_MAX_BYTES} bytes"));
    }
    if !status.success() {
        // Warnings precede the error.
        let error = stderr.find("Error: ").map_or(&*stderr, |start| &stderr[start + 7..]).trim();
        let error: String = error.chars().take(ERROR_CHARS_MAX).collect();
        return Err(if error.is_empty() { status.to_string() } else { error });
    }
    String::from_utf8(stdout).map_err(|_| "the output is not UTF-8".to_owned())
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

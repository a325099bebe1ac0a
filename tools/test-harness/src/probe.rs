//! Probes of the local machine. They use no code of Squall, so a regression cannot cause a skip.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

/// The default `PATH` of a guest.
const SYSTEM_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Returns true if a guest can find `program`. Shims such as those of pyenv do not count.
pub(crate) fn in_system_path(program: &str) -> bool {
    env::split_paths(SYSTEM_PATH).any(|directory| directory.join(program).is_file())
}

/// Returns true if `program` is in the `PATH` of this process.
pub(crate) fn in_path(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|directory| directory.join(program).is_file())
}

pub(crate) fn exists(path: &str) -> bool {
    Path::new(path).exists()
}

/// Returns true if both `/usr/bin/python3` and the `python3` of a guest have a module. Guests prefer
/// an active virtual environment.
pub(crate) fn python_has(module: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let venv = env::split_paths(&path).find(|bin| bin.join("../pyvenv.cfg").exists());
    let python = venv.unwrap_or_default().join("python3");
    exists(&format!("/usr/lib/python3/dist-packages/{module}"))
        && succeeds(&format!(
            "{python:?} -c 'from importlib.util import find_spec; assert find_spec(\"{module}\")'"
        ))
}

/// Returns true if a shell script succeeds with the default `PATH` of a guest.
pub(crate) fn succeeds(script: &str) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", script]).env_clear().env("PATH", SYSTEM_PATH).stdin(Stdio::null());
    shell.output().expect("cannot run /bin/sh").status.success()
}

pub(crate) fn is_root() -> bool {
    succeeds("[ $(id -u) = 0 ]")
}

pub(crate) fn allows_guests() -> bool {
    // CAP_SYS_PTRACE is bit 19.
    let may_trace = || succeeds("grep '^CapEff:.*[89a-f]....$' /proc/self/status");
    if is_root() { may_trace() && allows_guests_with("unshare") } else { allows_rootless_guests() }
}

pub(crate) fn allows_rootless_guests() -> bool {
    let prefix = if is_root() { "setpriv --reuid 65534 --regid 65534 --clear-groups" } else { "" };
    allows_guests_with(&format!("{prefix} unshare --user --map-root-user"))
}

/// Creates the namespaces of a guest, mounts `/proc` and disables ASLR. Also checks that Yama allows
/// ptrace, and that an arm64 kernel can trap reads of the counter.
fn allows_guests_with(unshare: &str) -> bool {
    let options = "--cgroup --ipc --mount --net --pid --uts --fork --mount-proc";
    succeeds(&format!("{unshare} {options} setarch --addr-no-randomize true"))
        && !succeeds("grep -x 3 /proc/sys/kernel/yama/ptrace_scope")
        && (cfg!(target_arch = "x86_64") || succeeds("(echo 6.12; uname -r) | sort -CV"))
}

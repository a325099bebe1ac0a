//! Masks the files of /proc that describe the local kernel, and makes its other entries read-only.
//!
//! [`crate::syscalls::procfs`] decides what a guest reads. These mounts protect the local machine
//! independently of that interception. They change neither directory listings nor the metadata of
//! the files on the allowlist.

use std::{fs, io};

use super::{bind, remount_read_only};
use crate::clock::cpu_time::CpuTime;
use crate::machine::procfs::{ProcContents, ProcPath, ProcState, TaskState};
use crate::settings::GuestLimits;
use crate::spawn::SpawnPlan;

/// The entries that are read-only but not masked, as in Docker.
const UNMASKED: [&str; 5] = ["sys", "sysrq-trigger", "irq", "bus", "fs"];

/// The file that is mounted over masked files. It is constant and read-only, even for root. Unlike
/// /dev/null it is on procfs, so an intercepted open still fails with `ENOENT`.
const MASK: &str = "/proc/sys/kernel/ostype";

/// Adds mounts to the plan for each entry of /proc, except processes and the symlinks to them.
pub(super) fn mask_kernel_entries(plan: &mut SpawnPlan, limits: GuestLimits) -> io::Result<()> {
    let state = ProcState {
        limits,
        cpu: CpuTime::default(),
        uptime_s: 0,
        boot_time_s: 0,
        task: TaskState::Running,
        times: None,
    };
    for entry in fs::read_dir("/proc")? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.parse::<u32>().is_ok() || entry.file_type()?.is_symlink() {
            continue;
        }
        let path = format!("/proc/{name}");
        bind(plan, format!("mount {path} read-only"), &path, &path);
        remount_read_only(plan, &path);
        if !UNMASKED.contains(&name.as_str()) {
            mask_hidden_files(plan, &name, entry.file_type()?, &state)?;
        }
    }
    Ok(())
}

/// Masks the files at or below `name` that are not on the allowlist. `name` is relative to /proc.
fn mask_hidden_files(
    plan: &mut SpawnPlan,
    name: &str,
    kind: fs::FileType,
    state: &ProcState,
) -> io::Result<()> {
    let path = format!("/proc/{name}");
    if kind.is_dir() {
        // A guest has no access to a directory that Squall cannot list.
        for entry in fs::read_dir(&path).into_iter().flatten() {
            let entry = entry?;
            let name = format!("{name}/{}", entry.file_name().to_string_lossy());
            mask_hidden_files(plan, &name, entry.file_type()?, state)?;
        }
    } else if kind.is_file()
        && ProcPath::System(name).contents(state, Vec::new) == ProcContents::Hidden
    {
        bind(plan, format!("mask {path}"), MASK, &path);
    }
    Ok(())
}

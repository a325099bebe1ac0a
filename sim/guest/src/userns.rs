//! Rootless operation: becomes root in a user namespace with subordinate uids.
//!
//! A container has several users, and the kernel can enforce their permissions only if each has its
//! own uid. Most distributions reserve a range for each user (subuid(5)), which `newuidmap` maps,
//! as for rootless Podman. With such a range, sandboxes are set up as they are for root, so the
//! same seed gives the same run.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use rustix::process::{DumpableBehavior, getegid, geteuid, set_dumpable_behavior};

use crate::settings::UserAccounts;
use crate::sys;

/// Becomes root in a new user namespace with subordinate IDs, if the local machine allows it.
/// Otherwise guest uids are only emulated. Call this while the process is single-threaded, as the
/// kernel requires.
pub fn become_root() {
    if geteuid().is_root() {
        return;
    }
    let _ = enter(geteuid().as_raw(), getegid().as_raw());
}

static IS_INITIAL_USERNS: LazyLock<bool> = LazyLock::new(is_initial_userns); // process-wide: so is the user namespace

fn is_initial_userns() -> bool {
    let users = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    users.split_whitespace().eq(["0", "0", "4294967295"])
}

/// Returns true if this process is root in the initial user namespace.
pub(crate) fn is_real_root() -> bool {
    geteuid().is_root() && *IS_INITIAL_USERNS
}

fn enter(uid: u32, gid: u32) -> io::Result<()> {
    let missing = || io::Error::from(io::ErrorKind::NotFound);
    let users = subordinate_range("/etc/subuid", uid).ok_or_else(missing)?;
    let groups = subordinate_range("/etc/subgid", uid).ok_or_else(missing)?;
    // A helper process creates the namespace, so this process is unaffected if mapping the IDs
    // fails.
    let mut maker = Command::new("unshare");
    maker.args(["--user", "sh", "-c", "echo; read -r _"]);
    let mut maker = maker.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let entered =
        join_helper_namespace(&mut maker, [("newuidmap", uid, users), ("newgidmap", gid, groups)]);
    drop(maker.stdin.take()); // makes the helper exit
    maker.wait()?;
    entered
}

fn join_helper_namespace(maker: &mut Child, maps: [(&str, u32, [String; 2]); 2]) -> io::Result<()> {
    let process = maker.id();
    // Without these variables, Podman would use the real root's image store.
    let env = [
        ("_CONTAINERS_USERNS_CONFIGURED", 1),
        ("_CONTAINERS_ROOTLESS_UID", maps[0].1),
        ("_CONTAINERS_ROOTLESS_GID", maps[1].1),
    ];
    maker.stdout.take().map_or(Ok(()), |mut made| made.read_exact(&mut [0]))?;
    for (program, own, [first, count]) in maps {
        let mut program = Command::new(program);
        program.args([&process.to_string(), "0", &own.to_string(), "1", "1", &first, &count]);
        if !program.stderr(Stdio::null()).status()?.success() {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
    }
    let namespace = File::open(format!("/proc/{process}/ns/user"))?;
    sys::join_user_namespace(namespace.as_fd(), &env)?;
    // Otherwise this process's /proc files would belong to the real root.
    Ok(set_dumpable_behavior(DumpableBehavior::Dumpable)?)
}

/// Returns the start and length of a user's subordinate ID range in `path`.
fn subordinate_range(path: &str, uid: u32) -> Option<[String; 2]> {
    let accounts = UserAccounts::read();
    let (name, uid) = (accounts.name(uid), uid.to_string());
    let file = fs::read_to_string(path).ok()?;
    let mut lines = file.lines().map(|line| line.split(':').collect::<Vec<_>>());
    lines.find_map(|line| match line[..] {
        [owner, first, count] if owner == uid || Some(owner) == name => {
            Some([first, count].map(str::to_owned))
        }
        _ => None,
    })
}

//! Virtualizes /proc files that would expose the local machine. When a guest opens one, its fd is
//! replaced with a memfd that holds the simulated contents, so all read syscalls work unchanged.

use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::{fs, str};

use crate::rootfs;
use crate::sandbox::{Sandbox, SyscallResult, ThreadId};
use crate::sockets::listing::{SocketFamily, route};
use crate::tracee::{self, Syscall};

/// The `f_type` of procfs (statfs(2)).
const PROC_SUPER_MAGIC: i64 = 0x9fa0;

/// Names of the /proc files replaced on open. System-wide files such as /proc/meminfo are
/// bind-mounted instead.
const VIRTUALIZED_FILES: [&str; 17] = [
    "cgroup",
    "io",
    "maps",
    "mountinfo",
    "route",
    "schedstat",
    "smaps",
    "smaps_rollup",
    "stat",
    "statm",
    "status",
    "tcp",
    "tcp6",
    "udp",
    "udp6",
    "unix",
    "uuid",
];

pub(super) fn open(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let place = call.args[usize::from(call.number != libc::SYS_open)];
    let path = tracee::read_c_string(sandbox.threads[thread].tid, place);
    let name = path.rsplit('/').next().unwrap_or_default();
    if !VIRTUALIZED_FILES.contains(&name) {
        return SyscallResult::PassThrough;
    }
    let name = place + (path.len() - name.len()) as u64;
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        sandbox.replace_proc_fd(thread, result, name);
        None
    }))
}

impl Sandbox {
    /// Replaces an fd with a memfd if it refers to a virtualized /proc file. `name` points to a
    /// string in guest memory, for `memfd_create`.
    fn replace_proc_fd(&mut self, thread: ThreadId, descriptor: i64, name: u64) -> Option<()> {
        let descriptor = u64::try_from(descriptor).ok()?;
        let file = self.dup_guest_fd(thread, descriptor as i32)?;
        if rustix::fs::fstatfs(&file).ok()?.f_type != PROC_SUPER_MAGIC {
            return None;
        }
        let path = fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()?;
        let text = self.virtual_proc_contents(&path, &content(&file))?;
        let on_exec = self.file_flags(thread, descriptor) & libc::O_CLOEXEC as u64;
        let close = libc::MFD_CLOEXEC.into();
        let new = self.inject_syscall(thread, libc::SYS_memfd_create, [name, close]);
        let new = u64::try_from(new).ok()?;
        let ours = self.dup_guest_fd(thread, new as i32)?;
        let _ = rustix::io::pwrite(&ours, text.as_bytes(), 0); // a small write to a memfd does not fail
        self.inject_syscall(thread, libc::SYS_dup3, [new, descriptor, on_exec]);
        self.inject_syscall(thread, libc::SYS_close, [new]);
        Some(())
    }

    /// Returns the contents that a guest sees for a /proc file whose real contents are `real`.
    fn virtual_proc_contents(&mut self, path: &Path, real: &str) -> Option<String> {
        let name = path.file_name()?.to_str()?;
        let is_of_net = path.parent()?.ends_with("net");
        let family = match name {
            "tcp" => Some(SocketFamily::Tcp),
            "tcp6" => Some(SocketFamily::Tcp6),
            "udp" => Some(SocketFamily::Udp),
            "udp6" => Some(SocketFamily::Udp6),
            _ => None,
        };
        let head = || real.lines().next().unwrap_or_default();
        Some(match (family, name) {
            (Some(family), _) if is_of_net => {
                self.sockets.proc_net_table(head(), family, &mut self.metadata.ids)
            }
            (_, "unix") if is_of_net => self.sockets.proc_net_unix(real, &mut self.metadata.ids),
            (_, "route") if is_of_net => route(self.sockets.host_address),
            _ if is_of_net => return None,
            (_, "uuid") => rootfs::random_uuid(&mut self.random),
            (_, "cgroup") => "0::/\n".to_owned(),
            (_, "mountinfo") => self.rewrite_mountinfo(real),
            (_, "maps") => real.lines().map(|line| self.rewrite_maps_line(line)).collect(),
            (_, "smaps" | "smaps_rollup") => {
                real.lines().map(|line| self.rewrite_smaps_line(line)).collect()
            }
            _ => normalize_process_stats(name, real),
        })
    }

    /// Rewrites a line of /proc/[pid]/maps with virtual device and inode numbers.
    fn rewrite_maps_line(&mut self, line: &str) -> String {
        let mut fields = line.split_whitespace();
        let mut next = || fields.next().unwrap_or_default();
        let [place, rights, offset, system, inode] = [next(), next(), next(), next(), next()];
        let path = fields.collect::<Vec<_>>().join(" ");
        let hex = |text| u32::from_str_radix(text, 16).unwrap_or(0);
        let (major, minor) = system.split_once(':').unwrap_or(("", ""));
        let real = libc::makedev(hex(major), hex(minor));
        let (system, inode) = match inode.parse().unwrap_or(0) {
            0 => (0, 0),
            inode => (self.metadata.ids.device(real), self.metadata.ids.inode(real, inode)),
        };
        let own = format!("{place} {rights} {offset} 00:{system:02x} {inode}");
        format!("{own:<72} {path}\n")
    }

    /// Rewrites a line of /proc/[pid]/smaps. Residency depends on the local machine's load, so it
    /// is zeroed.
    fn rewrite_smaps_line(&mut self, line: &str) -> String {
        match line.split_once(':') {
            Some((key, value)) if key.ends_with("Size") || !value.ends_with(" kB") => {
                if key.contains('-') { self.rewrite_maps_line(line) } else { format!("{line}\n") }
            }
            Some((key, _)) => format!("{:<16}{:>8} kB\n", format!("{key}:"), 0),
            None => format!("{line}\n"),
        }
    }

    /// Rewrites /proc/[pid]/mountinfo with virtual mount IDs and device numbers.
    fn rewrite_mountinfo(&mut self, real: &str) -> String {
        const FIRST: usize = 20;
        let ids = real.lines().filter_map(|line| line.split(' ').next());
        let ids: Vec<&str> = ids.collect();
        let number = |id: &str| {
            let index = ids.iter().position(|own| *own == id);
            index.map_or(FIRST - 1, |index| FIRST + index)
        };
        let own = self.files.directory.file_name().unwrap_or_default();
        let own = own.to_string_lossy().into_owned();
        let mut text = String::new();
        for line in real.lines() {
            let [id, parent, system, rest] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
                continue;
            };
            let (major, minor) = system.split_once(':').unwrap_or(("", ""));
            let [major, minor] = [major, minor].map(|number| number.parse().unwrap_or(0));
            let system = self.metadata.ids.device(libc::makedev(major, minor));
            let (id, parent) = (number(id), number(parent));
            text += &format!("{id} {parent} 0:{system} {}\n", rest.replace(&own, "squall"));
        }
        text
    }
}

fn content(file: &OwnedFd) -> String {
    let (mut all, mut piece) = (Vec::new(), [0; 4096]);
    while let Ok(length @ 1..) = rustix::io::pread(file, &mut piece, all.len() as u64) {
        all.extend(&piece[..length]);
    }
    String::from_utf8_lossy(&all).into_owned()
}

/// Rewrites a per-process /proc file, such as proc_pid_stat(5), with zero CPU time and fixed memory
/// usage.
fn normalize_process_stats(name: &str, text: &str) -> String {
    match name {
        "statm" => "25600 2560 1024 1 0 5120 0\n".to_owned(),
        "stat" => {
            let Some((before, after)) = text.rsplit_once(") ") else {
                return text.to_owned();
            };
            let fields = after.split_whitespace().zip(3..).map(|(field, number)| match number {
                10..=17 | 39 | 42..=44 => "0",
                22 => "100",       // starttime
                23 => "104857600", // vsize
                24 => "2560",
                _ => field,
            });
            format!("{before}) {}\n", fields.collect::<Vec<_>>().join(" "))
        }
        _ => {
            let line = |line: &str| {
                let (key, value) = line.split_once(':').unwrap_or(("", line));
                match key {
                    "VmRSS" | "VmHWM" | "VmSize" | "VmPeak" | "VmData" => {
                        format!("{key}:\t   10240 kB\n")
                    }
                    _ if key.starts_with("Vm") || key.starts_with("Rss") => {
                        format!("{key}:\t    1024 kB\n")
                    }
                    "TracerPid" | "voluntary_ctxt_switches" | "nonvoluntary_ctxt_switches" => {
                        format!("{key}:\t0\n")
                    }
                    // These depend on the real user and on the CPU to which the simulation is
                    // pinned.
                    "SigQ" => format!("{key}:\t0/30000\n"),
                    "Cpus_allowed" => format!("{key}:\t1\n"),
                    "Cpus_allowed_list" => format!("{key}:\t0\n"),
                    _ if name == "status" => format!("{line}\n"),
                    "" => {
                        format!("{}\n", value.split(' ').map(|_| "0").collect::<Vec<_>>().join(" "))
                    }
                    _ => format!("{key}: 0\n"),
                }
            };
            text.lines().map(line).collect()
        }
    }
}

/// Handles `readlink`: virtualizes the inode number in /proc/[pid]/fd links such as
/// `socket:[4711]`.
pub(super) fn readlink(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let first = usize::from(call.number == libc::SYS_readlinkat);
    let [name, place, room] = [0, 1, 2].map(|index| call.args[first + index]);
    let tid = sandbox.threads[thread].tid;
    let path = tracee::read_c_string(tid, name);
    if path.starts_with('/') && !path.starts_with("/proc/") {
        return SyscallResult::PassThrough;
    }
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let link = tracee::read(tid, place, usize::try_from(result).ok()?);
        let (kind, number) = str::from_utf8(&link).ok()?.split_once(":[")?;
        let number = number.strip_suffix(']')?.parse().ok()?;
        let system = match kind {
            "socket" => sandbox.sockets.sockfs_device,
            "pipe" => sandbox.output.pipefs_device(),
            _ => 0,
        };
        let shown = sandbox.metadata.ids.inode(system, number);
        let shown = format!("{kind}:[{shown}]");
        let shown = &shown.as_bytes()[..shown.len().min(room as usize)];
        tracee::write(tid, place, shown);
        sandbox.set_result(thread, shown.len() as i64);
        None
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_hides_real_cpu_time_and_memory_usage() {
        let stat = |ticks, memory| {
            format!(
                "7 (a) b) S 1 7 7 0 -1 4 9{ticks} 0 {ticks} 0 {ticks} 2 0 0 20 0 1 0 88{ticks} {memory} 33 184 1 1\n"
            )
        };
        let shown = normalize_process_stats("stat", &stat(5, 4_096));
        assert_eq!(shown, normalize_process_stats("stat", &stat(77, 999_999)));
        assert!(shown.starts_with(
            "7 (a) b) S 1 7 7 0 -1 4 0 0 0 0 0 0 0 0 20 0 1 0 100 104857600 2560 184"
        ));
        assert_eq!(
            normalize_process_stats("status", "Name:\tx\nVmRSS:\t 5 kB\nCpus_allowed:\tff\n"),
            "Name:\tx\nVmRSS:\t   10240 kB\nCpus_allowed:\t1\n"
        );
        assert_eq!(normalize_process_stats("schedstat", "12 3 4\n"), "0 0 0\n");
    }
}

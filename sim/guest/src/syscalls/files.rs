//! File syscalls: deterministic metadata, locks, and file I/O during disk faults.

use std::fs;
use std::mem::offset_of;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use squall_host::disk::ExternalAccess;

use super::buffers::{SyscallBuffers, moves_offset};
use super::{Mode, Operation, row, user};
use crate::clock::S;
use crate::files::on_disk;
use crate::filesystem::GuestFiles;
use crate::processes::ThreadId;
use crate::sandbox::{CompletionHook, HandlerResult, Sandbox, SyscallResult, fail};
use crate::scheduler::lock::nonblocking_command;
use crate::scheduler::wait::ThreadWait;
use crate::settings::GuestUser;
use crate::tracee::{self, Syscall};

/// Handles `chmod` and `utime` variants by recording the virtual time of the change. gunicorn
/// workers use such timestamps as a heartbeat, and health checks use them to detect progress.
pub(super) fn touch(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let pid = sandbox.process(thread).pid;
    let file = row(call.number).file().and_then(|file| match file.path(call) {
        None | Some(0) => Some(format!("/proc/{pid}/fd/{}", file.fd(call))),
        Some(_) => file_path(sandbox, thread, call)
            .map(|path| format!("/proc/{pid}/root{}", path.display())),
    });
    SyscallResult::PassThroughThen(Box::new(move |sandbox, _, result| {
        let about = file.filter(|_| result == 0).and_then(|file| fs::metadata(file).ok());
        if let Some(about) = about {
            let now_ns = sandbox.clock.read_ns(libc::CLOCK_REALTIME);
            sandbox.files.touch(about.dev(), about.ino(), now_ns);
        }
        None
    }))
}

/// Mask for the lower of two 32-bit fields in a 64-bit word.
const LOW: u64 = u32::MAX as u64;

/// Returns the 32-bit field at this byte offset of a struct.
fn field(words: &[u64], offset: usize) -> u32 {
    (words[offset / 8] >> (offset % 8 * 8)) as u32
}

fn set_field(words: &mut [u64], offset: usize, value: u32) {
    let (word, shift) = (&mut words[offset / 8], offset % 8 * 8);
    *word = *word & !(LOW << shift) | u64::from(value) << shift;
}

/// Handles the `stat` family and makes the result deterministic. Timestamps from this run are
/// wall-clock times, so they are replaced with the virtual time at which the file system was
/// created or the file was last touched. Timestamps of files bind-mounted into an image depend on
/// the user's checkout, so those files appear a day old.
pub(super) fn stat(_: &mut Sandbox, _: ThreadId, call: &Syscall) -> SyscallResult {
    let call = *call;
    let is_statx = call.number == libc::SYS_statx;
    // The address of the struct, and the word offsets of the inode number and the seconds of each
    // timestamp (its nanoseconds follow).
    let (place, inode_at, times): (u64, usize, &[usize]) = match call.number {
        libc::SYS_newfstatat => (call.args[2], 1, &[9, 11, 13]),
        libc::SYS_statx => (call.args[4], 4, &[8, 10, 12, 14]),
        _ => (call.args[1], 1, &[9, 11, 13]),
    };
    // The byte offsets of the fields whose position in `struct stat` depends on the architecture.
    let [links_at, uid_at, gid_at, mode_at] = if is_statx {
        [16, 20, 24, 28]
    } else {
        use libc::stat;
        [
            offset_of!(stat, st_nlink),
            offset_of!(stat, st_uid),
            offset_of!(stat, st_gid),
            offset_of!(stat, st_mode),
        ]
    };
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        if result != 0 {
            return None;
        }
        let tid = sandbox.scheduler[thread].tid;
        let (mut about, system);
        if is_statx {
            about = tracee::read_words::<19>(tid, place).to_vec();
            // statx splits the device number into major and minor. The mount ID follows.
            system = libc::makedev(about[17] as u32, (about[17] >> 32) as u32);
            let shown = sandbox.files.ids().device(system);
            (about[17], about[18]) = (shown << 32, shown);
        } else {
            about = tracee::read_words::<15>(tid, place).to_vec();
            system = about[0];
            about[0] = sandbox.files.ids().device(system);
        }
        let touched_ns = sandbox.files.touched_ns(system, about[inode_at]);
        about[inode_at] = sandbox.files.ids().inode(system, about[inode_at]);
        if user::ids_are_emulated() && field(&about, uid_at) == 0 {
            let GuestUser { uid, gid } = sandbox.process(thread).user;
            set_field(&mut about, uid_at, uid);
            set_field(&mut about, gid_at, gid);
        }
        let (user, group) = (field(&about, uid_at), field(&about, gid_at));
        let made = sandbox.files.creation_time(system);
        let owners = [user, group].map(|it| sandbox.files.ids().owner(it));
        // A file created or chowned in this run may really belong to the overflow uid. The third
        // timestamp is the ctime.
        let is_in_run = |seconds: u64, ns: u64| (seconds as i64, (ns & LOW) as i64) >= made.real;
        let is_new = is_in_run(about[times[2]], about[times[2] + 1]);
        if owners != [user, group] && (!is_new || is_procfs(sandbox, thread, system)) {
            set_field(&mut about, uid_at, owners[0]);
            set_field(&mut about, gid_at, owners[1]);
        }
        // The image cache shares files through hard links, so their count depends on other images.
        let (mode, links) = (field(&about, mode_at), field(&about, links_at));
        // `statx` may omit a ctime that the caller did not request.
        let has_ctime = about[times[2]] != 0;
        if has_ctime && !is_new && mode & libc::S_IFMT == libc::S_IFREG {
            set_field(&mut about, links_at, links.min(1));
        }
        let is_mounted = is_mounted(sandbox, thread, &call, system);
        let shown = touched_ns.map_or((made.virtual_s, 0), |at_ns| (at_ns / S, at_ns % S));
        for at in times {
            // A mounted file that is unchanged in this run can have timestamps in the future.
            if is_in_run(about[*at], about[at + 1]) && (is_new || !is_mounted) {
                (about[*at], about[at + 1]) = shown;
            } else if is_mounted {
                (about[*at], about[at + 1]) = ((made.virtual_s / DAY_S - 1) * DAY_S, 0);
            }
        }
        tracee::write_words(tid, place, &about);
        None
    }))
}

const DAY_S: u64 = 24 * 60 * 60;

/// Returns true if the device is the guest's /proc, whose inodes the kernel creates on lookup.
fn is_procfs(sandbox: &Sandbox, thread: ThreadId, system: u64) -> bool {
    let pid = sandbox.process(thread).pid;
    fs::metadata(format!("/proc/{pid}/root/proc")).is_ok_and(|about| about.dev() == system)
}

/// Returns true if the syscall's file is in a bind-mounted directory. The result is
/// cached per device.
fn is_mounted(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall, system: u64) -> bool {
    if let Some(known) = sandbox.files.is_bind_mount(system) {
        return known;
    }
    let pid = sandbox.process(thread).pid;
    let path = file_path(sandbox, thread, call);
    sandbox.files.find_bind_mount(pid, path, system)
}

/// The data as returned by the simulated disk, or an errno.
pub(super) type DiskResult = Result<Bytes, i32>;

/// Submits a file operation to the simulated disk, which determines its latency and whether it
/// fails. `decide` then receives the possibly corrupted data.
pub(super) fn submit_to_disk(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    (access, path): (ExternalAccess, &Path),
    data: Vec<u8>,
    decide: impl FnOnce(&mut Sandbox, ThreadId, DiskResult) -> SyscallResult + Send + 'static,
) -> ThreadWait {
    let disk = sandbox.host.disk.clone();
    let path = path.to_string_lossy().into_owned();
    let job = async move {
        let result = disk.simulate_access(access, &path, data.into()).await;
        let result = result.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO));
        Box::new(move |sandbox: &mut Sandbox, thread| decide(sandbox, thread, result))
            as CompletionHook
    };
    sandbox.scheduler.add_job(thread, Box::pin(job));
    ThreadWait::default()
}

/// Returns the path of a guest fd, or `None` if it is not a file on the disk.
pub(super) fn fd_path(sandbox: &Sandbox, thread: ThreadId, descriptor: i32) -> Option<PathBuf> {
    let pid = sandbox.process(thread).pid;
    on_disk(fs::read_link(format!("/proc/{pid}/fd/{descriptor}")).ok()?)
}

/// Like [`fd_path`], but also returns `None` for a file on a tmpfs.
pub(super) fn disk_fd_path(sandbox: &Sandbox, thread: ThreadId, fd: i32) -> Option<PathBuf> {
    fd_path(sandbox, thread, fd)
        .filter(|path| !sandbox.limits.is_on_tmpfs(sandbox.process(thread), path))
}

/// Returns the path of a syscall's file, or `None` if it is not on the disk. For a rename, this is
/// the new name.
pub(super) fn file_path(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> Option<PathBuf> {
    let file = row(call.number).file()?;
    let Some(name) = file.path(call) else { return fd_path(sandbox, thread, file.fd(call)) };
    let name = tracee::read_c_string(sandbox.scheduler[thread].tid, name);
    let pid = sandbox.process(thread).pid;
    let directory = match file.fd(call) {
        _ if name.starts_with('/') => PathBuf::new(),
        libc::AT_FDCWD => fs::read_link(format!("/proc/{pid}/cwd")).ok()?,
        directory => fs::read_link(format!("/proc/{pid}/fd/{directory}")).ok()?,
    };
    on_disk(directory.join(name))
}

/// Handles `statfs` with fixed values, because real free space and tmpfs IDs vary between runs. The
/// container's tmpfs mounts have their real size and free space.
pub(super) fn statfs(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    const SIZE_BYTES: u64 = 1 << 36;
    const FILES: u64 = 1 << 22;
    let magic = super::system::simulated_file_system(sandbox, thread, call);
    let place = call.args[1];
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        if result != 0 {
            return None;
        }
        let tid = sandbox.scheduler[thread].tid;
        // struct statfs: f_type, f_bsize, f_blocks, f_bfree, f_bavail, f_files, f_ffree, f_fsid.
        let [_, block_bytes, blocks, _, available, _, _, id] = tracee::read_words(tid, place);
        let all = if blocks == 0 { 0 } else { SIZE_BYTES / block_bytes.max(1) };
        let free = if available == 0 { 0 } else { all / 2 };
        let (all, free) =
            if sandbox.limits.is_tmpfs_id(id) { (blocks, available) } else { (all, free) };
        let shown = [all, free, free, FILES, FILES / 2, 0];
        tracee::write_words(tid, place + 2 * 8, &shown);
        tracee::write_words(tid, place, magic.as_slice());
        None
    }))
}

/// Handles `flock` and the blocking lock commands of `fcntl`.
pub(super) fn lock(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let at_once = nonblocking_command(call.number, call.int(1));
    if at_once == call.int(1) {
        return SyscallResult::PassThrough;
    }
    // There is no notification when another host releases a lock on a shared volume.
    let path = fd_path(sandbox, thread, call.int(0)).unwrap_or_default();
    let volumes = sandbox.host.disk.volumes(&|| Arc::new(GuestFiles::new()));
    let is_shared = volumes.iter().any(|volume| path.starts_with(&volume.directory));
    sandbox.scheduler.modify_syscall(thread, |call| call.args[1] = at_once as u64);
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        sandbox.scheduler.wait_for_lock(
            &sandbox.processes,
            &sandbox.clock,
            thread,
            result,
            is_shared,
        )
    }))
}

/// Handles a write during a disk fault: the simulated disk sees it first, then the kernel executes
/// it.
pub(super) fn write(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let path = sandbox.files.has_disk_fault().then(|| disk_fd_path(sandbox, thread, call.int(0)));
    let path = path.flatten().ok_or(SyscallResult::PassThrough)?;
    let tid = sandbox.scheduler[thread].tid;
    let buffers = SyscallBuffers::from_syscall(tid, call).ok_or(SyscallResult::PassThrough)?;
    let data = buffers.read(tid, usize::MAX);
    let own = data.clone();
    let decide = move |sandbox: &mut Sandbox, _, result: DiskResult| match result {
        // The tmpfs has been resized, so the kernel determines what still fits.
        Err(libc::ENOSPC) if sandbox.files.store().is_full() => SyscallResult::PassThrough,
        Err(errno) => fail(errno),
        Ok(data) if data == own => SyscallResult::PassThrough,
        Ok(data) => {
            buffers.write(tid, &data);
            SyscallResult::PassThroughThen(Box::new(move |_, _, _| {
                buffers.write(tid, &own);
                None
            }))
        }
    };
    let append = (ExternalAccess::Append, path.as_path());
    Ok(SyscallResult::Block(submit_to_disk(sandbox, thread, append, data, decide)))
}

/// Handles a read during a disk fault: the kernel executes it, then the simulated disk sees the
/// data.
pub(super) fn read(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let path = sandbox.files.has_disk_fault().then(|| disk_fd_path(sandbox, thread, call.int(0)));
    let path = path.flatten().ok_or(SyscallResult::PassThrough)?;
    let call = *call;
    Ok(SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let Ok(length @ 1..) = usize::try_from(result) else {
            return None;
        };
        let tid = sandbox.scheduler[thread].tid;
        let buffers = SyscallBuffers::from_syscall(tid, &call)?;
        let data = buffers.read(tid, length);
        let decide = move |sandbox: &mut Sandbox, thread, result: DiskResult| match result {
            Ok(data) => {
                buffers.write(tid, &data);
                SyscallResult::Return(length as i64)
            }
            Err(errno) => {
                if moves_offset(&call) {
                    // A failed read must not advance the file offset.
                    let back = -(length as i64) as u64;
                    let back = [call.args[0], back, libc::SEEK_CUR as u64];
                    sandbox.scheduler.inject_syscall(thread, libc::SYS_lseek, back);
                }
                fail(errno)
            }
        };
        let read = (ExternalAccess::Read, path.as_path());
        Some(submit_to_disk(sandbox, thread, read, data, decide))
    })))
}

/// Handles `getdents64`: sorts entries by name and gives them the same virtual inode numbers as
/// `stat`. The real order and numbers differ between machines, and programs such as `cp` depend on
/// them.
pub(super) fn getdents(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let disturbed =
        sandbox.files.has_disk_fault().then(|| disk_fd_path(sandbox, thread, call.int(0)));
    let call = *call;
    let list = move |sandbox: &mut Sandbox, thread: ThreadId| {
        let file = format!("/proc/{}/fd/{}", sandbox.process(thread).pid, call.int(0));
        let system = fs::metadata(file).map_or(0, |about| about.dev());
        SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
            let tid = sandbox.scheduler[thread].tid;
            let length = usize::try_from(result).ok()?;
            let listed = tracee::read(tid, call.args[1], length);
            let listed = sort_dirents(&listed, |file| sandbox.files.ids().inode(system, file));
            tracee::write(tid, call.args[1], &listed);
            None
        }))
    };
    let Some(directory) = disturbed.flatten() else {
        return list(sandbox, thread);
    };
    let decide = move |sandbox: &mut Sandbox, thread, result: DiskResult| match result {
        Ok(_) => list(sandbox, thread),
        Err(errno) => fail(errno),
    };
    SyscallResult::Block(submit_to_disk(
        sandbox,
        thread,
        (ExternalAccess::List, &directory),
        Vec::new(),
        decide,
    ))
}

/// Sorts getdents64(2) entries by name and maps their inode numbers. Each position keeps its
/// original `d_off`.
fn sort_dirents(listed: &[u8], mut number: impl FnMut(u64) -> u64) -> Vec<u8> {
    const LENGTH: usize = 16;
    const NAME: usize = 19;
    let (mut entries, mut rest) = (Vec::new(), listed);
    while let Some(length) = rest.get(LENGTH..LENGTH + 2) {
        let length = u16::from_ne_bytes([length[0], length[1]]).into();
        let Some((entry, others)) = rest.split_at_checked(length).filter(|_| length > NAME) else {
            break;
        };
        entries.push(entry);
        rest = others;
    }
    let offsets: Vec<&[u8]> = entries.iter().map(|entry| &entry[8..LENGTH]).collect();
    // Numeric names, such as pids in /proc, come last and in numeric order.
    entries.sort_by_key(|entry| {
        let name = entry[NAME..].split(|byte| *byte == 0).next().unwrap_or_default();
        (name.iter().all(u8::is_ascii_digit).then_some(name.len()), name)
    });
    let mut ordered = Vec::with_capacity(listed.len());
    for (entry, offset) in entries.into_iter().zip(offsets) {
        let file = entry.first_chunk().map_or(0, |file| u64::from_ne_bytes(*file));
        ordered.extend(number(file).to_ne_bytes());
        ordered.extend(offset);
        ordered.extend(&entry[LENGTH..]);
    }
    ordered.extend(rest);
    ordered
}

/// Handles truncation, removal and renaming during a disk fault.
pub(super) fn modify(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let access = match row(call.number).operation {
        Operation::Truncate => ExternalAccess::Truncate,
        Operation::Remove => ExternalAccess::Remove,
        _ => ExternalAccess::Rename,
    };
    let path = sandbox.files.has_disk_fault().then(|| file_path(sandbox, thread, call)).flatten();
    let path = path.filter(|path| !sandbox.limits.is_on_tmpfs(sandbox.process(thread), path));
    let path = path.ok_or(SyscallResult::PassThrough)?;
    let decide = |_: &mut Sandbox, _, result: DiskResult| match result {
        Ok(_) => SyscallResult::PassThrough,
        Err(errno) => fail(errno),
    };
    let wait = submit_to_disk(sandbox, thread, (access, &path), Vec::new(), decide);
    Ok(SyscallResult::Block(wait))
}

/// Executes a truncation, then lets the reader observe the shorter file.
pub(crate) fn observe_truncation(call: Syscall) -> SyscallResult {
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        sandbox.output.forward_messages();
        let fd = match call.number {
            libc::SYS_truncate => return None,
            libc::SYS_ftruncate => call.int(0),
            _ => result as i32,
        };
        sandbox.output.message_watcher()?.force_append(sandbox.dup_guest_fd(thread, fd)?);
        None
    }))
}

/// Returns true for a syscall that is intercepted because it may truncate a message file.
pub(super) fn is_sdk_truncation(sandbox: &Sandbox, call: &Syscall) -> bool {
    sandbox.output.message_watcher().is_some() && row(call.number).has_rule(Mode::Sdk, call)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(file: u64, offset: u64, name: &str) -> Vec<u8> {
        let length = (19 + name.len() + 1).next_multiple_of(8);
        let numbers = [file.to_ne_bytes(), offset.to_ne_bytes()].concat();
        let mut entry =
            [&numbers, &(length as u16).to_ne_bytes()[..], &[8], name.as_bytes()].concat();
        entry.resize(length, 0);
        entry
    }

    #[test]
    fn getdents_entries_are_sorted_by_name() {
        let listed =
            [entry(7, 1, "10"), entry(9, 2, "web"), entry(8, 3, "9"), entry(7, 4, "api.conf")];
        let expected = [
            entry(107, 1, "api.conf"),
            entry(109, 2, "web"),
            entry(108, 3, "9"),
            entry(107, 4, "10"),
        ];
        assert_eq!(sort_dirents(&listed.concat(), |file| file + 100), expected.concat());
        assert!(sort_dirents(&[], |file| file).is_empty());
    }
}

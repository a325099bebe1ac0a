//! What files tell of the real machine, syncs, and everything else that is done to files while the host's disk is slow or
//! fails.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use squall_host::disk::AnnexAccess;

use super::buffers::{CallBuffers, moves_offset};
use super::user;
use crate::clock::S;
use crate::inside::GuestRoot;
use crate::machine::{
    self, CallOutcome, EarlyOutcome, GuestMachine, OutcomeHook, ThreadId, ThreadWait, fail,
};
use crate::proc;
use crate::settings::GuestUser;
use crate::store::GuestFiles;
use crate::tracee::{self, SystemCall};

/// A program changes the rights or the times of a file, which others may look at: by that gunicorn's workers tell that they live,
/// and health checks that a job goes on.
pub(super) fn touch(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
) -> CallOutcome {
    let pid = machine.process(thread).pid;
    let (folder, name) = match call.number {
        libc::SYS_chmod | libc::SYS_utime | libc::SYS_utimes => (libc::AT_FDCWD, call.args[0]),
        libc::SYS_fchmod => (call.int(0), 0),
        _ => (call.int(0), call.args[1]),
    };
    let file = match name {
        0 => Some(format!("/proc/{pid}/fd/{folder}")),
        name => named(machine, thread, folder, name)
            .map(|path| format!("/proc/{pid}/root{}", path.display())),
    };
    CallOutcome::Then(Box::new(move |machine, _, result| {
        let about = file.filter(|_| result == 0).and_then(|file| fs::metadata(file).ok());
        if let Some(about) = about {
            let now_ns = machine.clock.read_ns(libc::CLOCK_REALTIME);
            machine.touched.insert((about.dev(), about.ino()), now_ns);
        }
        None
    }))
}

/// The first of two numbers in a word.
const LOW: u64 = u32::MAX as u64;

/// Times that a file got since the guest's files were made are real ones: they are shown as that moment, or as the one when a
/// program last touched it. What people mount into an image is as old as their copy of it: it is shown as a day old.
pub(super) fn stat(_: &mut GuestMachine, _: ThreadId, call: &SystemCall) -> CallOutcome {
    let call = *call;
    let is_statx = call.number == libc::SYS_statx;
    // Where the structure is, and in it, in words: the number of the file, its owner, and the seconds of each time, with
    // the nanoseconds behind them.
    let (place, inode_at, owner_at, times): (u64, usize, usize, &[usize]) = match call.number {
        libc::SYS_newfstatat => (call.args[2], 1, 3, &[9, 11, 13]),
        libc::SYS_statx => (call.args[4], 4, 2, &[8, 10, 12, 14]),
        _ => (call.args[1], 1, 3, &[9, 11, 13]),
    };
    CallOutcome::Then(Box::new(move |machine, thread, result| {
        if result != 0 {
            return None;
        }
        let tid = machine.threads[thread].tid;
        let (mut about, system);
        if is_statx {
            about = tracee::read_words::<19>(tid, place).to_vec();
            // The number of the file system has two halves, and that of the mount follows.
            system = libc::makedev(about[17] as u32, (about[17] >> 32) as u32);
            let shown = machine.numbers.system(system);
            (about[17], about[18]) = (shown << 32, shown);
        } else {
            about = tracee::read_words::<15>(tid, place).to_vec();
            system = about[0];
            about[0] = machine.numbers.system(system);
        }
        let touched_ns = machine.touched.get(&(system, about[inode_at])).copied();
        about[inode_at] = machine.numbers.inode(system, about[inode_at]);
        if user::are_played() && about[owner_at] >> 32 == 0 {
            let GuestUser { uid, gid } = machine.process(thread).user;
            about[owner_at] |= u64::from(uid) << 32;
            about[owner_at + 1] = about[owner_at + 1] & !LOW | u64::from(gid);
        }
        let (user, group) = ((about[owner_at] >> 32) as u32, about[owner_at + 1] as u32);
        let made = machine.volumes_made.get(&system).copied().unwrap_or(machine.store.made);
        let owners = [user, group].map(|it| machine.numbers.owner(it));
        // What was made or given away in this run may really be nobody's. The third time is that of the last such change.
        let is_new = about[times[2]] as i64 >= made.real_s;
        if owners != [user, group] && (!is_new || is_of_kernel(machine, thread, system)) {
            about[owner_at] = about[owner_at] & LOW | u64::from(owners[0]) << 32;
            about[owner_at + 1] = about[owner_at + 1] & !LOW | u64::from(owners[1]);
        }
        let is_mounted = is_mounted(machine, thread, &call, system);
        let shown = touched_ns.map_or((made.shown_s, 0), |at_ns| (at_ns / S, at_ns % S));
        for at in times {
            if about[*at] as i64 >= made.real_s {
                (about[*at], about[at + 1]) = shown;
            } else if is_mounted {
                (about[*at], about[at + 1]) = ((made.shown_s / DAY_S - 1) * DAY_S, 0);
            }
        }
        tracee::write_words(tid, place, &about);
        None
    }))
}

const DAY_S: u64 = 24 * 60 * 60;

/// Whether a file system is /proc, where the kernel makes files when somebody looks.
fn is_of_kernel(machine: &GuestMachine, thread: ThreadId, system: u64) -> bool {
    let pid = machine.process(thread).pid;
    fs::metadata(format!("/proc/{pid}/root/proc")).is_ok_and(|about| about.dev() == system)
}

/// Whether a file that a call names is in a folder that people have mounted into its image. All files of a system are alike.
fn is_mounted(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
    system: u64,
) -> bool {
    if machine.mounted.is_empty() {
        return false;
    }
    if let Some(known) = machine.systems_mounted.get(&system) {
        return *known;
    }
    let (folder, name) = match call.number {
        libc::SYS_stat | libc::SYS_lstat => (libc::AT_FDCWD, Some(call.args[0])),
        libc::SYS_fstat => (call.int(0), None),
        _ => (call.int(0), Some(call.args[1])),
    };
    let pid = machine.process(thread).pid;
    let path = match name {
        Some(name) => named(machine, thread, folder, name),
        None => path_of(machine, thread, folder),
    };
    let mount = |path: &Path, is_link| {
        GuestRoot::of(format!("/proc/{pid}/root").as_ref()).ok()?.mount(path, is_link)
    };
    let path: Option<PathBuf> = path.map(|path| path.components().collect()); // the name can be empty
    let found = path.and_then(|path| {
        let found = [false, true].into_iter().filter_map(|is_link| mount(&path, is_link));
        found.into_iter().find(|(own, _)| *own == system)
    });
    let Some((_, found)) = found else { return false };
    let mut mounts = machine.mounted.iter().filter_map(|folder| mount(folder, false));
    let is_mounted = mounts.any(|(_, own)| own == found);
    machine.systems_mounted.insert(system, is_mounted);
    is_mounted
}

/// What the disk makes of bytes, or its error.
type Passed = Result<Bytes, i32>;

/// Something is done to a file: the host's disk decides how long it takes and whether it fails, and `decide` gets the bytes
/// as the disk has them.
fn pass(
    machine: &mut GuestMachine,
    thread: ThreadId,
    (access, path): (AnnexAccess, &Path),
    data: Vec<u8>,
    decide: impl FnOnce(&mut GuestMachine, ThreadId, Passed) -> CallOutcome + Send + 'static,
) -> ThreadWait {
    let disk = machine.host.disk.clone();
    let path = path.to_string_lossy().into_owned();
    let job = async move {
        let result = disk.pass(access, &path, data.into()).await;
        let result = result.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO));
        Box::new(move |machine: &mut GuestMachine, thread| decide(machine, thread, result))
            as OutcomeHook
    };
    machine.jobs.push((thread, Box::pin(job)));
    ThreadWait::default()
}

/// Where something is, if that is on the disk.
fn on_disk(path: PathBuf) -> Option<PathBuf> {
    let is_elsewhere = ["/dev", "/proc", "/sys"].iter().any(|folder| path.starts_with(folder));
    (path.is_absolute() && !is_elsewhere).then_some(path)
}

/// The path of a descriptor; `None` for what is not a file on the disk.
fn path_of(machine: &GuestMachine, thread: ThreadId, descriptor: i32) -> Option<PathBuf> {
    let pid = machine.process(thread).pid;
    on_disk(fs::read_link(format!("/proc/{pid}/fd/{descriptor}")).ok()?)
}

/// The path that a call names, from a folder or from where the process is.
fn named(machine: &GuestMachine, thread: ThreadId, folder: i32, name: u64) -> Option<PathBuf> {
    let name = tracee::read_text(machine.threads[thread].tid, name);
    let pid = machine.process(thread).pid;
    let folder = match folder {
        _ if name.starts_with('/') => PathBuf::new(),
        libc::AT_FDCWD => fs::read_link(format!("/proc/{pid}/cwd")).ok()?,
        folder => fs::read_link(format!("/proc/{pid}/fd/{folder}")).ok()?,
    };
    on_disk(folder.join(name))
}

/// The files on the disk that a process has mapped in memory and shares with others, as databases have theirs.
pub(crate) fn mapped(pid: i32) -> BTreeSet<String> {
    let shared = proc::mappings(pid).into_iter();
    let shared = shared.filter(|mapping| mapping.rights.ends_with('s'));
    let files = shared.filter(|mapping| on_disk(mapping.path.as_str().into()).is_some());
    files.map(|mapping| mapping.path).collect()
}

/// The room on this machine's disk differs from run to run, and each file system in memory has a number by chance.
pub(super) fn statfs(_: &mut GuestMachine, _: ThreadId, call: &SystemCall) -> CallOutcome {
    const SIZE_BYTES: u64 = 1 << 36;
    const FILES: u64 = 1 << 22;
    let place = call.args[1];
    CallOutcome::Then(Box::new(move |machine, thread, result| {
        if result != 0 {
            return None;
        }
        let tid = machine.threads[thread].tid;
        // struct statfs: its kind, the size of a block, blocks, free ones, those for everybody, files, free ones, a number.
        let [_, block_bytes, blocks, _, available] = tracee::read_words(tid, place);
        let all = if blocks == 0 { 0 } else { SIZE_BYTES / block_bytes.max(1) };
        let free = if available == 0 { 0 } else { all / 2 };
        let shown = [all, free, free, FILES, FILES / 2, 0];
        tracee::write_words(tid, place + 2 * 8, &shown);
        None
    }))
}

/// `flock`, and `fcntl` where it waits for a lock.
pub(super) fn lock(machine: &mut GuestMachine, thread: ThreadId, call: &SystemCall) -> CallOutcome {
    let at_once = machine::lock::at_once(call.number, call.int(1));
    if at_once == call.int(1) {
        return CallOutcome::Kernel;
    }
    // Nobody tells us when a lock is free again that others than this machine may have.
    let path = path_of(machine, thread, call.int(0)).unwrap_or_default();
    let volumes = machine.host.disk.volumes(&|| Arc::new(GuestFiles::new()));
    let is_shared = volumes.iter().any(|volume| path.starts_with(&volume.folder));
    machine.change_call(thread, |registers| registers.rsi = at_once as u64);
    CallOutcome::Then(Box::new(move |machine, thread, result| {
        machine.wait_for_lock(thread, result, is_shared)
    }))
}

pub(super) fn fsync(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
) -> EarlyOutcome {
    let path = match call.number {
        libc::SYS_msync if call.int(2) & libc::MS_SYNC == 0 => return Err(CallOutcome::Kernel),
        // Which file a mapping belongs to is not looked up.
        libc::SYS_sync | libc::SYS_syncfs | libc::SYS_msync => PathBuf::from("/"),
        _ => path_of(machine, thread, call.int(0)).ok_or(CallOutcome::Kernel)?,
    };
    let synced = path.clone();
    let decide = move |machine: &mut GuestMachine, _, result: Passed| {
        if let Err(errno) = result {
            return fail(errno);
        }
        match synced.parent() {
            _ if !machine.host.disk.may_lose_power() => {}
            Some(_) => machine.store.sync(&synced),
            None => machine.store.sync_all(),
        }
        CallOutcome::Return(0)
    };
    let sync = (AnnexAccess::Sync, path.as_path());
    Ok(CallOutcome::Wait(pass(machine, thread, sync, Vec::new(), decide)))
}

/// A write while the disk is disturbed: first it passes the disk, then the kernel does it.
pub(super) fn write(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
) -> EarlyOutcome {
    let path = path_of(machine, thread, call.int(0)).ok_or(CallOutcome::Kernel)?;
    let tid = machine.threads[thread].tid;
    let buffers = CallBuffers::of(tid, call).ok_or(CallOutcome::Kernel)?;
    let data = buffers.read(tid, usize::MAX);
    let own = data.clone();
    let decide = move |machine: &mut GuestMachine, _, result: Passed| match result {
        // What still fits is known to the kernel.
        Err(libc::ENOSPC) if machine.store.is_full() => CallOutcome::Kernel,
        Err(errno) => fail(errno),
        Ok(data) if data == own => CallOutcome::Kernel,
        Ok(data) => {
            buffers.write(tid, &data);
            CallOutcome::Then(Box::new(move |_, _, _| {
                buffers.write(tid, &own);
                None
            }))
        }
    };
    let append = (AnnexAccess::Append, path.as_path());
    Ok(CallOutcome::Wait(pass(machine, thread, append, data, decide)))
}

/// A read while the disk is disturbed: first the kernel does it, then it passes the disk.
pub(super) fn read(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
) -> EarlyOutcome {
    let path = path_of(machine, thread, call.int(0)).ok_or(CallOutcome::Kernel)?;
    let call = *call;
    Ok(CallOutcome::Then(Box::new(move |machine, thread, result| {
        let Ok(length @ 1..) = usize::try_from(result) else {
            return None;
        };
        let tid = machine.threads[thread].tid;
        let buffers = CallBuffers::of(tid, &call)?;
        let data = buffers.read(tid, length);
        let decide = move |machine: &mut GuestMachine, thread, result: Passed| match result {
            Ok(data) => {
                buffers.write(tid, &data);
                CallOutcome::Return(length as i64)
            }
            Err(errno) => {
                if moves_offset(&call) {
                    // The next read begins where this one did.
                    let back = -(length as i64) as u64;
                    let back = [call.args[0], back, libc::SEEK_CUR as u64];
                    machine.call_for(thread, libc::SYS_lseek, back);
                }
                fail(errno)
            }
        };
        let read = (AnnexAccess::Read, path.as_path());
        Some(pass(machine, thread, read, data, decide))
    })))
}

/// A folder lists its files by name, and with the numbers that `stat` tells. Their order and their numbers on this machine's
/// disk differ from those on another one, and `cp` follows them.
pub(super) fn list(machine: &mut GuestMachine, thread: ThreadId, call: &SystemCall) -> CallOutcome {
    let disturbed = machine.is_disk_disturbed.then(|| path_of(machine, thread, call.int(0)));
    let call = *call;
    let list = move |machine: &mut GuestMachine, thread: ThreadId| {
        let file = format!("/proc/{}/fd/{}", machine.process(thread).pid, call.int(0));
        let system = fs::metadata(file).map_or(0, |about| about.dev());
        CallOutcome::Then(Box::new(move |machine, thread, result| {
            let tid = machine.threads[thread].tid;
            let length = usize::try_from(result).ok()?;
            let listed = tracee::read(tid, call.args[1], length);
            let listed = in_order(&listed, |file| machine.numbers.inode(system, file));
            tracee::write(tid, call.args[1], &listed);
            None
        }))
    };
    let Some(folder) = disturbed.flatten() else {
        return list(machine, thread);
    };
    let decide = move |machine: &mut GuestMachine, thread, result: Passed| match result {
        Ok(_) => list(machine, thread),
        Err(errno) => fail(errno),
    };
    CallOutcome::Wait(pass(machine, thread, (AnnexAccess::List, &folder), Vec::new(), decide))
}

/// The entries of getdents64(2) by name, with these numbers. Each place keeps the offset that leads to the next one.
fn in_order(listed: &[u8], mut number: impl FnMut(u64) -> u64) -> Vec<u8> {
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
    // Processes in /proc come last, and by their numbers.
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

/// What else is done to files while the disk is disturbed.
pub(super) fn change(
    machine: &mut GuestMachine,
    thread: ThreadId,
    call: &SystemCall,
) -> EarlyOutcome {
    let [first, second, _, fourth, ..] = call.args;
    let here = libc::AT_FDCWD;
    let (access, path) = match call.number {
        libc::SYS_ftruncate => (AnnexAccess::Truncate, path_of(machine, thread, call.int(0))),
        libc::SYS_truncate => (AnnexAccess::Truncate, named(machine, thread, here, first)),
        libc::SYS_unlinkat => (AnnexAccess::Remove, named(machine, thread, call.int(0), second)),
        libc::SYS_unlink | libc::SYS_rmdir => {
            (AnnexAccess::Remove, named(machine, thread, here, first))
        }
        // The new name.
        libc::SYS_rename => (AnnexAccess::Rename, named(machine, thread, here, second)),
        _ => (AnnexAccess::Rename, named(machine, thread, call.int(2), fourth)),
    };
    let path = path.ok_or(CallOutcome::Kernel)?;
    let decide = |_: &mut GuestMachine, _, result: Passed| match result {
        Ok(_) => CallOutcome::Kernel,
        Err(errno) => fail(errno),
    };
    let wait = pass(machine, thread, (access, &path), Vec::new(), decide);
    Ok(CallOutcome::Wait(wait))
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
    fn a_folder_lists_its_files_by_name() {
        let listed =
            [entry(7, 1, "10"), entry(9, 2, "web"), entry(8, 3, "9"), entry(7, 4, "api.conf")];
        let expected = [
            entry(107, 1, "api.conf"),
            entry(109, 2, "web"),
            entry(108, 3, "9"),
            entry(107, 4, "10"),
        ];
        assert_eq!(in_order(&listed.concat(), |file| file + 100), expected.concat());
        assert!(in_order(&[], |file| file).is_empty());
    }
}

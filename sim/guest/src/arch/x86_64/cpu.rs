//! Emulates the instructions that would expose the real CPU: `cpuid`, `rdtsc` and `rdtscp`.
//!
//! `cpuid` traps through CPUID faulting (arch_prctl(2)). Many CPUs and hypervisors lack that, so
//! there each `cpuid` in a mapped file is replaced with a privileged instruction, which raises the
//! same SIGSEGV. Only the process's private copy of the page changes.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use squall_host::Mutex;

use crate::clock::inject_from_scratch;
use crate::machine::arch::native::cpu::SimulatedCpu;
use crate::machine::arch::native::cpuid_sites::{self, CpuidSite};
use crate::safe_open::GuestRoot;
use crate::sys::arch::native::{ARCH_SET_CPUID, has_cpuid_faulting};
use crate::{proc, tracee};

/// The second opcode byte of `cpuid`, and that of `clts`, which replaces it.
const CPUID: u8 = 0xa2;
const PATCHED_CPUID: u8 = 0x06;

/// Identifies a version of a file by inode number, size, mtime and ctime. The device number is
/// omitted, because each overlay mount has its own.
type FileVersion = (u64, u64, [i64; 4]);

/// Makes `cpuid` trap in a process that has just called `execve`. `interpreter` is the address of
/// its dynamic linker, or 0. Returns true: the trap for `rdtsc` survives `execve`.
pub(crate) fn set_up_cpu(pid: i32, interpreter: u64) -> bool {
    let enable_faulting =
        || inject_from_scratch(pid, libc::SYS_arch_prctl, [ARCH_SET_CPUID, 0], &[]);
    if has_cpuid_faulting() && enable_faulting().is_some() {
        return true;
    }
    let mappings = proc::mappings(pid);
    let interpreter = mappings.iter().find(|mapping| mapping.start == interpreter);
    for code in mappings.iter().filter(|it| it.inode != 0 && it.permissions == "r-xp") {
        let file = if interpreter.is_some_and(|interpreter| interpreter.path == code.path) {
            let root = GuestRoot::for_process(pid);
            root.and_then(|root| root.open(Path::new(&code.path)))
        } else {
            File::open(format!("/proc/{pid}/exe"))
        };
        if let Ok(file) = file {
            patch_code(pid, &file, code.start..code.end, code.offset);
        }
    }
    true
}

/// Returns true if each mapping of code needs [`patch_code`].
pub(crate) fn patches_code() -> bool {
    !has_cpuid_faulting()
}

/// Patches the `cpuid` instructions in a private mapping of `file` that starts at `offset`.
pub(crate) fn patch_code(tid: i32, file: &File, addresses: Range<u64>, offset: u64) {
    for CpuidSite { offset: site, mut code } in cached_sites(file).iter().copied() {
        let address = addresses.start.wrapping_add(site).wrapping_sub(offset);
        if addresses.contains(&address) && tracee::read(tid, address, code.len()) == code {
            code[1] = PATCHED_CPUID;
            let _ = tracee::poke(tid, address, &code); // fails only if the thread was killed
        }
    }
}

/// Emulates the instruction that raised SIGSEGV. Returns false if the signal has another cause.
pub(crate) fn emulate_instruction(tid: i32, read_counter: impl FnOnce() -> u64) -> bool {
    let Ok(mut regs) = tracee::registers(tid) else { return false };
    let counter = || {
        let ns = read_counter();
        (ns & 0xffff_ffff, ns >> 32)
    };
    match tracee::read(tid, regs.rip, 3)[..] {
        [0x0f, 0x31, ..] => (regs.rip, (regs.rax, regs.rdx)) = (regs.rip + 2, counter()),
        // `rdtscp` also returns the CPU number.
        [0x0f, 0x01, 0xf9] => {
            (regs.rip, (regs.rax, regs.rdx), regs.rcx) = (regs.rip + 3, counter(), 0)
        }
        [0x0f, CPUID | PATCHED_CPUID, ..] => {
            let result = SimulatedCpu::get().cpuid(regs.rax as u32, regs.rcx as u32);
            [regs.rax, regs.rbx, regs.rcx, regs.rdx] = result.map(u64::from);
            regs.rip += 2;
        }
        _ => return false,
    }
    tracee::set_registers(tid, &regs);
    true
}

fn cached_sites(file: &File) -> Arc<[CpuidSite]> {
    const FILES_MAX: usize = 1 << 14;
    static SITES: Mutex<BTreeMap<FileVersion, Arc<[CpuidSite]>>> = Mutex::new(BTreeMap::new()); // process-wide: depends only on the files
    let Some(stat) = file.metadata().ok().filter(|stat| stat.is_file()) else {
        return Arc::default();
    };
    let times = [stat.mtime(), stat.mtime_nsec(), stat.ctime(), stat.ctime_nsec()];
    let mut sites = SITES.lock();
    if sites.len() >= FILES_MAX {
        sites.clear();
    }
    sites
        .entry((stat.ino(), stat.size(), times))
        .or_insert_with(|| cpuid_sites::find(file).into())
        .clone()
}

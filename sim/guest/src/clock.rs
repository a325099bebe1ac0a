//! The guest's virtual clock, which it reads without a ptrace stop.
//!
//! Programs read the time through the vDSO. After each `execve` we patch its functions to jump to
//! our code, in pages shared by all processes of the sandbox. The time follows the code.
//! Each read advances the time slightly, so that busy-waiting makes progress. After
//! [`READS_PER_STOP`] reads the code makes a real syscall, so that a guest that only reads the
//! clock cannot stall the simulation.

use std::fs::File;
use std::io;
use std::sync::LazyLock;

use crate::arch::GUEST_CODE_ADDRESS;
use crate::sys::arch::{SYSCALL_INSTRUCTION, jump_to};
use crate::sys::clock_page::{ClockPages, DATA_OFFSET, SIZE_BYTES};
use crate::sys::fork::pad_args;
use crate::sys::guest_code::{find_vdso_patches, syscall_offset};
use crate::sys::host_ns;
use crate::tracee;

pub(crate) const S: u64 = 1_000_000_000;

/// Address of the unused rest of the shared pages, which holds the data of injected syscalls.
pub(crate) const SCRATCH_ADDRESS: u64 = GUEST_CODE_ADDRESS + DATA_OFFSET as u64 + 64;
/// Path, inside the sandbox, of the file that backs the shared pages.
pub(crate) const FILE: &str = "/dev/squall-clock";
/// Number of vDSO clock reads after which a guest must make a real syscall, so that polling the
/// clock cannot stall the simulation.
const READS_PER_STOP: u64 = 64;

/// The patched vDSO functions, as (offset in the vDSO, offset in our code).
static VDSO_PATCHES: LazyLock<Vec<(u64, u64)>> = LazyLock::new(find_vdso_patches); // process-wide: depends only on the kernel

pub(crate) struct GuestClock {
    pages: ClockPages,
    /// The host's monotonic time when this clock was created. `uptime_ns` is the guest's monotonic
    /// time at that moment.
    created_ns: u64,
    uptime_ns: u64,
    pub(crate) now_ns: u64,
    realtime_offset_ns: u64,
}

impl GuestClock {
    /// Creates a clock backed by `file`, which guests see as [`FILE`]. The monotonic clock starts
    /// at `uptime_ns`, which some programs use as a source of entropy.
    pub(crate) fn new(file: &File, uptime_ns: u64) -> io::Result<Self> {
        let mut clock = Self {
            pages: ClockPages::map(file)?,
            created_ns: host_ns(libc::CLOCK_MONOTONIC),
            uptime_ns,
            now_ns: uptime_ns,
            realtime_offset_ns: 0,
        };
        clock.sync_with_host();
        Ok(clock)
    }

    /// Returns the value of a clock_gettime(2) clock.
    pub(crate) fn read_ns(&self, clock: i32) -> u64 {
        const REALTIME_CLOCKS: &[i32] =
            numbers!(CLOCK_REALTIME CLOCK_REALTIME_COARSE CLOCK_REALTIME_ALARM CLOCK_TAI);
        match clock {
            // CPU-time clocks, including IDs from clock_getcpuclockid(3). They must advance,
            // because a program may spin until one reaches a value.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => {
                self.now_ns - self.uptime_ns
            }
            _ if REALTIME_CLOCKS.contains(&clock) => {
                self.now_ns.wrapping_add(self.realtime_offset_ns)
            }
            _ => self.now_ns,
        }
    }

    pub(crate) fn advance(&mut self, ns: u64) {
        self.now_ns += ns;
    }

    /// Synchronizes with the host's clocks, which faults may have changed. Monotonic time never
    /// decreases.
    pub(crate) fn sync_with_host(&mut self) {
        let monotonic_ns = host_ns(libc::CLOCK_MONOTONIC);
        let own_ns = monotonic_ns - self.created_ns + self.uptime_ns;
        self.now_ns = self.now_ns.max(own_ns);
        self.realtime_offset_ns = host_ns(libc::CLOCK_REALTIME).wrapping_sub(own_ns);
    }

    /// Returns how far the guest's clock is ahead of the host's.
    pub(crate) fn ahead_ns(&self) -> u64 {
        let own_ns = host_ns(libc::CLOCK_MONOTONIC) - self.created_ns + self.uptime_ns;
        self.now_ns.saturating_sub(own_ns)
    }

    /// Writes the time to the shared page. Call this before resuming a guest thread.
    pub(crate) fn publish(&mut self) {
        self.pages.store([self.now_ns, READS_PER_STOP, self.realtime_offset_ns]);
    }

    /// Sets the number of socket reads and of polls that need no ptrace stop.
    pub(crate) fn allow_fast_syscalls(&mut self, reads: u64, polls: u64) {
        self.pages.store_fast_syscalls([reads, polls]);
    }

    /// Returns how many of the polls that [`Self::allow_fast_syscalls`] allowed are left.
    pub(crate) fn fast_polls_left(&self) -> u64 {
        self.pages.load_fast_polls()
    }

    /// Reads the time back from the shared page, where the guest's clock reads have advanced it.
    pub(crate) fn read_back(&mut self) {
        self.now_ns = self.now_ns.max(self.pages.load_now_ns());
    }
}

/// Returns the simulated host's realtime clock, in seconds since the Unix epoch.
pub(crate) fn realtime_s() -> u64 {
    host_ns(libc::CLOCK_REALTIME) / S
}

/// Injects a syscall at any ptrace stop of a thread whose process has the shared pages. `data` is
/// copied to [`SCRATCH_ADDRESS`] first. Returns `None` if the syscall fails.
pub(crate) fn inject_from_scratch<const N: usize>(
    thread: i32,
    number: i64,
    args: [u64; N],
    data: &[u8],
) -> Option<u64> {
    let gate = GUEST_CODE_ADDRESS + syscall_offset();
    if tracee::read(thread, gate, SYSCALL_INSTRUCTION.len()) != SYSCALL_INSTRUCTION
        || !data.is_empty() && !tracee::try_write(thread, SCRATCH_ADDRESS, data)
    {
        return None;
    }
    u64::try_from(tracee::inject(thread, gate, number, args).ok()?).ok()
}

/// Maps the shared pages into a guest stopped at the exit of `execve`, and patches its vDSO at
/// `base` to use them.
pub(crate) fn install(thread: i32, base: u64) -> io::Result<()> {
    let before = tracee::registers(thread)?;
    let Some((gate, _)) = VDSO_PATCHES.first() else {
        return Err(io::Error::other("the kernel's vDSO has no clock functions"));
    };
    let gate = base + gate;
    tracee::poke(thread, gate, &SYSCALL_INSTRUCTION.repeat(8 / SYSCALL_INSTRUCTION.len()))?;
    let name = before.sp() - 512;
    tracee::write(thread, name, &[FILE.as_bytes(), &[0]].concat());
    let call = |number, args| tracee::inject(thread, gate, number, args);
    let flags = libc::O_RDWR | libc::O_CLOEXEC;
    let here = libc::AT_FDCWD as u64;
    let file = call(libc::SYS_openat, pad_args([here, name, flags as u64]))?;
    let protection = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
    let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
    let map = [GUEST_CODE_ADDRESS, SIZE_BYTES as u64, protection, flags, file as u64, 0];
    let place = if file < 0 { file } else { call(libc::SYS_mmap, map)? };
    if file >= 0 {
        call(libc::SYS_close, pad_args([file as u64]))?;
    }
    if place != GUEST_CODE_ADDRESS as i64 {
        return Err(io::Error::from_raw_os_error(-place as i32));
    }
    for (function, code) in VDSO_PATCHES.iter() {
        tracee::poke(thread, base + function, &jump_to(GUEST_CODE_ADDRESS + code))?;
    }
    Ok(())
}

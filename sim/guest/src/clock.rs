//! The time as a guest sees it, and how it reads it without a stop.
//!
//! Programs ask for the time through the vDSO, a library that the kernel maps into each of them. At each exec we make
//! its functions jump to code of ours, on a page that all processes of a machine share; the time stands on the next.
//! Each read moves time on a little, so that a program that waits for time to pass sees it pass; after
//! [`READS`] of them the next one stops the guest, so that one that only reads clocks does not hold up everybody.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::sync::LazyLock;

use crate::birth::six;
use crate::tracee;

pub(crate) const S: u64 = 1_000_000_000;

/// Where the two pages are in every guest: code, then the clock.
const PLACE: u64 = 0x1000_0000_0000;
const PAGE: usize = 4096;
/// The rest of the second page, where code of ours can stand for a moment.
pub(crate) const SPARE: u64 = PLACE + PAGE as u64 + 64;
/// The file with the pages, as guests see it.
pub(crate) const FILE: &str = "/dev/squall-clock";
/// Reads of a clock between two stops.
const READS: u64 = 64;

// On the second page: the monotonic time, the reads that are left, and what the calendar is ahead of it, all in ns.
core::arch::global_asm!(
    r"
.globl squall_guest_clock, squall_guest_clock_gettime, squall_guest_gettimeofday
.globl squall_guest_time, squall_guest_getcpu, squall_guest_getrandom, squall_guest_clock_end
squall_guest_clock:
2:  lea r11, [rip + squall_guest_clock + 4096]
    dec qword ptr [r11 + 8]
    js 3f
    mov rax, [r11]
    add rax, 50
    mov [r11], rax
    test r10, r10
    jz 12f
    add rax, [r11 + 16]
12: xor edx, edx
    clc
    ret
3:  stc
    ret
squall_guest_clock_gettime:
    xor r10d, r10d
    cmp edi, 11
    ja 4f
    mov eax, 0x921
    bt eax, edi
    jc 6f
    mov eax, 0x0d2
    bt eax, edi
    jnc 4f
    jmp 5f
6:  mov r10d, 1
5:  call 2b
    jc 4f
    mov ecx, 1000000000
    div rcx
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
4:  mov eax, 228
    syscall
    ret
squall_guest_gettimeofday:
    test rdi, rdi
    jz 7f
    mov r10d, 1
    call 2b
    jc 7f
    mov ecx, 1000000000
    div rcx
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
    xor eax, eax
    ret
7:  mov eax, 96
    syscall
    ret
squall_guest_time:
    mov r10d, 1
    call 2b
    jc 8f
    mov ecx, 1000000000
    div rcx
    test rdi, rdi
    jz 9f
    mov [rdi], rax
9:  ret
8:  mov eax, 201
    syscall
    ret
squall_guest_getcpu:
    xor eax, eax
    test rdi, rdi
    jz 13f
    mov [rdi], eax
13: test rsi, rsi
    jz 14f
    mov [rsi], eax
14: ret
squall_guest_getrandom:
    mov rax, -38
    ret
squall_guest_clock_end:
"
);

unsafe extern "C" {
    static squall_guest_clock: u8;
    static squall_guest_clock_gettime: u8;
    static squall_guest_gettimeofday: u8;
    static squall_guest_time: u8;
    static squall_guest_getcpu: u8;
    static squall_guest_getrandom: u8;
    static squall_guest_clock_end: u8;
}

/// The functions of the kernel's vDSO that are replaced: where they are in it, and in our code.
static REPLACED: LazyLock<Vec<(u64, u64)>> = LazyLock::new(replaced); // process-wide: the kernel's

fn replaced() -> Vec<(u64, u64)> {
    let ours = [
        (c"__vdso_clock_gettime", &raw const squall_guest_clock_gettime),
        (c"__vdso_gettimeofday", &raw const squall_guest_gettimeofday),
        (c"__vdso_time", &raw const squall_guest_time),
        (c"__vdso_getcpu", &raw const squall_guest_getcpu),
        (c"__vdso_getrandom", &raw const squall_guest_getrandom),
    ];
    let start = (&raw const squall_guest_clock) as u64;
    // SAFETY: names that live forever, and a library that the kernel has mapped; it gives every process the same.
    unsafe {
        let vdso = libc::dlopen(c"linux-vdso.so.1".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD);
        let base = libc::getauxval(libc::AT_SYSINFO_EHDR);
        let places = ours.iter().filter_map(|(name, code)| {
            let place = libc::dlsym(vdso, name.as_ptr()) as u64;
            (!vdso.is_null() && place != 0).then(|| (place - base, *code as u64 - start))
        });
        places.collect()
    }
}

/// What stands on the second page.
#[repr(C)]
struct Page {
    now_ns: u64,
    reads: u64,
    calendar_ahead_ns: u64,
}

pub(crate) struct GuestClock {
    page: *mut Page,
    /// What the machine's own monotonic clock showed when this one was made, and this one did.
    made_ns: u64,
    uptime_ns: u64,
    pub(crate) now_ns: u64,
    calendar_ahead_ns: u64,
}

// SAFETY: the mapping is this value's own, and whoever has the value may be on any thread.
unsafe impl Send for GuestClock {}

impl GuestClock {
    /// A clock on `file`, which guests find as [`FILE`]. Their machine has been up for `uptime_ns`: some programs take
    /// that for chance.
    pub(crate) fn new(file: &File, uptime_ns: u64) -> io::Result<Self> {
        file.set_len(2 * PAGE as u64)?;
        let protection = libc::PROT_READ | libc::PROT_WRITE;
        let (null, length) = (std::ptr::null_mut(), 2 * PAGE);
        // SAFETY: a new mapping of two pages; the code between the two labels fits on the first.
        let page = unsafe {
            let (shared, file) = (libc::MAP_SHARED, file.as_raw_fd());
            let pages = libc::mmap(null, length, protection, shared, file, 0);
            if pages == libc::MAP_FAILED {
                return Err(io::Error::last_os_error());
            }
            let code = &raw const squall_guest_clock;
            let length = (&raw const squall_guest_clock_end).offset_from(code);
            let pages = pages.cast::<u8>();
            pages.copy_from_nonoverlapping(code, length as usize);
            pages.add(PAGE).cast()
        };
        let mut clock = Self {
            page,
            made_ns: host_ns(libc::CLOCK_MONOTONIC),
            uptime_ns,
            now_ns: uptime_ns,
            calendar_ahead_ns: 0,
        };
        clock.catch_up();
        Ok(clock)
    }

    /// What a clock of clock_gettime(2) shows.
    pub(crate) fn read_ns(&self, clock: i32) -> u64 {
        const CALENDAR: &[i32] =
            numbers!(CLOCK_REALTIME CLOCK_REALTIME_COARSE CLOCK_REALTIME_ALARM CLOCK_TAI);
        match clock {
            // Of processors, also by a number that clock_getcpuclockid(3) has made. Who computes until one shows a time
            // must see it come.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => {
                self.now_ns - self.uptime_ns
            }
            _ if CALENDAR.contains(&clock) => self.now_ns.wrapping_add(self.calendar_ahead_ns),
            _ => self.now_ns,
        }
    }

    pub(crate) fn advance(&mut self, ns: u64) {
        self.now_ns += ns;
    }

    /// Follows the machine's own clocks, which faults may have set; never goes back.
    pub(crate) fn catch_up(&mut self) {
        let monotonic_ns = host_ns(libc::CLOCK_MONOTONIC);
        let own_ns = monotonic_ns - self.made_ns + self.uptime_ns;
        self.now_ns = self.now_ns.max(own_ns);
        self.calendar_ahead_ns = host_ns(libc::CLOCK_REALTIME).wrapping_sub(own_ns);
    }

    /// How far the guests are ahead of their machine.
    pub(crate) fn ahead_ns(&self) -> u64 {
        let own_ns = host_ns(libc::CLOCK_MONOTONIC) - self.made_ns + self.uptime_ns;
        self.now_ns.saturating_sub(own_ns)
    }

    /// Shows guests the time, before one of them runs.
    pub(crate) fn show(&mut self) {
        // SAFETY: our mapping; the guests that write to it stand still.
        unsafe {
            self.page.write_volatile(Page {
                now_ns: self.now_ns,
                reads: READS,
                calendar_ahead_ns: self.calendar_ahead_ns,
            });
        }
    }

    /// Takes the time that a guest has moved on by reading it, after it has run.
    pub(crate) fn take_back(&mut self) {
        // SAFETY: as above.
        let shown_ns = unsafe { (&raw const (*self.page).now_ns).read_volatile() };
        self.now_ns = self.now_ns.max(shown_ns);
    }
}

impl Drop for GuestClock {
    fn drop(&mut self) {
        // SAFETY: the two pages that were mapped, the first of them before the clock.
        unsafe { libc::munmap(self.page.cast::<u8>().sub(PAGE).cast(), 2 * PAGE) };
    }
}

/// The calendar of the simulated machine, in seconds since 1970.
pub(crate) fn calendar_s() -> u64 {
    host_ns(libc::CLOCK_REALTIME) / S
}

/// A clock of the simulated machine: on a thread that simulates, libc's clocks are the engine's.
fn host_ns(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: a live timespec.
    unsafe { libc::clock_gettime(clock, &raw mut time) };
    time.tv_sec as u64 * S + time.tv_nsec as u64
}

/// Brings the pages into a guest that stands at the end of an exec, and makes its vDSO, which is at `base`, use them.
pub(crate) fn install(thread: i32, base: u64) -> io::Result<()> {
    let before = tracee::registers(thread)?;
    let Some((gate, _)) = REPLACED.first() else {
        return Err(io::Error::other("this kernel's vDSO has no clock"));
    };
    let gate = base + gate;
    let syscall = [0x0f, 0x05, 0x90, 0x90, 0x90, 0x90, 0x90, 0x90]; // and nop …
    tracee::poke(thread, gate, &syscall)?;
    let name = before.rsp - 512;
    tracee::write(thread, name, &[FILE.as_bytes(), &[0]].concat());
    let call = |number, args| tracee::inject(thread, gate, number, args);
    let flags = libc::O_RDWR | libc::O_CLOEXEC;
    let here = libc::AT_FDCWD as u64;
    let file = call(libc::SYS_openat, six([here, name, flags as u64]))?;
    let protection = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
    let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
    let map = [PLACE, 2 * PAGE as u64, protection, flags, file as u64, 0];
    let place = if file < 0 { file } else { call(libc::SYS_mmap, map)? };
    if file >= 0 {
        call(libc::SYS_close, six([file as u64]))?;
    }
    if place != PLACE as i64 {
        return Err(io::Error::from_raw_os_error(-place as i32));
    }
    for (function, code) in REPLACED.iter() {
        // movabs r11, code; jmp r11
        let code = (PLACE + code).to_le_bytes();
        let behind = [0x41, 0xff, 0xe3, 0xcc, 0xcc, 0xcc];
        let jump = [&[0x49, 0xbb], &code[..], &behind].concat();
        tracee::poke(thread, base + function, &jump)?;
    }
    Ok(())
}

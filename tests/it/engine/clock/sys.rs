//! Reads the clocks through libc directly.
#![allow(unsafe_code)]

/// Returns the seconds of the wall clocks (`CLOCK_REALTIME` and its variants, `gettimeofday`,
/// `time`) and of `CLOCK_BOOTTIME`.
pub(super) fn c_clocks_s() -> ([i64; 5], i64) {
    let clock = |id| {
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: the pointer is valid for writes.
        unsafe { libc::clock_gettime(id, &raw mut time) };
        time.tv_sec
    };
    let mut day = libc::timeval { tv_sec: 0, tv_usec: 0 };
    // SAFETY: `day` is valid for writes, and both functions accept null for the other pointers.
    let time = unsafe {
        libc::gettimeofday(&raw mut day, std::ptr::null_mut());
        libc::time(std::ptr::null_mut())
    };
    let wall = [libc::CLOCK_REALTIME, libc::CLOCK_REALTIME_COARSE, libc::CLOCK_TAI].map(clock);
    let all = [wall[0], wall[1], wall[2], day.tv_sec, time];
    (all, clock(libc::CLOCK_BOOTTIME))
}

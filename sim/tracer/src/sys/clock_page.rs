//! The shared memory that holds a sandbox's clock: its code, then its data.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;

use super::guest_code::guest_code;

/// The offset of the data. It need not be at a page boundary.
pub const DATA_OFFSET: usize = 4096;
pub const SIZE_BYTES: usize = 2 * DATA_OFFSET;

/// A pointer to the data in our mapping. Guests write to it too, so it is accessed only with
/// volatile operations.
pub struct ClockPages(*mut libc::c_void);

// SAFETY: this value owns the mapping, which is not tied to a thread.
unsafe impl Send for ClockPages {}

impl ClockPages {
    /// Writes the code to `file` and maps it.
    pub fn map(file: &File) -> io::Result<Self> {
        file.set_len(SIZE_BYTES as u64)?;
        file.write_all_at(guest_code(), 0)?;
        let (access, fd) = (libc::PROT_READ | libc::PROT_WRITE, file.as_raw_fd());
        // SAFETY: the kernel chooses the address, so no existing mapping is affected.
        match unsafe {
            libc::mmap(std::ptr::null_mut(), SIZE_BYTES, access, libc::MAP_SHARED, fd, 0)
        } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            start => Ok(Self(start.wrapping_byte_add(DATA_OFFSET))),
        }
    }

    /// Stores the monotonic time (ns), the number of clock reads allowed before a real syscall, and
    /// the realtime offset (ns).
    pub fn store(&mut self, words: [u64; 3]) {
        // SAFETY: we own the mapping, and the data is aligned.
        unsafe { self.0.cast::<[u64; 3]>().write_volatile(words) };
    }

    /// Stores the number of socket reads and of polls that are allowed without a ptrace stop.
    pub fn store_fast_syscalls(&mut self, counts: [u64; 2]) {
        // SAFETY: we own the mapping, and the data is aligned.
        unsafe { self.0.cast::<u64>().add(3).cast::<[u64; 2]>().write_volatile(counts) };
    }

    /// Returns how many more polls are allowed without a ptrace stop.
    pub fn load_fast_polls(&self) -> u64 {
        // SAFETY: we own the mapping, and the data is aligned.
        unsafe { self.0.cast::<u64>().add(4).read_volatile() }
    }

    pub fn load_now_ns(&self) -> u64 {
        // SAFETY: we own the mapping, and the data is aligned.
        unsafe { self.0.cast::<u64>().read_volatile() }
    }
}

impl Drop for ClockPages {
    fn drop(&mut self) {
        // SAFETY: we own the mapping and unmap it once.
        unsafe { libc::munmap(self.0.byte_sub(DATA_OFFSET), SIZE_BYTES) };
    }
}

//! Access to syscall arguments in guest memory.

use crate::clock::S;
use crate::processes::ThreadId;
use crate::sandbox::{Sandbox, SyscallResult, fail};
use crate::tracee;

pub(super) const SIGSET_BYTES: u64 = 8;

/// The memory of the thread that made a syscall. As in the kernel, an access fails with EFAULT
/// unless the whole range is mapped and its protection allows the access.
#[derive(Clone, Copy)]
pub(crate) struct GuestMemory {
    tid: i32,
}

impl GuestMemory {
    pub(crate) fn of(sandbox: &Sandbox, thread: ThreadId) -> Self {
        Self { tid: sandbox.scheduler[thread].tid }
    }

    /// Reads `length` bytes. The caller must bound a length that the guest supplies.
    pub(crate) fn read(self, address: u64, length: usize) -> Result<Vec<u8>, SyscallResult> {
        let bytes = tracee::read(self.tid, address, length);
        if bytes.len() == length { Ok(bytes) } else { Err(fail(libc::EFAULT)) }
    }

    pub(crate) fn read_u32(self, address: u64) -> Result<u32, SyscallResult> {
        tracee::read_u32(self.tid, address).ok_or(fail(libc::EFAULT))
    }

    pub(crate) fn read_words<const N: usize>(
        self,
        address: u64,
    ) -> Result<[u64; N], SyscallResult> {
        let bytes = self.read(address, N * 8)?;
        let words = bytes.as_chunks::<8>().0;
        Ok(std::array::from_fn(|index| u64::from_le_bytes(words[index])))
    }

    /// Reads an optional `timespec` as nanoseconds. Returns `None` for a null pointer, and fails
    /// with EINVAL if the time is negative or not normalized.
    pub(crate) fn read_timeout_ns(self, address: u64) -> Result<Option<u64>, SyscallResult> {
        if address == 0 {
            return Ok(None);
        }
        time_ns(self.read_words(address)?, 1).map(Some)
    }

    /// Reads an optional signal mask, whose size must be that of the kernel's `sigset_t`.
    pub(crate) fn read_mask(self, address: u64, size: u64) -> Result<Option<u64>, SyscallResult> {
        match (address, size) {
            (0, _) => Ok(None),
            (_, SIGSET_BYTES) => Ok(Some(self.read_words::<1>(address)?[0])),
            _ => Err(fail(libc::EINVAL)),
        }
    }

    /// Writes all of `bytes`. A null pointer fails too, so the caller must skip optional results.
    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> Result<(), SyscallResult> {
        let is_written = tracee::try_write(self.tid, address, bytes);
        is_written.then_some(()).ok_or(fail(libc::EFAULT))
    }

    pub(crate) fn write_words(self, address: u64, words: &[u64]) -> Result<(), SyscallResult> {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        self.write(address, &bytes)
    }
}

/// Converts seconds and a fraction in units of `unit_ns` to nanoseconds. Fails with EINVAL if the
/// time is negative or not normalized.
pub(super) fn time_ns([seconds, rest]: [u64; 2], unit_ns: u64) -> Result<u64, SyscallResult> {
    if (seconds as i64) < 0 || rest >= S / unit_ns {
        return Err(fail(libc::EINVAL));
    }
    Ok(seconds.saturating_mul(S).saturating_add(rest * unit_ns))
}

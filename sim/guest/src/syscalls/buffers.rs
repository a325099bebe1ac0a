//! Decodes the buffer arguments of the read and write syscall families. Their layouts differ, so
//! only this module parses them.

use super::row::BufferLayout;
use super::{Property, row};
use crate::tracee::{self, Syscall};

const IOV_MAX: u64 = 1_024;
/// Maximum number of bytes that are copied from the buffers, whose sizes the guest chooses.
const READ_MAX_BYTES: usize = 64 << 20;

/// The guest buffers that a syscall reads into or writes from, as (address, length) pairs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SyscallBuffers(Vec<(u64, usize)>);

impl SyscallBuffers {
    /// Returns the buffers of a read or write syscall, or `None` for any other syscall.
    pub(crate) fn from_syscall(tid: i32, call: &Syscall) -> Option<Self> {
        let [_, address, count, ..] = call.args;
        Some(match row(call.number).buffers? {
            BufferLayout::Single => Self::single(address, count),
            BufferLayout::Iovecs => Self::from_iovecs(tid, address, count),
            BufferLayout::Msghdr => Self::from_msghdr(tid, address),
        })
    }

    fn single(address: u64, length: u64) -> Self {
        Self(vec![(address, length as usize)])
    }

    /// Reads the buffers from an array of `struct iovec`.
    pub(crate) fn from_iovecs(tid: i32, address: u64, count: u64) -> Self {
        let pieces = (0..count.min(IOV_MAX)).map(|index| {
            let [base, length] = tracee::read_words(tid, address + index * 16);
            (base, length as usize)
        });
        Self(pieces.collect())
    }

    /// Reads the buffers from a `struct msghdr`.
    pub(super) fn from_msghdr(tid: i32, address: u64) -> Self {
        let [_, _, list, count] = tracee::read_words(tid, address);
        Self::from_iovecs(tid, list, count)
    }

    /// Returns the buffers without their first `done` bytes, encoded as a `struct iovec` array.
    pub(crate) fn remaining_iovecs(&self, mut done: u64) -> Vec<u64> {
        let mut left = Vec::new();
        for (address, length) in &self.0 {
            let skipped = done.min(*length as u64);
            done -= skipped;
            if skipped < *length as u64 {
                left.extend([address + skipped, *length as u64 - skipped]);
            }
        }
        left
    }

    pub(crate) fn total_len(&self) -> u64 {
        self.0.iter().fold(0, |total, (_, length)| total.saturating_add(*length as u64))
    }

    /// Reads up to `length` bytes from the buffers, and at most [`READ_MAX_BYTES`].
    pub(crate) fn read(&self, tid: i32, length: usize) -> Vec<u8> {
        let length = length.min(READ_MAX_BYTES);
        let mut data = Vec::new();
        for (address, capacity) in &self.0 {
            data.extend(tracee::read(tid, *address, (length - data.len()).min(*capacity)));
        }
        data
    }

    pub(crate) fn write(&self, tid: i32, mut data: &[u8]) {
        for (address, capacity) in &self.0 {
            let (piece, rest) = data.split_at(data.len().min(*capacity));
            tracee::write(tid, *address, piece);
            data = rest;
        }
    }
}

/// Returns true if a read or write syscall uses and advances the file offset.
pub(super) fn moves_offset(call: &Syscall) -> bool {
    !row(call.number).has(Property::HasOffset) || call.args[3] as i64 == -1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes buffers from the test's own memory, which can be read like a guest's.
    fn buffers(number: i64, address: *const u64, count: u64) -> Option<SyscallBuffers> {
        let call = Syscall { number, args: [3, address as u64, count, 0, 0, 0] };
        SyscallBuffers::from_syscall(std::process::id() as i32, &call)
    }

    #[test]
    #[needs(GUESTS)]
    fn buffers_are_decoded_for_every_read_and_write_variant() {
        let list = [0x1000_u64, 5, 0x2000, 7];
        let message = [0, 0, list.as_ptr() as u64, 2, 0, 0, 0_u64];
        let both = SyscallBuffers(vec![(0x1000, 5), (0x2000, 7)]);
        for number in numbers!(SYS_readv SYS_preadv SYS_preadv2 SYS_writev SYS_pwritev SYS_pwritev2)
        {
            assert_eq!(buffers(*number, list.as_ptr(), 2), Some(both.clone()));
        }
        for number in numbers!(SYS_recvmsg SYS_sendmsg) {
            assert_eq!(buffers(*number, message.as_ptr(), 0), Some(both.clone()));
        }
        for number in numbers!(SYS_read SYS_pread64 SYS_recvfrom SYS_write SYS_pwrite64 SYS_sendto)
        {
            let one = SyscallBuffers(vec![(list.as_ptr() as u64, 9)]);
            assert_eq!(buffers(*number, list.as_ptr(), 9), Some(one));
        }
        assert_eq!(both.remaining_iovecs(6), [0x2001, 6]);
    }

    #[test]
    #[needs(GUESTS)]
    fn read_of_an_oversized_buffer_is_bounded() {
        let memory = vec![0_u8; READ_MAX_BYTES + 1];
        let buffers = SyscallBuffers::single(memory.as_ptr() as u64, u64::MAX);
        assert_eq!(buffers.read(std::process::id() as i32, usize::MAX).len(), READ_MAX_BYTES);
    }
}

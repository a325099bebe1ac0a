//! Validates socket options and reads their defaults, using a throwaway socket of the real kernel.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};

const VALUE_MAX: usize = 1_024;

/// A real socket used for a single `setsockopt` or `getsockopt` call. Reading an option after
/// setting one would be unsound: `SO_GET_FILTER`, for example, counts its length in BPF
/// instructions instead of bytes.
pub struct ProbeSocket(OwnedFd);

impl ProbeSocket {
    /// Creates a real socket of the given family and type. Returns `None` if the
    /// local kernel does not support them, for example without IPv6.
    pub fn new(is_ipv6: bool, is_udp: bool) -> Option<Self> {
        let family = if is_ipv6 { AddressFamily::INET6 } else { AddressFamily::INET };
        let kind = if is_udp { SocketType::DGRAM } else { SocketType::STREAM };
        let sample = socket_with(family, kind, SocketFlags::CLOEXEC, None);
        sample.ok().map(Self)
    }

    /// Checks that the kernel accepts this option value, and returns its errno if not.
    pub fn set(self, (level, option): (i32, i32), value: &[u8]) -> Result<(), i32> {
        let (place, length) = (value.as_ptr().cast(), value.len() as libc::socklen_t);
        // SAFETY: the pointer is valid for `length` bytes, and the kernel only reads.
        check_result(unsafe { libc::setsockopt(self.0.as_raw_fd(), level, option, place, length) })
    }

    /// Returns the kernel's default value of an option.
    pub fn get(self, (level, option): (i32, i32), room: usize) -> Result<Vec<u8>, i32> {
        let mut value = vec![0_u8; room.min(VALUE_MAX)];
        let mut length = value.len() as libc::socklen_t;
        let place = value.as_mut_ptr().cast();
        // SAFETY: the kernel writes at most `length` bytes, which is the size of `value`.
        check_result(unsafe {
            libc::getsockopt(self.0.as_raw_fd(), level, option, place, &raw mut length)
        })?;
        value.truncate(length as usize);
        Ok(value)
    }
}

fn check_result(result: i32) -> Result<(), i32> {
    if result == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error().raw_os_error().unwrap_or(libc::EIO))
    }
}

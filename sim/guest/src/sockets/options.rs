//! The options that a guest has set with setsockopt(2). They read back as set, even if they have no
//! effect in the simulation.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_host::net::KeepaliveSettings;

use crate::clock::S;

/// A socket option, as (level, option number).
pub(crate) type OptionName = (i32, i32);

/// Linux's defaults for options whose default is not 0.
const DEFAULTS: [(OptionName, u64); 7] = [
    ((libc::SOL_SOCKET, libc::SO_SNDBUF), 2_626_560),
    ((libc::SOL_SOCKET, libc::SO_RCVBUF), 2_626_560),
    ((libc::IPPROTO_TCP, libc::TCP_KEEPIDLE), 7_200),
    ((libc::IPPROTO_TCP, libc::TCP_KEEPINTVL), 75),
    ((libc::IPPROTO_TCP, libc::TCP_KEEPCNT), 9),
    ((libc::IPPROTO_TCP, libc::TCP_MAXSEG), 1_448),
    ((libc::IPPROTO_TCP, libc::TCP_QUICKACK), 1),
];

/// `net.core.wmem_max` and `rmem_max`.
const BUFFER_MAX: u32 = 212_992;

#[derive(Clone, Debug, Default)]
pub(crate) struct OptionValues(BTreeMap<OptionName, [u64; 2]>);

impl OptionValues {
    /// Returns the size of an option's value: a `timeval`, a `linger` or an int.
    fn length(name: OptionName) -> usize {
        match name {
            (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => 16,
            (libc::SOL_SOCKET, libc::SO_LINGER) => 8,
            _ => 4,
        }
    }

    /// Stores an option, given 16 bytes read at the value's address. The value may be shorter.
    pub(crate) fn set(&mut self, name: OptionName, [first, second]: [u64; 2]) {
        let value = match name {
            // Linux doubles the value to allow for bookkeeping overhead.
            (libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => {
                [u64::from((first as u32).min(BUFFER_MAX)) * 2, 0]
            }
            _ => match Self::length(name) {
                4 => [first & 0xffff_ffff, 0],
                8 => [first, 0],
                _ => [first, second],
            },
        };
        self.0.insert(name, value);
    }

    pub(crate) fn get(&self, name: OptionName) -> [u64; 2] {
        let default = || DEFAULTS.iter().find(|(other, _)| *other == name);
        let value = self.0.get(&name).copied();
        value.unwrap_or_else(|| [default().map_or(0, |(_, value)| *value), 0])
    }

    /// Returns the value for `getsockopt`, or `None` if the kernel's default applies.
    pub(crate) fn stored_value(&self, name: OptionName) -> Option<Vec<u8>> {
        let is_known =
            self.0.contains_key(&name) || DEFAULTS.iter().any(|(other, _)| *other == name);
        let value = self.get(name).map(u64::to_ne_bytes);
        is_known.then(|| value.as_flattened()[..Self::length(name)].to_vec())
    }

    pub(crate) fn is_set(&self, name: OptionName) -> bool {
        self.get(name) != [0, 0]
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO` in nanoseconds, or `None` for no timeout.
    pub(crate) fn timeout_ns(&self, option: i32) -> Option<u64> {
        let [seconds, us] = self.get((libc::SOL_SOCKET, option));
        let ns = seconds.saturating_mul(S).saturating_add(us.saturating_mul(1_000));
        (ns > 0).then_some(ns)
    }

    /// Returns the size in bytes that the guest has set with `SO_SNDBUF`, before it was doubled.
    pub(crate) fn send_buffer_size(&self) -> Option<usize> {
        self.0.get(&(libc::SOL_SOCKET, libc::SO_SNDBUF)).map(|[size, _]| *size as usize / 2)
    }

    /// Returns true if `close` resets the connection: `SO_LINGER` is on with a zero timeout.
    pub(crate) fn resets_on_close(&self) -> bool {
        let [linger, _] = self.get((libc::SOL_SOCKET, libc::SO_LINGER));
        linger as u32 != 0 && linger >> 32 == 0
    }

    pub(crate) fn keepalive(&self) -> Option<KeepaliveSettings> {
        let int = |option| self.get((libc::IPPROTO_TCP, option))[0];
        self.is_set((libc::SOL_SOCKET, libc::SO_KEEPALIVE)).then(|| KeepaliveSettings {
            idle: Duration::from_secs(int(libc::TCP_KEEPIDLE)),
            interval: Duration::from_secs(int(libc::TCP_KEEPINTVL)),
            count: int(libc::TCP_KEEPCNT) as u32,
        })
    }

    pub(crate) fn user_timeout(&self) -> Option<Duration> {
        let [ms, _] = self.get((libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT));
        (ms > 0).then(|| Duration::from_millis(ms))
    }

    /// Returns true if `SO_REUSEADDR` is set, so old connections and non-listening sockets may use
    /// the same port.
    pub(crate) fn reuses_address(&self) -> bool {
        self.is_set((libc::SOL_SOCKET, libc::SO_REUSEADDR))
    }

    pub(crate) fn is_ipv6_only(&self) -> bool {
        self.is_set((libc::IPPROTO_IPV6, libc::IPV6_V6ONLY))
    }

    /// Returns true if `SO_REUSEPORT` is set.
    pub(crate) fn shares_port(&self) -> bool {
        self.is_set((libc::SOL_SOCKET, libc::SO_REUSEPORT))
    }
}

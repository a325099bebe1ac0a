//! The identity of the simulated kernel.

/// The kernel release. It is close to the oldest kernel that can run guests, so that programs do
/// not assume newer features.
pub(crate) const RELEASE: &str = "5.15.0-squall";
pub(crate) const VERSION: &str = "#1 SMP Wed Jan 1 00:00:00 UTC 2025";
pub(crate) const DOMAIN_NAME: &str = "(none)";

/// The personality(2) flags that every guest has, but does not see. `STICKY_TIMEOUTS` stops `select`
/// from writing back the remaining wall-clock timeout.
pub(crate) const PERSONALITY: u64 = (libc::ADDR_NO_RANDOMIZE | libc::STICKY_TIMEOUTS) as u64;

/// The `RLIMIT_SIGPENDING` that guests read.
pub(crate) const PENDING_SIGNALS_MAX: u64 = 30_000;

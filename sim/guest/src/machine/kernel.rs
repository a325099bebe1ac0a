//! The identity and default limits of the simulated kernel.

/// The kernel release. It is close to the oldest kernel that can run guests, so that programs do
/// not assume newer features.
pub(crate) const RELEASE: &str = "5.15.0-squall";
pub(crate) const VERSION: &str = "#1 SMP Wed Jan 1 00:00:00 UTC 2025";
pub(crate) const DOMAIN_NAME: &str = "(none)";

/// The `RLIMIT_SIGPENDING` that guests read.
pub(crate) const PENDING_SIGNALS_MAX: u64 = 30_000;

const UNLIMITED: u64 = u64::MAX;

/// The resource limits of a guest's first process (getrlimit(2)), as resource number, name, soft
/// limit and hard limit.
///
/// `RLIMIT_NPROC` and `RLIMIT_SIGPENDING` are emulated instead, because the kernel applies them to
/// all processes of the local user.
pub(crate) const RLIMITS: [(u32, &str, u64, u64); 14] = [
    (0, "cpu", UNLIMITED, UNLIMITED),
    (1, "fsize", UNLIMITED, UNLIMITED),
    // Memory is limited by its resident size instead.
    (2, "data", UNLIMITED, UNLIMITED),
    (3, "stack", 8 << 20, UNLIMITED),
    // With a limit of 0, the kernel would still run the local machine's core dump handler.
    (4, "core", 1, 1),
    (5, "rss", UNLIMITED, UNLIMITED),
    (7, "nofile", 65_536, 65_536),
    (8, "memlock", 8 << 20, 8 << 20),
    (9, "as", UNLIMITED, UNLIMITED),
    (10, "locks", UNLIMITED, UNLIMITED),
    (12, "msgqueue", 819_200, 819_200),
    (13, "nice", 0, 0),
    (14, "rtprio", 0, 0),
    (15, "rttime", UNLIMITED, UNLIMITED),
];

//! The fixed machine that guests observe, so that a seed replays on other hardware and kernels.
//!
//! | module | contents |
//! |---|---|
//! | [`arch`] | the simulated x86-64 or arm64 CPU |
//! | [`kernel`] | the kernel's identity |
//! | [`procfs`], [`sysfs`] | the contents of /proc and /sys, including the cgroup |
//!
//! Out of scope: intercepting instructions and syscalls.

pub(crate) mod arch;
pub(crate) mod kernel;
pub(crate) mod procfs;
pub(crate) mod sysfs;

/// The resource limits of a container, as its programs read them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MachineSize {
    pub(crate) memory_bytes: u64,
    /// CPU quota in thousandths of a CPU, or `None` for no limit.
    pub(crate) cpu_millis: Option<u64>,
    /// Maximum number of processes and threads.
    pub(crate) processes: u32,
}

impl MachineSize {
    /// Returns the host's memory. As on Docker, it does not shrink with the container's limit. The
    /// JVM ignores a limit that is not below it.
    pub(crate) fn total_bytes(&self) -> u64 {
        const DEFAULT_BYTES: u64 = 8 << 30;
        match self.memory_bytes {
            ..=DEFAULT_BYTES => DEFAULT_BYTES,
            limit => limit.saturating_add(1 << 30),
        }
    }

    /// Returns the container's memory usage. It is constant, because the real one depends on the
    /// kernel.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.memory_bytes / 4
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.total_bytes() - self.used_bytes()
    }
}

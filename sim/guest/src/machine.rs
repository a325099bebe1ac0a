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

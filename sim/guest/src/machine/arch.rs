//! The simulated CPU. Both implementations have the items that are listed here. Their other items
//! are for [`crate::arch`].

#[cfg_attr(target_arch = "aarch64", path = "arch/aarch64.rs")]
#[cfg_attr(target_arch = "x86_64", path = "arch/x86_64/mod.rs")]
pub(crate) mod native;

pub(crate) use native::{auxv_value, cpuinfo, missing_features};

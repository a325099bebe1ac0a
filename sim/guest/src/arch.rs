//! Everything in this crate that depends on the CPU architecture. Both implementations have the
//! items that are listed here.
//!
//! | file | contents |
//! |---|---|
//! | `mod` | constants of the syscall ABI, and requirements on the local machine |
//! | `cpu` | trapping and emulating the instructions that would expose the real CPU |
//! | `store` | emulating stores to write-protected memory, for preemption |
//! | `access` | the memory that an instruction may write |
//! | `branch` | what the control flow of a spin loop depends on |
//! | `fast_path` | patching syscall wrappers, on x86-64 only |

#[cfg_attr(target_arch = "aarch64", path = "arch/aarch64/mod.rs")]
#[cfg_attr(target_arch = "x86_64", path = "arch/x86_64/mod.rs")]
mod native;

pub(crate) use native::access::written_ranges;
pub(crate) use native::branch::{SETTLING_STEPS, branch_inputs, can_single_step};
pub(crate) use native::cpu::{emulate_instruction, patch_code, patches_code, set_up_cpu};
pub(crate) use native::fast_path::{HAS_FAST_PATH, patch_syscall_site};
pub(crate) use native::store::{can_single_step_store, emulate_store};
pub(crate) use native::{
    AUDIT_ARCH, CLONE_CHILD_TID_ARG, ELF_MACHINE, GUEST_CODE_ADDRESS, SHARED_DIRTY_KIB,
    SYSCALL_NUMBERS_END, SYSCALL_TABLE_COLUMN, check_kernel, cpu_fingerprint,
};

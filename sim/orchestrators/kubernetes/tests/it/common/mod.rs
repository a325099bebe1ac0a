//! Test support: plan builders, a fake machine and fake programs.

pub(crate) mod kube;
pub(crate) mod kubernetes;
#[path = "../../../../container/tests/it/common/machine.rs"]
pub(crate) mod machine;
#[path = "../../../../container/tests/it/common/programs.rs"]
mod programs;

use programs::{check_command, find};

//! Test support: plan builders, fake hosts and fake programs.

#[path = "../../../../container/tests/it/common/hosts.rs"]
pub(crate) mod hosts;
pub(crate) mod kube;
pub(crate) mod kubernetes;
#[path = "../../../../container/tests/it/common/programs.rs"]
mod programs;

use programs::{check_command, find};

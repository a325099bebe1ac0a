//! Safe wrappers for the Linux interfaces that `squall-guest` uses to control a process.
//!
//! | module | contents |
//! |---|---|
//! | [`tracee`] | ptrace requests for one thread: registers, memory, resuming and waiting |
//! | [`proc`], [`symbols`] | /proc parsing and symbol lookup |
//! | [`dump`] | the state of a stopped process, for debugging |
//! | [`affinity`] | CPU pinning |
//! | [`fork_lock`] | keeps new children from holding copies of a guest's fds |
//! | [`sys`] | all unsafe code: raw syscalls, assembly, and the interposed `fork` and `posix_spawnp` |
//! | [`sys::arch`] | everything that differs between x86-64 and arm64 |
//!
//! Out of scope: scheduling, virtual time and syscall emulation. This crate is an implementation
//! detail of `squall-guest` and has no stable interface.

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

pub mod affinity;
pub mod dump;
pub mod fork_lock;
pub mod proc;
pub mod symbols;
pub mod sys;
pub mod tracee;

#[cfg(test)]
test_main!();

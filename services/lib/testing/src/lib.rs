//! Test utilities shared by several services.
//!
//! | module | purpose |
//! |---|---|
//! | `compile` | compiles C programs |
//! | `disk` | an in-memory disk with failures and power loss |
//! | `free` | reserves loopback ports |
//! | `lines` | captures a program's output |
//! | `process` | runs isolated child processes with a deadline |
//! | `snapshot` | compares or rewrites generated documentation |
//! | `sockets` | records the socket options that a program sets |
//! | [`conformance`] | a conformance suite for disk drivers |
//!
//! Helpers that are specific to one service belong with that service's tests.
#![allow(clippy::unwrap_used)] // A panic here fails the calling test.

mod compile;
pub mod conformance;
mod disk;
mod free;
mod lines;
mod process;
mod snapshot;
mod sockets;
mod sys;

pub use compile::compile;
pub use disk::{TestDisk, next_random};
pub use free::{free_address, free_port};
pub use lines::OutputLines;
pub use process::{command, wait_for};
pub use snapshot::assert_snapshot;
pub use sockets::SocketOptions;

//! Durability: every commit is a WAL record that is flushed before the commit is acknowledged.
//!
//! | module | purpose |
//! |---|---|
//! | [`record`] | the record format, which distinguishes torn writes from corruption |
//! | [`segment`], [`log`] | the WAL in memory and on disk; group commit |
//! | [`control`] | the control file |
//! | [`snapshot`] | checkpoint snapshots, which allow older WAL to be removed |
//! | [`history`] | timeline history files |
//!
//! Out of scope: PostgreSQL's on-disk formats. A data directory of the real server is rejected.

pub mod control;
pub mod history;
pub mod log;
pub mod record;
pub mod segment;
pub mod snapshot;

//! Physical streaming replication (PostgreSQL manual, chapters 27 and 55.4).
//!
//! | module | purpose |
//! |---|---|
//! | [`conninfo`], [`client`] | connection strings, and the client side of the protocol |
//! | [`base`] | base backups |
//! | [`receiver`] | the WAL receiver |
//! | [`standby`] | WAL replay and promotion |
//! | [`command`], [`sender`] | the primary's side: commands, and the status of each standby |
//! | [`synchronous`] | the standbys that a commit waits for |
//!
//! Out of scope: logical replication, WAL archiving (`archive_command`, `restore_command`), and
//! PostgreSQL's WAL record format, so a real server cannot replicate from the emulator.

pub mod base;
pub mod client;
pub mod command;
pub mod conninfo;
pub mod receiver;
pub mod sender;
pub mod slots;
pub mod standby;
pub mod synchronous;

//! Storage for the PostgreSQL emulator: databases on SQLite, their locks, and the WAL from which
//! they are recovered.
//!
//! | module | purpose |
//! |---|---|
//! | [`engine`] | two SQLite databases per database, and commits from one to the other |
//! | [`wal`] | durability: the WAL, snapshots, the control file |
//! | [`shared`] | server state shared by all sessions |
//! | [`stored`] | on-disk serialization |
//! | [`scram`] | roles, passwords and SCRAM-SHA-256 |
//!
//! Every commit goes through [`engine::record`] and then [`wal`]. [`shared::RecoveryState`] alone
//! determines whether the server accepts writes. The server crate decides when to checkpoint and
//! what to replay at startup.

pub mod engine;
pub mod scram;
pub mod shared;
pub mod stored;
pub mod wal;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// Locks a mutex, ignoring poisoning: holders do not panic, and the data would stay consistent if
/// one did.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the host's wall-clock time in microseconds since the Unix epoch.
pub fn wall_us() -> i64 {
    match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(after) => after.as_micros() as i64,
        Err(before) => -(before.duration().as_micros() as i64),
    }
}

//! Excludes `fork` while a guest runs, so that no new child holds copies of its fds.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Keeps guests from running while a new child holds inherited fds. The child inherits the sockets
/// of guests on other simulator threads, which would otherwise observe a close late.
static FORK_LOCK: RwLock<()> = RwLock::new(()); // process-wide: so is the fd table

/// Returns a guard that guarantees that no new child holds copies of our fds. Guests run under it.
pub fn block_forks() -> RwLockReadGuard<'static, ()> {
    FORK_LOCK.read().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the exclusive guard under which a new child may hold copies of our fds.
pub(crate) fn lock_for_fork() -> RwLockWriteGuard<'static, ()> {
    FORK_LOCK.write().unwrap_or_else(PoisonError::into_inner)
}

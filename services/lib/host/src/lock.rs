//! A mutex without poisoning.

use std::sync::{self, MutexGuard, PoisonError};

/// A standard mutex that ignores poisoning. A service continues after a task panics, so code that
/// holds this lock must leave the data consistent before anything that can panic. In simulation, a
/// panic ends the run.
#[derive(Debug, Default)]
pub struct Mutex<T: ?Sized>(sync::Mutex<T>);

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Self {
        Self(sync::Mutex::new(value))
    }
}

impl<T: ?Sized> Mutex<T> {
    /// Blocks until the lock is acquired.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

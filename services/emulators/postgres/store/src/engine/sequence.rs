//! Sequences. As in PostgreSQL, their values are never rolled back.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use borsh::{BorshDeserialize, BorshSerialize};

/// A database's sequences by name.
pub type SharedSequences = Arc<Mutex<BTreeMap<String, Sequence>>>;

#[derive(BorshDeserialize, BorshSerialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence {
    /// The last value returned, or the start value while `called` is false.
    pub last: i64,
    /// Whether `last` has been returned (`is_called`).
    pub called: bool,
    /// The highest value covered by the WAL. Crash recovery continues from it.
    #[borsh(skip)]
    pub logged: Option<i64>,
}

/// Number of sequence values that one WAL record covers (`SEQ_LOG_VALS`, sequence.c).
const SEQUENCE_LOG_VALUES: i64 = 32;

impl Sequence {
    /// Returns the next value and whether a new WAL record is needed, or `None` on overflow.
    pub fn advance(&mut self) -> Option<(i64, bool)> {
        if self.called {
            self.last = self.last.checked_add(1)?;
        }
        self.called = true;
        let covered = self.logged.is_some_and(|logged| logged >= self.last);
        if !covered {
            self.logged = Some(self.last.saturating_add(SEQUENCE_LOG_VALUES));
        }
        Some((self.last, !covered))
    }

    #[must_use]
    pub fn as_logged(&self) -> Self {
        Self { last: self.logged.unwrap_or(self.last), logged: None, ..*self }
    }
}

//! An operation of [`Test::generate`](crate::Test::generate) with a start time.

use std::fmt;
use std::time::Duration;

use serde_json::Value;
use squall_scenario::file::workload::ScheduledOperation;

use crate::fault::Code;

/// An operation for [`Test::operations`](crate::Test::operations). Its `Display` and `Debug` output is the
/// Rust code that constructs it.
#[derive(Clone, PartialEq)]
pub struct Operation(pub(crate) ScheduledOperation);

impl Operation {
    /// Creates a call of the function `f`. For a function without a value, pass `()`.
    pub fn new(f: &str, value: impl Into<Value>) -> Self {
        Self(ScheduledOperation { f: f.to_owned(), value: value.into(), ..Default::default() })
    }

    /// Sets the start time, relative to the start of the scenario. The operation starts later if its
    /// client is busy. Default: 0.
    #[must_use]
    pub fn at(self, at: Duration) -> Self {
        Self(ScheduledOperation { at, ..self.0 })
    }

    /// Selects the client, modulo the number of clients. Each performs one operation at a time. Default: 0.
    #[must_use]
    pub fn client(self, client: usize) -> Self {
        Self(ScheduledOperation { client, ..self.0 })
    }

    /// Sets the key of a register or a lock. The final reads cover all smaller keys too.
    #[must_use]
    pub fn key(self, key: u16) -> Self {
        Self(ScheduledOperation { key: Some(key.into()), ..self.0 })
    }

    /// Sets the time after which the lock of an `acquire` is released. Default: 0.
    #[must_use]
    pub fn hold(self, hold: Duration) -> Self {
        Self(ScheduledOperation { hold, ..self.0 })
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ScheduledOperation { at, client, f, key, value, hold } = &self.0;
        match value {
            Value::Null => write!(out, "Operation::new({f:?}, ())")?,
            _ => write!(out, "Operation::new({f:?}, json!({value}))")?,
        }
        key.iter().try_for_each(|key| write!(out, ".key({key})"))?;
        if !hold.is_zero() {
            write!(out, ".hold({})", Code(hold))?;
        }
        write!(out, ".client({client}).at({})", Code(at))
    }
}

impl fmt::Debug for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

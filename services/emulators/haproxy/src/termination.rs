//! Session termination state: the two-character `%ts` log field (configuration.txt 8.5).

use std::fmt;

/// The cause of a session's termination: the first character of `%ts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum TerminationCause {
    ClientAbort = b'C',
    /// The client-side timeout expired.
    ClientTimeout = b'c',
    /// The server refused or aborted the connection.
    ServerAbort = b'S',
    /// The server-side timeout expired.
    ServerTimeout = b's',
    /// The proxy rejected an invalid message.
    Proxy = b'P',
    Local = b'L',
    Down = b'D',
    /// The session was on a backup server and was killed when an active server came up.
    Up = b'U',
}

/// The session's phase at termination: the second character of `%ts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum TerminationPhase {
    Request = b'R',
    Queue = b'Q',
    /// Waiting for the server connection to be established.
    Connect = b'C',
    /// Waiting for the response headers.
    Headers = b'H',
    /// Transferring data.
    Data = b'D',
}

/// The cause and phase of a session's termination. Both are `None` after a normal end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SessionTermination {
    pub(crate) cause: Option<TerminationCause>,
    pub(crate) phase: Option<TerminationPhase>,
}

impl SessionTermination {
    pub(crate) const fn new(cause: TerminationCause, phase: TerminationPhase) -> Self {
        Self { cause: Some(cause), phase: Some(phase) }
    }

    /// Creates the state of a session that was killed externally, which has no phase
    /// (`stream_shutdown`, src/stream.c).
    pub(crate) const fn killed(cause: TerminationCause) -> Self {
        Self { cause: Some(cause), phase: None }
    }

    /// Returns true if the session ended normally.
    pub(crate) fn is_normal(self) -> bool {
        self.cause.is_none()
    }

    pub(crate) fn or(self, other: Self) -> Self {
        if self.is_normal() { other } else { self }
    }
}

impl fmt::Display for SessionTermination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = self.cause.map_or('-', |cause| char::from(cause as u8));
        let phase = self.phase.map_or('-', |phase| char::from(phase as u8));
        write!(f, "{cause}{phase}")
    }
}

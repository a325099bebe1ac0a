//! Health check results, with HAProxy's codes and descriptions (management.txt 9.1 `check_status`).

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CheckStatus {
    Initial,
    /// A local socket operation failed.
    SocketError,
    Layer4Ok,
    Layer4Timeout,
    Layer4Connection,
    Layer7Ok,
    Layer7Timeout,
    Layer7Response,
    /// The response status indicates an unhealthy server.
    Layer7Status,
}

impl CheckStatus {
    /// Returns the status code for the statistics page and the description for the log.
    fn labels(self) -> (&'static str, &'static str) {
        match self {
            Self::Initial => ("INI", "Initializing"),
            Self::SocketError => ("SOCKERR", "Socket error"),
            Self::Layer4Ok => ("L4OK", "Layer4 check passed"),
            Self::Layer4Timeout => ("L4TOUT", "Layer4 timeout"),
            Self::Layer4Connection => ("L4CON", "Layer4 connection problem"),
            Self::Layer7Ok => ("L7OK", "Layer7 check passed"),
            Self::Layer7Timeout => ("L7TOUT", "Layer7 timeout"),
            Self::Layer7Response => ("L7RSP", "Layer7 invalid response"),
            Self::Layer7Status => ("L7STS", "Layer7 wrong status"),
        }
    }

    pub(crate) fn code(self) -> &'static str {
        self.labels().0
    }

    pub(crate) fn description(self) -> &'static str {
        self.labels().1
    }

    pub(crate) fn passed(self) -> bool {
        matches!(self, Self::Layer4Ok | Self::Layer7Ok)
    }

    /// Returns true if this result includes a protocol status code.
    pub(crate) fn has_code(self) -> bool {
        matches!(self, Self::Layer7Ok | Self::Layer7Status)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CheckOutcome {
    pub(crate) status: CheckStatus,
    /// Protocol status code, such as 200 or 503, or 0 if there is none.
    pub(crate) code: u16,
    /// Additional detail for the log. May be empty.
    pub(crate) info: String,
    pub(crate) duration: Duration,
}

impl CheckOutcome {
    /// Creates an outcome without a protocol status code. The caller sets the duration.
    pub(crate) fn new(status: CheckStatus, info: impl Into<String>) -> Self {
        Self { status, code: 0, info: info.into(), duration: Duration::ZERO }
    }
}

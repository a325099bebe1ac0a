//! One client request and its outcome.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::name::Name;
use crate::operation::Operation;

/// The largest response body that a client reads.
pub const RESPONSE_BYTES_MAX: usize = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RequestRecord {
    pub client: Name,
    /// Send time, in microseconds since the start of the run.
    pub sent_us: u64,
    /// Microseconds from sending until the response was complete or the request failed.
    pub latency_us: u64,
    pub outcome: HttpResult,
    /// The backend that served the request, as extracted from the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backend: Option<Name>,
    /// The database that served the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<Name>,
    /// The number that the client extracted from the response. Invariants use it to compare reads
    /// with writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
    /// The request body, or the path if there is no body. Only set for clients that have
    /// placeholders or several requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Name>,
    /// The method and the path, with its placeholders. Only set for clients that have several requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<Name>,
    /// The response body, if the client retains bodies and it is at most 64 KiB. Otherwise only the last
    /// error response of each client has the start of its body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Name>,
    /// The operation that this request is, or is the last attempt of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Box<Operation>>,
    /// The client's own classification, if its settings override [`HttpResult::classify`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Outcome>,
    /// The host that sent an error response, followed by those that were called meanwhile. Recorded only in the
    /// experiments of a simulation with a deployment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<Name>,
}

impl RequestRecord {
    /// Creates a record without extracted values or an operation.
    pub fn new(client: Name, sent_us: u64, latency_us: u64, outcome: HttpResult) -> Self {
        Self {
            client,
            sent_us,
            latency_us,
            outcome,
            backend: None,
            database: None,
            value: None,
            request: None,
            step: None,
            body: None,
            operation: None,
            effect: None,
            hosts: Vec::new(),
        }
    }

    /// Returns the time at which the request completed or failed.
    pub fn ended_us(&self) -> u64 {
        self.sent_us.saturating_add(self.latency_us)
    }

    /// Returns true if the status is 101, or 200 to 399. Redirects count as success, as in browsers.
    pub fn is_ok(&self) -> bool {
        matches!(
            self.outcome,
            HttpResult::Status(101 | 200..=399) | HttpResult::Reported(Outcome::Ok)
        )
    }

    /// Returns true if a report lists this request as failed. A 404 after the last page completes a successful read.
    pub fn has_failed(&self) -> bool {
        !self.is_ok() && self.operation.as_ref().is_none_or(|it| it.outcome != Outcome::Ok)
    }

    /// Returns true if a program reported this operation. Squall did not send it, and cannot trace it.
    pub fn is_reported(&self) -> bool {
        matches!(self.outcome, HttpResult::Reported(_))
    }

    /// Classifies the request as ok, failed or indeterminate.
    pub fn classify(&self) -> Outcome {
        self.effect.unwrap_or_else(|| self.outcome.classify())
    }
}

/// Whether a request took effect, as far as its client can determine.
///
/// A history checker must not assume more: an [`Indeterminate`](Self::Indeterminate) request may
/// have taken effect, may do so later, or never.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The request took effect: the server returned a 2xx status.
    Ok,
    /// The request did not and will not take effect: the server rejected it or never received it.
    Failed,
    Indeterminate,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Indeterminate => "indeterminate",
        })
    }
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum HttpResult {
    /// The server responded with this HTTP status.
    Status(u16),
    Failure(Failure),
    /// A workload reported this outcome for an operation, over any protocol.
    Reported(Outcome),
}

impl HttpResult {
    /// Classifies this result as ok, failed or indeterminate.
    ///
    /// 4xx and 503 guarantee that the request had no effect; a server that returns them after
    /// applying a change has a bug for an invariant to find. 500, 502 and 504 leave the effect
    /// open, and so does a redirect that the client did not follow. A failure before anything was
    /// sent is as definite as a rejection.
    pub fn classify(self) -> Outcome {
        match self {
            Self::Status(200..=299) => Outcome::Ok,
            Self::Status(400..=499 | 503) => Outcome::Failed,
            Self::Status(_) => Outcome::Indeterminate,
            Self::Failure(failure) if failure.is_before_sending() => Outcome::Failed,
            Self::Failure(_) => Outcome::Indeterminate,
            Self::Reported(outcome) => outcome,
        }
    }
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// No response within the client's timeout.
    Timeout,
    NoSuchName,
    Refused,
    Reset,
    /// EHOSTUNREACH, ENETUNREACH.
    Unreachable,
    /// The kernel timed out connecting or sending (ETIMEDOUT).
    GaveUp,
    /// The connection closed before the response was complete.
    Closed,
    /// The response is not valid HTTP.
    Malformed,
    /// The body exceeds [`RESPONSE_BYTES_MAX`], or the head exceeds the limits of the HTTP parser.
    TooLarge,
    /// Not sent: the client had too many requests in flight.
    Overload,
    /// Not sent: the client's host ran out of ephemeral ports (EADDRNOTAVAIL).
    NoPort,
    /// The response did not satisfy a check in the client's flow.
    Unexpected,
    /// The TLS handshake failed.
    Tls,
    /// Any other socket error.
    Other,
}

impl Failure {
    /// Returns true if no part of the request can have reached the server.
    fn is_before_sending(self) -> bool {
        // ETIMEDOUT is excluded: the record does not distinguish a connect timeout from a send
        // timeout.
        matches!(
            self,
            Self::NoSuchName | Self::Refused | Self::Unreachable | Self::Overload | Self::NoPort
        )
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Timeout => "timeout",
            Self::NoSuchName => "no such name",
            Self::Refused => "refused",
            Self::Reset => "reset",
            Self::Unreachable => "unreachable",
            Self::GaveUp => "gave up",
            Self::Closed => "closed",
            Self::Malformed => "malformed",
            Self::TooLarge => "too large",
            Self::Overload => "overload",
            Self::NoPort => "no free port",
            Self::Unexpected => "unexpected response",
            Self::Tls => "TLS error",
            Self::Other => "error",
        })
    }
}

impl fmt::Display for HttpResult {
    /// Writes the key under which reports count this result: `200`, `timeout`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => f.pad(&status.to_string()),
            Self::Failure(failure) => failure.fmt(f),
            Self::Reported(outcome) => outcome.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_2xx_status_is_classified_as_ok() {
        for status in 100..=599 {
            let is_success = (200..300).contains(&status);
            let outcome = HttpResult::Status(status).classify();
            assert_eq!(outcome == Outcome::Ok, is_success, "{status}");
        }
    }

    #[test]
    fn statuses_4xx_and_503_are_classified_as_failed() {
        for status in [400, 404, 409, 428, 429, 499, 503] {
            assert_eq!(HttpResult::Status(status).classify(), Outcome::Failed, "{status}");
        }
    }

    #[test]
    fn statuses_1xx_3xx_and_5xx_except_503_are_classified_as_indeterminate() {
        for status in [101, 302, 500, 501, 502, 504, 599] {
            assert_eq!(HttpResult::Status(status).classify(), Outcome::Indeterminate, "{status}");
        }
    }

    #[test]
    fn transport_error_is_a_definite_failure_only_if_nothing_was_sent() {
        let outcome = |failure| HttpResult::Failure(failure).classify();
        for failure in [
            Failure::NoSuchName,
            Failure::Refused,
            Failure::Unreachable,
            Failure::Overload,
            Failure::NoPort,
        ] {
            assert_eq!(outcome(failure), Outcome::Failed, "{failure}");
        }
        for failure in [
            Failure::Timeout,
            Failure::Reset,
            Failure::GaveUp,
            Failure::Closed,
            Failure::Malformed,
            Failure::TooLarge,
            Failure::Other,
        ] {
            assert_eq!(outcome(failure), Outcome::Indeterminate, "{failure}");
        }
    }
}

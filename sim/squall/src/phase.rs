//! A phase of a test, with expectations for its requests.
//!
//! Conditions use the syntax of scenario files: `100%`, `>= 99%`, `< 1s`, `40%..60%`.

use std::time::Duration;

use squall_host::Diagnostic;
use squall_scenario::file::{
    self, ExpectedQuantity, LatencyPercentile, Located, PhaseExpectation, PhaseLength, ServingLayer,
};
use squall_scenario::units::{Comparison, QuantityKind};

use crate::test::{here, located, report_error};

/// A builder for the expectations of a phase, returned by [`Test::phase`](crate::Test::phase).
pub struct Phase<'a> {
    pub(crate) phase: &'a mut file::ScenarioPhase,
    pub(crate) problems: &'a mut Vec<Diagnostic>,
}

impl Phase<'_> {
    /// Expects the percentage of successful requests to meet `condition`: `100%`, `>= 99%`.
    #[track_caller]
    pub fn success(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Share, |is| ExpectedQuantity::Success(is.or_higher()))
    }

    /// Expects the number of unsuccessful requests to meet `condition`: `0`, `< 10`.
    #[track_caller]
    pub fn failed(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Count, ExpectedQuantity::Failed)
    }

    /// Expects the number of requests sent to meet `condition`: `>= 100`.
    #[track_caller]
    pub fn requests(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Count, ExpectedQuantity::Requests)
    }

    /// Expects the longest time from sending a request to its response or failure to meet
    /// `condition`: `< 1s`.
    #[track_caller]
    pub fn max_latency(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Time, ExpectedQuantity::MaxLatency)
    }

    /// Expects the longest time from a client's request to that client's next successful response to
    /// meet `condition`: `< 3s`.
    #[track_caller]
    pub fn longest_outage(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Time, ExpectedQuantity::LongestOutage)
    }

    /// Expects the 99th percentile of response latency to meet `condition`: `< 20ms`.
    #[track_caller]
    pub fn p99(self, condition: &str) -> Self {
        self.expect(condition, QuantityKind::Time, |time| {
            ExpectedQuantity::Latency(LatencyPercentile::P99, time)
        })
    }

    /// Expects the percentage of successful responses from the backend `name` to meet `condition`:
    /// `40%..60%`. Requires [`crate::Client::backend`].
    #[track_caller]
    pub fn backend(self, name: &str, condition: &str) -> Self {
        let name = located(name.to_owned());
        self.expect(condition, QuantityKind::Share, |share| {
            ExpectedQuantity::Share(ServingLayer::Backend, name, share)
        })
    }

    #[track_caller]
    fn expect(
        self,
        condition: &str,
        kind: QuantityKind,
        quantity: impl FnOnce(Comparison) -> ExpectedQuantity,
    ) -> Self {
        match Comparison::read(condition, kind) {
            Ok(comparison) => self
                .phase
                .expect
                .push(PhaseExpectation { line: here().line, quantity: quantity(comparison) }),
            Err(bad) => report_error(self.problems, &bad.message, &bad.help),
        }
        self
    }
}

/// Returns a phase without steps or expectations.
pub(crate) fn phase(name: &str, duration: Duration, line: u32) -> file::ScenarioPhase {
    let phase = file::ScenarioPhase::new(name, PhaseLength::For(duration));
    file::ScenarioPhase { name: Located { line, ..phase.name }, ..phase }
}

//! How long requests failed after the faults of an experiment, compared with the startup of its services.

use squall_record::{ProcessLife, RequestRecord, State};

use super::Observations;

/// A recovery is slow if it exceeds [`STARTUP_FACTOR`] times the startup by this time.
const SLOW_MIN_US: u64 = 10_000_000;
const STARTUP_FACTOR: u64 = 2;

impl Observations<'_> {
    pub(super) fn recovery_us(&self) -> u64 {
        let times = self.last_error().zip(self.faults_end_us());
        times.map_or(0, |(error, end_us)| error.sent_us.saturating_sub(end_us))
    }

    /// The wait for a restart does not count, because the orchestrator chooses it.
    pub(super) fn recovers_slowly(&self) -> bool {
        let Some((error, end_us)) = self.last_error().zip(self.faults_end_us()) else {
            return false;
        };

        let lives = ProcessLife::all(self.record, &self.pods);
        let restarted = lives.iter().filter(|it| it.started_us >= self.from_us);
        let expected_us = restarted.map(|life| {
            let startup_us = self.time_to_ready_us(life, &lives) + self.warm_up_us(error);
            life.started_us + STARTUP_FACTOR * startup_us
        });
        error.sent_us >= expected_us.fold(end_us, u64::max) + SLOW_MIN_US
    }

    fn last_error(&self) -> Option<&RequestRecord> {
        self.requests.iter().rfind(|it| self.is_error(it))
    }

    /// A fault that stops processes ends when they are ready again.
    fn faults_end_us(&self) -> Option<u64> {
        self.faults.iter().map(|it| it.to_us.or(it.restored_us).unwrap_or(it.from_us)).max()
    }

    /// Returns the time from the first start of the service of `life` until it was ready.
    fn time_to_ready_us(&self, life: &ProcessLife<'_>, lives: &[ProcessLife<'_>]) -> u64 {
        let service =
            |life: &ProcessLife<'_>| self.pods.service(life.container.as_str()).to_owned();
        let name = service(life);
        let starts_us = lives.iter().filter(|it| service(it) == name).map(|it| it.started_us);
        let started_us = starts_us.min().unwrap_or(life.started_us);

        let ready = self.record.changes.iter().find(
            |it| matches!(&it.state, State::Pod(pod) if pod.ready && pod.workload.as_str() == name),
        );
        ready.map_or(0, |it| it.at_us.saturating_sub(started_us))
    }

    /// Returns how long the client of `request` had errors at the start of the run. It is the part of a startup
    /// that no health check covers.
    fn warm_up_us(&self, request: &RequestRecord) -> u64 {
        let mut own =
            self.record.requests.iter().filter(|it| it.client == request.client).peekable();
        let first_us = own.peek().map_or(0, |it| it.sent_us);
        own.find(|it| it.is_ok()).map_or(0, |it| it.ended_us() - first_us)
    }
}

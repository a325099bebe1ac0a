//! Prometheus metrics of a counter instance.

use squall_host::metrics::{MetricCounter, MetricsPage};

use crate::error::IncrementError;

#[derive(Debug, Default)]
pub(crate) struct CounterMetrics {
    applied: MetricCounter,
    not_applied: MetricCounter,
    unknown: MetricCounter,
    overflow: MetricCounter,
    /// Increments rejected because too many requests were in flight.
    pub(crate) shed: MetricCounter,
    /// Increment transactions, including retries and conflicts.
    pub(crate) batches: MetricCounter,
    /// Transactions that failed because the value had changed or the lock was lost.
    pub(crate) conflicts: MetricCounter,
}

impl CounterMetrics {
    /// Counts the outcome of an admitted increment.
    pub(crate) fn record_outcome(&self, answer: &Result<i64, IncrementError>) {
        match answer {
            Ok(_) => self.applied.add(),
            Err(IncrementError::NotApplied(_)) => self.not_applied.add(),
            Err(IncrementError::Unknown(_)) => self.unknown.add(),
            Err(IncrementError::Overflow) => self.overflow.add(),
        }
    }

    pub(crate) fn page(&self, etcd_calls: u64, in_flight: usize) -> MetricsPage {
        let mut page = MetricsPage::default();
        let mut increments =
            page.family("counter_increments_total", "counter", "Increment requests, by outcome.");
        for (outcome, count) in [
            ("applied", &self.applied),
            ("not_applied", &self.not_applied),
            ("unknown", &self.unknown),
            ("overflow", &self.overflow),
            ("shed", &self.shed),
        ] {
            increments.sample(&[("outcome", outcome)], count.get());
        }
        page.counter(
            "counter_batches_total",
            "Transactions that add to the counter.",
            self.batches.get(),
        );
        page.counter(
            "counter_conflicts_total",
            "Transactions that failed because the value had changed or the lock was lost.",
            self.conflicts.get(),
        );
        page.counter("counter_etcd_calls_total", "Requests sent to etcd.", etcd_calls);
        page.gauge("counter_in_flight", "Requests in progress.", in_flight);
        page
    }
}

//! Counters exported at `/metrics`.

use squall_host::metrics::{MetricCounter, MetricsPage};

#[derive(Debug, Default)]
pub(crate) struct TransferMetrics {
    /// Transfer requests received, regardless of outcome.
    pub(crate) transfers: MetricCounter,
    /// Transfers that were acknowledged.
    pub(crate) transfers_applied: MetricCounter,
    pub(crate) transfers_unknown: MetricCounter,
    /// Requests rejected by load shedding.
    pub(crate) shed: MetricCounter,
    /// Store requests started, including those that got no response.
    pub(crate) store_calls: MetricCounter,
    /// Store requests with an indeterminate outcome.
    pub(crate) store_calls_unknown: MetricCounter,
    /// Transactions that the store rejected because of stale versions.
    pub(crate) stale: MetricCounter,
}

impl TransferMetrics {
    pub(crate) fn page(&self, in_flight: usize) -> MetricsPage {
        let mut page = MetricsPage::default();
        for (name, help, counter) in [
            ("transfers", "Transfer requests.", &self.transfers),
            ("transfers_applied", "Transfers acknowledged.", &self.transfers_applied),
            (
                "transfers_unknown",
                "Transfers whose outcome is unknown (possibly not applied).",
                &self.transfers_unknown,
            ),
            ("shed", "Requests refused because too many were in progress.", &self.shed),
            ("store_calls", "Requests sent to the store.", &self.store_calls),
            (
                "store_calls_unknown",
                "Requests to the store with an indeterminate outcome.",
                &self.store_calls_unknown,
            ),
            ("stale", "Transactions rejected because of a version conflict.", &self.stale),
        ] {
            page.counter(&format!("splitdim_{name}_total"), help, counter.get());
        }
        page.gauge("splitdim_in_flight", "Requests in progress.", in_flight);
        page
    }
}

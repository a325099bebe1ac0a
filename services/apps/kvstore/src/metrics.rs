//! Prometheus metrics of the store.

use squall_host::metrics::{MetricCounter, MetricsPage};

#[derive(Debug, Default)]
pub(crate) struct KvstoreMetrics {
    /// Requests to `/api`.
    pub(crate) requests: MetricCounter,
    /// Changes applied in memory.
    pub(crate) changes: MetricCounter,
    pub(crate) conflicts: MetricCounter,
    /// Duplicate transactions that were acknowledged without being applied again.
    pub(crate) repeats: MetricCounter,
    pub(crate) shed: MetricCounter,
    pub(crate) late: MetricCounter,
    batches: MetricCounter,
    log_bytes: MetricCounter,
    snapshots: MetricCounter,
}

impl KvstoreMetrics {
    pub(crate) fn wrote(&self, bytes: u64) {
        self.batches.add();
        self.log_bytes.add_many(bytes);
    }

    /// Counts a snapshot that replaced part of the log.
    pub(crate) fn compacted(&self) {
        self.snapshots.add();
    }

    /// Renders the metrics page. The arguments are the current gauge values.
    pub(crate) fn page(&self, keys: usize, idempotency_keys: usize, sequence: u64) -> MetricsPage {
        let mut page = MetricsPage::default();
        for (name, help, counter) in [
            ("requests_total", "Requests to /api", &self.requests),
            ("changes_total", "Changes made", &self.changes),
            ("conflicts_total", "Answers 428", &self.conflicts),
            ("repeats_total", "Repeated transactions that got the stored response", &self.repeats),
            ("shed_total", "Answers 503", &self.shed),
            ("late_total", "Answers 504", &self.late),
            ("syncs_total", "Batches of the log that were synced", &self.batches),
            ("log_bytes_total", "Bytes of synced log batches", &self.log_bytes),
            ("snapshots_total", "Snapshots that replaced a part of the log", &self.snapshots),
        ] {
            page.counter(&format!("kvstore_{name}"), help, counter.get());
        }
        page.gauge("kvstore_keys", "Keys", keys);
        let remembered = "Idempotency keys remembered";
        page.gauge("kvstore_idempotency_keys", remembered, idempotency_keys);
        page.gauge("kvstore_sequence", "Last durable batch", sequence);
        page
    }
}

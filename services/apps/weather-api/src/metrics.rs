//! Prometheus metrics of this instance, counted since it started.
//!
//! Label values come from a fixed set, so clients cannot increase cardinality.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_host::Mutex;
use squall_host::metrics::MetricsPage;
use squall_resilient::breaker::BreakerStatus;

use crate::database::DatabaseStats;
use crate::failure::StatementFailure;
use crate::request::WriteResult;

/// Upper bounds of the latency histogram buckets, in milliseconds.
const BUCKETS_MS: [u64; 11] = [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

#[derive(Default)]
pub(crate) struct WeatherMetrics(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    requests: BTreeMap<(&'static str, &'static str, u16), u64>,
    latencies: BTreeMap<&'static str, Histogram>,
    reads: BTreeMap<&'static str, u64>,
    writes: BTreeMap<&'static str, u64>,
}

#[derive(Default)]
struct Histogram {
    /// Number of requests in each latency bucket (not cumulative).
    buckets: [u64; BUCKETS_MS.len()],
    count: u64,
    sum: Duration,
}

impl WeatherMetrics {
    pub(crate) fn record_request(
        &self,
        route: &'static str,
        method: &'static str,
        status: u16,
        took: Duration,
    ) {
        let mut counts = self.0.lock();
        *counts.requests.entry((route, method, status)).or_default() += 1;
        let histogram = counts.latencies.entry(route).or_default();
        histogram.count += 1;
        histogram.sum += took;
        let bound = BUCKETS_MS.iter().position(|bound| took <= Duration::from_millis(*bound));
        if let Some(bucket) = bound.and_then(|bound| histogram.buckets.get_mut(bound)) {
            *bucket += 1;
        }
    }

    /// Counts a read by the source of its response: `database`, `cache` or `nowhere`.
    pub(crate) fn record_read(&self, from: &'static str) {
        *self.0.lock().reads.entry(from).or_default() += 1;
    }

    pub(crate) fn record_write(&self, made: &Result<WriteResult, StatementFailure>) {
        let outcome = match made {
            Ok(WriteResult::Made(_)) => "done",
            Ok(_) => "refused",
            Err(StatementFailure::Unknown { .. }) => "unknown",
            Err(_) => "not_done",
        };
        *self.0.lock().writes.entry(outcome).or_default() += 1;
    }

    pub(crate) fn page(&self, databases: &[DatabaseStats], cache: (usize, usize)) -> MetricsPage {
        let mut page = MetricsPage::default();
        self.0.lock().write(&mut page);
        let (entries, bytes) = cache;
        page.gauge("weather_cache_entries", "Cached responses.", entries);
        page.gauge("weather_cache_bytes", "Their bytes.", bytes);
        write_databases(&mut page, databases);
        page
    }
}

impl Counts {
    fn write(&self, page: &mut MetricsPage) {
        let mut requests =
            page.family("weather_http_requests_total", "counter", "Completed requests.");
        for ((route, method, status), count) in &self.requests {
            let status = status.to_string();
            let labels = [("route", *route), ("method", method), ("status", &status)];
            requests.sample(&labels, count);
        }
        let mut durations =
            page.family("weather_http_request_duration_seconds", "histogram", "Request duration.");
        for (route, histogram) in &self.latencies {
            let mut below = 0;
            for (bound, count) in BUCKETS_MS.iter().zip(histogram.buckets) {
                below += count;
                let bound = Duration::from_millis(*bound).as_secs_f64().to_string();
                durations.part("_bucket", &[("route", route), ("le", &bound)], below);
            }
            let all = [("route", *route), ("le", "+Inf")];
            durations.part("_bucket", &all, histogram.count);
            let sum_s = histogram.sum.as_secs_f64();
            durations.part("_sum", &[("route", route)], sum_s);
            durations.part("_count", &[("route", route)], histogram.count);
        }
        let help = "Reads, by source.";
        let mut reads = page.family("weather_reads_total", "counter", help);
        for from in ["database", "cache", "nowhere"] {
            let count = self.reads.get(from).copied().unwrap_or_default();
            reads.sample(&[("from", from)], count);
        }
        let help = "Writes, by outcome.";
        let mut writes = page.family("weather_writes_total", "counter", help);
        for outcome in ["done", "refused", "not_done", "unknown"] {
            let count = self.writes.get(outcome).copied().unwrap_or_default();
            writes.sample(&[("outcome", outcome)], count);
        }
    }
}

fn write_databases(page: &mut MetricsPage, databases: &[DatabaseStats]) {
    type Value = fn(&DatabaseStats) -> u64;
    #[rustfmt::skip]
    let metrics: [(&str, &str, &str, Value); 10] = [
        ("weather_pool_connections_in_use", "gauge", "Connections in use or being opened.", |it| it.pool.in_use as u64),
        ("weather_pool_connections_idle", "gauge", "Idle connections in the pool.", |it| it.pool.idle as u64),
        ("weather_pool_waiting", "gauge", "Requests that wait for a connection.", |it| it.pool.waiting as u64),
        ("weather_pool_opened_total", "counter", "Connection attempts.", |it| it.pool.opened),
        ("weather_breaker_state", "gauge", "0 closed, 1 half-open, 2 open.", |it| match it.breaker {
            BreakerStatus::Closed => 0,
            BreakerStatus::HalfOpen => 1,
            BreakerStatus::Open { .. } => 2,
        }),
        ("weather_breaker_opened_total", "counter", "How often the breaker has opened.", |it| it.opened),
        ("weather_queue_depth", "gauge", "Requests that have or wait for a connection.", |it| it.queue as u64),
        ("weather_queue_max", "gauge", "Maximum queue depth.", |it| it.queue_max as u64),
        ("weather_shed_total", "counter", "Requests rejected because the queue was full.", |it| it.shed),
        ("weather_database_up", "gauge", "1 if the database receives queries, 0 if its circuit breaker is open.",
            |it| u64::from(it.breaker == BreakerStatus::Closed)),
    ];
    for (name, kind, help, value) in metrics {
        let mut family = page.family(name, kind, help);
        for state in databases {
            family.sample(&[("database", state.name)], value(state));
        }
    }
}

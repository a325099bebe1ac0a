//! Records the outcome of each client request. The cost per request is one lock, and an allocation
//! only for a new name, unless headers and bodies are recorded.

mod exchanges;
mod processes;
mod reported;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use squall_host::Mutex;
use squall_record::{Access, Failure, HttpExchange, HttpResult, Name, RequestRecord, micros};
use tokio::time::Instant;

use crate::examples::ResponseExamples;
use exchanges::ExchangeStore;

pub use processes::HostProcess;
use processes::ProcessTable;
pub use reported::{OperationEvent, ReportedOperation, json_text};

/// Maximum number of distinct backend and database names. Further names are grouped as one.
const NAMES_MAX: usize = 10_000;

/// Returns the service that has an IP address, or the container that has a short id.
pub type NameResolver = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// Records the requests of all clients in a run. Clones share their state.
#[derive(Clone)]
pub struct Recorder {
    /// The start of the scenario, as an `Instant` and as time since the start of the run.
    start: (Instant, Duration),
    resolve: NameResolver,
    records_exchanges: bool,
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    /// Requests in the order of sending. For those in `pending`, the outcome fields are
    /// placeholders.
    requests: Vec<RequestRecord>,
    pending: BTreeSet<usize>,
    /// The index of each reported operation that has no completion yet, by source and process.
    in_flight: BTreeMap<(Name, Name), usize>,
    /// Maps the backend and database values extracted from responses to their resolved names.
    names: BTreeMap<String, Name>,
    examples: ResponseExamples,
    exchanges: ExchangeStore,
    processes: ProcessTable,
    next_index: u64,
    access: Option<Access>,
}

/// A handle to a request that has been sent and has no outcome yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket(pub(crate) usize);

/// The values that a client extracts from a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExtractedValues {
    pub(crate) backend: Option<String>,
    pub(crate) database: Option<String>,
    /// The number extracted by the client's `value` setting.
    pub(crate) value: Option<i64>,
    /// The whole body, if the client has `keep_body` and it is not too long.
    pub(crate) body: Option<String>,
    /// The start of the body, if it may be shown as an example.
    pub(crate) start: Bytes,
}

impl Recorder {
    /// Creates a recorder for a scenario that starts now. `start` is the time elapsed since the
    /// start of the run.
    pub fn new(start: Duration, resolve: NameResolver) -> Self {
        Self {
            start: (Instant::now(), start),
            resolve,
            records_exchanges: false,
            inner: Arc::default(),
        }
    }

    /// Sets whether clients record headers and bodies. Default: false.
    pub fn with_exchanges(self, records_exchanges: bool) -> Self {
        Self { records_exchanges, ..self }
    }

    pub(crate) fn records_exchanges(&self) -> bool {
        self.records_exchanges
    }

    /// Returns the start time of the scenario.
    pub fn scenario_start(&self) -> Instant {
        self.start.0
    }

    /// Records that a client sends a request now. `request` is the text to store for it.
    pub(crate) fn record_sent(&self, client: &Name, request: Option<Name>) -> Ticket {
        let sent_us = self.now_us();
        let inner = &mut *self.inner.lock();
        let index = inner.requests.len();
        inner.requests.push(RequestRecord {
            request,
            ..RequestRecord::new(client.clone(), sent_us, 0, HttpResult::Failure(Failure::Timeout))
        });
        inner.pending.insert(index);
        Ticket(index)
    }

    /// Records the access of a client's request.
    pub(crate) fn record_access(&self, access: Access) {
        let inner = &mut *self.inner.lock();
        inner.access = inner.access.max(Some(access));
    }

    /// Returns the access of the requests that clients have sent.
    pub fn access(&self) -> Option<Access> {
        self.inner.lock().access
    }

    /// Records the outcome of a request, unless the run has ended.
    pub(crate) fn record_outcome(
        &self,
        ticket: Ticket,
        outcome: HttpResult,
        values: &ExtractedValues,
    ) {
        let now_us = self.now_us();
        let inner = &mut *self.inner.lock();
        let backend = values.backend.as_deref().map(|raw| self.name(inner, raw));
        let database = values.database.as_deref().map(|raw| self.name(inner, raw));
        inner.pending.remove(&ticket.0);
        inner.examples.add(ticket.0, outcome, &values.start);
        let Some(record) = inner.requests.get_mut(ticket.0) else { return };
        record.latency_us = now_us.saturating_sub(record.sent_us);
        record.outcome = outcome;
        record.backend = backend;
        record.database = database;
        record.value = values.value;
        record.body = values.body.as_deref().map(Name::from);
    }

    /// Records the headers and bodies of a request whose outcome has been recorded.
    pub(crate) fn record_exchange(&self, ticket: Ticket, exchange: HttpExchange) {
        let inner = &mut *self.inner.lock();
        if let Some(request) = inner.requests.get(ticket.0) {
            inner.exchanges.add(ticket.0, request, exchange);
        }
    }

    /// Modifies the record of a request, unless the run has ended.
    pub(crate) fn update(&self, ticket: Ticket, change: impl FnOnce(&mut RequestRecord)) {
        if let Some(record) = self.inner.lock().requests.get_mut(ticket.0) {
            change(record);
        }
    }

    /// Records that the owner of these requests' operations has ended.
    pub(crate) fn record_owner_end(&self, tickets: &[Ticket]) {
        let end_index = Some(self.inner.lock().next_index);
        for ticket in tickets {
            self.update(*ticket, |record| {
                if let Some(operation) = &mut record.operation {
                    operation.owner.earliest_end_index = end_index;
                    operation.owner.latest_end_index = end_index;
                }
            });
        }
    }

    /// Returns the next position in the run's sequence of invocations and completions.
    pub(crate) fn next_index(&self) -> u64 {
        let inner = &mut *self.inner.lock();
        inner.next_index += 1;
        inner.next_index - 1
    }

    /// Returns true if every request sent before this scenario time has an outcome.
    pub fn is_settled(&self, before: Duration) -> bool {
        let before_us = self.in_run_us(before);
        let inner = self.inner.lock();
        inner.pending.first().is_none_or(|index| inner.requests[*index].sent_us >= before_us)
    }

    /// Calls `read` with all requests and the index range of those sent between two times, measured
    /// from the scenario's start. Pending requests are reported as having timed out at the current
    /// time.
    pub fn with_range<T>(
        &self,
        from: Duration,
        to: Duration,
        read: impl FnOnce(&mut [RequestRecord], Range<usize>) -> T,
    ) -> T {
        let now_us = self.now_us();
        let inner = &mut *self.inner.lock();
        let range = self.range(&inner.requests, from, to);
        for index in &inner.pending {
            let record = &mut inner.requests[*index];
            record.latency_us = now_us.saturating_sub(record.sent_us);
        }
        read(&mut inner.requests, range)
    }

    /// Like [`Self::with_range`], without a range.
    pub fn with_requests<T>(&self, read: impl FnOnce(&[RequestRecord]) -> T) -> T {
        self.with_range(Duration::ZERO, Duration::ZERO, |requests, _| read(requests))
    }

    /// Calls `read` with the requests before the first that a client has pending, and with the time until
    /// which they are complete. An operation that a program reported may never complete.
    pub fn with_settled<T>(&self, read: impl FnOnce(&[RequestRecord], u64) -> T) -> T {
        let inner = self.inner.lock();
        match inner.pending.iter().find(|index| !inner.requests[**index].is_reported()) {
            Some(&index) => read(&inner.requests[..index], inner.requests[index].sent_us),
            None => read(&inner.requests, self.now_us()),
        }
    }

    /// Returns example bodies, by status, of the requests with these indices.
    pub fn response_examples(&self, requests: &[usize]) -> BTreeMap<String, Vec<String>> {
        self.inner.lock().examples.for_requests(requests.iter().copied())
    }

    /// Removes and returns the example response bodies.
    pub fn take_examples(&self) -> ResponseExamples {
        std::mem::take(&mut self.inner.lock().examples)
    }

    /// Returns the index range of the requests sent between two scenario times.
    fn range(&self, requests: &[RequestRecord], from: Duration, to: Duration) -> Range<usize> {
        let [start, end] = [from, to].map(|time| {
            let time_us = self.in_run_us(time);
            requests.partition_point(|record| record.sent_us < time_us)
        });
        start..end.max(start)
    }

    pub fn take(&self) -> Vec<RequestRecord> {
        let inner = &mut *self.inner.lock();
        inner.pending.clear();
        for index in std::mem::take(&mut inner.in_flight).into_values() {
            let record = &mut inner.requests[index];
            record.latency_us = self.now_us().saturating_sub(record.sent_us);
        }
        std::mem::take(&mut inner.processes).assign_owners(&mut inner.requests);
        std::mem::take(&mut inner.requests)
    }

    /// Returns the retained exchanges by request index, with their credentials masked.
    pub fn take_exchanges(&self) -> BTreeMap<usize, HttpExchange> {
        let mut exchanges = std::mem::take(&mut self.inner.lock().exchanges).into_exchanges();
        squall_scenario::mask_credentials(&mut exchanges);
        exchanges
    }

    /// Clears the name cache, because addresses may have been reassigned, for example by scaling.
    pub fn addresses_changed(&self) {
        self.inner.lock().names.clear();
    }

    fn name(&self, inner: &mut Inner, raw: &str) -> Name {
        if let Some(name) = inner.names.get(raw) {
            return name.clone();
        }
        if inner.names.len() >= NAMES_MAX {
            return Name::from("(others)");
        }
        let name = Name::from(self.resolve_name(raw));
        inner.names.insert(raw.to_owned(), name.clone());
        name
    }

    /// Resolves an address or a container id to a name. Other values are returned unchanged.
    fn resolve_name(&self, raw: &str) -> String {
        // nginx's `$upstream_addr` lists every server that was tried; the last one responded.
        let last = raw.rsplit([',', ' ']).next().unwrap_or(raw);
        let socket = || Some(last.parse::<SocketAddr>().ok()?.ip());
        let address: Option<IpAddr> = last.parse().ok().or_else(socket);
        match address {
            Some(address) => {
                (self.resolve)(&address.to_string()).unwrap_or_else(|| last.to_owned())
            }
            None => (self.resolve)(raw).unwrap_or_else(|| raw.to_owned()),
        }
    }

    fn in_run_us(&self, elapsed: Duration) -> u64 {
        micros(self.start.1 + elapsed)
    }

    fn now_us(&self) -> u64 {
        self.in_run_us(self.start.0.elapsed())
    }
}

impl fmt::Debug for Recorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recorder").field("start", &self.start).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorder() -> Recorder {
        let service = |name: &str| (name == "172.19.0.3").then(|| "postgres-slave2".to_owned());
        Recorder::new(Duration::from_secs(5), Arc::new(service))
    }

    #[tokio::test(start_paused = true)]
    async fn request_belongs_to_the_interval_in_which_it_was_sent() {
        let recorder = recorder();
        let second = Duration::from_secs(1);
        let slow = recorder.record_sent(&"load".into(), None);
        tokio::time::sleep(second).await;
        let quick = recorder.record_sent(&"load".into(), None);
        let values = ExtractedValues {
            backend: Some("172.19.0.9:5000, 172.19.0.3:5000".to_owned()),
            database: Some("172.19.0.3".to_owned()),
            ..ExtractedValues::default()
        };
        recorder.record_outcome(quick, HttpResult::Status(200), &values);
        assert!(!recorder.is_settled(second));
        tokio::time::sleep(second).await;
        recorder.record_outcome(slow, HttpResult::Status(200), &ExtractedValues::default());
        assert!(recorder.is_settled(second));
        recorder.with_range(Duration::ZERO, second, |requests, sent| {
            assert_eq!(sent, 0..1);
            assert_eq!((requests[0].sent_us, requests[0].latency_us), (5_000_000, 2_000_000));
        });
        let requests = recorder.take();
        assert_eq!(requests[1].backend.as_ref().unwrap().as_str(), "postgres-slave2");
        assert_eq!(requests[1].database.as_ref().unwrap().as_str(), "postgres-slave2");
    }

    #[tokio::test(start_paused = true)]
    async fn outcome_after_the_end_of_the_run_is_ignored() {
        let recorder = recorder();
        let late = recorder.record_sent(&"load".into(), None);
        assert_eq!(recorder.take().len(), 1);
        recorder.record_outcome(late, HttpResult::Status(200), &ExtractedValues::default());
        assert_eq!(recorder.take(), []);
    }

    #[tokio::test(start_paused = true)]
    async fn pending_request_counts_as_timed_out() {
        let recorder = recorder();
        let _never = recorder.record_sent(&"load".into(), None);
        tokio::time::sleep(Duration::from_secs(3)).await;
        recorder.with_range(Duration::ZERO, Duration::from_secs(1), |requests, _| {
            assert_eq!(requests[0].outcome, HttpResult::Failure(Failure::Timeout));
            assert_eq!(requests[0].latency_us, 3_000_000);
        });
    }
}

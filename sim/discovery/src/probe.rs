//! The client of the discovery run: waits until the entry points respond, looks for an OpenAPI
//! document, and measures which hosts each working request reaches.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use squall_host::Mutex;
use squall_host::net::Net;
use squall_inspect::TrafficLog;
use squall_learn::{ApiDocument, DerivedWorkload, ProbeActivity};
use squall_record::{Failure, HttpResult, Name, UncheckedRequest};
use squall_runner::evidence::FailedRequest;
use squall_scenario::ScenarioPlan;
use squall_scenario::file::HttpUrl;
use squall_workload::client::{find_assets, redirect_location};
use tokio::time::{Instant, sleep};

use crate::Examples;
use crate::entry::{EntryPoint, is_valid_path};
use crate::transport::{EntryTransport, FailureLog};

/// The name of the client's host.
pub(crate) const CLIENT: &str = "squall-discovery";

/// How long to wait for a server that may still be starting, if no request works yet.
const STARTUP_WAIT: Duration = Duration::from_secs(120);

/// Like [`STARTUP_WAIT`], if another request works.
const PARTIAL_STARTUP_WAIT: Duration = Duration::from_secs(60);

/// How long to repeat a request whose result is probably permanent.
const ERROR_WAIT: Duration = Duration::from_secs(8);

/// Limit on all requests. It is below the runner's limit for a workload.
const TOTAL_TIME_MAX: Duration = Duration::from_secs(540);

const FIRST_RETRY_DELAY: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(5);

/// Maximum number of paths per entry point, including redirects.
const PATHS_MAX: usize = 20;

/// Maximum number of GET operations that are tried per OpenAPI document.
const OPERATIONS_MAX: usize = 20;

/// Maximum number of entry points at which an OpenAPI document is searched.
const DOCUMENT_SEARCHES_MAX: usize = 6;

/// Each working request is repeated, to exclude one-time effects and background traffic.
const SAMPLES: usize = 3;

/// Time between samples. It does not divide common polling intervals.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(37);

/// Parts of the paths of health checks.
const HEALTH_WORDS: [&str; 5] = ["health", "ready", "live", "ping", "status"];

/// One path of an entry point, and its results.
#[derive(Clone, Debug)]
pub(crate) struct ProbedPath {
    /// Index of the entry point.
    pub(crate) entry: usize,
    pub(crate) path: String,
    pub(crate) result: Option<HttpResult>,
    /// The last request, if it failed.
    pub(crate) failure: Option<FailedRequest>,
    /// The time from the start of the client to the first success.
    pub(crate) works_after: Duration,
    /// The hosts that each sample reached.
    pub(crate) traces: Vec<Vec<Name>>,
    pub(crate) latency: Duration,
    pub(crate) is_rate_limited: bool,
    /// Whether it returns a page with scripts or stylesheets.
    pub(crate) has_assets: bool,
}

/// The client's results so far.
#[derive(Debug, Default)]
pub(crate) struct ProbeResults {
    pub(crate) paths: Vec<ProbedPath>,
    pub(crate) workload: DerivedWorkload,
    /// Index of the entry point that `workload` uses.
    pub(crate) workload_entry: Option<usize>,
    /// Why the user's examples cannot be used.
    pub(crate) example_error: Option<String>,
    /// If no write was verified, a request that failed in the attempt.
    pub(crate) write_failure: Option<FailedRequest>,
}

pub(crate) struct Prober<'a> {
    pub(crate) net: &'a Net,
    pub(crate) plan: &'a ScenarioPlan,
    pub(crate) entries: &'a [EntryPoint],
    pub(crate) examples: &'a Examples,
    pub(crate) traffic: &'a TrafficLog,
    pub(crate) activities: &'a Mutex<Vec<(Duration, ProbeActivity)>>,
    pub(crate) failures: &'a Mutex<FailureLog>,
    pub(crate) variables: &'a BTreeMap<String, String>,
    pub(crate) start: Instant,
}

impl ProbedPath {
    fn new(entry: usize, path: &str) -> Self {
        Self {
            entry,
            path: path.to_owned(),
            result: None,
            failure: None,
            works_after: Duration::ZERO,
            traces: Vec::new(),
            latency: Duration::ZERO,
            is_rate_limited: false,
            has_assets: false,
        }
    }

    pub(crate) fn works(&self) -> bool {
        matches!(self.result, Some(HttpResult::Status(200..=399)))
    }

    /// Returns true if the server itself responded, whatever the status.
    pub(crate) fn has_response(&self) -> bool {
        matches!(self.result, Some(HttpResult::Status(..500)))
    }

    /// Returns how long after the start the request is repeated.
    fn retry_period(&self, entry_works: bool, any_works: bool) -> Duration {
        let startup = if any_works { PARTIAL_STARTUP_WAIT } else { STARTUP_WAIT };
        match self.result {
            None => Duration::MAX,
            Some(HttpResult::Status(..400)) => Duration::ZERO,
            Some(HttpResult::Status(400..500)) if entry_works => Duration::ZERO,
            Some(HttpResult::Status(500) | HttpResult::Failure(_)) if entry_works => ERROR_WAIT,
            // A proxy responds with 404 until it has loaded its routes.
            Some(HttpResult::Status(400..500)) => ERROR_WAIT,
            // The port probably serves another protocol.
            Some(HttpResult::Failure(Failure::Malformed | Failure::Tls)) => Duration::ZERO,
            Some(HttpResult::Failure(Failure::TooLarge)) => Duration::ZERO,
            Some(HttpResult::Failure(Failure::Closed | Failure::Reset)) if any_works => ERROR_WAIT,
            Some(_) => startup,
        }
    }
}

impl Prober<'_> {
    /// Tries the external entry points, and the internal ones if that finds nothing.
    pub(crate) async fn run(&self, results: &mut ProbeResults) {
        for is_internal in [false, true] {
            let entries = self.entries.iter().enumerate();
            let entries = entries.filter(|(_, entry)| entry.is_internal == is_internal);
            let groups = entries.map(|(index, entry)| {
                Vec::from_iter(entry.paths.iter().map(|path| ProbedPath::new(index, path)))
            });
            let mut groups = Vec::from_iter(groups);
            self.wait_for_responses(&mut groups).await;
            let probed = Vec::from_iter(groups.iter().map(|paths| paths[0].entry));
            if probed.is_empty() {
                continue;
            }

            let given = self.given_document(&probed).await;
            results.example_error = given.as_ref().err().cloned();
            let document = self.find_documents(&mut groups, given.unwrap_or_default()).await;
            let mut paths = groups.concat();
            for path in &mut paths {
                self.measure(path).await;
            }
            results.paths.extend(paths);

            *self.failures.lock() = FailureLog::default();
            let has_writes = self.examples.requests.iter().any(|one| one.is_write());
            if let Some((entry, document)) = document.filter(|_| !has_writes) {
                let transport = &mut self.transport(entry);
                results.workload = squall_learn::derive(&document, self.variables, transport).await;
                results.workload_entry = Some(entry);
            }
            if results.workload.invariants.is_empty()
                && let Err(error) = self.derive_from_examples(&probed, results).await
            {
                results.example_error = Some(error);
            }
            if has_writes && self.examples.document.is_some() {
                let reason = "the writes among the examples replace them";
                let writes = UncheckedRequest::new("the writes of the OpenAPI document", reason);
                results.workload.unchecked.push(writes);
            }
            if !results.workload.checks_writes() {
                results.write_failure =
                    self.failures.lock().first().or(results.write_failure.take());
            }

            if results.has_load() {
                return;
            }
        }
    }

    /// Repeats the requests of each entry point until their results are unlikely to change.
    async fn wait_for_responses(&self, groups: &mut [Vec<ProbedPath>]) {
        let mut delay = FIRST_RETRY_DELAY;
        loop {
            let any_works = groups.iter().flatten().any(ProbedPath::works);
            let rounds = groups.iter_mut().map(|paths| self.retry(paths, any_works));
            if !join_all(rounds).await.contains(&true) {
                return;
            }
            sleep(delay).await;
            delay = RETRY_DELAY_MAX.min(delay * 3 / 2);
        }
    }

    /// Sends the pending requests of one entry point. Returns false if there were none.
    async fn retry(&self, paths: &mut Vec<ProbedPath>, any_works: bool) -> bool {
        let elapsed = self.start.elapsed();
        let entry_works = paths.iter().any(ProbedPath::works);
        let is_pending = |path: &ProbedPath| elapsed < path.retry_period(entry_works, any_works);
        let has_pending = paths.iter().any(is_pending);
        let mut next = 0;
        while let Some(offset) = paths[next..].iter().position(is_pending) {
            let index = next + offset;
            next = index + 1;
            let had_response = paths[index].has_response();
            let redirect = self.send(&mut paths[index]).await;
            if paths[index].works() || (paths[index].has_response() && !had_response) {
                paths[index].works_after = self.start.elapsed();
            }
            let is_new = |path: &String| paths.iter().all(|known| known.path != *path);
            if let Some(path) = redirect.filter(is_new).filter(|_| paths.len() < PATHS_MAX) {
                paths.push(ProbedPath::new(paths[index].entry, &path));
            }
            // Without any response, the other paths would fail in the same way.
            let result = paths[index].result;
            let is_silent = match result {
                Some(HttpResult::Failure(Failure::Timeout)) => index > 0,
                result => matches!(result, Some(HttpResult::Failure(_))),
            };
            if is_silent && !paths.iter().any(ProbedPath::has_response) {
                let rest = paths[next..].iter_mut().filter(|path| is_pending(path));
                rest.for_each(|path| path.result = result);
                break;
            }
        }
        has_pending
    }

    /// Sends a request and stores its result. Returns the path of a redirect to the same server.
    async fn send(&self, probed: &mut ProbedPath) -> Option<String> {
        let transport = self.transport(probed.entry);
        let sent = Instant::now();
        let response = transport.get(&probed.path).await;
        probed.failure = transport.failure(format!("GET {}", probed.path), sent, &response);
        probed.result = Some(match &response {
            Ok(response) => HttpResult::Status(response.status().as_u16()),
            Err(failure) => HttpResult::Failure(*failure),
        });
        let response = response.ok()?;
        let entry = &self.entries[probed.entry];
        let mut headers = response.headers().keys();
        probed.is_rate_limited |= headers.any(|name| name.as_str().contains("ratelimit"));
        let mut url = HttpUrl::parse(&format!("{}{}", entry.origin, probed.path)).ok()?;
        probed.has_assets =
            response.status().is_success() && !find_assets(&url, &response).is_empty();
        let host = entry.host.as_ref().map(|it| it.trim_end_matches(&format!(":{}", url.port)));
        url.host = host.map_or(url.host, str::to_owned);
        let target = redirect_location(&url, &response)?;
        let is_same_server = target.host == url.host && target.is_https == url.is_https;
        (is_same_server && is_valid_path(self.plan, &target.path)).then_some(target.path)
    }

    /// Adds the GET operations of each OpenAPI document to its entry point's paths. Returns the
    /// first document, with the index of its entry point. `given` replaces the search.
    async fn find_documents(
        &self,
        groups: &mut [Vec<ProbedPath>],
        given: Option<(usize, ApiDocument)>,
    ) -> Option<(usize, ApiDocument)> {
        let mut first = None;
        let responding = groups.iter_mut().filter(|paths| match &given {
            Some((entry, _)) => paths[0].entry == *entry,
            None => paths.iter().any(ProbedPath::has_response),
        });
        for paths in responding.take(DOCUMENT_SEARCHES_MAX) {
            let index = paths[0].entry;
            let origin = &self.entries[index].origin;
            let document = match &given {
                Some((_, document)) => Some(document.clone()),
                None => squall_learn::find(origin, &mut self.transport(index)).await,
            };
            let Some(document) = document else { continue };
            let works_after = paths.iter().map(|path| path.works_after).max().unwrap_or_default();
            for url in document.read_urls().iter().take(OPERATIONS_MAX) {
                let Ok(HttpUrl { path, .. }) = HttpUrl::parse(url) else { continue };
                if is_valid_path(self.plan, &path) && paths.iter().all(|known| known.path != path) {
                    let mut probed = ProbedPath { works_after, ..ProbedPath::new(index, &path) };
                    self.send(&mut probed).await;
                    paths.push(probed);
                }
            }
            first.get_or_insert((index, document));
        }
        first
    }

    /// Traces a request that works, and the first request of an entry point in any case. A
    /// request that fails twice in a row no longer counts as working.
    async fn measure(&self, probed: &mut ProbedPath) {
        let is_first = probed.path == self.entries[probed.entry].paths[0];
        let is_server_error = matches!(probed.result, Some(HttpResult::Status(500..)));
        let samples =
            if probed.works() { SAMPLES } else { usize::from(is_first || is_server_error) };
        let worked = probed.works();
        for _ in 0..samples {
            sleep(SAMPLE_INTERVAL).await;
            self.traffic.start_trace(CLIENT);
            let mut sent = Instant::now();
            self.send(probed).await;
            // A server may have occasional errors.
            if worked && !probed.works() {
                sent = Instant::now();
                self.send(probed).await;
            }
            probed.latency = probed.latency.max(sent.elapsed());
            probed.traces.push(self.traffic.reached());
            if !probed.works() {
                break;
            } else if !worked {
                probed.works_after = self.start.elapsed();
            }
        }
    }

    pub(crate) fn transport(&self, entry: usize) -> EntryTransport<'_> {
        let deadline = self.start + TOTAL_TIME_MAX;
        let Self { net, traffic, activities, failures, .. } = *self;
        EntryTransport { net, entry: &self.entries[entry], deadline, traffic, activities, failures }
    }
}

impl ProbeResults {
    /// Returns true if a scenario can have a client.
    pub(crate) fn has_load(&self) -> bool {
        self.paths.iter().any(ProbedPath::works) || self.has_derived_clients()
    }

    fn has_derived_clients(&self) -> bool {
        !self.workload.read_clients.is_empty() || !self.workload.write_clients.is_empty()
    }

    /// Returns the requests that the server fails, if only trivial requests to it succeed: `/` or
    /// health checks that reach no further host. Those alone would pass despite a broken system.
    pub(crate) fn hidden_failures(&self, entries: &[EntryPoint]) -> Vec<&ProbedPath> {
        let failed = self.paths.iter().filter(|path| {
            let is_failure = matches!(
                path.result,
                Some(HttpResult::Status(500 | 502..=504) | HttpResult::Failure(Failure::Timeout))
            );
            // Some servers respond with 500 to a path that does not exist.
            let may_be_guess = path.path != "/" && entries[path.entry].paths.contains(&path.path);
            is_failure && !may_be_guess && !path.traces.is_empty()
        });
        let failed = Vec::from_iter(failed);
        let hosts = Vec::from_iter(failed.iter().flat_map(|path| path.traces.iter().flatten()));
        let is_trivial = |working: &ProbedPath| {
            (working.path == "/" || HEALTH_WORDS.iter().any(|word| working.path.contains(word)))
                && working.traces.iter().flatten().all(|host| hosts.contains(&host))
        };
        let is_hidden = !self.has_derived_clients()
            && self.paths.iter().filter(|path| path.works()).all(is_trivial);
        if is_hidden { failed } else { Vec::new() }
    }
}

//! Runs discovery in the simulation, and reports the cause if no request succeeds.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use squall_check::verdict::Check;
use squall_host::{Mutex, Program, ProgramInfo};
use squall_inspect::{TrafficLog, record_http};
use squall_learn::ProbeActivity;
use squall_learn::source::{LOCALHOST, SourceRequest, main_requests, parse_exchange};
use squall_platform_simulated::ContainerExec;
use squall_record::{HttpResult, Name, RunRecord, THE_SYSTEM_STARTS};
use squall_runner::call_inventory::CallSink;
use squall_runner::evidence::Evidence;
use squall_runner::journal::Journal;
use squall_runner::{ProgressListener, RunError, RunOptions, diagnosis};
use squall_scenario::file::{PhaseLength, ScenarioPhase};
use squall_scenario::{Scenario, ScenarioPlan, WorkloadClient};
use tokio::time::Instant;

use crate::entry::{self, EntryPoint};
use crate::own_load::WARM_UP;
use crate::probe::{CLIENT, ProbeResults, ProbedPath, Prober};
use crate::replicas::Replicas;
use crate::{Discovery, Examples, crash_loop, select, unsent, write_calls};

/// The seed of every discovery run, so that a project has only one default scenario.
pub(crate) const SEED: u64 = 1;

/// Limit on the startup time that health checks and probes can extend the timeout to.
const STARTUP_TIMEOUT_MAX: Duration = Duration::from_secs(600);

const NO_HTTP: &str = "the tests got no plaintext HTTP/1 response";

/// Maximum number of failed requests that an explanation lists.
const LISTED_MAX: usize = 3;

type ClientInput = (ScenarioPlan, Vec<EntryPoint>, BTreeMap<String, String>, Examples);

/// The result of a discovery run.
#[derive(Debug, Serialize, Deserialize)]
pub enum DiscoveryOutcome {
    Found(Box<Discovery>),
    /// The system does not work even without faults. The masked record is inconclusive, and its `unsupported` ends with the
    /// cause.
    NoWorkingRequest(Box<RunRecord>),
}

/// The state that the client and the runner's hooks share.
#[derive(Default)]
struct DiscoveryState {
    traffic: TrafficLog,
    activities: Mutex<Vec<(Duration, ProbeActivity)>>,
    journal: OnceLock<Arc<Journal>>,
    up_after: OnceLock<Duration>,
    crash_loop: OnceLock<String>,
    results: Mutex<ProbeResults>,
}

/// Starts the system of `plan` in the simulation, and finds requests that work. `variables` may
/// contain credentials for its API. `report` gets the progress in percent, and the activity.
pub fn discover(
    plan: &ScenarioPlan,
    variables: BTreeMap<String, String>,
    mut examples: Examples,
    exec: ContainerExec,
    report: impl Fn(u8, &str) + Send + 'static,
) -> Result<DiscoveryOutcome, RunError> {
    if let Some(outcome) = record_tests(&mut examples, exec, &report)? {
        return Ok(outcome);
    }

    let traffic = TrafficLog::new(&squall_learn::MARKER_PREFIXES);
    traffic.start_trace(CLIENT);
    let state = Arc::new(DiscoveryState { traffic, ..DiscoveryState::default() });
    let entries = examples.entry_points(plan);

    let mut scenario = plan.scenario.without_load();
    let replicas = Replicas::candidates(plan);
    scenario.description = None;
    scenario.roles = replicas.iter().flat_map(Replicas::roles).collect();
    scenario.phases =
        vec![ScenarioPhase::new("discovery", PhaseLength::For(Duration::from_millis(1)))];
    let program = client(
        Arc::new((plan.clone(), entries.clone(), variables, examples.clone())),
        state.clone(),
    );
    let workloads = vec![WorkloadClient { name: CLIENT.to_owned().into(), program }];
    let run = ScenarioPlan { workloads, ..with_scenario(plan, scenario) };

    let calls = CallSink::default();
    let options = RunOptions { seed: SEED, calls: Some(calls.clone()), ..RunOptions::default() };
    let observed = state.clone();
    let mut record = state.traffic.run(&run, exec, &options, state.clone(), move |now_s| {
        let (percent, activity) = match observed.up_after.get() {
            None => (10, "starting the system"),
            Some(_) if observed.traffic.holders().is_empty() => (40, "looking for requests"),
            Some(_) => (70, "verifying writes"),
        };
        report(percent, &format!("{activity}, {now_s} s of virtual time"));
    })?;
    if let Some(cause) = setup_error(&record) {
        return Ok(inconclusive(plan, record, cause));
    }

    let results = std::mem::take(&mut *state.results.lock());
    let unlogged_errors = state.journal.get().map(|journal| journal.unlogged_errors().clone());
    let evidence =
        Evidence { record: &record, unlogged_errors: &unlogged_errors.unwrap_or_default() };
    let hidden = results.hidden_failures(&entries);
    let anomalies = &results.workload.anomalies;
    let has_response = results.paths.iter().any(ProbedPath::has_response);
    let example_error =
        results.example_error.clone().filter(|_| has_response || results.has_load());

    if results.has_load() && hidden.is_empty() && anomalies.is_empty() && example_error.is_none() {
        let up_after = state.up_after.get().copied().unwrap_or_default();
        let paths = results.paths.clone();
        let mut discovery = select::select(plan, &entries, results, &state.traffic, evidence);
        unsent::add_reads(&mut discovery, plan, &examples, (&entries, &paths));
        discovery.has_examples = !examples.is_empty();
        discovery.workload.unchecked.extend(examples.omitted);
        discovery.mask(&plan.secrets);
        discovery.system_startup = up_after;
        discovery.write_calls = write_calls::find(plan, &calls.lock(), &state.activities.lock());
        let confirmed =
            replicas.into_iter().filter_map(|it| it.confirm(plan, &discovery, &record.leaders));
        discovery.replicas = confirmed.collect();
        return Ok(DiscoveryOutcome::Found(Box::new(discovery)));
    }

    let (cause, notes) =
        explain_failure(&state, &entries, &results, &hidden, example_error, evidence);
    record.summary.notes.extend(notes);
    Ok(inconclusive(plan, record, cause))
}

/// Adds the requests of each test to `examples`. Returns an inconclusive outcome if a test's setup
/// fails, or if it has no requests.
fn record_tests(
    examples: &mut Examples,
    exec: ContainerExec,
    report: &impl Fn(u8, &str),
) -> Result<Option<DiscoveryOutcome>, RunError> {
    // Each test has its own run, so that its data is absent when the examples are verified.
    for test in &examples.tests {
        report(0, "recording the requests of the tests");
        let (requests, record) = record_test(test, exec)?;
        if let Some(cause) = setup_error(&record) {
            return Ok(Some(inconclusive(test, record, cause)));
        }
        if requests.is_empty() {
            let failed = record.summary.invariants.iter().find(|one| one.passed == Some(false));
            let cause = match failed {
                Some(one) => format!("{NO_HTTP}, and `{}` failed: {}", one.name, one.detail),
                None => format!(
                    "{NO_HTTP}, as with an in-process test client; pass a curl command to \
                     `--request` instead"
                ),
            };
            return Ok(Some(inconclusive(test, record, cause)));
        }
        examples.requests.extend(requests);
    }
    Ok(None)
}

/// Runs a plan whose workload is a test, and returns the test's requests to the application.
fn record_test(
    plan: &ScenarioPlan,
    exec: ContainerExec,
) -> Result<(Vec<SourceRequest>, RunRecord), RunError> {
    let workload = plan.scenario.phases.iter().find_map(|phase| phase.length.workload());
    let service = workload.map_or("", |workload| &workload.target.value);
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.phases.insert(0, ScenarioPhase::new("warm-up", PhaseLength::For(WARM_UP)));
    let options = RunOptions { seed: SEED, ..RunOptions::default() };
    let (record, exchanges) = record_http(&with_scenario(plan, scenario), exec, &options)?;
    let requests = exchanges.iter().filter_map(|(sent, received)| parse_exchange(sent, received));
    let mut requests = Vec::from_iter(requests);
    for one in requests.iter_mut().filter(|one| one.origin.host == LOCALHOST) {
        one.origin.host = service.to_owned();
    }
    // In the application's container, the requests to other hosts may be the application's own.
    Ok((main_requests(requests, |host| host == service), record))
}

/// Returns the plan with this scenario, and the startup timeout that the manifests allow. It has no
/// quiet period and no negative control, because its verdict is not used.
pub(crate) fn with_scenario(plan: &ScenarioPlan, mut scenario: Scenario) -> ScenarioPlan {
    (scenario.recovery, scenario.negative_control) = (None, Some(Vec::new()));
    let declared = entry::declared_startup(plan).min(STARTUP_TIMEOUT_MAX);
    scenario.system.startup_timeout = scenario.system.startup_timeout.max(declared);
    plan.with_reduced_scenario(scenario)
}

fn setup_error(record: &RunRecord) -> Option<String> {
    let check =
        record.summary.invariants.iter().find(|one| one.name == Check::SetupCompletes.name())?;
    Some(format!("the setup failed: {}", check.detail))
}

fn inconclusive(plan: &ScenarioPlan, record: RunRecord, cause: String) -> DiscoveryOutcome {
    DiscoveryOutcome::NoWorkingRequest(Box::new(into_inconclusive(plan, record, cause)))
}

/// Replaces the results of a record with `cause`, and masks it.
pub(crate) fn into_inconclusive(
    plan: &ScenarioPlan,
    mut record: RunRecord,
    cause: String,
) -> RunRecord {
    record.summary.unsupported.push(cause);
    record.summary.invariants.clear();
    record.summary.phases.clear();
    plan.secrets.mask(&mut record);
    record
}

/// Returns the cause of a failed discovery run, and the notes for its record.
fn explain_failure(
    state: &DiscoveryState,
    entries: &[EntryPoint],
    results: &ProbeResults,
    hidden: &[&ProbedPath],
    example_error: Option<String>,
    evidence: Evidence<'_>,
) -> (String, Vec<String>) {
    let record = evidence.record;
    let anomalies = &results.workload.anomalies;

    let mut notes = Vec::new();
    let mut checks = record.summary.invariants.iter();
    let cause = match (checks.find(|one| one.name == THE_SYSTEM_STARTS), state.crash_loop.get()) {
        (Some(check), _) => format!("the system did not start: {}", check.detail),
        (None, Some(crash_loop)) => {
            notes.extend(evidence.of_startup());
            let hosts = diagnosis::unhealthy_hosts(record, u64::MAX);
            let message = format!("the system did not start: {crash_loop}");
            diagnosis::with_log_errors(&message, record, &hosts, u64::MAX)
        }
        (None, None) if !anomalies.is_empty() => {
            format!("without faults, {}", anomalies.join("; "))
        }
        (None, None) if example_error.is_some() => {
            notes.extend(results.write_failure.iter().map(|it| evidence.of_request(it)));
            example_error.unwrap_or_default()
        }
        (None, None) if results.has_load() => {
            let (failures, note) = describe_failures(entries, hidden, evidence);
            notes.extend(note);
            format!("only `/` or health checks succeeded without faults: {failures}")
        }
        (None, None) => {
            let (failures, note) =
                describe_failures(entries, &Vec::from_iter(&results.paths), evidence);
            notes.extend(note);
            notes.extend(evidence.of_startup());
            format!("no request succeeded without faults: {failures}")
        }
    };
    (cause, notes)
}

/// Describes the results of failed requests, with the log errors of the hosts that did not
/// respond. Also returns the evidence for the first request.
pub(crate) fn describe_failures(
    entries: &[EntryPoint],
    paths: &[&ProbedPath],
    evidence: Evidence<'_>,
) -> (String, Option<String>) {
    let record = evidence.record;
    let mut traced = Vec::from_iter(paths.iter().filter(|path| !path.traces.is_empty()));
    traced.sort_by_key(|path| path.has_response());
    let mut examples = traced.clone();
    examples.dedup_by_key(|path| path.entry);
    let examples = examples.iter().take(LISTED_MAX).filter_map(|path| {
        let entry = &entries[path.entry];
        let host = entry.host.as_ref().map(|host| format!(" (Host: {host})")).unwrap_or_default();
        let result = match path.result? {
            HttpResult::Status(status) => format!("status {status}"),
            failure => failure.to_string(),
        };
        Some(format!("GET {}{}{host}: {result}", entry.origin, path.path))
    });
    let message = Vec::from_iter(examples).join(", ");
    let note = traced.iter().find_map(|path| Some(evidence.of_request(path.failure.as_ref()?)));
    // A 404 or a 401 is not explained by errors in a log.
    traced.retain(|path| !path.has_response());
    let mut hosts: Vec<Name> = diagnosis::unhealthy_hosts(record, u64::MAX);
    hosts.retain(|_| !traced.is_empty());
    // The last host on a request's path is the one that did not respond.
    hosts.extend(traced.iter().filter_map(|path| path.traces.last()?.last().cloned()));
    (diagnosis::with_log_errors(&message, record, &hosts, u64::MAX), note)
}

fn client(input: Arc<ClientInput>, state: Arc<DiscoveryState>) -> Program {
    Program::new(ProgramInfo::default(), move |host, _| {
        let input = input.clone();
        let state = state.clone();
        async move {
            let (plan, entries, variables, examples) = &*input;
            let net = &host.net;
            let traffic = &state.traffic;
            let start = Instant::now();
            let activities = &state.activities;
            let failures = &Mutex::default();
            let prober = Prober {
                net,
                plan,
                entries,
                examples,
                traffic,
                activities,
                failures,
                variables,
                start,
            };
            let mut results = ProbeResults::default();
            tokio::select! {
                biased;
                () = prober.run(&mut results) => *state.results.lock() = results,
                crash_loop = state.abort_startup() => drop(state.crash_loop.set(crash_loop)),
            }
            Ok::<(), !>(())
        }
    })
}

impl ProgressListener for DiscoveryState {
    fn run_started(&self, journal: &Arc<Journal>) {
        self.journal.get_or_init(|| journal.clone());
    }

    fn abort_startup(&self) -> BoxFuture<'_, String> {
        match self.journal.get() {
            Some(journal) => Box::pin(crash_loop::detect(journal, &self.traffic)),
            None => Box::pin(std::future::pending()),
        }
    }

    fn system_is_up(&self, at: Duration) {
        self.up_after.get_or_init(|| at);
    }
}

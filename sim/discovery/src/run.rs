//! Runs discovery in the simulation, and reports the cause if no request succeeds.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use squall_host::{Mutex, Program, ProgramInfo};
use squall_platform_simulated::{ContainerExec, TrafficLog};
use squall_record::{HttpResult, Name, RunRecord, Verdict};
use squall_runner::journal::Journal;
use squall_runner::{ProgressListener, RunError, RunOptions, diagnosis};
use squall_scenario::file::{DEFAULT_STARTUP_TIMEOUT, PhaseLength, ScenarioPhase};
use squall_scenario::timeline::Timeline;
use squall_scenario::{Scenario, ScenarioPlan, THE_SYSTEM_STARTS, WorkloadClient};
use tokio::time::Instant;

use crate::entry::{self, EntryPoint};
use crate::probe::{CLIENT, ProbeResults, ProbedPath, Prober};
use crate::{Discovery, crash_loop, select};

/// The seed of every discovery run, so that a project has only one default scenario.
const SEED: u64 = 1;

/// Limit on the startup time that health checks and probes can extend the timeout to.
const STARTUP_TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// Maximum number of failed requests that an explanation lists.
const LISTED_MAX: usize = 3;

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
    journal: OnceLock<Arc<Journal>>,
    up_after: OnceLock<Duration>,
    crash_loop: OnceLock<String>,
    results: Mutex<ProbeResults>,
}

/// Starts the system of `plan` in the simulation, and finds requests that work. `variables` may
/// contain credentials for its API.
pub fn discover(
    plan: &ScenarioPlan,
    variables: BTreeMap<String, String>,
    exec: ContainerExec,
) -> Result<DiscoveryOutcome, RunError> {
    let (entries, state) = (entry::entry_points(plan), Arc::new(DiscoveryState::default()));
    let mut scenario = Scenario::clone(&plan.scenario);
    scenario.description = None;
    scenario.phases =
        vec![ScenarioPhase::new("discovery", PhaseLength::For(Duration::from_millis(1)))];
    scenario.system.startup_timeout =
        entry::declared_startup(plan).clamp(DEFAULT_STARTUP_TIMEOUT, STARTUP_TIMEOUT_MAX);
    let program = client(Arc::new((plan.clone(), entries.clone(), variables)), state.clone());
    let run = ScenarioPlan {
        timeline: Arc::new(Timeline::new(&scenario)),
        scenario: Arc::new(scenario),
        workloads: vec![WorkloadClient { name: CLIENT.to_owned().into(), program }],
        ..plan.clone()
    };
    let options = RunOptions { seed: SEED, ..RunOptions::default() };
    let mut record = state.traffic.run(&run, exec, &options, state.clone())?;
    let results = std::mem::take(&mut *state.results.lock());
    let (hidden, anomalies) = (results.hidden_failures(&entries), &results.workload.anomalies);
    if results.has_load() && hidden.is_empty() && anomalies.is_empty() {
        let up_after = state.up_after.get().copied().unwrap_or_default();
        let mut discovery = select::select(plan, &entries, results, &state.traffic, &record);
        discovery.system_startup = up_after;
        return Ok(DiscoveryOutcome::Found(Box::new(discovery)));
    }
    let mut checks = std::mem::take(&mut record.summary.invariants).into_iter();
    let cause = match (checks.find(|one| one.name == THE_SYSTEM_STARTS), state.crash_loop.get()) {
        (Some(check), _) => format!("the system did not start: {}", check.detail),
        (None, Some(crash_loop)) => {
            let hosts = diagnosis::unhealthy_hosts(&record, u64::MAX);
            let message = format!("the system did not start: {crash_loop}");
            diagnosis::with_log_errors(&message, &record, &hosts, u64::MAX)
        }
        (None, None) if !anomalies.is_empty() => {
            format!("without faults, {}", anomalies.join("; "))
        }
        (None, None) if results.has_load() => {
            let failures = describe_failures(&entries, &hidden, &record);
            format!("only `/` or health checks succeeded without faults: {failures}")
        }
        (None, None) => {
            let failures = describe_failures(&entries, &Vec::from_iter(&results.paths), &record);
            format!("no request succeeded without faults: {failures}")
        }
    };
    record.summary.unsupported.push(cause);
    record.summary.phases.clear();
    record.summary.verdict = Verdict::Inconclusive;
    plan.secrets.mask(&mut record);
    Ok(DiscoveryOutcome::NoWorkingRequest(Box::new(record)))
}

/// Describes the results of failed requests, and the log errors of the hosts that caused them.
pub(crate) fn describe_failures(
    entries: &[EntryPoint],
    paths: &[&ProbedPath],
    record: &RunRecord,
) -> String {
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
    // A 404 or a 401 is not explained by errors in a log.
    traced.retain(|path| !path.has_response());
    let mut hosts: Vec<Name> = diagnosis::unhealthy_hosts(record, u64::MAX);
    hosts.retain(|_| !traced.is_empty());
    // The last host on a request's path is the one that did not respond.
    hosts.extend(
        traced
            .iter()
            .flat_map(|path| path.traces.last())
            .flat_map(|trace| trace.iter().rev().cloned()),
    );
    diagnosis::with_log_errors(&message, record, &hosts, u64::MAX)
}

fn client(
    input: Arc<(ScenarioPlan, Vec<EntryPoint>, BTreeMap<String, String>)>,
    state: Arc<DiscoveryState>,
) -> Program {
    Program::new(ProgramInfo::default(), move |host, _| {
        let (input, state) = (input.clone(), state.clone());
        async move {
            let (plan, entries, variables) = &*input;
            let (net, traffic, start) = (&host.net, &state.traffic, Instant::now());
            let prober = Prober { net, plan, entries, traffic, variables, start };
            let mut results = ProbeResults::default();
            tokio::select! {
                biased;
                () = prober.run(&mut results) => *state.results.lock() = results,
                crash_loop = state.abort_startup() => drop(state.crash_loop.set(crash_loop)),
            }
            Ok::<(), Infallible>(())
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

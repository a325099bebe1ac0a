//! Runs a scenario: starts the system and the clients, executes each step on time, and checks each
//! phase once all of its requests have an outcome.
//!
//! | module | contents |
//! |---|---|
//! | `run` | runs the parts of the scenario in order |
//! | `phases` | checks each phase, concurrently with the run |
//! | `attribution` | decides in which phase each request counts |
//! | `faults`, `active_faults`, `choose` | executes steps |
//! | `commands` | runs workloads and other commands in containers |
//! | `generated` | connects a generated workload to the run |
//! | `requests` | handles `$SQUALL step` and `$ANTITHESIS_STOP_FAULTS` |
//! | `invariants` | checks the invariants of the scenario |
//! | `declared` | evaluates the properties of the scenario |
//! | `leaders` | infers leaders from traffic, and records their changes |
//! | `roles` | resolves the roles that steps target |
//! | `fault_coverage` | detects faults that matched nothing |
//! | `recurring` | removes CronJobs without active pods from the recorded targets of faults |
//! | `scope` | what the workload exercised |
//! | `notes` | diagnostics that no check produces |
//!
//! Out of scope: the verdict, which `squall_check::verdict` decides, and how operations are performed
//! (see [`Platform`] and [`SystemUnderTest`]).

mod active_faults;
mod attribution;
mod choose;
mod commands;
mod declared;
mod fault_coverage;
mod faults;
mod generated;
mod invariants;
pub(crate) mod leaders;
mod library_host;
mod notes;
mod phases;
mod recurring;
mod requests;
mod roles;
mod run;
mod scope;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use squall_check::verdict::{Check, Control, Recovery, Rules};
use squall_container::hosts::{ContainerExit, HostId};
use squall_host::Mutex;
use squall_record::{
    Access, Contact, EffectLog, Experiment, Invariant, Name, PhaseView, Pods, PropertyKind,
    RunRecord, Summary, micros,
};
use squall_scenario::file::length::TIMEOUT_SLACK;
use squall_scenario::file::{ProcessAction, RoleRule, Scenario, SystemManifests};
use squall_scenario::plan::{PlannedBranch, SystemOutline, WorkloadClient};
use squall_scenario::timeline::Timeline;
use squall_workload::generated::Workload;
use squall_workload::recorder::Recorder;
use squall_workload::tally::ResponseTally;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::evidence::Evidence;
use crate::expectations::{self, millis};
use crate::journal::Journal;
use crate::platform::{Platform, SystemUnderTest};
use crate::runner::commands::CommandRunner;
use crate::runner::fault_coverage::FaultCoverage;
use crate::runner::faults::FaultInjector;
use crate::runner::leaders::InferredLeaders;
use crate::runner::run::ScenarioRun;

pub use requests::serve_without_faults;

/// Receives progress notifications during a run.
pub trait ProgressListener: Send + Sync + 'static {
    /// Called first, with the journal that the run writes its events and log lines to.
    fn run_started(&self, _journal: &Arc<Journal>) {}

    /// Returns a future that ends the startup with an error message when it completes.
    fn abort_startup(&self) -> BoxFuture<'_, String> {
        Box::pin(std::future::pending())
    }

    /// Called when the whole system has started, with the virtual time.
    fn system_is_up(&self, _at: Duration) {}

    /// Called after startup with the pods on each node. Only Kubernetes has nodes.
    fn pods_scheduled(&self, _nodes: &BTreeMap<Name, Vec<Name>>) {}

    /// Called before the first phase, when hosts are added after that, and at the end of the run.
    fn hosts_known(&self, _system: &dyn SystemUnderTest) {}

    /// Called for each phase, in order, once its exact start and end in virtual time are known.
    fn phase_bounds_known(&self, _from: Duration, _to: Duration) {}

    /// Called when the system has recovered from an experiment. Its result is not masked.
    fn experiment_passed(&self, _experiment: &Experiment) {}

    /// Called after the run, before a control that its verdict needs is executed.
    fn control_started(&self, _control: Control) {}

    /// Called when a phase has ended and been checked. Phases are reported in order.
    fn phase_ended(&self, _view: PhaseView<'_>) {}
}

/// Ignores all notifications.
impl ProgressListener for () {}

/// How long a workload may keep running after the scenario ends before it counts as hung.
const WORKLOAD_TIMEOUT: Duration = Duration::from_secs(600);

const SETUP_POLL_INTERVAL: Duration = Duration::from_millis(100);

pub struct Runner {
    pub scenario: Arc<Scenario>,
    pub outline: Arc<SystemOutline>,
    /// The workloads that run in addition to the scenario's clients.
    pub workloads: Vec<WorkloadClient>,
    pub platform: Arc<dyn Platform>,
    pub system: Arc<dyn SystemUnderTest>,
    /// The event journal, shared with the platform.
    pub journal: Arc<Journal>,
    pub progress: Arc<dyn ProgressListener>,
    /// The seed for selecting random fault targets.
    pub seed: u64,
    /// Whether the record includes the headers and bodies of requests.
    pub records_exchanges: bool,
    /// See [`RunOptions::may_skip_experiments`](crate::RunOptions::may_skip_experiments).
    pub may_skip_experiments: bool,
    /// The branch whose generated faults replace the later ones of `scenario`.
    pub branch: Option<PlannedBranch>,
}

#[derive(Debug)]
pub struct RunnerOutcome {
    scenario: Arc<Scenario>,
    phases: Vec<squall_record::Phase>,
    experiments: Vec<Experiment>,
    effects: EffectLog,
    requests: Vec<squall_record::RequestRecord>,
    exchanges: BTreeMap<usize, squall_record::HttpExchange>,
    bodies: squall_workload::examples::ResponseExamples,
    contacts: Option<BTreeSet<Contact>>,
    leaders: InferredLeaders,
    sessions: squall_workload::client::ClientSessions,
    /// The access of the clients, commands and workload programs.
    access: Option<Access>,
    /// Checks of the run itself: run errors, and whether the workloads finished.
    run_checks: Vec<Invariant>,
    coverage: FaultCoverage,
    /// The workload names of the CronJobs.
    recurring: Vec<Name>,
    quiet_period_us: Option<Range<u64>>,
    quiet_seconds_us: Option<u64>,
    /// When the run ended, or `None` if the system did not start.
    end: Option<Duration>,
}

/// Measurements of a run that only the platform can provide.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunMeasurements {
    pub seed: u64,
    /// Virtual time from the start of the run to its end.
    pub virtual_time: Duration,
    pub wall_time: Duration,
    /// The number of events that the engine processed.
    pub events: u64,
    /// Hash of the trace, in hexadecimal.
    pub trace_hash: String,
    /// The wall-clock time at the start of the run, since the Unix epoch.
    pub epoch: Duration,
    /// The hosts that ran a command or exchanged application data, if the platform observes that.
    pub active_hosts: Option<BTreeSet<Name>>,
}

impl Runner {
    pub async fn run(self) -> RunnerOutcome {
        let (sender, queue) = unbounded_channel();
        tokio::select! {
            biased;
            never = requests::serve(&self, sender) => match never {},
            outcome = self.run_scenario(queue) => outcome,
        }
    }

    async fn run_scenario(
        &self,
        queue: UnboundedReceiver<requests::QueuedAction>,
    ) -> RunnerOutcome {
        let mut outcome = RunnerOutcome::new(self.scenario.clone());
        self.progress.run_started(&self.journal);
        self.update_leaders(); // starts the observation
        for role in &self.scenario.roles {
            if let RoleRule::LastLogged(text) = &role.rule {
                self.journal.retain_lines_with(text);
            }
        }
        declared::register(&self.scenario, &mut self.journal.reports());
        let timeline = Timeline::new(&self.scenario);
        let clients = self.clients().map(|name| self.platform.add_client(name));
        let clients: Vec<HostId> = clients.collect();

        // Apply the baseline link settings before anything starts.
        let coverage = Mutex::new(FaultCoverage::default());
        let mut faults = FaultInjector::new(self, &clients, &coverage);
        if let Err(failure) = self.bring_up(&mut faults).await {
            if !queue.is_empty() {
                let what =
                    "a step was requested during startup, but steps wait for the first phase";
                self.journal.add_unsupported("scenario", what);
            }
            outcome.run_checks = vec![*failure];
            return outcome;
        }

        let (scenario_clients, others) = clients.split_at(self.scenario.clients.len());
        let (workloads, library_host) = others.split_at(self.workloads.len());
        let generated = match self.set_up(library_host.first().copied()).await {
            Ok(generated) => generated,
            Err(reason) => {
                outcome.run_checks = vec![Check::SetupCompletes.no_answer(reason)];
                outcome.end = Some(self.platform.now());
                return outcome;
            }
        };
        if let Some(Control::Negative { delay, .. }) = self.scenario.control {
            sleep(delay).await;
            self.stop_tested_services().await;
        }
        let setup_commands = self.journal.reports().command_count();

        let start = self.platform.now();
        self.progress.system_is_up(start);
        self.progress.pods_scheduled(&self.journal.nodes());
        self.progress.hosts_known(&*self.system);
        let recorder = self.new_recorder(start);
        self.journal.reports().attach(&recorder);
        let tallies = self.start_workloads(workloads);

        let (bounds_sender, bounds) = unbounded_channel();
        let commands = CommandRunner::new(self);
        let scenario_run =
            ScenarioRun::new(self, &recorder, faults, &commands, scenario_clients, queue);
        outcome.sessions = scenario_run.sessions.clone();
        let workload_results = self.await_workloads(workloads, &tallies);
        let (phases, end) = futures::join!(
            self.check_phases(bounds, &recorder),
            scenario_run.run(&timeline, workload_results, generated.as_ref(), bounds_sender),
        );
        (outcome.phases, outcome.run_checks) = (phases, end.run_errors);
        (outcome.experiments, outcome.quiet_period_us) = (end.experiments, end.quiet_period_us);
        (outcome.quiet_seconds_us, outcome.effects) = (end.quiet_seconds_us, end.effects);

        if self.scenario.antithesis.sdk == Some(true) && !self.platform.collects_all_messages() {
            let detail = "this platform collects SDK assertions only from commands, not from the main processes of containers";
            outcome.run_checks.push(Check::AssertionsAreCollected.no_answer(detail.to_owned()));
        }
        outcome.recurring = self.recurring_workloads();
        outcome.coverage = std::mem::take(&mut *coverage.lock());
        outcome.coverage.end(|_| true, &*self.platform);
        outcome.end = Some(self.platform.now());

        let has_programs = !self.workloads.is_empty()
            || generated.is_some()
            || self.journal.reports().command_count() > setup_commands;
        outcome.access = recorder.access().max(has_programs.then_some(Access::Unknown));
        outcome.requests = recorder.take();
        if self.scenario.has_deployment() {
            squall_check::impact::add_hosts(&mut outcome.requests, &self.platform.calls());
        }
        outcome.bodies = recorder.take_examples();
        outcome.exchanges = recorder.take_exchanges();
        outcome.contacts = self.platform.contacts();
        self.update_leaders();
        outcome.leaders = std::mem::take(&mut *self.journal.leaders());
        self.progress.hosts_known(&*self.system);
        outcome
    }

    /// Returns the rules of the ending. Its properties need a quiet period even if that is not checked.
    fn rules(&self) -> Rules {
        let rules = self.scenario.rules(&self.outline);
        let mut kinds = self.scenario.properties.iter().map(|property| property.kind);
        let has_properties =
            kinds.any(|it| matches!(it, PropertyKind::Eventually | PropertyKind::Finally));
        Rules { recovery: rules.recovery.or(has_properties.then(Recovery::default)), ..rules }
    }

    /// See [`InferredLeaders::update`].
    fn update_leaders(&self) -> bool {
        let changes = self.journal.changes();
        self.journal.leaders().update(&self.scenario.roles, &*self.platform, &Pods::new(&changes))
    }

    /// Returns the names of the clients, followed by those of the workloads and of a library client.
    fn clients(&self) -> impl Iterator<Item = &str> {
        let clients = self.scenario.clients.iter().map(|client| &client.name);
        let workloads = self.workloads.iter().map(|workload| &workload.name);
        let library = self.scenario.generated_workload.as_ref().and_then(|it| it.library_host());
        clients.chain(workloads).chain(library).map(|name| name.value.as_str())
    }

    /// Returns the maximum time until a request's outcome is recorded, including all retries.
    fn request_deadline(&self) -> Duration {
        let clients = self.scenario.clients.iter();
        let tries = clients.map(|client| client.timeout.saturating_mul(1 + client.retries));
        tries.max().unwrap_or_default() + TIMEOUT_SLACK
    }

    /// Starts the system. The error is the result of `the-system-starts`.
    async fn bring_up(&self, faults: &mut FaultInjector<'_>) -> Result<(), Box<Invariant>> {
        let failure = |why, help| {
            Box::new(Invariant { help, ..Check::SystemStarts.result(Some(false), why) })
        };
        let within = self.scenario.system.startup_timeout;
        let mut up = std::pin::pin!(timeout(within, self.system.up()));
        let mut abort = self.progress.abort_startup();
        loop {
            tokio::select! {
                biased;
                result = &mut up => return match result {
                    Ok(result) => result.map_err(|why| failure(why, None)),
                    Err(_) => {
                        let help = "if it needs more time, raise `system.startup_timeout`";
                        Err(failure(self.describe_startup_timeout(within), Some(help.to_owned())))
                    }
                },
                why = &mut abort => return Err(failure(why, None)),
                () = self.platform.hosts_changed() => faults.hosts_changed(),
            }
        }
    }

    fn describe_startup_timeout(&self, within: Duration) -> String {
        let mut text = format!("the system has not started within {within:?}");
        for pod in self.journal.pods().iter().filter(|pod| !pod.ready && !pod.is_final) {
            text += &format!("; {} is not ready ({})", pod.name, pod.status);
        }
        text
    }

    /// Runs the setup commands, and waits for the SDK's `setup_complete` message if the scenario
    /// requires it. Then sets up the generated workload, if there is one.
    async fn set_up(&self, library_host: Option<HostId>) -> Result<Option<Workload<'_>>, String> {
        for setup in &self.scenario.system.setup {
            CommandRunner::new(self).run_setup(setup).await?;
        }
        let start = Instant::now();
        let limit = self.scenario.system.startup_timeout;
        let must_wait = self.scenario.antithesis.wait_for_setup == Some(true)
            && self.platform.collects_all_messages();
        while must_wait && !self.journal.reports().is_setup_complete {
            if start.elapsed() >= limit {
                return Err(format!(
                    r#"no container reported within {limit:?} that its setup is complete; call the SDK's `setup_complete`, or append {{"antithesis_setup":{{"status":"complete"}}}} to $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; `antithesis: {{wait_for_setup: false}}` in a scenario skips the wait"#
                ));
            }
            sleep(SETUP_POLL_INTERVAL).await;
        }
        match &self.scenario.generated_workload {
            Some(config) => generated::set_up(self, config, library_host).await.map(Some),
            None => Ok(None),
        }
    }

    /// Stops the services of a negative control. This is not a step, so healing does not undo it.
    async fn stop_tested_services(&self) {
        let is_compose = matches!(self.scenario.system.manifests, SystemManifests::Compose(_));
        for name in self.scenario.negative_control.iter().flatten() {
            // The kubelet would restart a killed container, and only some workloads can be scaled.
            let action = if is_compose { ProcessAction::Kill } else { ProcessAction::Pause };
            if is_compose || self.system.scale(name, 0).await.is_err() {
                // This fails if no container is running.
                let _ = self.system.act(name, action).await;
            }
        }
    }

    /// Creates the recorder of requests for a scenario that starts at `start`.
    fn new_recorder(&self, start: Duration) -> Recorder {
        let system = self.system.clone();
        let resolve = move |name: &str| match name.parse() {
            Ok(address) => system.service_at(address),
            Err(_) => system.container_with_id(name),
        };
        Recorder::new(start, Arc::new(resolve)).with_exchanges(self.records_exchanges)
    }

    /// Starts each workload on its host, and returns the tallies of their responses.
    fn start_workloads(&self, hosts: &[HostId]) -> Vec<ResponseTally> {
        let tallies: Vec<ResponseTally> = hosts.iter().map(|_| ResponseTally::default()).collect();
        for ((workload, host), tally) in self.workloads.iter().zip(hosts).zip(&tallies) {
            let program = tally.instrument(&workload.program);
            self.platform.start_client(*host, &program);
        }
        tallies
    }

    /// Waits for every workload to exit, and returns a check result for each.
    async fn await_workloads(&self, hosts: &[HostId], tallies: &[ResponseTally]) -> Vec<Invariant> {
        let end = Instant::now() + WORKLOAD_TIMEOUT;
        let mut results = Vec::new();
        for ((workload, host), tally) in self.workloads.iter().zip(hosts).zip(tallies) {
            let name = &workload.name.value;
            let ended = timeout_at(end, self.platform.client_exit(*host)).await;
            let detail = match ended {
                Ok(ContainerExit::Status(0)) => "done",
                Ok(ContainerExit::Status(_)) => "it returned an error",
                Ok(ContainerExit::Killed) => "it was killed",
                Err(_) => {
                    &format!("it is still running {WORKLOAD_TIMEOUT:?} after the scenario ended")
                }
            };
            let passed = matches!(ended, Ok(ContainerExit::Status(0)));
            let detail = format!("{detail}{tally}");
            let name = format!("{name} ends");
            let passed = Some(passed);
            results.push(Invariant { name, passed, detail, ..Invariant::default() });
        }
        results
    }

    /// Returns the workload names of the CronJobs.
    fn recurring_workloads(&self) -> Vec<Name> {
        let services = self.system.services();
        let recurring = services.iter().filter_map(|it| self.system.recurring_workload(it));
        recurring.map(Name::from).collect()
    }

    /// Waits for the programs on client hosts to exit. Returns false if one exceeds `limit`.
    async fn wait_for_exits(&self, hosts: &[HostId], limit: Duration) -> bool {
        let exits = join_all(hosts.iter().map(|host| self.platform.client_exit(*host)));
        timeout(limit, exits).await.is_ok()
    }

    /// Sends SIGTERM to clients, and waits for their requests. Returns false if one does not exit.
    async fn stop_clients(&self, hosts: &[HostId]) -> bool {
        hosts.iter().for_each(|host| self.platform.stop_client(*host));
        self.wait_for_exits(hosts, self.request_deadline()).await
    }
}

impl RunnerOutcome {
    /// Creates the outcome of a run whose system has not started.
    fn new(scenario: Arc<Scenario>) -> Self {
        Self {
            scenario,
            phases: Vec::new(),
            experiments: Vec::new(),
            effects: EffectLog::default(),
            requests: Vec::new(),
            bodies: Default::default(),
            exchanges: BTreeMap::new(),
            contacts: None,
            leaders: InferredLeaders::default(),
            sessions: Default::default(),
            access: None,
            run_checks: Vec::new(),
            coverage: FaultCoverage::default(),
            recurring: Vec::new(),
            quiet_period_us: None,
            quiet_seconds_us: None,
            end: None,
        }
    }

    /// Builds the run record, with the results of the declared checks. It has no verdict yet, and is
    /// not masked.
    pub fn into_record(self, measured: RunMeasurements, journal: &Journal) -> RunRecord {
        let contents = journal.take();
        let mut record = RunRecord {
            summary: Summary {
                scenario: self.scenario.name.clone(),
                seed: measured.seed,
                virtual_ms: millis(measured.virtual_time),
                wall_ms: millis(measured.wall_time),
                events: measured.events,
                trace_hash: measured.trace_hash,
                phases: self.phases,
                experiments: self.experiments,
                invariants: self.run_checks,
                notes: contents.notes,
                startups: contents.startups,
                unsupported: contents.unsupported,
                nondeterminism: contents.nondeterminism,
                ..Summary::default()
            },
            requests: self.requests,
            exchanges: self.exchanges,
            effects: self.effects,
            events: contents.events,
            changes: contents.changes,
            contacts: self.contacts,
            quiet_period_us: self.quiet_period_us,
            quiet_seconds_us: self.quiet_seconds_us,
            start_cost: contents.start_cost,
            ended_us: self.end.map(micros),
            rejected_syscalls: contents.rejected_calls,
            activities: contents.activities,
            stacks: contents.stacks,
            log: contents.log,
            epoch_us: micros(measured.epoch),
            origin: notes::origin(&self.scenario),
            ..RunRecord::default()
        };

        recurring::remove_absent_targets(&self.recurring, &mut record);
        if self.access.is_some() || !record.requests.is_empty() {
            let active_hosts = measured.active_hosts.as_ref();
            record.summary.scope = scope::from_record(&record, self.access, active_hosts);
        }
        let effects = squall_effects::check(&record.effects);
        record.summary.scope.writes = effects.rules;
        record.summary.scope.unchecked =
            [&self.scenario.unchecked_requests[..], &effects.unchecked].concat();
        self.leaders.record(&self.scenario.roles, &mut record);
        notes::explain_failed_startup(&mut record);
        let evidence = Evidence { record: &record, unlogged_errors: &journal.unlogged_errors() };
        let note = notes::failure_without_faults(evidence, &self.bodies);
        record.summary.notes.extend(note);

        let reports = std::mem::take(&mut *journal.reports());
        let missed =
            self.coverage.apply(self.scenario.allow_ineffective_faults, &mut record.summary);
        // After an incomplete setup, each checker would only report that it has no operations.
        let is_set_up = (self.scenario.generated_workload.is_none()
            && self.scenario.system.setup.is_empty())
            || record.summary.invariants.iter().all(|it| it.name != Check::SetupCompletes.name());
        let mut results =
            if is_set_up { invariants::check(&self.scenario, &mut record) } else { Vec::new() };
        if let Some(end) = self.end {
            results.extend(declared::finish(&self.scenario, reports, micros(end), &mut record));
        }

        results.extend(effects.failures);
        results.extend(missed.map(|fault| Check::EveryStepIsDone.no_answer(fault.to_string())));
        results.extend(self.sessions.results(&self.scenario));
        results.extend(notes::unmatched_values(&self.scenario, &record));
        results.extend(expectations::names::check(&self.scenario, &record));
        record.summary.invariants.extend(results);
        notes::add_error_bodies(&mut record, &self.bodies);
        record
    }
}

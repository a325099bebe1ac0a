//! Runs a plan: configures the engine, starts the control plane and the runner, and builds the record.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_check::verdict::{self, ControlResult};
use squall_compose::daemon::{Compose, DaemonTiming};
use squall_container::dns::DnsCaching;
use squall_container::hosts::HostId;
use squall_container::{HostManager, SKIPPED};
use squall_engine::observe::{NetworkEvent, NetworkEventKind};
use squall_engine::{Config, LineStream, ProcessLine, SeededRandom, WrongPort};
use squall_host::Mutex;
use squall_host::output::MAIN_PROCESS;
use squall_host::preemption::PreemptionLedger;
use squall_kubernetes::Kube;
use squall_kubernetes::api_server::ApiServer;
use squall_kubernetes::plan::ApiPlan;
use squall_record::{IgnoredSetting, Preemption, RunRecord};
use squall_runner::journal::Journal;
use squall_runner::platform::{Platform, SystemUnderTest};
use squall_runner::runner::{ProgressListener, RunMeasurements, Runner};
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::{Failpoint, Scenario};
use squall_scenario::plan::{PlannedSystem, ScenarioPlan};

use crate::call_log::{CallLog, CallObserver};
use crate::call_spans::CallSpans;
use crate::calls::CallTracker;
use crate::computation::Computations;
use crate::failpoints::{FailpointTable, FileObserver};
use crate::guest_requests::GuestRequests;
use crate::guests::GuestTable;
use crate::hooks::RunHooks;
use crate::host_table::HostTable;
use crate::kubernetes::KubernetesSystem;
use crate::platform::{NameResolution, PlatformOptions, SimulatedPlatform};
use crate::shell::ShellSession;
use crate::startup::StartupTimes;
use crate::system::ComposeSystem;
use crate::warm::{self, WarmFiles};
use crate::{ContainerExec, command_words, docker_api, kubernetes_api, notes, trace_file};

/// The address of the cluster's DNS service. k3s uses the tenth address of the service range.
const CLUSTER_DNS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 43, 0, 10)), 53);
const CLUSTER_DNS_NAME: &str = "kube-dns.kube-system.svc.cluster.local";

/// Virtual time allowed in addition to the phases, for startup and the last responses.
const VIRTUAL_SLACK: Duration = Duration::from_secs(3_600);
/// The extra virtual time, and the real-time idle limit, for a run with a shell or a breakpoint.
pub(crate) const DAY: Duration = Duration::from_secs(24 * 3_600);

/// Runs a plan in the simulation and its controls, and returns its masked record.
/// `exec` runs a command in a
/// container, like `docker exec`.
pub fn run(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, RunError> {
    let mut record = run_unmasked(plan, exec, options, progress, None)?;
    verdict::apply(&plan.rules(), &mut record, |control| {
        let options = RunOptions { seed: options.seed, ..RunOptions::default() };
        let record = run_unmasked(&plan.control(control), exec, &options, Arc::new(()), None)?;
        Ok(ControlResult::new(&plan.rules(), &record))
    })?;
    plan.secrets.mask(&mut record);
    Ok(record)
}

/// Like [`run`], but the record has no verdict and is not masked. A `shell` may stay open indefinitely, so it
/// disables the watchdog that detects blocking programs.
pub fn run_unmasked(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    shell: Option<ShellSession>,
) -> Result<RunRecord, RunError> {
    run_plan(plan, exec, options, progress, RunHooks { shell, ..RunHooks::default() })
}

/// Collects the facts of a run on the simulation thread.
struct RunObservers {
    journal: Arc<Journal>,
    preemptions: PreemptionLedger,
    failpoints: FailpointTable,
    hosts: HostTable,
    calls: Option<CallTracker>,
    call_spans: Option<CallSpans>,
    guest_requests: Option<Mutex<GuestRequests>>,
    startup_times: Arc<StartupTimes>,
    computations: Computations,
}

/// Like [`run`], with hooks. The caller must mask the record.
pub fn run_plan(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    RunHooks { observer, file_writes, breakpoint, shell }: RunHooks,
) -> Result<RunRecord, RunError> {
    let observers = Arc::new(RunObservers::new(plan, options, file_writes));
    let journal = &observers.journal;
    let may_suspend = shell.is_some() || breakpoint.is_some();
    let config = observers.engine_config(plan, options, observer, may_suspend)?;
    let guests = GuestTable::new(journal.clone(), breakpoint);
    let platform_options = observers.platform_options(plan, options.seed, guests.clone());
    let warm = WarmFiles::load(plan, exec, journal);

    let started = Instant::now();
    let epoch = config.epoch;
    let shared = (plan.clone(), options.clone(), observers.clone());
    let outcome = squall_engine::run(config, async move |control| {
        let (plan, options, observers) = shared;
        guests.arm_breakpoint(&control);
        let journal = observers.journal.clone();
        let platform =
            Arc::new(SimulatedPlatform::new(control, exec, journal.clone(), platform_options));
        let startup_timeout = plan.scenario.system.startup_timeout;
        let system = create_system(plan.cluster, &plan.versions, &platform, startup_timeout, warm);

        let runner = Runner {
            scenario: plan.scenario.clone(),
            outline: plan.outline,
            workloads: plan.workloads,
            platform: platform.clone(),
            system: system.clone(),
            journal,
            progress,
            seed: options.seed,
            records_exchanges: options.records_exchanges,
            may_skip_experiments: options.may_skip_experiments,
            branch: plan.branch,
        };

        let outcome = match shell {
            Some(shell) => shell.run_scenario(runner, platform.clone()).await,
            None => (runner.run().await, None),
        };
        let names = || host_names(&plan.scenario, &*system, &platform);
        observers.fill_sinks(&options, platform.now(), names);
        let unknown_names = platform.contacts.lock().unknown_names();
        (outcome, unknown_names)
    })
    .map_err(|error| RunError::Simulator {
        host: error.host,
        at: Duration::from_nanos(error.at_ns),
        what: plan.secrets.masked(&error.what),
    })?;

    // Classes become patterns in generated scenarios, which must not contain secrets.
    if let Some(sink) = &options.event_counts {
        for events in sink.lock().values_mut() {
            events
                .classes
                .retain(|(class, _)| !observers.failpoints.has_secret(class, &plan.secrets));
        }
    }

    let ((runner_outcome, shell_check), unknown_names) = outcome.value;
    let measurements = RunMeasurements {
        seed: options.seed,
        virtual_time: outcome.elapsed,
        wall_time: started.elapsed(),
        events: outcome.events,
        trace_hash: format!("{:016x}", outcome.trace_hash),
        epoch,
        active_hosts: Some(observers.hosts.active_hosts()),
    };

    let mut record = runner_outcome.into_record(measurements, journal);
    record.summary.invariants.extend(shell_check);
    notes::add_unknown_names(&mut record, unknown_names);
    add_plan_facts(&mut record, plan);
    observers.add_to(&mut record, plan, options, &outcome.wrong_ports);
    Ok(record)
}

impl RunObservers {
    fn new(
        plan: &ScenarioPlan,
        options: &RunOptions,
        file_writes: Option<Arc<dyn FileObserver>>,
    ) -> Self {
        let scenario = &plan.scenario;
        let hosts = HostTable::default();
        let failpoints = FailpointTable::new(options, hosts.clone(), file_writes);
        let mut triggers = scenario.steps().filter_map(|step| step.when.as_ref());
        // With the SDK, a command can request such a failpoint.
        let has_trigger = scenario.provides_sdk()
            || triggers.any(Failpoint::is_on_calls)
            || scenario.phases.iter().any(|phase| phase.length.write().is_some());
        let logs_calls = options.calls.is_some();
        let has_experiments = scenario.phases.iter().any(|phase| phase.is_experiment);
        Self {
            journal: Arc::default(),
            preemptions: PreemptionLedger::new(scenario.system.preemptions.as_deref()),
            calls: (logs_calls || has_trigger)
                .then(|| CallTracker::new(failpoints.clone(), logs_calls)),
            call_spans: (has_experiments && !scenario.clients.is_empty()).then(CallSpans::default),
            guest_requests: (options.records_guest_requests && scenario.clients.is_empty())
                .then(|| Mutex::new(GuestRequests::new(failpoints.clone()))),
            failpoints,
            hosts,
            startup_times: Arc::new(StartupTimes::new(plan)),
            computations: Computations::new(plan),
        }
    }

    /// `may_suspend` is true if a shell or a breakpoint can hold the simulation indefinitely.
    fn engine_config(
        self: &Arc<Self>,
        plan: &ScenarioPlan,
        options: &RunOptions,
        mut observer: Option<CallObserver>,
        may_suspend: bool,
    ) -> Result<Config, RunError> {
        let default = Config::default();
        let (slack, stall_limit) =
            if may_suspend { (DAY, DAY) } else { (VIRTUAL_SLACK, default.stall_limit) };
        // Real systems do not start on an exact second, which would affect programs with deadlines in
        // whole seconds.
        let fraction = SeededRandom::new(options.seed, "calendar").below(1_000_000_000);
        let trace = options.trace.as_deref().map(|path| trace_file::create(path, &plan.secrets));

        let for_network = self.clone();
        let for_lines = self.clone();
        let journal = self.journal.clone();
        let needs_all_events = observer.is_some() || self.call_spans.is_some();
        let mut call_log = (needs_all_events || self.guest_requests.is_some())
            .then(|| CallLog::new(self.hosts.clone(), !needs_all_events));

        Ok(Config {
            seed: options.seed,
            reseed: plan.branch.as_ref().map(|branch| (branch.name.at(), branch.name.seed)),
            may_lose_power: plan.scenario.may_lose_power(),
            prefix: match &plan.cluster {
                PlannedSystem::Compose(system) => system.prefix(),
                PlannedSystem::Kubernetes(..) => String::new(),
            },
            epoch: plan.scenario.system.start_time.unwrap_or_default().since_epoch()
                + Duration::from_nanos(fraction),
            link: plan.scenario.network,
            virtual_limit: plan.timeline.end + plan.timeline.overtime + slack,
            stall_limit,
            trace: trace.transpose()?,
            observer: Some(Box::new(move |event: &NetworkEvent<'_>| {
                for_network.hosts.record(event);
                for_network.record_failed_connection(event);
                let Some(log) = &mut call_log else { return };
                log.record(event, |event| {
                    if let Some(requests) = &for_network.guest_requests {
                        requests.lock().record(event);
                    }
                    if let Some(spans) = &for_network.call_spans {
                        spans.record(event);
                    }
                    if let Some(observer) = &mut observer {
                        observer(event);
                    }
                });
            })),
            tap: self.calls.as_ref().map(CallTracker::tap),
            preemptions: self.preemptions.clone(),
            reader: Box::new(move |host, line| for_lines.record_line(host, &line)),
            process_observer: Box::new(move |host, event| journal.record_process(host, event)),
        })
    }

    fn platform_options(
        &self,
        plan: &ScenarioPlan,
        seed: u64,
        guests: GuestTable,
    ) -> PlatformOptions {
        let names = match &plan.cluster {
            PlannedSystem::Compose(_) => NameResolution::default(),
            PlannedSystem::Kubernetes(_, manifests) => {
                let ttl_s = manifests.parameters.dns_ttl_s;
                let caches = manifests.parameters.dns_cache;
                NameResolution { server: CLUSTER_DNS, caching: DnsCaching { ttl_s, caches } }
            }
        };
        PlatformOptions {
            seed,
            cpu: plan.scenario.cpu,
            names,
            has_sdk: plan.provides_sdk(),
            discard: plan.scenario.system.discard_unsynced,
            command_words: command_words::from_plan(plan),
            startup_times: self.startup_times.clone(),
            computations: self.computations.clone(),
            failpoints: self.failpoints.clone(),
            hosts: self.hosts.clone(),
            guests,
            call_spans: self.call_spans.clone().unwrap_or_default(),
            calls: self.calls.clone(),
        }
    }

    fn record_failed_connection(&self, event: &NetworkEvent<'_>) {
        if let NetworkEventKind::Call(call) = &event.what
            && let Some(text) = notes::failed_connection(call, &self.hosts)
            && let Some(host) = self.hosts.name(event.host)
        {
            let at = Duration::from_nanos(event.at_ns);
            self.journal.record_unlogged_error(at, host.as_str(), &text);
        }
    }

    fn record_line(&self, host: &str, line: &ProcessLine) {
        let journal = &self.journal;
        let text = &line.text;
        let at = Duration::from_nanos(line.at_ns);
        let writer = Some((line.host, line.writer));
        match line.stream {
            LineStream::ReportNote => journal.add_note(format!("{host}: {text}")),
            LineStream::Panic => journal.record_panic(at, host, text),
            LineStream::Preemption => journal.record_preemption(at, host, text),
            LineStream::Message(id) => journal.record_message(at, host, id, text, writer),
            stream => {
                let id = if let LineStream::Command(id) = stream { id } else { MAIN_PROCESS };
                self.failpoints.on_line(line.host, text);
                journal.record_output(at, host, id, text, writer)
            }
        }
    }

    /// Stores the event counts, syscalls and calls that `options` requests, for a run that ended at `end`.
    fn fill_sinks(
        &self,
        options: &RunOptions,
        end: Duration,
        names: impl Fn() -> BTreeMap<HostId, String>,
    ) {
        if let Some(sink) = &options.event_counts {
            *sink.lock() = self.failpoints.event_counts(end, &names());
        }
        if let Some(sink) = &options.syscalls {
            *sink.lock() = self.failpoints.take_syscalls(&names());
        }
        if let (Some(sink), Some(calls)) = (&options.calls, &self.calls) {
            *sink.lock() = calls.take_log(&names());
        }
    }

    /// Adds the observations that do not affect the verdict.
    fn add_to(
        &self,
        record: &mut RunRecord,
        plan: &ScenarioPlan,
        options: &RunOptions,
        wrong_ports: &[WrongPort],
    ) {
        record.preemptions.extend(self.preemptions.points().into_iter().map(|point| Preemption {
            at_us: point.at.as_micros() as u64,
            host: point.host.as_str().into(),
            is_applied: point.is_applied,
        }));
        let depends_on_startup = notes::may_depend_on_startup_time(record);
        let summary = &mut record.summary;
        let counts = self.preemptions.counts_by_host();
        let are_explicit = plan.scenario.system.preemptions.is_some();
        summary.verbose_notes.extend(notes::preemption_note(&counts, are_explicit));
        let of_servers = wrong_ports.iter().filter(|wrong| !wrong.listens.is_empty());
        summary.notes.extend(of_servers.map(notes::describe_wrong_port));
        summary.notes.extend(self.computations.unmatched_notes());
        let notes =
            if depends_on_startup { &mut summary.notes } else { &mut summary.verbose_notes };
        notes.extend(self.startup_times.note(&summary.startups));
        summary.computation_notes = self.computations.notes(plan);
        if let Some(requests) = &self.guest_requests {
            requests.lock().add_to(record, options.records_exchanges);
        }
    }
}

/// Creates the control plane and its API server. No container is started yet.
fn create_system(
    plan: PlannedSystem,
    versions: &[PlannedSystem],
    platform: &Arc<SimulatedPlatform>,
    startup_timeout: Duration,
    warm: Option<WarmFiles>,
) -> Arc<dyn SystemUnderTest> {
    let seed = platform.options.seed;
    let startup = platform.options.startup_times.clone();
    match plan {
        PlannedSystem::Compose(plan) => {
            // A warm start continues with the containers of the first startup.
            let id_seed = if warm.is_some() { warm::SEED } else { seed };
            let daemon = DaemonTiming { id_seed, ..DaemonTiming::new(startup_timeout, seed) };
            let compose = Compose::new(plan, platform.clone(), daemon);
            docker_api::start(platform, &compose);
            let warm = warm.map(|files| (Arc::new(files), platform.control.clone()));
            let versions = versions.iter().filter_map(PlannedSystem::compose).cloned().collect();
            Arc::new(ComposeSystem { compose, versions, warm, kubelet: Mutex::default(), startup })
        }
        PlannedSystem::Kubernetes(plan, manifests) => {
            platform.set_name(CLUSTER_DNS_NAME, vec![CLUSTER_DNS.ip()]);
            let versions =
                Vec::from_iter(versions.iter().filter_map(PlannedSystem::kubernetes).cloned());
            let all = || versions.iter().chain([&plan]);
            let has_policies = all().any(|it| !it.network_policies.is_empty());
            let bindings = all().flat_map(|it| it.api.bindings.clone()).collect();
            let api =
                all().any(|it| it.has_api_server).then(|| ApiPlan { bindings, ..plan.api.clone() });

            let kube = Kube::new(plan, platform.clone(), manifests.parameters.clone(), seed);
            let api_server = api.map(|api| {
                kubernetes_api::start(platform, ApiServer::new(kube.clone(), api, seed))
            });
            if has_policies {
                platform.enforce_policies(kube.policy_filter(CLUSTER_DNS));
            }
            Arc::new(KubernetesSystem {
                kube,
                versions,
                api_server,
                manifests,
                startup_timeout,
                startup,
            })
        }
    }
}

/// Adds the containers and the unsupported and ignored settings of a plan.
fn add_plan_facts(record: &mut RunRecord, plan: &ScenarioPlan) {
    for difference in &plan.outline.unsupported {
        let origin = difference.origin.as_ref().map(|origin| format!("{origin}: "));
        record.summary.unsupported.push(origin.unwrap_or_default() + &difference.message);
    }
    let tls = notes::unterminated_tls(plan, record);
    record.summary.unsupported.extend(tls);
    let ignored = plan.outline.without_effect.iter().map(|(what, origin)| IgnoredSetting {
        file: origin.file.to_string(),
        line: origin.line,
        what: what.clone(),
    });
    record.summary.set_ignored(ignored.collect());
    for unit in &plan.outline.units {
        if unit.is_job || unit.programs.iter().all(|program| program == SKIPPED) {
            record.summary.scope.no_traffic.remove(&unit.name);
        }
    }
    record.origin.containers.clone_from(&plan.outline.containers);
}

/// Returns the service or client of each host.
fn host_names(
    scenario: &Scenario,
    system: &dyn SystemUnderTest,
    platform: &SimulatedPlatform,
) -> BTreeMap<HostId, String> {
    let clients = scenario.clients.iter().map(|client| &client.name.value);
    let mut names: BTreeMap<_, _> =
        clients.filter_map(|name| Some((platform.client(name)?, name.clone()))).collect();
    for service in system.services() {
        names.extend(system.hosts(&service).into_iter().map(|host| (host, service.clone())));
    }
    names
}

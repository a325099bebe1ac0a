//! The simulated platform: runs a scenario plan on `squall_engine`.
//!
//! | module | contents |
//! |---|---|
//! | `programs` | the program registry, including guests from the local machine |
//! | `package` | versions of locally installed programs |
//! | `platform` | hosts, links and DNS, on top of the engine's `Control` |
//! | `system` | the system under test on Compose |
//! | `kubernetes` | the system under test on Kubernetes |
//! | `kubernetes_api` | the HTTPS server of the Kubernetes API |
//! | `policy_net` | NetworkPolicies on the sockets of a host |
//! | `https_probe` | TLS for the kubelet's probes |
//! | `docker_api` | the HTTP server behind a mounted Docker socket |
//! | `pods` | pod faults applied to Compose containers |
//! | `commands` | commands that a process spawns |
//! | `run_command` | workload commands and `exec` steps |
//! | `shell` | an interactive shell on a simulated host |
//! | `inspect` | observes a replay without changing it |
//! | `startup` | the startup times of services |
//! | `computation` | declared and undeclared long computations of guests |
//! | `warm` | warm starts from cached files |
//! | `http` | interceptors for HTTP faults |
//! | `failpoints` | failpoints and event counts |
//! | `calls` | the calls between containers, and the failpoints on them |
//! | `contacts` | which hosts communicated, for the run record |
//! | `request_trace` | tracing of requests and values |
//! | `reach` | which hosts the workload reached |
//! | `traffic` | which hosts communicate, for discovery |
//! | `http_log` | the HTTP messages of commands, for discovery |
//! | `written` | recognizes written values in data |
//! | `trace_file` | the event trace as a file |
//!
//! DNS is served by a dedicated host outside the system. Every host has a route to it from the
//! usual name server address: 127.0.0.11 on Docker, or 10.43.0.10 on Kubernetes.

mod calls;
mod command_words;
mod commands;
mod computation;
mod contacts;
mod docker_api;
mod failpoints;
mod http;
mod http_log;
mod https_probe;
mod inspect;
mod kubernetes;
mod kubernetes_api;
mod package;
mod platform;
mod pods;
mod policy_net;
mod programs;
mod reach;
mod request_trace;
mod run_command;
mod shell;
mod startup;
mod system;
mod trace_file;
mod traffic;
mod warm;
mod written;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use squall_compose::daemon::{Compose, DaemonTiming};
use squall_container::dns::DnsCaching;
use squall_container::hosts::HostId;
use squall_container::{HostManager, SKIPPED};
use squall_engine::observe::{NetworkEvent, NetworkObserver};
use squall_engine::{Config, LineStream, SeededRandom, WrongPort};
use squall_host::command::CommandOutput;
use squall_host::net::LOCALHOST_V6;
use squall_host::output::MAIN_PROCESS;
use squall_host::preemption::PreemptionLedger;
use squall_host::{Host, Mutex};
use squall_kubernetes::Kube;
use squall_kubernetes::api_server::ApiServer;
use squall_record::{Failure, HttpResult, IgnoredSetting, Preemption, RunRecord};

use squall_runner::journal::Journal;
use squall_runner::runner::{ProgressListener, RunMeasurements, Runner};
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::{Failpoint, StartMode};
use squall_scenario::plan::{PlannedSystem, ScenarioPlan};

use calls::CallTracker;
use computation::Computations;
use failpoints::{FailpointTable, FileObserver};
pub use http_log::{RawExchange, record_http};
use inspect::guests::{GuestBreakpoint, GuestTable};
pub use inspect::{
    CoreRequest, GuestState, GuestStateRequest, Inspection, InspectionRequest, inspect,
};
use kubernetes::KubernetesSystem;
use platform::{NameResolution, PlatformOptions, SimulatedPlatform};
pub use programs::{programs, user_program, with_versions};
use reach::ReachTracker;
use request_trace::GuestRequests;
pub use request_trace::{trace_requests, trace_values};
pub use shell::ShellSession;
pub use squall_guest::{
    GuestInputs, MountCache, become_root, machine_fingerprint, schema as settings_of_real_programs,
};
use squall_runner::platform::{Platform, SystemUnderTest};
use startup::StartupTimes;
use system::ComposeSystem;
pub use traffic::TrafficLog;
use warm::WarmFiles;
use written::WrittenValues;

/// Runs a command in a container, with the container's environment.
pub type ContainerExec = for<'a> fn(
    &'a Host,
    &'a BTreeMap<String, String>,
    &'a [String],
) -> BoxFuture<'a, CommandOutput>;

/// The address of the cluster's DNS service. k3s uses the tenth address of the service range.
const CLUSTER_DNS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 43, 0, 10)), 53);
const CLUSTER_DNS_NAME: &str = "kube-dns.kube-system.svc.cluster.local";

/// Virtual time allowed in addition to the phases, for startup and the last responses.
const VIRTUAL_SLACK: Duration = Duration::from_secs(3_600);
/// The extra virtual time, and the real-time idle limit, for a run with a shell or a breakpoint.
const A_DAY: Duration = Duration::from_secs(24 * 3_600);

/// Runs a plan in the simulation and returns its masked record. `exec` runs a command in a
/// container, like `docker exec`.
pub fn run(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, RunError> {
    let mut record = run_unmasked(plan, exec, options, progress, None)?;
    plan.secrets.mask(&mut record);
    Ok(record)
}

/// Like [`run`], but the caller must mask the record. A `shell` may stay open indefinitely, so it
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

/// Optional additions to a run. Only a shell affects it.
#[derive(Default)]
struct RunHooks {
    observer: Option<NetworkObserver>,
    /// The run's tracker, which an observer may read.
    reach: ReachTracker,
    /// Receives the file writes of guests, at the same cost as [`RunOptions::event_counts`].
    file_writes: Option<Arc<dyn FileObserver>>,
    breakpoint: Option<GuestBreakpoint>,
    shell: Option<ShellSession>,
}

fn run_plan(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    RunHooks { mut observer, reach, file_writes, breakpoint, shell }: RunHooks,
) -> Result<RunRecord, RunError> {
    let journal = Arc::new(Journal::new());
    let written = journal.clone();
    let usual = Config::default();
    let may_suspend = shell.is_some() || breakpoint.is_some();
    let (slack, stall_limit) =
        if may_suspend { (A_DAY, A_DAY) } else { (VIRTUAL_SLACK, usual.stall_limit) };
    let guests = GuestTable::new(journal.clone(), breakpoint);
    // Real systems do not start on an exact second, which would affect programs with deadlines in
    // whole seconds.
    let fraction = SeededRandom::new(options.seed, "calendar").below(1_000_000_000);
    let prefix = match &plan.cluster {
        PlannedSystem::Compose(system) => system.prefix(),
        PlannedSystem::Kubernetes(..) => String::new(),
    };
    let preemptions = PreemptionLedger::new(plan.scenario.system.preemptions.as_deref());
    let trace = options.trace.as_deref().map(|path| trace_file::create(path, &plan.secrets));
    let (event_counts, syscall_sink) = (options.event_counts.clone(), options.syscalls.clone());
    let failpoints = FailpointTable::new(options, file_writes);
    let (observed, counted) = (failpoints.clone(), failpoints.clone());
    reach.follow(WrittenValues::from_scenario(&plan.scenario));
    let mut triggers = plan.scenario.steps().filter_map(|step| step.when.as_ref());
    let call_sink = options.calls.clone();
    // With the SDK, a command can request such a failpoint.
    let has_trigger = plan.scenario.provides_sdk() || triggers.any(Failpoint::is_on_calls);
    let calls = (call_sink.is_some() || has_trigger)
        .then(|| CallTracker::new(failpoints.clone(), call_sink.is_some()));
    let (socket_reach, output_reach) = (reach.clone(), reach.clone());
    let guest_requests = (options.records_guest_requests && plan.scenario.clients.is_empty())
        .then(|| Arc::new(Mutex::new(GuestRequests::new(reach.clone(), failpoints.clone()))));
    let observed_requests = guest_requests.clone();
    let config = Config {
        seed: options.seed,
        reseed: plan.branch.as_ref().map(|branch| (branch.name.at(), branch.name.seed)),
        may_lose_power: plan.scenario.may_lose_power(),
        prefix,
        epoch: usual.epoch + Duration::from_nanos(fraction),
        link: plan.scenario.network,
        virtual_limit: plan.timeline.end + plan.timeline.overtime + slack,
        stall_limit,
        trace: trace.transpose()?,
        observer: Some(Box::new(move |event: &NetworkEvent<'_>| {
            socket_reach.record(event);
            if let Some(requests) = &observed_requests {
                requests.lock().record(event);
            }
            if let Some(observer) = &mut observer {
                observer(event);
            }
        })),
        tap: calls.as_ref().map(CallTracker::tap),
        preemptions: preemptions.clone(),
        reader: Box::new(move |host, line| {
            let (at, writer) = (Duration::from_nanos(line.at_ns), Some((line.host, line.writer)));
            match line.stream {
                LineStream::ReportNote => written.add_note(format!("{host}: {}", line.text)),
                LineStream::Panic => written.record_panic(at, host, &line.text),
                LineStream::Preemption => written.record_preemption(at, host, &line.text),
                LineStream::Command(id) => {
                    observed.on_line(line.host, &line.text);
                    written.record_output(at, host, id, &line.text, writer)
                }
                LineStream::Message(id) => written.record_message(at, host, id, &line.text, writer),
                _ => {
                    observed.on_line(line.host, &line.text);
                    written.record_output(at, host, MAIN_PROCESS, &line.text, writer)
                }
            }
            if written.is_operation_from(host, &line.text) {
                output_reach.add_workload(line.host);
            }
        }),
        process_observer: Box::new({
            let journal = journal.clone();
            move |at, host, name, event| journal.record_process(at, host, name, event)
        }),
        ..usual
    };
    let has_sdk = plan.provides_sdk();
    let warm = match &plan.cluster {
        PlannedSystem::Compose(system) if plan.scenario.system.start == StartMode::Warm => {
            Some(warm::cached_files(&plan.scenario, system, exec, has_sdk))
        }
        _ => None,
    };
    let warm = warm.and_then(|kept| {
        journal.add_note(match &kept {
            Ok(_) => "warm start: the system's first startup is not tested".to_owned(),
            Err(why) => format!(
                "cold start, because the files of the first startup cannot be cached: {why}"
            ),
        });
        kept.ok()
    });
    let (wall, epoch) = (Instant::now(), config.epoch);
    let (scenario, cluster, reported) =
        (plan.scenario.clone(), plan.cluster.clone(), journal.clone());
    let (outline, workloads, seed) = (plan.outline.clone(), plan.workloads.clone(), options.seed);
    let (records_exchanges, branch) = (options.records_exchanges, plan.branch.clone());
    let startup_times = Arc::new(StartupTimes::new(plan));
    let times = startup_times.clone();
    let computations = Computations::new(plan);
    let platform_options = PlatformOptions {
        seed,
        cpu: scenario.cpu,
        names: match &cluster {
            PlannedSystem::Compose(_) => NameResolution::default(),
            PlannedSystem::Kubernetes(_, of) => NameResolution {
                server: CLUSTER_DNS,
                caching: DnsCaching {
                    ttl_s: of.parameters.dns_ttl_s,
                    caches: of.parameters.dns_cache,
                },
            },
        },
        has_sdk,
        discard: scenario.system.discard_unsynced,
        command_words: command_words::from_scenario(&scenario, &cluster),
        startup_times: startup_times.clone(),
        computations: computations.clone(),
        failpoints: failpoints.clone(),
        reach: reach.clone(),
        guests: guests.clone(),
    };
    let outcome = squall_engine::run(config, async move |control| {
        guests.arm_breakpoint(&control);
        let warm = warm.map(|kept| WarmFiles::new(control.clone(), kept));
        let platform =
            Arc::new(SimulatedPlatform::new(control, exec, reported.clone(), platform_options));
        let startup_timeout = scenario.system.startup_timeout;
        let system: Arc<dyn SystemUnderTest> = match cluster {
            PlannedSystem::Compose(plan) => {
                // A warm start continues with the containers of the first startup.
                let id_seed = if warm.is_some() { warm::SEED } else { seed };
                let daemon = DaemonTiming { id_seed, ..DaemonTiming::new(startup_timeout, seed) };
                let compose = Compose::new(plan, platform.clone(), daemon);
                docker_api::start(&platform, &compose);
                Arc::new(ComposeSystem::new(compose, warm, times))
            }
            PlannedSystem::Kubernetes(plan, of) => {
                platform.set_name(CLUSTER_DNS_NAME, vec![CLUSTER_DNS.ip()]);
                let parameters = of.parameters.clone();
                let api = plan.has_api_server.then(|| plan.api.clone());
                let kube = Kube::new(plan, platform.clone(), parameters, seed);
                let api_server = api.map(|api| {
                    kubernetes_api::start(&platform, ApiServer::new(kube.clone(), api, seed))
                });
                if let Some(filter) = kube.policy_filter(CLUSTER_DNS) {
                    platform.enforce_policies(filter);
                }
                Arc::new(KubernetesSystem::new(kube, api_server, of, startup_timeout, times))
            }
        };
        let runner = Runner {
            scenario: scenario.clone(),
            outline,
            workloads,
            platform: platform.clone(),
            system: system.clone(),
            journal: reported,
            progress,
            seed,
            records_exchanges,
            branch,
        };
        let outcome = match shell {
            Some(shell) => shell.run_scenario(runner, platform.clone()).await,
            None => (runner.run().await, None),
        };
        if let Some(sink) = event_counts {
            let names = host_names(&scenario, &*system, &platform);
            *sink.lock() = failpoints.event_counts(platform.now(), &names);
        }
        if let Some(sink) = syscall_sink {
            *sink.lock() = failpoints.take_syscalls(&host_names(&scenario, &*system, &platform));
        }
        if let Some((sink, calls)) = call_sink.zip(calls) {
            *sink.lock() = calls.take_log(&host_names(&scenario, &*system, &platform));
        }
        (outcome, platform.contacts())
    })
    .map_err(|broken| RunError::Simulator {
        host: broken.host,
        at: Duration::from_nanos(broken.at_ns),
        what: plan.secrets.masked(&broken.what),
    })?;
    // Classes become patterns in generated scenarios, which must not contain secrets.
    if let Some(sink) = &options.event_counts {
        for events in sink.lock().values_mut() {
            events.classes.retain(|(class, _)| !counted.has_secret(class, &plan.secrets));
        }
    }
    let ((reported, without_shell), contacts) = outcome.value;
    let timeline = RunRecord { contacts, ..journal.timeline() };
    let measured = RunMeasurements {
        seed: options.seed,
        virtual_time: outcome.elapsed,
        wall_time: wall.elapsed(),
        events: outcome.events,
        trace_hash: format!("{:016x}", outcome.trace_hash),
        epoch,
        reached_hosts: reach.reached_hosts(plan, &timeline),
    };
    let mut record = reported.into_record(measured, &journal);
    record.summary.invariants.extend(without_shell.into_iter().chain(plan.stubbed_tests_check()));
    for difference in &plan.outline.unsupported {
        let origin = difference.origin.as_ref().map(|origin| format!("{origin}: "));
        record.summary.unsupported.push(origin.unwrap_or_default() + &difference.message);
    }
    record.summary.unsupported.extend(unterminated_tls(plan, &record));
    record.summary.verdict = record.summary.compute_verdict();
    record.preemptions.extend(preemptions.points().into_iter().map(|point| Preemption {
        at_us: point.at.as_micros() as u64,
        host: point.host.as_str().into(),
        is_applied: point.is_applied,
    }));
    let switches = preemptions.counts_by_host();
    let searched = preemption_note(&switches, plan.scenario.system.preemptions.is_some());
    let wrong_ports = outcome.wrong_ports.iter().map(describe_wrong_port);
    record.summary.notes.extend(wrong_ports);
    record.summary.verbose_notes.extend(searched);
    record.summary.notes.extend(computations.unmatched_notes());
    record.summary.computation_notes = computations.notes(plan);
    record.summary.notes.extend(startup_times.note(&record.summary.startups));
    let ignored = plan.outline.without_effect.iter();
    let ignored = ignored.map(|(what, origin)| IgnoredSetting {
        file: origin.file.to_string(),
        line: origin.line,
        what: what.clone(),
    });
    record.summary.set_ignored(ignored.collect());
    for unit in &plan.outline.units {
        if unit.is_job || unit.programs.iter().all(|program| program == SKIPPED) {
            record.summary.scope.unreached.remove(&unit.name);
        }
    }
    record.origin.containers.clone_from(&plan.outline.containers);
    if let Some(requests) = guest_requests {
        requests.lock().add_to(&mut record, records_exchanges);
    }
    Ok(record)
}

/// Returns the service or client of each host.
fn host_names(
    scenario: &squall_scenario::Scenario,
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

/// Describes failed TLS handshakes that the generated ingress controller may have caused.
fn unterminated_tls(plan: &ScenarioPlan, record: &RunRecord) -> Option<String> {
    let PlannedSystem::Kubernetes(system, _) = &plan.cluster else { return None };
    let controller = system.workloads.iter().find(|workload| workload.is_generated())?;
    let mut outcomes = record.requests.iter().map(|request| &request.outcome);
    outcomes.any(|outcome| matches!(outcome, HttpResult::Failure(Failure::Tls))).then(|| {
        format!("{} does not terminate TLS: send `http://` requests to it", controller.name)
    })
}

/// Describes a probable port mismatch between a program and its clients.
fn describe_wrong_port(wrong: &WrongPort) -> String {
    let listens = wrong.listens.iter().filter_map(|at| match at.ip() {
        ip if ip.is_unspecified() => Some(at.port().to_string()),
        ip if ip == Ipv4Addr::LOCALHOST => Some(format!("{at} (loopback only)")),
        ip if ip == LOCALHOST_V6 => Some(format!("[::1]:{} (loopback only)", at.port())),
        // Other loopback addresses represent Unix sockets.
        ip => (!ip.is_loopback()).then(|| at.to_string()),
    });
    let listens: Vec<String> = listens.collect();
    let WrongPort { host, port, times, .. } = wrong;
    let times = how_often(*times);
    let listens = if listens.is_empty() {
        String::new()
    } else {
        format!("; it listens on {}", listens.join(", "))
    };
    format!("{host}: nothing listens on port {port}, but clients connected to it {times}{listens}")
}

/// Returns a note on how often guest threads were preempted, if any guest had threads.
fn preemption_note(switches: &BTreeMap<String, u32>, are_chosen: bool) -> Option<String> {
    let each =
        switches.iter().map(|(host, times)| format!("{} in {host}", how_often((*times).into())));
    let each = each.collect::<Vec<_>>().join(", ");
    let more = if are_chosen {
        "`preemptions` allows no others"
    } else {
        "each seed selects different ones, and `stress` adds more"
    };
    (!each.is_empty()).then(|| {
        format!(
            "threads were preempted {each}; data races can appear only at preemption points; {more}"
        )
    })
}

fn how_often(times: u64) -> String {
    match times {
        0 => "never".to_owned(),
        1 => "once".to_owned(),
        times => format!("{times} times"),
    }
}

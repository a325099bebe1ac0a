//! The simulation: plays a plan in the world of `squall_engine`.
//!
//! | module | idea |
//! |---|---|
//! | `programs` | who can play here, also real programs of this machine |
//! | `world` | machines, cables and names, over the engine's control |
//! | `system` | the control plane, over Compose |
//! | `kubernetes` | the same, over Kubernetes |
//! | `pods` | what becomes of Compose's containers where a fault is for pods |
//! | `commands` | the commands that a process runs itself |
//! | `shell` | a shell on one of the machines |
//! | `warm` | a system that was up before |
//! | `http` | interceptors for HTTP faults |
//! | `follow` | the ways of requests through the system |
//!
//! Names are served by a host of their own, outside the system. Every machine has a route to it from the
//! address at which it would have its name server: Docker's 127.0.0.11, or the cluster's 10.43.0.10.

mod commands;
mod follow;
mod http;
mod kubernetes;
mod pods;
mod programs;
mod shell;
mod system;
mod warm;
mod world;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use squall_cluster::Machine;
use squall_cluster::dns::DnsCaching;
use squall_cluster::kubernetes::Kube;
use squall_cluster::supervise::{Compose, DaemonTiming};
use squall_engine::observe::NetworkObserver;
use squall_engine::{Config, LineStream, SeededRandom, WrongPort};
use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_record::{NotPlayed, RunRecord};

use squall_stage::director::{Director, ProgressListener, RunMeasurements};
use squall_stage::journal::Journal;
use squall_stage::{RunError, RunOptions};
use squall_story::file::{StepAction, SystemBeginning};
use squall_story::plan::{PlannedSystem, ScenarioPlan};

pub use follow::follow;
use kubernetes::KubernetesSystem;
pub use programs::{own_program, programs, with_versions};
pub use shell::ShellSession;
pub use squall_guest::{become_root, schema as settings_of_real_programs};
use squall_stage::world::SystemUnderTest;
use system::ComposeSystem;
use warm::WarmFiles;
use world::{NameResolution, SimulatedWorld};

/// Runs a command beside a process, with the environment of its container.
pub type ContainerExec = for<'a> fn(
    &'a Host,
    &'a BTreeMap<String, String>,
    &'a [String],
) -> BoxFuture<'a, CommandOutput>;

/// The service of the cluster's DNS: k3s gives it the tenth address of its range of services.
const CLUSTER_DNS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 43, 0, 10)), 53);
const CLUSTER_DNS_NAME: &str = "kube-dns.kube-system.svc.cluster.local";

/// Virtual time that a run may take beyond its phases: the start, and the last answers.
const VIRTUAL_SLACK: Duration = Duration::from_secs(3_600);
/// The same with a shell, and the real time that somebody may sit at it without a word.
const A_DAY: Duration = Duration::from_secs(24 * 3_600);

/// Plays a plan in the simulation. `exec` runs a command beside a process, as `docker exec` does.
pub fn run(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
) -> Result<RunRecord, RunError> {
    play(plan, exec, options, progress, None, None)
}

/// The same, with a shell on one of the machines. It can be as long in use as somebody likes, so that a program which
/// blocks is not noticed.
pub fn run_with_shell(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    shell: ShellSession,
) -> Result<RunRecord, RunError> {
    play(plan, exec, options, progress, None, Some(shell))
}

/// The same; an observer is told what happens on the network, which changes nothing.
fn play(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    options: &RunOptions,
    progress: Arc<dyn ProgressListener>,
    observer: Option<NetworkObserver>,
    shell: Option<ShellSession>,
) -> Result<RunRecord, RunError> {
    let journal = Arc::new(Journal::new());
    let written = journal.clone();
    let usual = Config::default();
    let (slack, stall_limit) = match shell {
        Some(_) => (A_DAY, A_DAY),
        None => (VIRTUAL_SLACK, usual.stall_limit),
    };
    // Nobody starts a system at a full second, which programs with a deadline in seconds would notice.
    let fraction = SeededRandom::new(options.seed, "calendar").below(1_000_000_000);
    let prefix = match &plan.cluster {
        PlannedSystem::Compose(system) => system.prefix(),
        PlannedSystem::Kubernetes(..) => String::new(),
    };
    let mut steps = plan.scenario.phases.iter().flat_map(|phase| &phase.steps);
    let config = Config {
        seed: options.seed,
        may_lose_power: steps.any(|step| matches!(step.act, StepAction::Power(..))),
        prefix,
        epoch: usual.epoch + Duration::from_nanos(fraction),
        link: plan.scenario.network,
        virtual_limit: plan.timeline.end + slack,
        stall_limit,
        trace: options.trace.as_deref().map(open_trace).transpose()?,
        observer,
        reader: Box::new(move |host, line| match line.stream {
            LineStream::Remark => written.remark(format!("{host}: {}", line.text)),
            LineStream::Panic => {
                written.panicked(Duration::from_nanos(line.at_ns), host, &line.text)
            }
            _ => written.line(Duration::from_nanos(line.at_ns), host, &line.text),
        }),
        ..usual
    };
    let warm = match &plan.cluster {
        PlannedSystem::Compose(system) if plan.scenario.system.begin == SystemBeginning::Warm => {
            Some(warm::files(&plan.scenario, system, exec))
        }
        _ => None,
    };
    let warm = warm.and_then(|kept| {
        journal.remark(match &kept {
            Ok(_) => "it begins warm, so nothing is shown of a first start".to_owned(),
            Err(why) => format!("it begins cold, since its first start cannot be kept: {why}"),
        });
        kept.ok()
    });
    let (wall, epoch) = (Instant::now(), config.epoch);
    let (scenario, cluster, told) = (plan.scenario.clone(), plan.cluster.clone(), journal.clone());
    let (workloads, seed, may_miss) = (plan.workloads.clone(), options.seed, plan.may_miss);
    let outcome = squall_engine::run(config, async move |control| {
        if let Some(numbers) = &scenario.system.switches {
            squall_guest::choose_switches(numbers);
        }
        let cpu = scenario.cpu;
        let names = match &cluster {
            PlannedSystem::Compose(_) => NameResolution::default(),
            PlannedSystem::Kubernetes(_, of) => NameResolution {
                server: CLUSTER_DNS,
                keeping: DnsCaching {
                    ttl_s: of.parameters.dns_ttl_s,
                    caches: of.parameters.dns_cache,
                },
            },
        };
        let warm = warm.map(|kept| WarmFiles::new(control.clone(), kept));
        let world = SimulatedWorld::new(control, exec, told.clone(), cpu, names, seed);
        let world = Arc::new(world);
        let up_within = scenario.system.up_within;
        let system: Arc<dyn SystemUnderTest> = match cluster {
            PlannedSystem::Compose(plan) => {
                let compose = Compose::new(plan, world.clone(), DaemonTiming::new(up_within, seed));
                Arc::new(ComposeSystem::new(compose, warm))
            }
            PlannedSystem::Kubernetes(plan, of) => {
                world.set_name(CLUSTER_DNS_NAME, vec![CLUSTER_DNS.ip()]);
                let parameters = of.parameters.clone();
                let kube = Kube::new(plan, world.clone(), parameters, seed);
                Arc::new(KubernetesSystem::new(kube, of, up_within))
            }
        };
        let director = Director {
            scenario,
            workloads,
            world: world.clone(),
            system,
            journal: told,
            progress,
            seed,
            may_miss,
        };
        let played = match shell {
            Some(shell) => shell.within(director, world).await,
            None => (director.direct().await, None),
        };
        (played, squall_guest::switches_by_host())
    })
    .map_err(|broken| RunError::Broken {
        host: broken.host,
        at: Duration::from_nanos(broken.at_ns),
        what: broken.what,
    })?;
    let measured = RunMeasurements {
        seed: options.seed,
        virtual_time: outcome.elapsed,
        wall_time: wall.elapsed(),
        events: outcome.events,
        trace_hash: format!("{:016x}", outcome.trace_hash),
        epoch,
    };
    let ((told, without_shell), switches) = outcome.value;
    let mut record = told.into_record(measured, &journal);
    if let Some(why) = without_shell {
        record.summary.invariants.push(why);
        record.summary.verdict = record.summary.judged();
    }
    let searched = searched(&switches, plan.scenario.system.switches.is_some());
    let wrong_ports = outcome.wrong_ports.iter().map(told_of);
    record.summary.remarks.extend(wrong_ports.chain(searched));
    let not_played = plan.outline.without_effect.iter();
    record.summary.not_played = not_played
        .map(|(what, origin)| NotPlayed {
            file: origin.file.to_string(),
            line: origin.line,
            what: what.clone(),
        })
        .collect();
    Ok(record)
}

/// A port that somebody got wrong, in the program's configuration or in that of those who ask it.
fn told_of(wrong: &WrongPort) -> String {
    let listens = wrong.listens.iter().filter_map(|at| match at.ip() {
        ip if ip.is_unspecified() => Some(at.port().to_string()),
        // What else is on the loopback stands for sockets in files.
        ip if ip == Ipv4Addr::LOCALHOST => Some(format!("{at}, which is for itself alone")),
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
    format!("{host}: nothing listens on port {port}, where it was asked {times}{listens}")
}

/// How the threads of real programs were searched for races, if there were any.
fn searched(switches: &BTreeMap<String, u32>, are_chosen: bool) -> Option<String> {
    let each =
        switches.iter().map(|(host, times)| format!("{} in {host}", how_often((*times).into())));
    let each = each.collect::<Vec<_>>().join(", ");
    let more = if are_chosen {
        "`switches` allows no other places"
    } else {
        "each seed has other places, and `stress` has more"
    };
    (!each.is_empty()).then(|| {
        format!(
            "a race shows only where a thread loses the processor while it computes, which was {each}; {more}"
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

fn open_trace(path: &std::path::Path) -> Result<Box<dyn Write + Send>, RunError> {
    let path = path.to_owned();
    match File::create(&path) {
        Ok(file) => Ok(Box::new(BufWriter::new(file))),
        Err(source) => Err(RunError::Trace { path, source }),
    }
}

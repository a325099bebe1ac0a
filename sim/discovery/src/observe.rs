//! Runs the user's own clients and command without faults, to learn what they reach and when.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::MountSource;
use squall_host::Mutex;
use squall_inspect::TrafficLog;
use squall_learn::ProbeActivity;
use squall_platform_simulated::ContainerExec;
use squall_runner::call_inventory::{CallSink, ObservedCall};
use squall_runner::evidence::Evidence;
use squall_runner::syscall_inventory::PhaseLog;
use squall_runner::{RunError, RunOptions};
use squall_scenario::file::{LoadChange, PhaseLength, ScenarioPhase};
use squall_scenario::{PlannedSystem, Scenario, ScenarioPlan};

use crate::experiment::SECOND;
use crate::own_load::{self, CommandTiming, WARM_UP};
use crate::probe::ProbeResults;
use crate::replicas::Replicas;
use crate::run::{SEED, with_scenario};
use crate::{Discovery, select, software, write_calls};

/// How long only the clients run.
const CLIENTS: Duration = Duration::from_secs(3);

/// The time after a command in which its asynchronous work can complete.
const PAUSE: Duration = Duration::from_secs(2);

/// Observes the load of a scenario with the default experiments. It reports no failure, because the experiments
/// begin with the same load and explain it.
pub fn observe(plan: &ScenarioPlan, exec: ContainerExec) -> Result<Discovery, RunError> {
    let replicas = Replicas::candidates(plan);
    let mut scenario = sampling_scenario(&plan.scenario);
    scenario.roles.extend(replicas.iter().flat_map(Replicas::roles));
    let count = scenario.phases.len();

    let traffic = TrafficLog::new(&[]);
    let calls = CallSink::default();
    let phases = Arc::new(Mutex::new(PhaseLog::default()));
    let options = RunOptions { seed: SEED, calls: Some(calls.clone()), ..RunOptions::default() };
    let record =
        traffic.run(&with_scenario(plan, scenario), exec, &options, phases.clone(), drop)?;

    let evidence = Evidence { record: &record, unlogged_errors: &[] };
    let mut found = select::select(plan, &[], ProbeResults::default(), &traffic, evidence);
    let latencies = record.requests.iter().filter(|it| it.is_ok()).map(|it| it.latency_us);
    found.latency = Duration::from_micros(latencies.max().unwrap_or_default()).min(SECOND);
    found.datastores.extend(declared_datastores(plan).map(|name| (name, BTreeSet::new())));

    let times = &phases.lock().times;
    if times.len() == count {
        found.system_startup = times[0].start;
        add_samples(&mut found, plan, &calls.lock(), times);
    }
    let confirmed = replicas.into_iter().filter_map(|it| it.confirm(plan, &found, &record.leaders));
    found.replicas = confirmed.collect();
    Ok(found)
}

/// Returns the preparation, followed by a phase with only the clients, one with only the command, and a pause.
fn sampling_scenario(written: &Scenario) -> Scenario {
    let mut phases = own_load::preparation(written, WARM_UP);
    let command = own_load::single_execution(written).unwrap_or(PhaseLength::For(SECOND));
    let off = written.clients.iter().map(|it| (it.name.value.clone(), LoadChange::Off));
    phases.extend([
        ScenarioPhase::new("clients", PhaseLength::For(CLIENTS)),
        ScenarioPhase { load: off.collect(), ..ScenarioPhase::new("command", command) },
        ScenarioPhase::new("pause", PhaseLength::For(PAUSE)),
    ]);
    Scenario {
        default_experiments: None,
        phases,
        invariants: Vec::new(),
        properties: Vec::new(),
        ..written.clone()
    }
}

/// Adds the calls and the timing of the load. `times` has the phases of [`sampling_scenario`].
fn add_samples(
    found: &mut Discovery,
    plan: &ScenarioPlan,
    calls: &[ObservedCall],
    times: &[Range<Duration>],
) {
    let [warm_up, .., command, pause] = times else { return };
    let idle = warm_up.start + WARM_UP / 2..warm_up.end;
    let activities = [
        (idle.start, ProbeActivity::Idle),
        (idle.end, ProbeActivity::Sample(0)),
        (pause.end, ProbeActivity::Other),
    ];
    found.write_calls = write_calls::find(plan, calls, &activities);

    let identity = |it: &ObservedCall| (it.caller.clone(), it.callee.clone(), it.name.clone());
    let background = calls.iter().filter(|it| idle.contains(&it.at));
    let background = BTreeSet::from_iter(background.map(identity));
    let caused = calls.iter().filter(|it| {
        (command.start..pause.end).contains(&it.at) && !background.contains(&identity(it))
    });

    let mut periods = BTreeMap::<String, Range<Duration>>::new();
    for call in caused {
        let at = call.at - command.start;
        for service in [&call.caller, &call.callee] {
            let period = periods.entry(service.clone()).or_insert(at..at);
            *period = period.start.min(at)..period.end.max(at);
        }
    }
    let peaks = periods.into_iter().map(|(service, it)| (service, (it.start + it.end) / 2));
    found.command = CommandTiming { duration: command.end - command.start, peaks: peaks.collect() };
}

/// Returns the services that may store data. Squall cannot follow the values that the user's own load writes.
fn declared_datastores(plan: &ScenarioPlan) -> impl Iterator<Item = String> {
    let mut names = software::datastores(plan);
    match &plan.cluster {
        PlannedSystem::Compose(system) => {
            let with_volume = system.services.iter().filter(|service| {
                service.mounts.iter().any(|it| matches!(it.value.source, MountSource::Volume(_)))
            });
            names.extend(with_volume.map(|it| it.name.clone()));
        }
        PlannedSystem::Kubernetes(system, _) => {
            let with_claim = system.workloads.iter().filter(|it| !it.template.claims.is_empty());
            names.extend(with_claim.map(|it| it.name.clone()));
        }
    }
    names.into_iter()
}

impl Discovery {
    /// Adds the result of [`observe`] to that of a run with the examples.
    pub fn extend(&mut self, observed: Self) {
        self.calls.extend(observed.calls);
        self.third_parties.extend(observed.third_parties);
        for (name, files) in observed.datastores {
            self.datastores.entry(name).or_insert(files);
        }
        for call in observed.write_calls {
            if !self.write_calls.contains(&call) {
                self.write_calls.push(call);
            }
        }
        self.latency = self.latency.max(observed.latency);
        self.command = observed.command;
    }
}

//! Executes scenario steps on services and links. Chaos Mesh and Istio faults are in `inject`.

mod absent;
mod coverage;
mod damage;
mod deployment;
mod failpoint;
mod inject;
mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::{FutureExt, ready};
use squall_check::verdict::Check;
use squall_container::hosts::HostId;
use squall_fault::{Fault, Kind, KubectlVerb, Link, LinkFault, ProcessAction, Undo};
use squall_host::Mutex;
use squall_record::{
    Event, Invariant, Name, Property, PropertyExample, PropertyKind, TimedEvent, micros, pod_name,
};
use squall_scenario::file::{ExecStep, FaultTargets, KubectlCommand, ScenarioStep};
use squall_scenario::file::{
    HealScope, LinkEnd, Links, LoadChange, Located, RequestPace, StepAction, texts,
};
use squall_scenario::timeline::TimelineEvent;
use tokio::time::sleep;

use super::Runner;
use super::active_faults::{
    ActiveFault, ActiveFaults, ActiveTargets, LinkSet, RecurringTarget, backend_faults,
};
use super::choose::TargetChooser;
use super::fault_coverage::{FaultCoverage, INSTANT_ID};
use super::roles::RoleBindings;
use crate::platform::SystemFuture;
pub(super) use failpoint::FailpointNames;

/// Delay between power-on and the container start, so that the control plane observes the previous
/// process's exit first.
const BOOT_DELAY: Duration = Duration::from_millis(100);

/// Error message for starting a container on a powered-off host.
const NO_POWER: &str = "the host is powered off; use `power_on` first";

/// The host name under which link faults are recorded.
const NETWORK: &str = "network";

/// An asynchronous step: its description and its future.
pub(super) type RunningStep = (String, SystemFuture);

/// Injects and heals faults, and tracks the active ones.
pub(super) struct FaultInjector<'a> {
    runner: &'a Runner,
    clients: BTreeMap<&'a str, HostId>,
    active: ActiveFaults,
    pub(super) coverage: &'a Mutex<FaultCoverage>,
    chooser: TargetChooser,
    roles: RoleBindings,
    /// The id in the run record of each ongoing fault, pause or power outage.
    conditions: BTreeMap<Condition, u32>,
    last_record_id: u32,
    /// The event ids and targets of steps whose target had no running process.
    missed: BTreeSet<(usize, String)>,
    /// The targets that a step killed or stopped, and that none has started since.
    stopped: BTreeSet<String>,
    /// The nodes that a step has cordoned or drained, and that none has uncordoned since.
    cordoned: BTreeSet<String>,
    /// The node of each drain, by the description of its step.
    drains: BTreeMap<String, String>,
    /// The number of replicas that each service had before a step scaled it to 0.
    scaled_to_zero: BTreeMap<String, u32>,
    recurring: Vec<RecurringTarget>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Condition {
    /// An active fault, by event id.
    Fault(usize),
    /// A target's processes are paused.
    Paused(String),
    /// A target's hosts are powered off.
    PoweredOff(String),
}

impl<'a> FaultInjector<'a> {
    pub(super) fn new(
        runner: &'a Runner,
        clients: &[HostId],
        coverage: &'a Mutex<FaultCoverage>,
    ) -> Self {
        let mut faults = Self {
            runner,
            clients: runner.clients().zip(clients.iter().copied()).collect(),
            active: ActiveFaults::new(runner.scenario.network),
            coverage,
            chooser: TargetChooser::new(runner.seed),
            roles: RoleBindings::default(),
            conditions: BTreeMap::new(),
            last_record_id: 0,
            missed: BTreeSet::new(),
            stopped: BTreeSet::new(),
            cordoned: BTreeSet::new(),
            drains: BTreeMap::new(),
            scaled_to_zero: BTreeMap::new(),
            recurring: Vec::new(),
        };
        faults.hosts_changed();
        faults
    }

    /// Called when hosts are added or removed. Reapplies baseline links, and faults that target all
    /// hosts or a service's backends, to the current hosts.
    pub(super) fn hosts_changed(&mut self) {
        let links = &self.runner.scenario.links;
        let platform = &*self.runner.platform;
        self.recurring.retain(|target| self.active.has(target.fault_id));
        if links.is_empty() && !self.active.affects_new_hosts() && self.recurring.is_empty() {
            return;
        }
        let all_hosts = self.all_hosts();
        let mut baseline: BTreeMap<(HostId, HostId), Link> = BTreeMap::new();
        for entry in links {
            let pairs = self.between(&entry.links).pairs(&all_hosts, platform);
            baseline.extend(pairs.into_iter().map(|pair| (pair, entry.link)));
        }
        self.active.set_baseline(baseline, platform);
        let system = &*self.runner.system;
        for target in &self.recurring {
            self.active.extend(target, &system.hosts(&target.name), &all_hosts, platform);
        }
        self.active.hosts_changed(&all_hosts, system, platform);
        self.active.all.iter().for_each(|fault| self.coverage.lock().update(fault));
    }

    /// Executes or undoes a timeline event.
    pub(super) fn apply(&mut self, event: &TimelineEvent) -> Vec<RunningStep> {
        if event.undo
            && let Some(ended) = self.active.end(event.id, &*self.runner.platform)
        {
            return self.on_fault_ended(&ended);
        }
        match &event.injection {
            // The fault has already ended, or was instantaneous.
            Some(_) if event.undo => vec![],
            Some(injection) => self.inject(event.id, injection),
            None => match self.roles.resolve(event, self.runner) {
                Ok(Some(act)) => self.act(event.id, &act, event.undo),
                Ok(None) => vec![],
                Err(why) if self.may_lack_roles() => {
                    self.skip(&event.step, &why);
                    vec![]
                }
                Err(why) => vec![("a step".to_owned(), ready(Err(why)).boxed())],
            },
        }
    }

    /// Returns true if a role without a holder only makes its step ineffective.
    pub(super) fn may_lack_roles(&self) -> bool {
        self.runner.scenario.allow_ineffective_faults && self.runner.platform.is_simulated()
    }

    /// Records that a fault was not injected, and why.
    pub(super) fn skip(&self, step: &ScenarioStep, reason: &str) {
        let what = match &step.action {
            StepAction::Chaos(_) => "a `chaos` step".to_owned(),
            _ if step.when.is_some() => format!("`{step}`"),
            _ => {
                format!("`{}`", ScenarioStep { at: Duration::ZERO, duration: None, ..step.clone() })
            }
        };
        self.record_miss(&what, reason, step.when.as_ref().is_some_and(|it| it.is_optional));
    }

    fn act(&mut self, id: usize, act: &StepAction, undo: bool) -> Vec<RunningStep> {
        match act {
            StepAction::Fault(fault, targets) if !undo => {
                return self.apply_fault(id, fault, targets, false);
            }
            StepAction::Fault(fault, targets) => {
                if let Some(Undo::Apply(repair)) = fault.undo() {
                    return self.apply_fault(id, &repair, targets, true);
                }
            }
            StepAction::Heal(healed) => return self.heal(*healed),
            // The caller runs the command.
            StepAction::Exec(exec @ ExecStep { affects: Some(target), .. }) => {
                self.record_command_fault(id, exec, target, undo);
            }
            // Recorded as a change to the system, not as a fault. The caller runs it.
            StepAction::Exec(exec) if exec.driver.is_none() && exec.every.is_none() => {
                self.record_event(&exec.target, Event::Ran(exec.command_line()));
            }
            // The timeline has expanded a `chaos` step into separate injections.
            StepAction::Exec(_) | StepAction::Chaos(_) => {}
            StepAction::Load(loads) => {
                // Load changes are already part of the clients' schedules.
                for (client, load) in loads {
                    self.record_event(client, Event::Note(describe_load(*load)));
                }
            }
        }
        vec![]
    }

    /// Applies the fault of a step. `is_undo` is true for the repair that ends the step's `for`.
    fn apply_fault(
        &mut self,
        id: usize,
        fault: &Fault,
        targets: &FaultTargets,
        is_undo: bool,
    ) -> Vec<RunningStep> {
        let names = targets.names();
        let links = targets.links();
        match fault {
            Fault::Process(action) => return self.process(id, *action, is_undo, &names),
            Fault::PowerOff => {
                let mut names = names.to_vec();
                names.retain(|name| {
                    let why = self.overlap_reason(ProcessAction::Kill, name);
                    why.inspect(|why| self.skip_target(id, name, why)).is_none()
                });
                return self.power(&names, false);
            }
            // An overlapping power loss may have ended already.
            Fault::PowerOn if is_undo => {
                let mut names = names.to_vec();
                names.retain(|name| {
                    !self.missed.remove(&(id, name.value.clone()))
                        && self.conditions.contains_key(&Condition::PoweredOff(name.value.clone()))
                });
                return self.power(&names, true);
            }
            Fault::PowerOn => return self.power(&names, true),

            Fault::Kubectl(verb) => {
                return names.iter().map(|name| self.kubectl(verb, name)).collect();
            }
            Fault::Deploy(deployment) => return vec![self.deploy(deployment, &names)],
            Fault::Damage(damage) => return self.damage(&names, damage),
            Fault::Scale(replicas) => {
                return names.iter().map(|name| self.scale(name, *replicas)).collect();
            }

            Fault::Link(faults) => {
                if faults.contains(&LinkFault::Cut) {
                    self.note_overlapping_partition(&links);
                }
                let targets =
                    self.on_links(self.between(&links), format!(": {}", describe(&links)));
                self.begin(id, fault.to_string(), fault, targets, self.ends(&links));
                self.track_recurring(id, links.from.iter().flatten(), true);
                self.track_recurring(id, links.to.iter().flatten(), false);
            }
            Fault::Host(_) => {
                let hosts = names.iter().flat_map(|name| {
                    let hosts = self.hosts_named(name).into_iter();
                    hosts.map(|host| (name.value.clone(), host))
                });
                let targets = ActiveTargets::Hosts(hosts.collect());
                self.track_recurring(id, names.iter(), false);
                self.begin(id, fault.to_string(), fault, targets, AffectedHosts::default());
            }

            Fault::Reset => self.reset(&links),
            // A failpoint, a chaos document or an `exec` step injects these.
            Fault::Stall(_) | Fault::Pod(_) | Fault::Command(_) => {}
        }
        vec![]
    }

    /// Records a reset, and returns its description and its id in the run record.
    fn record_reset(&mut self, links: &Links) -> (String, u32) {
        self.last_record_id += 1;
        let what = format!("{}: {}", Fault::Reset, describe(links));
        let id = self.last_record_id;
        let (targets, peers) = self.ends(links);
        let event = Event::Fault { fault: Fault::Reset, description: what.clone() };
        let event = TimedEvent { targets, peers, ..self.new_event(NETWORK, event) };
        self.runner.journal.record(TimedEvent { begins: Some(id), ends: vec![id], ..event });
        (what, id)
    }

    fn reset(&mut self, links: &Links) {
        let (what, record_id) = self.record_reset(links);
        let hit = self.track_reset(&what, record_id);
        let platform = &self.runner.platform;
        let pairs = self.between(links).pairs(&self.all_hosts(), &**platform);
        // One reset affects both directions of a connection.
        let once = pairs.into_iter().filter(|(a, b)| !links.both_ways || a < b);
        once.for_each(|(a, b)| platform.reset(a, b, &hit));
    }

    /// Activates a fault that lasts until it is removed. `what` describes it without its targets.
    fn begin(
        &mut self,
        id: usize,
        what: String,
        fault: &Fault,
        mut targets: ActiveTargets,
        (target_ends, peers): AffectedHosts,
    ) {
        let record_id = self.start_condition(Condition::Fault(id));
        let description = format!("{what}{}", targets.suffix());
        let event = self.new_event(NETWORK, Event::Fault { fault: fault.clone(), description });
        self.record_on(
            id,
            &targets,
            &TimedEvent { targets: target_ends, peers, begins: Some(record_id), ..event },
        );
        let fault = match fault.clone() {
            Fault::Host(fault) => fault.with_hits_reset().into(),
            other => other,
        };
        if let ActiveTargets::Route { services, faults_by_host } = &mut targets {
            *faults_by_host = backend_faults(services, &fault, &*self.runner.system);
        }
        let fault = ActiveFault { id, record_id, what, fault, targets, packets_before: 0 };
        self.active.begin(fault, &*self.runner.platform);
        if let Some(fault) = self.active.all.last() {
            self.track_fault(fault);
        }
    }

    fn record_command_fault(&mut self, id: usize, exec: &ExecStep, target: &str, undo: bool) {
        let fault = Fault::Command(exec.label().to_owned());
        if undo {
            let event = Event::Healed(format!("{fault} undone"));
            return self.record_condition(target, event, Condition::Fault(id), false);
        }
        let is_lasting = !exec.undo.is_empty();
        self.record_condition(target, fault.into(), Condition::Fault(id), is_lasting);
        // A role can resolve to `POD/CONTAINER`.
        let has_hosts = !self.hosts_named(target).is_empty();
        self.track_instant(if has_hosts { target } else { pod_name(target) });
    }

    /// Remembers the targets of a fault whose later hosts it also affects.
    fn track_recurring<'n>(
        &mut self,
        fault_id: usize,
        names: impl Iterator<Item = &'n Located<String>>,
        is_source: bool,
    ) {
        for name in names.filter(|name| self.runner.system.recurring_workload(name).is_some()) {
            self.recurring.push(RecurringTarget { fault_id, name: name.value.clone(), is_source });
        }
    }

    fn recurring_names(&self, fault_id: usize) -> impl Iterator<Item = &str> {
        self.recurring.iter().filter(move |it| it.fault_id == fault_id).map(|it| it.name.as_str())
    }

    fn on_fault_ended(&mut self, fault: &ActiveFault) -> Vec<RunningStep> {
        self.coverage.lock().end(|id| id == fault.id, &*self.runner.platform);
        let what = format!("{} over{}", fault.what, fault.targets.suffix());
        let timed = TimedEvent {
            ends: self.end_condition(&Condition::Fault(fault.id)),
            ..self.new_event(NETWORK, Event::Healed(what))
        };
        self.record_on(fault.id, &fault.targets, &timed);
        self.recover(fault)
    }

    /// Starts the pods of a pod failure that has ended.
    fn recover(&self, ended: &ActiveFault) -> Vec<RunningStep> {
        if !ended.fault.ends_processes() {
            return vec![];
        }
        // A pod that has been replaced is already running.
        let members = self.runner.system.members();
        let exists = |name: &&str| members.iter().any(|pod| pod.name == *name);
        let recover = |name| {
            let done = self.runner.system.act(name, ProcessAction::Start);
            (format!("start {name} again"), done)
        };
        ended.targets.names().into_iter().filter(exists).map(recover).collect()
    }

    /// Registers the start of a fault, pause or power outage, and returns its id in the run record.
    fn start_condition(&mut self, what: Condition) -> u32 {
        self.last_record_id += 1;
        self.conditions.insert(what, self.last_record_id);
        self.last_record_id
    }

    /// Ends a fault, pause or power outage. Returns its id in the run record, or nothing if it was
    /// not ongoing.
    fn end_condition(&mut self, what: &Condition) -> Vec<u32> {
        self.conditions.remove(what).into_iter().collect()
    }

    /// Records an event for each target of the timeline event `id`, or once for the network.
    fn record_on(&self, id: usize, targets: &ActiveTargets, timed: &TimedEvent) {
        if let ActiveTargets::Links { .. } = targets {
            return self.runner.journal.record(timed.clone());
        }
        let mut names = targets.names();
        names.extend(Vec::from_iter(self.recurring_names(id).filter(|name| !names.contains(name))));
        for name in names {
            self.runner.journal.record(TimedEvent {
                host: name.into(),
                targets: self.target_names_or_recurring([name]),
                ..timed.clone()
            });
        }
    }

    /// Records an event that starts or ends a target's pause or power outage.
    fn record_condition(&mut self, target: &str, event: Event, state: Condition, begins: bool) {
        let ends = self.end_condition(&state);
        let begins = begins.then(|| self.start_condition(state));
        self.runner.journal.record(TimedEvent {
            targets: self.target_names([target]),
            begins,
            ends,
            ..self.new_event(target, event)
        });
    }

    fn process(
        &mut self,
        id: usize,
        process: ProcessAction,
        undo: bool,
        services: &[Located<String>],
    ) -> Vec<RunningStep> {
        let event = Event::from(process);
        let starts = process.starts_processes();
        let needs_process = matches!(process, ProcessAction::Kill | ProcessAction::Pause);
        let mut steps: Vec<RunningStep> = Vec::new();
        for service in services {
            let what = format!("{} {}", process.name(), service.value);
            let why = self.overlap_reason(process, service).filter(|_| !undo);
            if let Some(why) =
                why.or_else(|| needs_process.then(|| self.absence_reason(service))?)
            {
                self.skip_target(id, service, why);
                continue;
            }

            // Do not undo a step that was skipped: a job would run again.
            if undo && self.missed.remove(&(id, service.value.clone())) {
                continue;
            }
            // An overlapping fault has started the container, and another has paused it.
            let is_started = !self.stopped.contains(&service.value);
            if undo && process == ProcessAction::Start && is_started && self.is_paused(service) {
                continue;
            }
            if starts && self.is_powered_off(service) {
                // When undoing a kill, the container starts later, at power-on.
                if !undo {
                    steps.push((what, ready(Err(NO_POWER.to_owned())).boxed()));
                }
                continue;
            }

            if process == ProcessAction::Start && !undo && self.is_running(service) {
                let name = &service.value;
                let note = format!("`start: {name}` had no effect: {name} was already running");
                self.runner.journal.add_note(note);
            }
            if let ProcessAction::Signal(signal) = process {
                self.record_event(service, event.clone());
                if signal.is_termination() {
                    self.track_process_action(service, ProcessAction::Stop);
                    self.stopped.insert(service.value.clone());
                }
                steps.push((what, self.runner.system.act(service, process)));
                continue;
            }

            // Any other action on a paused process also ends the pause.
            let paused = Condition::Paused(service.value.clone());
            self.record_condition(service, event.clone(), paused, process == ProcessAction::Pause);
            self.track_process_action(service, process);
            if matches!(process, ProcessAction::Kill | ProcessAction::Stop) {
                self.stopped.insert(service.value.clone());
            } else if starts {
                self.stopped.remove(&service.value);
            }

            let done = self.runner.system.act(service, process);
            // A container that was killed or restarted in the meantime is no longer paused, and a deleted
            // pod may have no replacement yet.
            let may_be_absent = self.runner.scenario.allow_ineffective_faults
                && self.pods_named(service).is_empty();
            let may_be_over = undo && (process == ProcessAction::Unpause || may_be_absent);
            let done = if may_be_over { done.map(|done| done.or(Ok(()))).boxed() } else { done };
            steps.push((what, done));
        }
        steps
    }

    /// Records that a step was not applied to one of its targets, so that it is not undone either.
    fn skip_target(&mut self, id: usize, target: &str, why: &str) {
        self.track_miss(target, why);
        self.missed.insert((id, target.to_owned()));
    }

    /// Returns true if all of a target's hosts are powered off.
    fn is_powered_off(&self, target: &str) -> bool {
        let hosts = |name: &str| self.runner.system.hosts(name);
        let powered_off = Vec::from_iter(self.conditions.keys().flat_map(|what| match what {
            Condition::PoweredOff(name) => hosts(name),
            Condition::Fault(_) | Condition::Paused(_) => Vec::new(),
        }));
        let of_target = hosts(target);
        !of_target.is_empty() && of_target.iter().all(|host| powered_off.contains(host))
    }

    fn power(&mut self, services: &[Located<String>], on: bool) -> Vec<RunningStep> {
        let event = Event::from(if on { Fault::PowerOn } else { Fault::PowerOff });
        let mut steps: Vec<RunningStep> = Vec::new();
        for service in services {
            self.record_condition(
                service,
                event.clone(),
                Condition::PoweredOff(service.value.clone()),
                !on,
            );
            let Runner { system, platform, .. } = self.runner;
            self.track_process_action(
                service,
                if on { ProcessAction::Start } else { ProcessAction::Kill },
            );
            if !on {
                // Notify the control plane first, so that it does not observe the processes
                // exiting.
                system.on_power_lost(service);
            }
            for host in system.hosts(service) {
                platform.set_power(host, on);
            }
            if on {
                let start = system.act(service, ProcessAction::Start);
                let done = async move {
                    sleep(BOOT_DELAY).await;
                    start.await
                };
                steps.push((format!("start {}", service.value), done.boxed()));
            }
        }
        steps
    }

    /// Scales a service. Only the removal of containers is tracked as a fault.
    fn scale(&mut self, service: &str, replicas: u32) -> RunningStep {
        let what = format!("scale {service} to {replicas}");
        let before = self.runner.system.replicas(service) as u32;
        if replicas < before {
            self.track_instant_on(&what, &[service]);
        }
        if replicas > 0 {
            self.scaled_to_zero.remove(service);
        } else if before > 0 {
            self.scaled_to_zero.entry(service.to_owned()).or_insert(before);
        }
        self.record_event(service, Fault::Scale(replicas).into());
        (what, self.runner.system.scale(service, replicas))
    }

    fn kubectl(&mut self, verb: &KubectlVerb, target: &str) -> RunningStep {
        if matches!(verb, KubectlVerb::Cordon | KubectlVerb::Drain) {
            self.cordoned.insert(target.to_owned());
        } else if *verb == KubectlVerb::Uncordon {
            self.cordoned.remove(target);
        }

        let event = Event::from(verb.clone());
        if event.ends_processes() {
            self.record_event(target, event);
            if *verb == KubectlVerb::Drain {
                let pods = self.runner.system.evictable_pods(target);
                self.track_instant_on(target, &Vec::from_iter(pods.iter().map(String::as_str)));
            } else {
                self.track_instant(target);
            }
        } else {
            // A cordon does not affect the pods that are on the node.
            let event = self.new_event(target, event);
            self.runner.journal.record(TimedEvent { targets: vec![target.into()], ..event });
        }
        let command = KubectlCommand { verb: verb.clone(), target: target.to_owned() };
        if *verb == KubectlVerb::Drain {
            self.drains.insert(command.to_string(), target.to_owned());
        }
        (command.to_string(), self.runner.system.kubectl(command))
    }

    /// Returns the result of `drain-completes`, if a step that has not ended is a drain that cannot evict a pod.
    pub(super) fn blocked_drain(&self, step: &str) -> Option<Invariant> {
        let node = self.drains.get(step)?;
        let detail = format!("`{step}` does not end: {}", self.runner.system.eviction_error(node)?);

        let example = PropertyExample {
            at_us: micros(self.runner.platform.now()),
            container: node.as_str().into(),
            details: Default::default(),
            exit_status: None,
        };
        let property =
            Property { kind: PropertyKind::Default, location: None, example: Some(example) };
        Some(Invariant {
            property: Some(property),
            ..Check::DrainCompletes.result(Some(false), detail)
        })
    }

    fn heal(&mut self, healed: HealScope) -> Vec<RunningStep> {
        let what = match healed {
            HealScope::All => "healed".to_owned(),
            HealScope::Kind(Kind::Partition) => "partitions healed".to_owned(),
            HealScope::Kind(Kind::Latency) => "latency back to normal".to_owned(),
            HealScope::Kind(kind) => format!("{} ended", kind.name()),
        };
        let ended = self.active.heal(healed, &*self.runner.platform);
        let mut ends = Vec::new();
        for fault in &ended {
            // Other parts of a combined netem fault may remain active.
            if !self.active.has(fault.id) {
                self.coverage.lock().end(|id| id == fault.id, &*self.runner.platform);
                ends.extend(self.end_condition(&Condition::Fault(fault.id)));
            }
        }
        let timed = self.new_event(NETWORK, Event::Healed(what));
        self.runner.journal.record(TimedEvent { ends, ..timed });
        let recovered = ended.iter().flat_map(|fault| self.recover(fault));
        recovered.collect()
    }

    /// Adds a note if a container is on both sides of a partition, which can happen when a role
    /// resolves to it. Two identical sides get no note: they are the way to isolate the listed
    /// hosts from each other.
    fn note_overlapping_partition(&self, links: &Links) {
        let LinkSet { from: Some(from), to: Some(to), both_ways: true } = self.between(links)
        else {
            return;
        };
        let [from, to] = [from, to].map(BTreeSet::from_iter);
        if from == to {
            return;
        }
        let is_on_both = |host: &HostId| from.contains(host) && to.contains(host);
        for pod in self.runner.system.members().iter().filter(|pod| is_on_both(&pod.host)) {
            let name = &pod.name;
            let sides = describe(links);
            let what = format!(
                "{name} is on both sides of the partition between {sides}, so the partition cuts it off from the hosts on both"
            );
            self.runner.journal.add_note(what);
        }
    }

    fn between(&self, links: &Links) -> LinkSet {
        let end = |names: &LinkEnd| {
            let names = names.as_ref()?.iter();
            Some(names.flat_map(|name| self.hosts_named(name)).collect())
        };
        LinkSet { from: end(&links.from), to: end(&links.to), both_ways: links.both_ways }
    }

    fn on_links(&self, between: LinkSet, suffix: String) -> ActiveTargets {
        let pairs = between.pairs(&self.all_hosts(), &*self.runner.platform);
        ActiveTargets::Links { between, pairs, suffix }
    }

    /// Returns the hosts of all clients and services, and of the API server.
    fn all_hosts(&self) -> Vec<HostId> {
        let system = &self.runner.system;
        let services = system.services().into_iter();
        let clients = self.clients.values().copied();
        let services = services.flat_map(|name| system.hosts(&name));
        clients.chain(services).chain(system.api_server()).collect()
    }

    /// Returns the hosts of a client, service, container or IP address.
    fn hosts_named(&self, name: &str) -> Vec<HostId> {
        if let Some(client) = self.clients.get(name) {
            return vec![*client];
        }
        let system = &self.runner.system;
        match name.parse() {
            Ok(address) => {
                let service = system.service_at(address);
                service.map(|name| system.hosts(&name)).unwrap_or_default()
            }
            Err(_) => system.hosts(name),
        }
    }

    /// Returns the names at both ends of links, for the record.
    fn ends(&self, links: &Links) -> AffectedHosts {
        let [from, to] = [&links.from, &links.to].map(|end| {
            self.target_names_or_recurring(end.iter().flatten().map(|name| name.value.as_str()))
        });
        if from.is_empty() { (to, from) } else { (from, to) }
    }

    /// Returns `names` and the names of the containers or pods that they currently match.
    fn target_names<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> Vec<Name> {
        let members = self.runner.system.members();
        let mut targets: Vec<Name> = Vec::new();
        for name in names {
            let hosts = self.hosts_named(name);
            if hosts.is_empty() {
                continue; // not a host, such as `network`
            }
            let matching = members.iter().filter(|pod| hosts.contains(&pod.host));
            let matching = matching.map(|pod| Name::from(pod.member.name.as_str()));
            for name in [Name::from(name)].into_iter().chain(matching) {
                if !targets.contains(&name) {
                    targets.push(name);
                }
            }
        }
        targets
    }

    /// Like `target_names`, but adds the workload name of each recurring target.
    fn target_names_or_recurring<'n>(
        &self,
        names: impl IntoIterator<Item = &'n str> + Clone,
    ) -> Vec<Name> {
        let mut targets = self.target_names(names.clone());
        let workloads =
            names.into_iter().filter_map(|it| self.runner.system.recurring_workload(it));
        let added = Vec::from_iter(workloads.map(Name::from).filter(|it| !targets.contains(it)));
        targets.extend(added);
        targets
    }

    /// Creates an event at the current time, without targets.
    fn new_event(&self, host: &str, event: Event) -> TimedEvent {
        TimedEvent::new(micros(self.runner.platform.now()), host, event)
    }

    fn record_event(&self, host: &str, event: Event) {
        self.runner.journal.record(TimedEvent {
            targets: self.target_names([host]),
            ..self.new_event(host, event)
        });
    }
}

/// The targets of a fault and, for a link fault, the hosts at the other end.
type AffectedHosts = (Vec<Name>, Vec<Name>);

fn describe(links: &Links) -> String {
    if links.from.is_none() && links.to.is_none() {
        return "all links".to_owned();
    }
    let [from, to] = [&links.from, &links.to].map(|names| match names {
        Some(names) => texts(names).join(", "),
        None => "all hosts".to_owned(),
    });
    let arrow = if links.both_ways { "and" } else { "towards" };
    format!("{from} {arrow} {to}")
}

fn describe_load(load: LoadChange) -> String {
    match load {
        LoadChange::Off => "load off".to_owned(),
        LoadChange::On => "load as declared".to_owned(),
        LoadChange::Pace(RequestPace::Open { period }) => format!("a request every {period:?}"),
        LoadChange::Pace(RequestPace::Closed { pause }) => {
            format!("a request {pause:?} after each response")
        }
    }
}

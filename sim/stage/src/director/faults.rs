//! Steps, done: what a step means for each service and each link. What a fault of a document means
//! is in `inject`.

mod absent;
mod inject;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::{FutureExt, ready};
use squall_cluster::machine::NodeId;
use squall_fault::{Kind as Wrong, Link, LinkFault, MachineFault};
use squall_host::Mutex;
use squall_record::{Event, Happening, Name};
use tokio::time::sleep;

use super::Director;
use super::cast::RoleBindings;
use super::choose::TargetChooser;
use super::force::{ActiveFault, ActiveFaults, FaultEffect, LinkEffect, LinkSet};
use super::trials::{AT_ONCE, FaultTrials};
use crate::journal::micros;
use crate::world::SystemFuture;
use squall_story::file::{
    ExecStep, HealScope, LinkEnd, Links, LoadChange, Located, ProcessAction, RequestPace,
    StepAction, texts,
};
use squall_story::file::{KubectlCommand, KubectlVerb};
use squall_story::timeline::{self, TimelineAction};

/// How long a machine takes to come up before its container is started; by then the control plane
/// has heard that the process of before is gone.
const BOOT: Duration = Duration::from_millis(100);

/// Why nothing starts on a machine that lost its power.
const NO_POWER: &str = "its machine has no power, which `power_on` gives back";

/// Where faults of links are, for the record.
const NETWORK: &str = "network";

/// Whose lines in the log are what commands print.
const COMMANDS: &str = "scenario";

/// The most lines of each of a command's outputs that the record keeps.
const LINES_MAX: usize = 200;

/// A step that takes its time: what it is, and how it ends.
pub(super) type RunningStep = (String, SystemFuture);

/// What is in force, and the means to change it.
pub(super) struct FaultInjector<'a> {
    director: &'a Director,
    clients: BTreeMap<&'a str, NodeId>,
    force: ActiveFaults,
    trials: &'a Mutex<FaultTrials>,
    chooser: TargetChooser,
    cast: RoleBindings,
    /// What lasts, by its number in the record.
    lasting: BTreeMap<Lasting, u32>,
    numbers: u32,
    /// Targets that had no process when an event came for them, with its number.
    missed: BTreeSet<(usize, String)>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Lasting {
    /// A fault in force, by its event's number.
    Force(usize),
    /// A target's processes are frozen.
    Paused(String),
    /// A target's machines have no power.
    Dark(String),
}

impl<'a> FaultInjector<'a> {
    pub(super) fn new(
        director: &'a Director,
        clients: &[NodeId],
        trials: &'a Mutex<FaultTrials>,
    ) -> Self {
        let mut faults = Self {
            director,
            clients: director.clients().zip(clients.iter().copied()).collect(),
            force: ActiveFaults::new(director.scenario.network),
            trials,
            chooser: TargetChooser::new(director.seed),
            cast: RoleBindings::default(),
            lasting: BTreeMap::new(),
            numbers: 0,
            missed: BTreeSet::new(),
        };
        faults.machines_changed();
        faults
    }

    /// Machines have come or gone: what is normal for links, and what befalls everybody or whoever answers for a
    /// service, is so for those that are there now.
    pub(super) fn machines_changed(&mut self) {
        let (links, world) = (&self.director.scenario.links, &*self.director.world);
        if links.is_empty() && !self.force.is_open() {
            return;
        }
        let everybody = self.everybody();
        let mut normal: BTreeMap<(NodeId, NodeId), Link> = BTreeMap::new();
        for entry in links {
            let pairs = self.between(&entry.links).pairs(&everybody, world);
            normal.extend(pairs.into_iter().map(|pair| (pair, entry.link)));
        }
        self.force.set_normal(normal, world);
        let system = &*self.director.system;
        self.force.machines_changed(&everybody, system, world);
        self.trials.lock().follow(&self.force.all);
    }

    /// Does what an event says, or undoes it.
    pub(super) fn apply(&mut self, event: &timeline::TimelineEvent) -> Vec<RunningStep> {
        if event.undo
            && let Some(ended) = self.force.end(event.id, &*self.director.world)
        {
            return self.ended(&ended);
        }
        match &event.deed {
            TimelineAction::Act(act) => match self.cast.of(event, act, self.director) {
                Ok(Some(act)) => self.act(event.id, &act, event.undo),
                Ok(None) => vec![],
                Err(why) => vec![("a step".to_owned(), ready(Err(why)).boxed())],
            },
            // What has ended already, or was over at once.
            TimelineAction::Inject(_) if event.undo => vec![],
            TimelineAction::Inject(injection) => self.inject(event.id, injection),
        }
    }

    fn act(&mut self, id: usize, act: &StepAction, undo: bool) -> Vec<RunningStep> {
        match act {
            StepAction::Process(process, services) => {
                return self.process(id, *process, undo, services);
            }
            StepAction::Power(services, on) => return self.power(services, *on != undo),
            StepAction::Kubectl(commands) => return self.kubectl(commands, undo),
            StepAction::Heal(healed) => return self.heal(*healed),
            StepAction::Scale(service, replicas) => {
                self.tell(service, Event::Scaled(*replicas));
                let done = self.director.system.scale(service, *replicas);
                return vec![(format!("scale {} to {replicas}", service.value), done)];
            }
            // Of the others, what has not ended yet is in force, and was ended above.
            _ if undo => {}
            StepAction::Exec(exec) => return vec![self.exec(exec)],
            // The timeline has taken it apart.
            StepAction::Chaos(_) => {}
            StepAction::Link(links, fault) => {
                if *fault == LinkFault::Cut {
                    self.remark_on_both_sides(links);
                }
                let place = format!(": {}", describe(links));
                let effect = self.on_links(self.between(links), vec![*fault], place);
                self.begin(id, Event::Fault(fault.to_string()), effect, self.ends(links));
            }
            StepAction::Machine(names, fault) => {
                let nodes = names.iter().flat_map(|name| {
                    let nodes = self.named(name).into_iter();
                    nodes.map(|node| (name.value.clone(), node))
                });
                let effect = FaultEffect::Machines(nodes.collect(), fault.clone().anew());
                self.begin(id, Event::Fault(fault.to_string()), effect, AffectedHosts::default());
            }
            StepAction::Reset(links) => {
                let what = format!("connections reset: {}", describe(links));
                let (whom, peers) = self.ends(links);
                let reset = self.now(NETWORK, Event::Fault(what));
                self.director.journal.tell(Happening { whom, peers, ..reset });
                let world = &self.director.world;
                let pairs = self.between(links).pairs(&self.everybody(), &**world);
                // A connection has both directions: one reset is enough.
                let ends = pairs.iter().map(|(_, to)| *to).collect();
                self.tried_once(&format!("connections: {}", describe(links)), ends);
                let once = pairs.into_iter().filter(|(a, b)| !links.both_ways || a < b);
                once.for_each(|(a, b)| world.reset(a, b));
            }
            StepAction::Load(loads) => {
                // Clients know of it from their own timetable.
                for (client, load) in loads {
                    self.tell(client, Event::Note(describe_load(*load)));
                }
            }
        }
        vec![]
    }

    fn begin(
        &mut self,
        id: usize,
        event: Event,
        effect: FaultEffect,
        (whom, peers): AffectedHosts,
    ) {
        let begins = Some(self.lasts(Lasting::Force(id)));
        let what = event.to_string();
        let event = match effect.place() {
            "" => event,
            place => Event::Fault(format!("{what}{place}")),
        };
        let told = Happening { whom, peers, begins, ..self.now(NETWORK, event) };
        self.tell_effect(&effect, &told);
        let fault = ActiveFault { id, what, effect, met_before: 0 };
        self.force.begin(fault, &*self.director.world);
        if let Some(fault) = self.force.all.last() {
            self.try_force(fault);
        }
    }

    /// Remembers a fault in force, to tell whether anybody could notice it.
    fn try_force(&self, fault: &ActiveFault) {
        let world = &*self.director.world;
        let mut trials = self.trials.lock();
        match &fault.effect {
            // What is wrong with these is wrong with whatever they do.
            FaultEffect::Machines(nodes, MachineFault::Stress(_) | MachineFault::Clock(_)) => {
                for (name, node) in nodes {
                    trials.machines(fault.id, name, vec![*node], world);
                }
            }
            FaultEffect::Hollow(names) => {
                for name in names {
                    trials.machines(fault.id, name, self.named(name), world);
                }
            }
            _ => trials.force(fault, world.now()),
        }
    }

    /// Remembers what was done to machines and is over at once.
    fn tried_once(&self, name: &str, nodes: Vec<NodeId>) {
        let world = &*self.director.world;
        let mut trials = self.trials.lock();
        trials.machines(AT_ONCE, name, nodes, world);
        trials.end(AT_ONCE, world.now());
    }

    fn ended(&mut self, fault: &ActiveFault) -> Vec<RunningStep> {
        self.trials.lock().end(fault.id, self.director.world.now());
        let what = format!("{} over{}", fault.what, fault.effect.place());
        let told = Happening {
            ends: self.over(&Lasting::Force(fault.id)),
            ..self.now(NETWORK, Event::Mended(what))
        };
        self.tell_effect(&fault.effect, &told);
        self.recover(&fault.effect)
    }

    fn recover(&self, effect: &FaultEffect) -> Vec<RunningStep> {
        let FaultEffect::Hollow(names) = effect else {
            return vec![];
        };
        // A pod that was replaced meanwhile has its processes.
        let members = self.director.system.members();
        let is_there = |name: &&String| members.iter().any(|pod| pod.name == **name);
        let recover = |name: &String| {
            let done = self.director.system.act(name, ProcessAction::Start);
            (format!("start {name} again"), done)
        };
        names.iter().filter(is_there).map(recover).collect()
    }

    /// The number of something that lasts from now on.
    fn lasts(&mut self, what: Lasting) -> u32 {
        self.numbers += 1;
        self.lasting.insert(what, self.numbers);
        self.numbers
    }

    /// The number of something that has lasted, if it has.
    fn over(&mut self, what: &Lasting) -> Vec<u32> {
        self.lasting.remove(what).into_iter().collect()
    }

    /// Tells of each whom an effect befalls, or of the network.
    fn tell_effect(&self, effect: &FaultEffect, told: &Happening) {
        if let FaultEffect::Links(_) = effect {
            return self.director.journal.tell(told.clone());
        }
        for name in effect.names() {
            self.director.journal.tell(Happening {
                host: name.into(),
                whom: self.whom([name]),
                ..told.clone()
            });
        }
    }

    /// Tells of something that ends a state of a target, or begins one.
    fn tell_state(&mut self, target: &str, event: Event, state: Lasting, begins: bool) {
        let ends = self.over(&state);
        let begins = begins.then(|| self.lasts(state));
        self.director.journal.tell(Happening {
            whom: self.whom([target]),
            begins,
            ends,
            ..self.now(target, event)
        });
    }

    fn process(
        &mut self,
        id: usize,
        process: ProcessAction,
        undo: bool,
        services: &[Located<String>],
    ) -> Vec<RunningStep> {
        let process = match (undo, process) {
            (false, process) => process,
            (true, ProcessAction::Pause) => ProcessAction::Unpause,
            (true, _) => ProcessAction::Start,
        };
        let (command, event, starts) = match process {
            ProcessAction::Kill => ("kill", Event::Killed, false),
            ProcessAction::Stop => ("stop", Event::ToldToStop, false),
            ProcessAction::Pause => ("pause", Event::Paused, false),
            ProcessAction::Unpause => ("unpause", Event::Unpaused, false),
            ProcessAction::Start => ("start", Event::Started, true),
            ProcessAction::Restart => ("restart", Event::ToldToRestart, true),
            ProcessAction::Recreate => ("recreate", Event::ToldToRestart, true),
        };
        let needs_process = matches!(process, ProcessAction::Kill | ProcessAction::Pause);
        let mut doing: Vec<RunningStep> = Vec::new();
        for service in services {
            let what = format!("{command} {}", service.value);
            if needs_process && let Some(why) = self.why_absent(service) {
                self.trials.lock().missed(service, why, self.director.world.now());
                self.missed.insert((id, service.value.clone()));
                continue;
            }
            // What has not begun is not undone: a job would do its work once more.
            if undo && self.missed.remove(&(id, service.value.clone())) {
                continue;
            }
            if starts && self.is_dark(service) {
                // When a kill is over, its container starts with the machine.
                if !undo {
                    doing.push((what, ready(Err(NO_POWER.to_owned())).boxed()));
                }
                continue;
            }
            // Whatever else is done to frozen processes ends that, too.
            let paused = Lasting::Paused(service.value.clone());
            self.tell_state(service, event.clone(), paused, process == ProcessAction::Pause);
            self.try_process(service, process);
            let done = self.director.system.act(service, process);
            // Whoever was killed or started anew meanwhile is not frozen any more.
            let may_be_over = undo && process == ProcessAction::Unpause;
            let done = if may_be_over { done.map(|done| done.or(Ok(()))).boxed() } else { done };
            doing.push((what, done));
        }
        doing
    }

    /// Remembers what is done to a target's processes.
    fn try_process(&self, target: &str, process: ProcessAction) {
        let (Director { system, world, .. }, mut trials) = (self.director, self.trials.lock());
        if !matches!(process, ProcessAction::Start | ProcessAction::Unpause) {
            trials.machines(AT_ONCE, target, system.nodes(target), &**world);
        }
        if !matches!(process, ProcessAction::Kill | ProcessAction::Stop | ProcessAction::Pause) {
            trials.mended(target, world.now());
        }
    }

    /// Whether none of a target's machines has power.
    fn is_dark(&self, target: &str) -> bool {
        let nodes = |name: &str| self.director.system.nodes(name);
        let dark = self.lasting.keys().filter_map(|what| match what {
            Lasting::Dark(name) => Some(nodes(name)),
            Lasting::Force(_) | Lasting::Paused(_) => None,
        });
        let dark: Vec<NodeId> = dark.flatten().collect();
        let of_target = nodes(target);
        !of_target.is_empty() && of_target.iter().all(|node| dark.contains(node))
    }

    fn power(&mut self, services: &[Located<String>], on: bool) -> Vec<RunningStep> {
        let event = if on { Event::PowerBack } else { Event::PowerGone };
        let mut doing: Vec<RunningStep> = Vec::new();
        for service in services {
            self.tell_state(service, event.clone(), Lasting::Dark(service.value.clone()), !on);
            let Director { system, world, .. } = self.director;
            self.try_process(service, if on { ProcessAction::Start } else { ProcessAction::Kill });
            if !on {
                // Told before its processes are gone, so that it does not see them go.
                system.power_lost(service);
            }
            for node in system.nodes(service) {
                world.set_power(node, on);
            }
            if on {
                let start = system.act(service, ProcessAction::Start);
                let done = async move {
                    sleep(BOOT).await;
                    start.await
                };
                doing.push((format!("start {}", service.value), done.boxed()));
            }
        }
        doing
    }

    /// Commands that are begun one after the other. Some can be undone, by an uncordon.
    fn kubectl(&self, commands: &[Located<KubectlCommand>], undo: bool) -> Vec<RunningStep> {
        let mut doing: Vec<RunningStep> = Vec::new();
        let meant = |one: &&Located<KubectlCommand>| !undo || one.verb.can_be_undone();
        for command in commands.iter().filter(meant) {
            let mut command = command.value.clone();
            if undo {
                command.verb = KubectlVerb::Uncordon;
            }
            let event = match &command.verb {
                KubectlVerb::DeletePod => Event::Deleted,
                KubectlVerb::Drain => Event::Drained,
                KubectlVerb::Cordon => Event::Cordoned,
                KubectlVerb::Uncordon => Event::Uncordoned,
                KubectlVerb::RolloutRestart => Event::RolloutRestarted,
                KubectlVerb::SetImage(image) => Event::ImageSet(image.clone()),
            };
            self.tell(&command.target, event);
            if !matches!(command.verb, KubectlVerb::Cordon | KubectlVerb::Uncordon) {
                self.tried_once(&command.target, self.named(&command.target));
            }
            doing.push((command.to_string(), self.director.system.kubectl(command)));
        }
        doing
    }

    fn heal(&mut self, healed: HealScope) -> Vec<RunningStep> {
        let what = match healed {
            HealScope::All => "healed".to_owned(),
            HealScope::Kind(Wrong::Partition) => "partitions healed".to_owned(),
            HealScope::Kind(Wrong::Latency) => "latency back to normal".to_owned(),
            HealScope::Kind(kind) => format!("{} ended", kind.name()),
        };
        let ended = self.force.heal(healed, &*self.director.world);
        let mut ends = Vec::new();
        for fault in &ended {
            self.trials.lock().end(fault.id, self.director.world.now());
            // Of netem's several faults others may stay.
            if !self.force.has(fault.id) {
                ends.extend(self.over(&Lasting::Force(fault.id)));
            }
        }
        let told = self.now(NETWORK, Event::Mended(what));
        self.director.journal.tell(Happening { ends, ..told });
        let recovered = ended.iter().flat_map(|fault| self.recover(&fault.effect));
        recovered.collect()
    }

    /// Roles can put a container on both sides of a cut with some seeds only. The same on each side is a way to cut all from all.
    fn remark_on_both_sides(&self, links: &Links) {
        let LinkSet { from: Some(from), towards: Some(towards), both_ways: true } =
            self.between(links)
        else {
            return;
        };
        let [from, towards] = [from, towards].map(BTreeSet::from_iter);
        if from == towards {
            return;
        }
        let is_on_both = |node: &NodeId| from.contains(node) && towards.contains(node);
        for pod in self.director.system.members().iter().filter(|pod| is_on_both(&pod.node)) {
            let (name, sides) = (&pod.name, describe(links));
            let what = format!(
                "{name} is on both sides of the partition between {sides}, and so reaches neither"
            );
            self.director.journal.remark(what);
        }
    }

    fn between(&self, links: &Links) -> LinkSet {
        let end = |names: &LinkEnd| {
            let names = names.as_ref()?.iter();
            Some(names.flat_map(|name| self.named(name)).collect())
        };
        LinkSet { from: end(&links.from), towards: end(&links.towards), both_ways: links.both_ways }
    }

    fn on_links(&self, between: LinkSet, faults: Vec<LinkFault>, place: String) -> FaultEffect {
        FaultEffect::Links(LinkEffect {
            pairs: between.pairs(&self.everybody(), &*self.director.world),
            between,
            faults,
            place,
        })
    }

    /// The machines of all clients and services.
    fn everybody(&self) -> Vec<NodeId> {
        let system = &self.director.system;
        let services = system.services().into_iter();
        let clients = self.clients.values().copied();
        clients.chain(services.flat_map(|name| system.nodes(&name))).collect()
    }

    /// The machines of a client, a service, a container, or at an address.
    fn named(&self, name: &str) -> Vec<NodeId> {
        if let Some(client) = self.clients.get(name) {
            return vec![*client];
        }
        let system = &self.director.system;
        match name.parse() {
            Ok(address) => {
                let service = system.service_at(address);
                service.map(|name| system.nodes(&name)).unwrap_or_default()
            }
            Err(_) => system.nodes(name),
        }
    }

    /// Runs a command in a container; what comes of it is in the record.
    fn exec(&self, exec: &ExecStep) -> RunningStep {
        // As a restart is told: something that changes the system, and breaks nothing.
        self.tell(&exec.of, Event::Ran(exec.shown()));
        let run = self.director.system.exec(&exec.of, exec.command.clone());
        let (world, journal) = (self.director.world.clone(), self.director.journal.clone());
        let exec = exec.clone();
        let what = format!("exec `{}` in {}", exec.shown(), exec.of.value);
        let done = async move {
            let output = run.await?;
            let (now, of, status) = (world.now(), &exec.of.value, output.status);
            let text = format!("`{}` ended with status {status}", exec.shown());
            journal.happened(now, of, Event::Note(text.clone()));
            journal.line(now, COMMANDS, &format!("{of}: {text}"));
            for (mark, text) in [("", &output.stdout), ("stderr: ", &output.stderr)] {
                for line in kept(text) {
                    journal.line(now, COMMANDS, &format!("{mark}{line}"));
                }
            }
            if exec.status.is_none_or(|wanted| wanted == status) {
                return Ok(());
            }
            let last = |text: &String| text.lines().last().unwrap_or("").to_owned();
            let mut said = [&output.stderr, &output.stdout].into_iter().map(last);
            let why = said.find(|said| !said.is_empty()).unwrap_or_default();
            Err(format!("it ended with status {status}: {why}"))
        };
        (what, done.boxed())
    }

    /// The names of both ends of links, for the record.
    fn ends(&self, links: &Links) -> AffectedHosts {
        let [from, towards] = [&links.from, &links.towards]
            .map(|end| self.whom(end.iter().flatten().map(|name| name.value.as_str())));
        if from.is_empty() { (towards, from) } else { (from, towards) }
    }

    /// These names, and those of the containers or pods that they mean now.
    fn whom<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> Vec<Name> {
        let members = self.director.system.members();
        let mut whom: Vec<Name> = Vec::new();
        for name in names {
            let nodes = self.named(name);
            if nodes.is_empty() {
                continue; // nobody, as `network`
            }
            let meant = members.iter().filter(|pod| nodes.contains(&pod.node));
            let meant = meant.map(|pod| Name::from(pod.member.name.as_str()));
            for name in [Name::from(name)].into_iter().chain(meant) {
                if !whom.contains(&name) {
                    whom.push(name);
                }
            }
        }
        whom
    }

    /// Something that happens now, and befalls nobody in particular.
    fn now(&self, host: &str, event: Event) -> Happening {
        Happening::new(micros(self.director.world.now()), host, event)
    }

    fn tell(&self, host: &str, event: Event) {
        self.director.journal.tell(Happening { whom: self.whom([host]), ..self.now(host, event) });
    }
}

/// The lines of a command's output that the record keeps, and how many more there were.
fn kept(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text.lines().take(LINES_MAX).map(str::to_owned).collect();
    let more = text.lines().skip(LINES_MAX).count();
    if more > 0 {
        lines.push(format!("… and {more} more lines, which are not kept"));
    }
    lines
}

/// Whom something befalls, and of links the other end, as the record has it.
type AffectedHosts = (Vec<Name>, Vec<Name>);

fn describe(links: &Links) -> String {
    let [from, towards] = [&links.from, &links.towards].map(|names| match names {
        Some(names) => texts(names).join(", "),
        None => "everybody".to_owned(),
    });
    let arrow = if links.both_ways { "and" } else { "towards" };
    format!("{from} {arrow} {towards}")
}

fn describe_load(load: LoadChange) -> String {
    match load {
        LoadChange::Off => "load off".to_owned(),
        LoadChange::On => "load as declared".to_owned(),
        LoadChange::Pace(RequestPace::Open { period }) => format!("a request every {period:?}"),
        LoadChange::Pace(RequestPace::Closed { pause }) => {
            format!("a request {pause:?} after each answer")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_says_how_many_lines_it_lacks() {
        assert_eq!(kept("a\nb\n"), ["a", "b"]);
        let lines = kept(&"a\n".repeat(LINES_MAX + 3));
        assert_eq!(lines.len(), LINES_MAX + 1);
        assert!(lines[LINES_MAX].contains("3 more lines"));
    }
}

//! The event loop.
//!
//! Pop the earliest event, set the clock, run the one host that it concerns until its runtime parks,
//! collect the packets that it sent, note its next timer. Idle time costs nothing.

mod commands;
mod wakeups;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::BoxFuture;
use rustc_hash::FxHashMap;
use slab::Slab;
use squall_host::Mutex;

use crate::agenda::EventQueue;
use crate::boundary;
use crate::broken::{self, TestbedFailure};
use crate::control::{Control, HostId, HostSpec};
use crate::disk::SharedFiles;
use crate::host::{PollLimit, RuntimeStatus, SimulatedHost};
use crate::kernel::WrongPort;
use crate::kernel::packet::Packet;
use crate::log::{self, LineObserver, LineStream, SharedLines};
use crate::network::{NetworkLinks, PacketFate};
use crate::observe::NetworkEventKind;
use crate::run::Config;
use crate::time::{MS, ns};
use crate::trace::{RunTrace, TraceKind};
use squall_fault::SeededRandom;

/// Events at one instant; more is a run that goes round in circles.
const EVENTS_AT_ONE_INSTANT_MAX: u64 = 1_000_000;

pub(crate) const STORY: HostId = HostId(0);

enum Happening {
    Wake(HostId),
    Deliver(HostId, Packet),
    /// Something in the host's kernel is due.
    Timer(HostId),
    /// A poll of this incarnation has had its time on a core.
    Polled(HostId, u64),
    Disk(HostId),
}

/// What the watchdog looks at from its own thread.
#[derive(Debug, Default)]
pub(crate) struct RunProgress {
    pub(crate) events: AtomicU64,
    pub(crate) now_ns: AtomicU64,
    pub(crate) host: AtomicU64,
    /// The name of each host, by its number.
    pub(crate) names: Mutex<Vec<String>>,
}

impl RunProgress {
    pub(crate) fn host_name(&self) -> String {
        let index = self.host.load(Ordering::Relaxed) as usize;
        self.names.lock().get(index).cloned().unwrap_or_default()
    }
}

pub(crate) struct Engine {
    seed: u64,
    may_lose_power: bool,
    start_ns: u64,
    pub(crate) now_ns: u64,
    virtual_limit_ns: u64,
    /// By their places in `happenings`, since small things are sorted faster.
    queue: EventQueue<usize>,
    happenings: Slab<Happening>,
    pub(crate) hosts: Vec<SimulatedHost>,
    by_address: FxHashMap<IpAddr, HostId>,
    /// Volumes that hosts share, by name; looked up, never walked.
    volumes: FxHashMap<String, SharedFiles>,
    pub(crate) network: NetworkLinks,
    pub(crate) control: Control,
    /// How many hosts have had each name; looked up, never walked.
    namesakes: FxHashMap<String, u64>,
    lines: SharedLines,
    reader: LineObserver,
    pub(crate) trace: RunTrace,
    progress: Arc<RunProgress>,
    pub(crate) events: u64,
    events_at_this_instant: u64,
    pub(crate) is_story_over: bool,
    /// Whether a task ran since the last look at what the story asks for.
    has_run: bool,
    // Reused from event to event.
    packets: Vec<Packet>,
}

impl Engine {
    pub(crate) fn new(
        config: Config,
        start_ns: u64,
        control: Control,
        lines: SharedLines,
        progress: Arc<RunProgress>,
    ) -> Self {
        let story = HostSpec { name: "story".to_owned(), ..HostSpec::default() };
        progress.names.lock().push(story.name.clone());
        Self {
            seed: config.seed,
            may_lose_power: config.may_lose_power,
            start_ns,
            now_ns: start_ns,
            virtual_limit_ns: ns(config.virtual_limit),
            queue: EventQueue::default(),
            happenings: Slab::new(),
            hosts: vec![SimulatedHost::new(
                STORY,
                story,
                SeededRandom::new(config.seed, "story"),
                lines.clone(),
            )],
            by_address: FxHashMap::default(),
            volumes: FxHashMap::default(),
            network: NetworkLinks::new(config.seed, config.link, control.traffic.clone()),
            control,
            namesakes: FxHashMap::default(),
            lines,
            reader: config.reader,
            trace: RunTrace::new(config.prefix, config.trace, config.observer),
            progress,
            events: 0,
            events_at_this_instant: 0,
            is_story_over: false,
            has_run: false,
            packets: Vec::new(),
        }
    }

    pub(crate) fn elapsed_ns(&self) -> u64 {
        self.now_ns - self.start_ns
    }

    /// Runs the story, and the world with it, until the story is over.
    pub(crate) fn run(&mut self, story: BoxFuture<'static, ()>) -> Result<(), TestbedFailure> {
        let control = self.control.clone();
        self.start(STORY, |process| {
            process.spawn(async move {
                story.await;
                control.ask(STORY, "story ended", |engine| engine.is_story_over = true);
            });
        })?;
        while !self.is_story_over {
            self.collect_wakeups_before_advancing();
            let Some((at_ns, index)) = self.queue.pop() else {
                return Err(
                    self.broken(STORY, "the story waits for something that can no longer happen")
                );
            };
            self.advance(at_ns)?;
            let happening = self.happenings.remove(index);
            self.happen(happening)?;
            if std::mem::take(&mut self.has_run) {
                self.obey()?;
            }
        }
        Ok(())
    }

    /// What hosts were asked for at ports where nobody listens.
    pub(crate) fn wrong_ports(&self) -> Vec<WrongPort> {
        let own = self.hosts.iter().filter(|host| host.joined.is_none());
        own.flat_map(|host| host.kernel.lock().wrong_ports(&host.name)).collect()
    }

    /// Ends every process, so that nothing is left to run when the world is gone.
    pub(crate) fn stop(&mut self) {
        for index in 0..self.hosts.len() {
            let id = HostId(index as u32);
            self.enter(id);
            self.hosts[id].process = None;
        }
    }

    fn advance(&mut self, at_ns: u64) -> Result<(), TestbedFailure> {
        self.events += 1;
        self.events_at_this_instant += 1;
        self.progress.events.store(self.events, Ordering::Relaxed);
        if at_ns == self.now_ns {
            if self.events_at_this_instant > EVENTS_AT_ONE_INSTANT_MAX {
                let what = format!(
                    "no progress: {EVENTS_AT_ONE_INSTANT_MAX} events without virtual time passing"
                );
                return Err(self.broken(boundary::host(), &what));
            }
            return Ok(());
        }
        self.now_ns = at_ns;
        self.events_at_this_instant = 0;
        boundary::set_now_ns(at_ns);
        let elapsed_ns = self.elapsed_ns();
        self.trace.now_ns = elapsed_ns;
        self.progress.now_ns.store(elapsed_ns, Ordering::Relaxed);
        if elapsed_ns > self.virtual_limit_ns {
            let s = elapsed_ns / 1_000 / MS;
            let what = format!("no end: the story goes on after {s} s of virtual time");
            return Err(self.broken(STORY, &what));
        }
        Ok(())
    }

    fn happen(&mut self, happening: Happening) -> Result<(), TestbedFailure> {
        match happening {
            Happening::Wake(id) => {
                let host = &mut self.hosts[id];
                if host.wake_at_ns == Some(self.now_ns) {
                    host.wake_at_ns = None;
                    self.run_host(id)?;
                }
            }
            Happening::Deliver(id, packet) => {
                let host = &self.hosts[id];
                if host.is_on_the_wire() {
                    self.trace.packet(TraceKind::Deliver, (id, &host.name), &packet);
                    host.kernel.lock().deliver(packet);
                } else {
                    self.trace.packet(TraceKind::Lost, (id, &host.name), &packet);
                }
                self.run_if_woken(id)?; // perhaps by an arrival before this one
            }
            Happening::Timer(id) => {
                let host = &mut self.hosts[id];
                if host.timer_at_ns != Some(self.now_ns) {
                    return Ok(()); // an earlier one took its place
                }
                host.timer_at_ns = None;
                self.trace.event(TraceKind::Timer, (id, &host.name));
                host.kernel.lock().on_timers();
                self.run_if_woken(id)?;
            }
            Happening::Polled(id, incarnation) => {
                let host = &mut self.hosts[id];
                if host.process.is_some()
                    && host.incarnation == incarnation
                    && let Some(cpu) = &mut host.cpu
                {
                    cpu.finish(self.now_ns);
                    self.drive(id, PollLimit::One)?;
                }
            }
            Happening::Disk(id) => {
                let host = &self.hosts[id];
                self.trace.event(TraceKind::Disk, (id, &host.name));
                host.disk.remind();
                self.note_reminders(id);
                self.collect_wakeup(id);
            }
        }
        Ok(())
    }

    /// After something happened to a host's kernel: runs its process if that woke a task. Packets
    /// that arrive together are all there before it runs, as after one interrupt.
    fn run_if_woken(&mut self, id: HostId) -> Result<(), TestbedFailure> {
        self.settle(id);
        if self.hosts[id].is_woken() && !self.brings_more(id) { self.run_host(id) } else { Ok(()) }
    }

    /// The next event is another arrival at this host, at this instant.
    fn brings_more(&self, id: HostId) -> bool {
        self.queue.next().is_some_and(|(at_ns, index)| {
            at_ns == self.now_ns
                && matches!(self.happenings[*index], Happening::Deliver(to, _) if to == id)
        })
    }

    /// Runs a host's process until its runtime parks. Where a poll takes time, nothing is polled
    /// yet: what is ready begins, and is polled when its time is over.
    fn run_host(&mut self, id: HostId) -> Result<(), TestbedFailure> {
        match &self.hosts[id].cpu {
            None => self.drive(id, PollLimit::All),
            Some(cpu) if cpu.has_free_core() => self.drive(id, PollLimit::None),
            Some(_) => Ok(()), // it looks again at the end of the next poll
        }
    }

    fn drive(&mut self, id: HostId, polls: PollLimit) -> Result<(), TestbedFailure> {
        let host = &mut self.hosts[id];
        let Some(process) = host.process.as_ref().filter(|process| !process.is_paused) else {
            return Ok(()); // what woke it is kept for when it runs again
        };
        boundary::set_host(id, host.clock);
        self.trace.event(TraceKind::Run, (id, &host.name));
        self.progress.host.store(u64::from(id.0), Ordering::Relaxed);
        let rest = match polls {
            // A process at rest that is woken once has one task that is ready: no need to ask its runtime. Had that
            // task ended meanwhile, a core would be busy for nothing, for one poll.
            PollLimit::None if host.wakers.len() == 1 && process.ready() == 0 => {
                RuntimeStatus::Ready(1)
            }
            _ => process.run(&mut host.wakers, polls),
        };
        process.take_remote_wakeup(); // `rest` accounts for every task that is ready
        match rest {
            RuntimeStatus::Parked { timer_ms: None } => {}
            RuntimeStatus::Parked { timer_ms: Some(ms) } => {
                let at_ns = host.clock.after(self.now_ns, ms * MS);
                self.wake(id, at_ns);
            }
            RuntimeStatus::Ready(tasks) => self.begin_polls(id, tasks),
        }
        if polls != PollLimit::None {
            // Tasks have run, and done all that tasks do.
            self.has_run = true;
            self.check(id)?;
            self.note_reminders(id);
            self.settle(id);
            self.note_lines();
            self.collect_wakeups_after_poll(id);
        }
        Ok(())
    }

    /// Puts tasks on the cores that are free; each is polled when it has had its time.
    fn begin_polls(&mut self, id: HostId, ready: usize) {
        let incarnation = self.hosts[id].incarnation;
        while let Some(cpu) = &mut self.hosts[id].cpu
            && let Some(at_ns) = cpu.begin(self.now_ns, ready)
        {
            self.schedule(at_ns, Happening::Polled(id, incarnation));
        }
    }

    /// From here on what runs, speaks and asks for the time is this host.
    fn enter(&self, id: HostId) {
        boundary::set_host(id, self.hosts[id].clock);
    }

    /// Fails the run for what a simulated task must not do. Where panics are a program's own affair, tokio has ended the
    /// task, and the others go on.
    fn check(&self, id: HostId) -> Result<(), TestbedFailure> {
        if let Some(violation) = boundary::take_violation() {
            return Err(self.broken(id, violation));
        }
        for panic in broken::take_panics() {
            if panic.is_engine_s || !broken::owns_panics(id) {
                return Err(self.broken(id, &format!("panicked: {}", panic.text)));
            }
            log::panicked(&self.lines, id, &panic.text);
        }
        Ok(())
    }

    /// Takes what a host's disk has to be reminded of, after a process or the disk itself has worked.
    fn note_reminders(&mut self, id: HostId) {
        while let Some(at_ns) = self.hosts[id].disk.take_reminder() {
            self.schedule(at_ns, Happening::Disk(id));
        }
    }

    /// Takes what the kernel behind a host's network has to send, to be reminded of and to wake.
    fn settle(&mut self, id: HostId) {
        let id = self.network_of(id);
        let host = &mut self.hosts[id];
        let mut kernel = host.kernel.lock();
        kernel.flush(&mut self.packets);
        if let Some(calls) = &mut kernel.io.calls {
            for call in calls.drain(..) {
                self.trace.observe(id, NetworkEventKind::Call(call));
            }
        }
        host.wakers.append(&mut kernel.io.wakers);
        // As with wake-ups: one at most is under way that is not later than the next one needed.
        let timer_ns = kernel.io.timers.next_ns();
        let timer_ns = timer_ns.filter(|at_ns| host.timer_at_ns.is_none_or(|then| then > *at_ns));
        drop(kernel);
        host.timer_at_ns = timer_ns.or(host.timer_at_ns);
        if let Some(at_ns) = timer_ns {
            self.schedule(at_ns, Happening::Timer(id));
        }
        let mut packets = std::mem::take(&mut self.packets);
        let mut is_too_big = false;
        for packet in packets.drain(..) {
            is_too_big |= self.send(id, packet);
        }
        self.packets = packets;
        if is_too_big {
            self.settle(id); // the kernel knows now how much passes
        }
        if !self.hosts[id].members.is_empty() {
            self.wake_members(id);
        }
    }

    /// The host whose network a host has: its own, but for those that have joined another.
    fn network_of(&self, id: HostId) -> HostId {
        self.hosts[id].joined.unwrap_or(id)
    }

    /// True if the packet did not fit, and the kernel was told.
    fn send(&mut self, from: HostId, packet: Packet) -> bool {
        let sender = &self.hosts[from];
        let target = packet.target.ip();
        let to = if target.is_loopback() || sender.addresses.contains(&target) {
            Some(from)
        } else if sender.is_on_the_wire() {
            self.by_address.get(&target).copied()
        } else {
            None
        };
        if let Some(to) = to.filter(|to| *to != from) {
            self.hosts[to].uses.note(&packet, self.elapsed_ns());
        }
        let fate =
            to.map_or(PacketFate::Lost, |to| self.network.fate(from, to, &packet, self.now_ns));
        let kind = match fate {
            PacketFate::Arrives { .. } | PacketFate::Twice { .. } => TraceKind::Send,
            PacketFate::Lost | PacketFate::TooBig { .. } => TraceKind::Lost,
        };
        self.trace.packet(kind, (from, &sender.name), &packet);
        match (to, fate) {
            (Some(to), PacketFate::Arrives { at_ns }) => {
                self.schedule(at_ns, Happening::Deliver(to, packet));
            }
            (Some(to), PacketFate::Twice { at_ns, again_ns }) => {
                self.schedule(at_ns, Happening::Deliver(to, packet.clone()));
                self.schedule(again_ns, Happening::Deliver(to, packet));
            }
            (_, PacketFate::TooBig { mtu }) => {
                let mut kernel = sender.kernel.lock();
                kernel.on_too_big(packet.source, packet.target, mtu);
                return true;
            }
            (_, PacketFate::Lost) | (None, _) => {}
        }
        false
    }

    /// One wake-up of a host at most is under way that is not later than the next one needed.
    pub(crate) fn wake(&mut self, id: HostId, at_ns: u64) {
        let host = &mut self.hosts[id];
        if host.wake_at_ns.is_none_or(|then_ns| then_ns > at_ns) {
            host.wake_at_ns = Some(at_ns);
            self.schedule(at_ns, Happening::Wake(id));
        }
    }

    fn schedule(&mut self, at_ns: u64, happening: Happening) {
        let index = self.happenings.insert(happening);
        self.queue.set(at_ns, index);
    }

    fn note_lines(&mut self) {
        if self.lines.lock().is_empty() {
            return;
        }
        let mut fresh = std::mem::take(&mut *self.lines.lock());
        for mut line in fresh.drain(..) {
            line.at_ns -= self.start_ns;
            let name = &self.hosts[line.host].name;
            self.trace.text(TraceKind::Log, (line.host, name), &line.text);
            if line.stream != LineStream::Note {
                (self.reader)(name, line);
            }
        }
        *self.lines.lock() = fresh; // its room is used again
    }

    fn broken(&self, host: HostId, what: &str) -> TestbedFailure {
        let name = self.hosts.get(host.0 as usize).map(|host| &*host.name);
        TestbedFailure {
            host: name.unwrap_or("?").to_owned(),
            at_ns: self.elapsed_ns(),
            what: what.to_owned(),
        }
    }
}

//! The life of each container's main process: when it started, and when and why it ended.

use std::collections::{BTreeMap, BTreeSet};

use squall_fault::{ContactKind, ProcessSignal};

use crate::change::Pods;
use crate::{Contact, Event, Name, Pod, State, StateChange, TimedEvent, pod_name};

/// One execution of a container. Times are microseconds since the start of the run.
#[derive(Clone, Debug, PartialEq)]
pub struct ProcessLife<'a> {
    pub container: &'a Name,
    pub started_us: u64,
    /// The last signal that a step sent to it without the intent to terminate it.
    pub signal: Option<ProcessSignal>,
    /// What requested or forced its termination. `None` if nothing did.
    pub terminator: Option<Terminator>,
    /// `None` if it was still running at the end.
    pub exit: Option<ProcessExit>,
}

/// What terminates a process from outside. A status does not show this: a Go program that runs as
/// pid 1 exits with status 2 on SIGTERM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Terminator {
    /// A step of the scenario, or the deletion of the pod.
    Step,
    /// The kubelet, after a liveness or startup probe failed.
    Probe,
    OomKiller,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessExit {
    pub at_us: u64,
    /// The exit status, or 128 plus the number of the fatal signal.
    pub status: i32,
    /// Whether the container was started again, was replaced by a new pod, or was waiting for its
    /// restart at the end.
    pub is_restarted: bool,
}

impl<'a> ProcessLife<'a> {
    /// Returns the lives of all processes, in the order in which they started.
    pub fn all(events: &'a [TimedEvent], changes: &[StateChange]) -> Vec<Self> {
        let pods = Pods::new(changes);
        let (mut lives, mut latest) = (Vec::<Self>::new(), BTreeMap::<&Name, usize>::new());
        for TimedEvent { at_us, host, event, targets, .. } in events {
            for index in latest.values().filter(|_| event.fault().is_some()) {
                let life = &mut lives[*index];
                if life.exit.is_some() || !pods.is_among(life.container.as_str(), targets) {
                    continue;
                } else if event.ends_processes() {
                    life.terminator = Some(Terminator::Step);
                } else {
                    life.signal = event.signal().or(life.signal);
                }
            }
            let is_running = latest.get(host).is_some_and(|index| lives[*index].exit.is_none());
            // A process that cannot be executed has an exit and no start.
            if *event == Event::ContainerStarted
                || (matches!(event, Event::ContainerExited(_)) && !is_running)
            {
                let previous = latest.insert(host, lives.len());
                if let Some(exit) = previous.and_then(|index| lives[index].exit.as_mut()) {
                    exit.is_restarted = true;
                }
                let (signal, terminator, exit) = (None, None, None);
                lives.push(Self { container: host, started_us: *at_us, signal, terminator, exit });
            }
            let Some(life) = latest.get(host).map(|index| &mut lives[*index]) else { continue };
            match *event {
                Event::Unhealthy => _ = life.terminator.get_or_insert(Terminator::Probe),
                Event::OomKilled => _ = life.terminator.get_or_insert(Terminator::OomKiller),
                Event::ContainerExited(status) => life.end(*at_us, status, changes, &pods),
                _ => {}
            }
        }
        lives
    }

    /// Returns the name of the process's pod, or of its Compose container.
    pub fn pod(&self) -> &'a str {
        pod_name(self.container.as_str())
    }

    /// Returns the time of the exit, or `u64::MAX` if there is none.
    pub fn ended_us(&self) -> u64 {
        self.exit.map_or(u64::MAX, |exit| exit.at_us)
    }

    /// Returns those of `all` that the process's pod had during its life.
    pub fn contacts<'c>(
        &self,
        all: &'c BTreeSet<Contact>,
    ) -> impl Iterator<Item = &'c Contact> + use<'c> {
        let (host, ended_us) = (Name::from(self.pod()), self.ended_us());
        let (at_us, kind, peer) = (self.started_us, ContactKind::Request, "".into());
        let first = Contact { host: host.clone(), at_us, kind, peer };
        all.range(first..).take_while(move |it| it.host == host && it.at_us <= ended_us)
    }

    fn end(&mut self, at_us: u64, status: i32, changes: &[StateChange], pods: &Pods<'_>) {
        let name = self.pod();
        let states = changes.iter().filter_map(|change| match &change.state {
            State::Pod(pod) => Some((change.at_us, pod)),
            _ => None,
        });
        // A StatefulSet's pod has the same name as the one that it replaces.
        let is_deleted = states.clone().any(|(since_us, pod)| {
            (self.started_us..=at_us).contains(&since_us)
                && pod.name.as_str() == name
                && pod.is_terminating()
        });
        if is_deleted {
            self.terminator = Some(Terminator::Step);
        } else if self.terminator == Some(Terminator::OomKiller) && status != 137 {
            self.terminator = None; // it killed a child
        }
        let is_replaced = |own: &Pod| {
            states.clone().any(|(since_us, pod)| {
                since_us >= at_us
                    && pod.workload == own.workload
                    && pod.status.as_str() == "Pending"
            })
        };
        let is_restarted = pods.get(name).is_some_and(|own| !own.is_final || is_replaced(own));
        self.exit = Some(ProcessExit { at_us, status, is_restarted });
    }
}

//! Generates the parameters and targets of one fault.

use std::cmp::Ordering;
use std::time::Duration;

use squall_fault::clock::ClockSkew;
use squall_fault::cpu::CpuLoad;
use squall_fault::link::PacketLoss;
use squall_fault::{LinkDelay, LinkFault, MachineFault, SeededRandom, disk};
use squall_scenario::OutlineUnit;
use squall_scenario::file::explore::ExploreFault;
use squall_scenario::file::{LinkEnd, Links, Located, ProcessAction, StepAction};

use super::round_duration;
use crate::layout::{RoleLayout, SystemLayout};

pub(super) struct GeneratedFault {
    pub(super) from: Duration,
    pub(super) to: Duration,
    pub(super) act: StepAction,
    /// The affected containers: the victim and, for a link fault, the other end.
    pub(super) targets: Vec<String>,
    /// If the fault targets a role, such as the leader, the containers that may hold that role at
    /// run time.
    pub(super) one_of: Vec<String>,
    aspect: Aspect,
}

#[derive(Clone, Copy)]
pub(super) enum FaultVictim<'a> {
    Service(&'a OutlineUnit),
    /// The container that holds this role when the fault starts.
    Role(&'a RoleLayout),
}

/// The part of a container's state that a fault changes. Two faults must not change the same part
/// at once, because healing one would heal both.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Aspect {
    Process,
    Reachability,
    Loss,
    Latency,
    Connections,
    Machine(squall_fault::Kind),
}

impl GeneratedFault {
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let may_target = |name| other.targets.contains(name) || other.one_of.contains(name);
        let mut names = self.targets.iter().chain(&self.one_of);
        self.aspect == other.aspect && names.any(may_target)
    }
}

pub(super) fn generate(
    kind: ExploreFault,
    victim: FaultVictim<'_>,
    facts: &SystemLayout,
    from: Duration,
    length: Duration,
    random: &mut SeededRandom,
) -> GeneratedFault {
    let (name, peers, mut affects, one_of) = match victim {
        FaultVictim::Service(service) => {
            let containers: Vec<&String> = service.pods.iter().collect();
            let container = random.choose(&containers);
            (container, &service.peers, vec![container.clone()], vec![])
        }
        FaultVictim::Role(role) => (&role.name, &role.peers, vec![], role.among.clone()),
    };
    // Candidates for the other end of a link fault.
    let peers: Vec<&String> = peers.iter().collect();
    let peer = |random: &mut SeededRandom, affects: &mut Vec<String>| {
        let peer = (!peers.is_empty()).then(|| random.choose(&peers))?;
        let of_it = facts.services.iter().filter(|unit| unit.name == *peer);
        affects.extend(of_it.flat_map(|unit| unit.pods.iter().cloned()));
        Some(named(peer))
    };
    let me = || named(name);
    let (aspect, act) = match kind {
        ExploreFault::Kill => (Aspect::Process, StepAction::Process(ProcessAction::Kill, me())),
        ExploreFault::Stop => (Aspect::Process, StepAction::Process(ProcessAction::Stop, me())),
        ExploreFault::Pause => (Aspect::Process, StepAction::Process(ProcessAction::Pause, me())),
        ExploreFault::PowerOff => (Aspect::Process, StepAction::Power(me(), false)),
        ExploreFault::Isolate => cut(Links::between(None, Some(me()))),
        ExploreFault::Partition => cut(Links::between(peer(random, &mut affects), Some(me()))),
        ExploreFault::OneWay => {
            let peer = peer(random, &mut affects);
            cut(one_way(me(), peer, random))
        }
        ExploreFault::Split => {
            let (one, other) = sides(name, facts, random);
            affects = match one.len().cmp(&other.len()) {
                Ordering::Less => one.clone(),
                Ordering::Equal => [&one[..], &other].concat(),
                Ordering::Greater => other.clone(),
            };
            cut(Links::between(facts.with_clients(one), facts.with_clients(other)))
        }
        ExploreFault::Reset => {
            let links = Links::between(peer(random, &mut affects), Some(me()));
            (Aspect::Connections, StepAction::Reset(links))
        }
        ExploreFault::Loss(low, high) => {
            let percent = |fraction: f64| (fraction * 1000.0).round() as u64;
            let drawn = random.between(percent(low), percent(high).max(percent(low)));
            // Round to a whole percentage if the budget allows it.
            let whole = drawn / 10 * 10;
            let has_room = whole >= percent(low) && whole > 0;
            let drawn = if has_room { whole } else { drawn };
            // Divide as the parser does, so that the value survives a round trip through a file bit
            // for bit.
            let links = one_way(me(), None, random);
            let loss = PacketLoss::independent(drawn as f64 / 10.0 / 100.0);
            (Aspect::Loss, StepAction::Link(links, LinkFault::Loss(loss)))
        }
        ExploreFault::Latency(low, high) => {
            let delay = time(low, high, random);
            let links = one_way(me(), None, random);
            let fault = LinkFault::Latency(LinkDelay::steady(delay));
            (Aspect::Latency, StepAction::Link(links, fault))
        }
        ExploreFault::Stress(low, high) => {
            let workers = random.between(low.into(), high.into()) as u32;
            let stressor = CpuLoad { workers, load: 1.0 };
            machine(me(), MachineFault::Stress(vec![stressor]))
        }
        ExploreFault::Disk(low, high) => {
            let slow = disk::DiskRule {
                path: None,
                operations: Vec::new(),
                probability: 1.0,
                effect: disk::DiskEffect::Delay(time(low, high, random)),
                hit: Default::default(),
            };
            machine(me(), MachineFault::Disk(vec![slow]))
        }
        ExploreFault::Clock(low, high) => {
            let off = time(low, high, random).as_nanos() as i64;
            let skew =
                ClockSkew { offset_ns: if random.coin() { off } else { -off }, drift_ppm: 0.0 };
            machine(me(), MachineFault::Clock(skew))
        }
    };
    GeneratedFault { from, to: from + length, act, targets: affects, one_of, aspect }
}

/// Splits all containers into the two sides of a partition. The first side contains `name`, or a
/// random container if none has that name.
fn sides(
    name: &str,
    facts: &SystemLayout,
    random: &mut SeededRandom,
) -> (Vec<String>, Vec<String>) {
    let containers = facts.services.iter().flat_map(|service| &service.pods);
    let containers: Vec<&String> = containers.collect();
    let named = containers.iter().position(|container| *container == name);
    let first = named.unwrap_or_else(|| random.below(containers.len() as u64) as usize);
    let second = (first + 1) % containers.len(); // keeps the second side non-empty if there are two or more containers
    let mut sides = (Vec::new(), Vec::new());
    for (index, container) in containers.into_iter().enumerate() {
        let is_first = index == first || (index != second && random.coin());
        if is_first { &mut sides.0 } else { &mut sides.1 }.push(container.clone());
    }
    sides
}

fn cut(links: Links) -> (Aspect, StepAction) {
    (Aspect::Reachability, StepAction::Link(links, LinkFault::Cut))
}

fn machine(me: Vec<Located<String>>, fault: MachineFault) -> (Aspect, StepAction) {
    (Aspect::Machine(fault.kind()), StepAction::Machine(me, fault))
}

/// Returns a random duration in `low..=high`.
fn time(low: Duration, high: Duration, random: &mut SeededRandom) -> Duration {
    let more = (high - low).mul_f64(random.unit());
    round_duration(low + more).clamp(low, high)
}

fn named(name: &str) -> Vec<Located<String>> {
    vec![name.to_owned().into()]
}

/// Returns the links to or from `me`, chosen at random. A `peer` of `None` means all hosts.
fn one_way(me: Vec<Located<String>>, peer: LinkEnd, random: &mut SeededRandom) -> Links {
    if random.coin() { Links::one_way(peer, Some(me)) } else { Links::one_way(Some(me), peer) }
}

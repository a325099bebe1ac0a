//! Tracks the active faults. The state of a link or host is its baseline combined with all of its
//! active faults, so healing one fault leaves the others.

use std::collections::{BTreeMap, BTreeSet};

use squall_chaos::ServiceRef;
use squall_container::machine::NodeId;
use squall_fault::http::HttpRule;
use squall_fault::{Kind, Link, LinkFault, MachineFault, combine};
use squall_record::IneffectiveFault;

use crate::platform::{Platform, SystemUnderTest};
use squall_scenario::file::HealScope;

#[derive(Clone)]
pub(super) struct ActiveFault {
    pub(super) id: usize,
    /// The fault's id in the run record.
    pub(super) record_id: u32,
    /// The fault's description for the journal.
    pub(super) what: String,
    pub(super) effect: FaultEffect,
    /// The number of fault-affected packets that these links had already counted when this fault
    /// started.
    pub(super) packets_before: u64,
}

impl ActiveFault {
    /// Returns a report if the fault has not affected anything yet. Requires a platform that tracks
    /// fault coverage.
    pub(super) fn ineffectiveness(&self, platform: &dyn Platform) -> Option<IneffectiveFault> {
        let why = match &self.effect {
            FaultEffect::Links(LinkEffect { pairs, place, .. }) => {
                let is_missed = faulted_packets(pairs, platform) <= self.packets_before;
                return is_missed.then(|| IneffectiveFault {
                    what: format!("{}{place}", self.what),
                    why: "no packets were sent on these links".to_owned(),
                    id: Some(self.record_id),
                });
            }
            FaultEffect::Machines(_, fault) => fault.ineffective_reason()?,
            FaultEffect::Route(route) => {
                MachineFault::Http(route.rules.clone()).ineffective_reason()?
            }
            FaultEffect::NoProcess(_) => return None,
        };
        let mut names = self.effect.names();
        names.dedup();
        Some(IneffectiveFault {
            what: self.what.clone(),
            why: format!("{} {why}", names.join(", ")),
            id: Some(self.record_id),
        })
    }
}

/// Returns the number of packets sent over these links while they had a fault.
fn faulted_packets(pairs: &[(NodeId, NodeId)], platform: &dyn Platform) -> u64 {
    pairs.iter().map(|(from, to)| platform.faulted_packets(*from, *to)).sum()
}

#[derive(Clone, Debug)]
pub(super) enum FaultEffect {
    Links(LinkEffect),
    Machines(Vec<(String, NodeId)>, MachineFault),
    /// Affects requests to services, whichever pod handles them.
    Route(RouteEffect),
    NoProcess(Vec<String>),
}

impl FaultEffect {
    /// Returns the location suffix for the fault's description. Empty unless it is a link fault.
    pub(super) fn place(&self) -> &str {
        match self {
            Self::Links(links) => &links.place,
            _ => "",
        }
    }

    /// Returns the names of the targets. Empty for a link fault.
    pub(super) fn names(&self) -> Vec<&str> {
        match self {
            Self::Links(_) => Vec::new(),
            Self::Machines(nodes, _) => {
                let mut names: Vec<&str> = nodes.iter().map(|(name, _)| name.as_str()).collect();
                names.dedup();
                names
            }
            Self::Route(route) => route.services.iter().map(|one| &*one.name).collect(),
            Self::NoProcess(names) => names.iter().map(String::as_str).collect(),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct LinkEffect {
    pub(super) between: LinkSet,
    pub(super) pairs: Vec<(NodeId, NodeId)>,
    pub(super) faults: Vec<LinkFault>,
    pub(super) place: String,
}

/// The network links between two sets of hosts.
#[derive(Clone, Debug)]
pub(super) struct LinkSet {
    /// The hosts at one end. `None` means all hosts, including those added later.
    pub(super) from: Option<Vec<NodeId>>,
    pub(super) towards: Option<Vec<NodeId>>,
    /// True if both directions are affected.
    pub(super) both_ways: bool,
}

impl LinkSet {
    /// Returns the ordered host pairs, given all current hosts. Hosts that share a network stack
    /// are mapped to its owner.
    pub(super) fn pairs(
        &self,
        all_hosts: &[NodeId],
        platform: &dyn Platform,
    ) -> Vec<(NodeId, NodeId)> {
        let [from, towards] = [&self.from, &self.towards].map(|end| {
            let machines = end.as_deref().unwrap_or(all_hosts).iter();
            let networks: BTreeSet<NodeId> =
                machines.map(|one| platform.network_of(*one)).collect();
            networks
        });
        let mut pairs = Vec::new();
        for &a in &from {
            for &b in towards.iter().filter(|b| **b != a) {
                pairs.push((a, b));
                if self.both_ways {
                    pairs.push((b, a));
                }
            }
        }
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    fn is_open(&self) -> bool {
        self.from.is_none() || self.towards.is_none()
    }
}

/// HTTP faults on the requests to a set of services.
#[derive(Clone, Debug)]
pub(super) struct RouteEffect {
    pub(super) services: Vec<ServiceRef>,
    rules: Vec<HttpRule>,
    /// The resulting fault on each current backend of the services.
    machines: BTreeMap<NodeId, MachineFault>,
}

impl RouteEffect {
    pub(super) fn new(
        services: Vec<ServiceRef>,
        rules: Vec<HttpRule>,
        system: &dyn SystemUnderTest,
    ) -> Self {
        let mut route = Self { services, rules, machines: BTreeMap::new() };
        route.machines = route.current_faults(system);
        route
    }

    fn current_faults(&self, system: &dyn SystemUnderTest) -> BTreeMap<NodeId, MachineFault> {
        let mut machines: BTreeMap<NodeId, Vec<HttpRule>> = BTreeMap::new();
        for behind in self.services.iter().flat_map(|one| system.backends(one)) {
            let rules = machines.entry(behind.node).or_default();
            rules.extend(behind.map_rule_ports(&self.rules));
        }
        let machines = machines.into_iter();
        machines.map(|(node, rules)| (node, MachineFault::Http(rules))).collect()
    }
}

/// A fault's target whose later hosts are also affected. See [`SystemUnderTest::is_recurring`].
pub(super) struct RecurringTarget {
    pub(super) fault_id: usize,
    pub(super) name: String,
    /// For a link fault, whether the target is at the `from` end.
    pub(super) is_source: bool,
}

/// All active faults, in the order in which they started.
pub(super) struct ActiveFaults {
    pub(super) all: Vec<ActiveFault>,
    /// The platform's default link.
    network: Link,
    /// Links whose baseline differs from the default.
    normal: BTreeMap<(NodeId, NodeId), Link>,
    /// The links whose current properties differ from the default in `network`.
    applied: BTreeMap<(NodeId, NodeId), Link>,
}

impl ActiveFaults {
    pub(super) fn new(network: Link) -> Self {
        Self { all: Vec::new(), network, normal: BTreeMap::new(), applied: BTreeMap::new() }
    }

    /// Sets the properties that links have in the absence of faults. Active faults remain applied.
    pub(super) fn set_normal(
        &mut self,
        normal: BTreeMap<(NodeId, NodeId), Link>,
        platform: &dyn Platform,
    ) {
        if normal == self.normal {
            return;
        }
        let before = std::mem::replace(&mut self.normal, normal);
        let pairs: BTreeSet<_> = before.keys().chain(self.normal.keys()).copied().collect();
        self.refresh_links(pairs, platform);
    }

    /// Returns true if any active fault also applies to hosts that are added later.
    pub(super) fn affects_new_hosts(&self) -> bool {
        self.all.iter().any(|fault| match &fault.effect {
            FaultEffect::Links(links) => links.between.is_open(),
            FaultEffect::Route(_) => true,
            FaultEffect::Machines(..) | FaultEffect::NoProcess(_) => false,
        })
    }

    /// Reapplies the active faults after the set of hosts has changed.
    pub(super) fn machines_changed(
        &mut self,
        all_hosts: &[NodeId],
        system: &dyn SystemUnderTest,
        platform: &dyn Platform,
    ) {
        let (mut links, mut machines) = (BTreeSet::new(), BTreeSet::new());
        for fault in &mut self.all {
            match &mut fault.effect {
                FaultEffect::Links(on) if on.between.is_open() => {
                    let now = on.between.pairs(all_hosts, platform);
                    if now != on.pairs {
                        links.extend(std::mem::replace(&mut on.pairs, now));
                        links.extend(on.pairs.iter().copied());
                    }
                }
                FaultEffect::Route(route) => {
                    let now = route.current_faults(system);
                    if now != route.machines {
                        machines.extend(now.keys().chain(route.machines.keys()).copied());
                        route.machines = now;
                    }
                }
                FaultEffect::Links(_) | FaultEffect::Machines(..) | FaultEffect::NoProcess(_) => {}
            }
        }
        self.refresh_links(links, platform);
        for node in machines {
            self.refresh_machine(node, &MachineFault::Http(Vec::new()), platform);
        }
    }

    /// Extends a fault, if it is still active, to the current hosts of a recurring target.
    pub(super) fn extend(
        &mut self,
        target: &RecurringTarget,
        hosts: &[NodeId],
        all_hosts: &[NodeId],
        platform: &dyn Platform,
    ) {
        let Some(fault) = self.all.iter_mut().find(|it| it.id == target.fault_id) else { return };
        match &mut fault.effect {
            FaultEffect::Links(LinkEffect { between, pairs, .. }) => {
                let end = if target.is_source { &mut between.from } else { &mut between.towards };
                let Some(known) = end else { return };
                let added = Vec::from_iter(hosts.iter().filter(|host| !known.contains(host)));
                known.extend(added);
                // Earlier pairs remain, because their packets count as affected.
                pairs.extend(between.pairs(all_hosts, platform));
                pairs.sort_unstable();
                pairs.dedup();
            }
            FaultEffect::Machines(known, _) => {
                let hosts = hosts.iter().map(|host| (target.name.clone(), *host));
                let added = Vec::from_iter(hosts.filter(|host| !known.contains(host)));
                if added.is_empty() {
                    return;
                }
                known.extend(added);
            }
            FaultEffect::Route(_) | FaultEffect::NoProcess(_) => return,
        }
        let effect = fault.effect.clone();
        self.refresh(&effect, platform);
    }

    pub(super) fn begin(&mut self, mut fault: ActiveFault, platform: &dyn Platform) {
        if let FaultEffect::Links(links) = &fault.effect {
            fault.packets_before = faulted_packets(&links.pairs, platform);
        }
        let effect = fault.effect.clone();
        self.all.push(fault);
        self.refresh(&effect, platform);
    }

    /// Ends a fault and returns it, or `None` if it has already ended.
    pub(super) fn end(&mut self, id: usize, platform: &dyn Platform) -> Option<ActiveFault> {
        let at = self.all.iter().position(|fault| fault.id == id)?;
        let fault = self.all.remove(at);
        self.refresh(&fault.effect, platform);
        Some(fault)
    }

    /// Returns true if the fault `id` is still active on any of its targets.
    pub(super) fn has(&self, id: usize) -> bool {
        self.all.iter().any(|fault| fault.id == id)
    }

    /// Ends and returns all faults in the scope `healed`.
    pub(super) fn heal(&mut self, healed: HealScope, platform: &dyn Platform) -> Vec<ActiveFault> {
        let is_meant = |kind| healed == HealScope::All || healed == HealScope::Kind(kind);
        let mut ended = Vec::new();
        for fault in std::mem::take(&mut self.all) {
            let is_over = match &fault.effect {
                FaultEffect::Machines(_, what) => is_meant(what.kind()),
                FaultEffect::Route(_) => is_meant(Kind::Http),
                FaultEffect::NoProcess(_) => healed == HealScope::All,
                FaultEffect::Links(links) => {
                    // A netem fault combines several kinds, and only some may be healed.
                    let faults = links.faults.iter().copied();
                    let (gone, stay): (Vec<_>, Vec<_>) =
                        faults.partition(|one| is_meant(one.kind()));
                    for (faults, list) in [(gone, &mut ended), (stay, &mut self.all)] {
                        if !faults.is_empty() {
                            let links = links.clone();
                            let effect = FaultEffect::Links(LinkEffect { faults, ..links });
                            list.push(ActiveFault { effect, ..fault.clone() });
                        }
                    }
                    continue;
                }
            };
            if is_over { ended.push(fault) } else { self.all.push(fault) }
        }
        for fault in &ended {
            self.refresh(&fault.effect, platform);
        }
        ended
    }

    /// Recomputes the state of the links or hosts that an effect targets.
    fn refresh(&mut self, effect: &FaultEffect, platform: &dyn Platform) {
        match effect {
            FaultEffect::Links(links) => self.refresh_links(links.pairs.iter().copied(), platform),
            FaultEffect::Machines(nodes, fault) => {
                for (_, node) in nodes {
                    self.refresh_machine(*node, fault, platform);
                }
            }
            FaultEffect::Route(route) => {
                for (node, fault) in &route.machines {
                    self.refresh_machine(*node, fault, platform);
                }
            }
            FaultEffect::NoProcess(_) => {}
        }
    }

    fn refresh_links(
        &mut self,
        pairs: impl IntoIterator<Item = (NodeId, NodeId)>,
        platform: &dyn Platform,
    ) {
        for (from, to) in pairs {
            let pair = (from, to);
            let normal = *self.normal.get(&pair).unwrap_or(&self.network);
            let faults = self.all.iter().filter_map(|fault| match &fault.effect {
                FaultEffect::Links(links) if links.pairs.contains(&pair) => Some(&links.faults),
                _ => None,
            });
            let link = combine::link(normal, faults.flatten());
            if *self.applied.get(&pair).unwrap_or(&self.network) != link {
                platform.set_link(from, to, link);
            }
            if link == self.network {
                self.applied.remove(&pair)
            } else {
                self.applied.insert(pair, link)
            };
        }
    }

    /// Applies the combination of a host's active faults of the same kind as `like`.
    fn refresh_machine(&self, node: NodeId, like: &MachineFault, platform: &dyn Platform) {
        let faults = self.all.iter().filter_map(|fault| match &fault.effect {
            FaultEffect::Machines(nodes, fault) if nodes.iter().any(|(_, n)| *n == node) => {
                Some(fault)
            }
            FaultEffect::Route(route) => route.machines.get(&node),
            _ => None,
        });
        platform.set_fault(node, combine::machine(like, faults));
    }
}

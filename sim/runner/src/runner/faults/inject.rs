//! Injects Chaos Mesh and Istio faults: selects their targets and applies the effect to each.

use squall_chaos::{
    ChaosFault, ChaosTarget, Injection, LinkDirection, LinkPeer, PodSelection, ServiceRef,
};
use squall_container::machine::NodeId;
use squall_fault::{Kind as Wrong, MachineFault};
use squall_record::Event;
use squall_yaml::Located;

use super::{AffectedHosts, FaultInjector, RunningStep};
use crate::platform::PodHosts;
use crate::runner::active_faults::{FaultEffect, LinkSet, RouteEffect};
use crate::runner::choose::FaultRandom;

impl FaultInjector<'_> {
    pub(super) fn inject(&mut self, id: usize, injection: &Injection) -> Vec<RunningStep> {
        let chaos = &injection.chaos;
        let name = format!("{} {}", chaos.kind, injection.name);
        match (&chaos.target, &chaos.fault) {
            (ChaosTarget::Route(services), ChaosFault::Machine(fault)) => {
                self.inject_on_route(id, &name, services, fault);
                vec![]
            }
            // Only HTTP faults apply to routes.
            (ChaosTarget::Route(_), _) => vec![],
            (ChaosTarget::Selected(selection), fault) => {
                let mut stream = self.chooser.stream(&injection.name);
                let pods = self.select(selection, &mut stream);
                if pods.is_empty() {
                    let why = format!("{name}: the selector matches no pods");
                    self.runner.journal.add_note(why.clone());
                    self.record_event("scenario", Event::Note(why));
                    return vec![];
                }
                self.inject_on_pods(id, &name, fault, selection, &pods, &mut stream)
            }
        }
    }

    /// Injects an HTTP fault on requests to a service. The fault stays active when the service's
    /// pods are replaced.
    fn inject_on_route(
        &mut self,
        id: usize,
        name: &str,
        services: &[Located<ServiceRef>],
        fault: &MachineFault,
    ) {
        let MachineFault::Http(rules) = fault.clone().with_hits_reset() else {
            return;
        };
        let services: Vec<ServiceRef> = services.iter().map(|one| one.value.clone()).collect();
        let effect = FaultEffect::Route(RouteEffect::new(services, rules, &*self.runner.system));
        self.begin(id, Event::Fault(format!("{name}: {fault}")), effect, AffectedHosts::default());
    }

    fn inject_on_pods(
        &mut self,
        id: usize,
        name: &str,
        fault: &ChaosFault,
        selection: &PodSelection,
        pods: &[PodHosts],
        stream: &mut FaultRandom,
    ) -> Vec<RunningStep> {
        let system = &self.runner.system;
        let names = pods.iter().map(|pod| pod.name.as_str());
        match fault {
            ChaosFault::Kill { grace } => {
                self.record_for_each(pods, &Event::PodKilled(name.to_owned()));
                let kills = names.map(|pod| {
                    let what = format!("kill the pod {pod}, which is replaced");
                    (what, system.kill_pod(pod, *grace))
                });
                kills.collect()
            }
            ChaosFault::KillContainer => {
                self.record_for_each(pods, &Event::ContainerKilled(name.to_owned()));
                let containers = selection.containers.iter();
                let containers: Vec<String> = containers.map(|one| one.value.clone()).collect();
                let kills = names.map(|pod| {
                    let what = format!("kill {} of {pod}", containers.join(", "));
                    (what, system.kill_containers(pod, &containers))
                });
                kills.collect()
            }
            ChaosFault::Fail => {
                let empty = |pod| {
                    (
                        format!("stop the processes of the pod {pod}"),
                        system.stop_without_restart(pod),
                    )
                };
                let fails = names.clone().map(empty).collect();
                let effect = FaultEffect::NoProcess(names.map(str::to_owned).collect());
                self.begin(id, Event::PodFails(name.to_owned()), effect, AffectedHosts::default());
                fails
            }
            ChaosFault::Machine(fault) => {
                let nodes = pods.iter().flat_map(|pod| {
                    let nodes = match fault.kind() {
                        // The containers of a pod share one network namespace.
                        Wrong::Http | Wrong::Dns => vec![pod.node],
                        _ => pod.container_hosts(&selection.containers),
                    };
                    nodes.into_iter().map(|node| (pod.name.clone(), node))
                });
                let effect =
                    FaultEffect::Machines(nodes.collect(), fault.clone().with_hits_reset());
                self.begin(
                    id,
                    Event::Fault(format!("{name}: {fault}")),
                    effect,
                    AffectedHosts::default(),
                );
                vec![]
            }
            ChaosFault::Links { direction, peers, faults } => {
                let targets = self.peers(peers, stream);
                let mut others: Vec<&str> =
                    targets.iter().flatten().map(|(name, _)| &**name).collect();
                let ends =
                    (self.target_names(names.clone()), self.target_names(others.iter().copied()));
                others.dedup();
                let others = match targets {
                    Some(_) => others.join(", "),
                    None => "all hosts".to_owned(),
                };
                let arrow = match direction {
                    LinkDirection::To => "towards",
                    LinkDirection::From => "from",
                    LinkDirection::Both => "and",
                };
                let place = format!(": {} {arrow} {others}", names.collect::<Vec<_>>().join(", "));
                let chosen = Some(pods.iter().map(|pod| pod.node).collect());
                let peers = targets.map(|all| all.into_iter().map(|(_, node)| node).collect());
                let (from, towards) = match direction {
                    LinkDirection::From => (peers, chosen),
                    LinkDirection::To | LinkDirection::Both => (chosen, peers),
                };
                let between =
                    LinkSet { from, towards, both_ways: *direction == LinkDirection::Both };
                let shown: Vec<String> = faults.iter().map(ToString::to_string).collect();
                let effect = self.on_links(between, faults.clone(), place);
                let fault = Event::Fault(format!("{name}: {}", shown.join(", ")));
                self.begin(id, fault, effect, ends);
                vec![]
            }
        }
    }

    /// Returns the names and hosts at the other end of a link fault, or `None` for all hosts.
    fn peers(&self, peers: &[LinkPeer], stream: &mut FaultRandom) -> Option<Vec<(String, NodeId)>> {
        if peers.is_empty() {
            return None;
        }
        let mut ends: Vec<(String, NodeId)> = Vec::new();
        for peer in peers {
            match peer {
                LinkPeer::Selected(selection) => {
                    let pods = self.select(selection, stream).into_iter();
                    ends.extend(pods.map(|pod| (pod.name, pod.node)));
                }
                LinkPeer::Named(names) => {
                    for name in names {
                        let nodes = self.hosts_named(name).into_iter();
                        ends.extend(nodes.map(|node| (name.value.clone(), node)));
                    }
                }
            }
        }
        Some(ends)
    }

    fn select(&self, selection: &PodSelection, stream: &mut FaultRandom) -> Vec<PodHosts> {
        // The namespace in which the manifests are applied.
        let home = self.runner.scenario.system.manifests.namespace();
        stream.select(selection, home, &*self.runner.system)
    }

    fn record_for_each(&self, pods: &[PodHosts], event: &Event) {
        for pod in pods {
            self.record_event(&pod.name, event.clone());
            self.track_instant(&pod.name, vec![pod.node]);
        }
    }
}

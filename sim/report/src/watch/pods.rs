//! Pods and endpoints over time, indexed by name.

use std::collections::BTreeMap;

use squall_record::{Name, Pod, State, StateChange};

/// The state history of every pod and of every service's endpoints.
#[derive(Debug)]
pub(super) struct PodTimeline<'a> {
    /// Each pod's states. `None` means that the pod was deleted.
    pods: BTreeMap<&'a Name, History<Option<&'a Pod>>>,
    endpoints: BTreeMap<&'a Name, History<&'a [Name]>>,
}

/// Values with the time at which each took effect, in time order.
type History<T> = Vec<(u64, T)>;

impl<'a> PodTimeline<'a> {
    pub(super) fn new(changes: &'a [StateChange]) -> Self {
        let mut pods: BTreeMap<_, History<_>> = BTreeMap::new();
        let mut endpoints: BTreeMap<_, History<&[Name]>> = BTreeMap::new();
        for StateChange { at_us, state } in changes {
            let (name, pod) = match state {
                State::Pod(pod) => (&pod.name, Some(pod)),
                State::PodGone { name } => (name, None),
                State::Endpoints { service, ready } => {
                    let history = endpoints.entry(service).or_default();
                    history.push((*at_us, ready));
                    continue;
                }
            };
            pods.entry(name).or_default().push((*at_us, pod));
        }
        Self { pods, endpoints }
    }

    /// Returns every pod or container of the run, sorted by name, with its states as `(from_us,
    /// to_us, state)`.
    pub(super) fn lanes(
        &self,
        end_us: u64,
    ) -> impl Iterator<Item = (&'a Name, Vec<(u64, u64, &'a Pod)>)> {
        self.pods.iter().map(move |(name, history)| {
            let ends = history.iter().skip(1).map(|(at_us, _)| *at_us);
            let states = history.iter().zip(ends.chain([end_us]));
            let states =
                states.filter_map(|((from_us, pod), to_us)| Some((*from_us, to_us, (*pod)?)));
            (*name, states.collect())
        })
    }

    pub(super) fn at(&self, at_us: u64) -> Vec<&'a Pod> {
        let pods = self.pods.values();
        pods.filter_map(|history| last(history, at_us).flatten()).collect()
    }

    pub(super) fn endpoints_at(&self, at_us: u64) -> Vec<(&'a Name, &'a [Name])> {
        let endpoints = self.endpoints.iter();
        let now =
            endpoints.filter_map(|(service, history)| Some((*service, last(history, at_us)?)));
        now.collect()
    }

    /// Returns the first time at or after `from_us` at which the pod, or all pods of the workload,
    /// named `host` are ready. Returns `from_us` if `host` has no pods, and `None` if it never
    /// becomes ready.
    pub(super) fn ready_from(&self, host: &Name, from_us: u64) -> Option<u64> {
        let mut instants = self.readiness(host, from_us).into_iter();
        instants.find_map(|(at_us, is_ready)| is_ready.then_some(at_us))
    }

    /// Returns the time at which a host recovered after going down at or after `from_us`. Returns
    /// `from_us` if it never went down.
    pub(super) fn recovery_time(&self, host: &Name, from_us: u64) -> Option<u64> {
        let instants = self.readiness(host, from_us);
        let mut instants = instants.into_iter().skip_while(|(_, is_ready)| *is_ready).peekable();
        if instants.peek().is_none() {
            return Some(from_us);
        }
        instants.find_map(|(at_us, is_ready)| is_ready.then_some(at_us))
    }

    /// Returns whether all pods of a host are ready, at `from_us` and at each later state change.
    fn readiness(&self, host: &Name, from_us: u64) -> Vec<(u64, bool)> {
        let is_of_host =
            |history: &&History<_>| history.iter().any(|(_, pod)| belongs_to(*pod, host));
        let of_host: Vec<_> = self.pods.values().filter(is_of_host).collect();
        let changes = of_host.iter().flat_map(|history| history.iter());
        let later = changes.map(|(at_us, _)| *at_us).filter(|at| *at > from_us);
        let mut instants: Vec<u64> = [from_us].into_iter().chain(later).collect();
        instants.sort_unstable();
        let is_ready = |at_us| {
            let pods = of_host.iter().filter_map(|history| last(history, at_us));
            pods.flatten().all(|pod| pod.ready)
        };
        instants.into_iter().map(|at_us| (at_us, is_ready(at_us))).collect()
    }
}

fn belongs_to(pod: Option<&Pod>, host: &Name) -> bool {
    pod.is_some_and(|pod| {
        // A scenario can refer to one replica by its number.
        let rest = host.as_str().strip_prefix(pod.workload.as_str());
        let number = rest.and_then(|rest| rest.strip_prefix('-'));
        pod.name == *host
            || pod.workload == *host
            || number.is_some_and(|n| pod.name.as_str().ends_with(&format!("-{n}")))
    })
}

fn last<T: Copy>(history: &History<T>, at_us: u64) -> Option<T> {
    let next = history.partition_point(|(from_us, _)| *from_us <= at_us);
    Some(history[next.checked_sub(1)?].1)
}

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
}

fn last<T: Copy>(history: &History<T>, at_us: u64) -> Option<T> {
    let next = history.partition_point(|(from_us, _)| *from_us <= at_us);
    Some(history[next.checked_sub(1)?].1)
}

//! Changes to pods and endpoints, as `kubectl get pods,endpoints --watch` would print them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Name, RunRecord, pod_name};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StateChange {
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub state: State,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum State {
    /// A pod or a Compose container.
    Pod(Pod),
    PodGone {
        name: Name,
    },
    Endpoints {
        service: Name,
        /// The ready endpoints as `ADDRESS:PORT`, sorted.
        ready: Vec<Name>,
    },
}

/// A pod's state, like a row of `kubectl get pods -o wide`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Pod {
    pub name: Name,
    /// The name of its host in events, contacts and the log, if that is not `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hostname: Option<Name>,
    /// The Deployment, StatefulSet or Compose service that owns the pod.
    pub workload: Name,
    /// The pod's node, or `None` under Compose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Name>,
    /// The STATUS column: `Pending`, `Init:0/1`, `Running`, `Terminating`, `CrashLoopBackOff`.
    pub status: Name,
    /// Whether the pod is ready for traffic.
    pub ready: bool,
    /// Number of container restarts.
    pub restarts: u32,
    /// Whether the pod has exited and its restart policy does not start it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
}

impl Pod {
    /// Returns the name of its host in events, contacts and the log.
    pub fn host(&self) -> &Name {
        self.hostname.as_ref().unwrap_or(&self.name)
    }

    /// Returns true if the pod is being deleted.
    pub fn is_terminating(&self) -> bool {
        self.status.as_str() == "Terminating"
    }
}

/// The last state of every pod that has existed. A `host` may be a pod, its hostname, or one of
/// its containers.
#[derive(Debug)]
pub struct Pods<'a> {
    by_name: BTreeMap<&'a str, &'a Pod>,
    changes: &'a [StateChange],
}

/// The deletion of a pod that was ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PodRemoval<'a> {
    pub at_us: u64,
    /// Its last state before the deletion.
    pub pod: &'a Pod,
    /// False if it had no grace period.
    pub is_graceful: bool,
    /// Whether another pod of its workload was ready at that time.
    pub has_ready_replica: bool,
}

impl<'a> Pods<'a> {
    pub fn new(changes: &'a [StateChange]) -> Self {
        let pods = changes.iter().filter_map(|change| match &change.state {
            State::Pod(pod) => Some([(pod.name.as_str(), pod), (pod.host().as_str(), pod)]),
            _ => None,
        });
        Self { by_name: pods.flatten().collect(), changes }
    }

    pub fn get(&self, host: &str) -> Option<&'a Pod> {
        self.by_name.get(host).or_else(|| self.by_name.get(pod_name(host))).copied()
    }

    /// Returns the pods with this hostname. A pod can occur twice.
    pub fn with_hostname(&self, hostname: &str) -> impl Iterator<Item = &'a Pod> {
        self.by_name.values().copied().filter(move |pod| pod.host().as_str() == hostname)
    }

    /// Returns the workload of a host, or the name itself if it is not that of a pod.
    pub fn service<'n>(&self, host: &'n str) -> &'n str
    where
        'a: 'n,
    {
        self.get(host).map_or(host, |pod| pod.workload.as_str())
    }

    /// Returns the deletions of ready pods, in time order.
    pub fn removals(&self) -> Vec<PodRemoval<'a>> {
        let mut ready = BTreeMap::new();
        let mut removals = Vec::new();
        for StateChange { at_us, state } in self.changes {
            let deleted = match state {
                State::Pod(pod) if pod.is_terminating() => &pod.name,
                State::PodGone { name } => name,
                State::Pod(pod) if pod.ready => {
                    ready.insert(&pod.name, pod);
                    continue;
                }
                State::Pod(pod) => {
                    ready.remove(&pod.name);
                    continue;
                }
                State::Endpoints { .. } => continue,
            };
            removals.extend(ready.remove(deleted).map(|pod| {
                let has_ready_replica = ready.values().any(|it| it.workload == pod.workload);
                PodRemoval {
                    at_us: *at_us,
                    pod,
                    is_graceful: matches!(state, State::Pod(_)),
                    has_ready_replica,
                }
            }));
        }
        removals
    }

    /// Returns true if `names` contains the host, or its pod, workload or node.
    pub fn is_among(&self, host: &str, names: &[Name]) -> bool {
        let pod = self.get(host).into_iter();
        let mut aliases =
            pod.flat_map(|pod| [&pod.name, &pod.workload].into_iter().chain(&pod.node));
        names.iter().any(|name| name.as_str() == host) || aliases.any(|name| names.contains(name))
    }
}

/// The states of a pod or container with their times, in time order. `None` means that it was
/// deleted.
pub type PodHistory<'a> = Vec<(u64, Option<&'a Pod>)>;

impl RunRecord {
    /// Returns the states of each pod, in time order.
    pub fn pod_histories(&self) -> BTreeMap<&Name, PodHistory<'_>> {
        let mut pods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for StateChange { at_us, state } in &self.changes {
            match state {
                State::Pod(pod) => pods.entry(&pod.name).or_default().push((*at_us, Some(pod))),
                State::PodGone { name } => pods.entry(name).or_default().push((*at_us, None)),
                State::Endpoints { .. } => {}
            }
        }
        pods
    }
}

//! Which version of the system a container ran: that of the last deployment before its creation.

use std::collections::BTreeMap;

use squall_fault::{CURRENT_VERSION, Deployment};

use crate::change::PodHistory;
use crate::{Fault, Name, Pods, RunRecord, TimedEvent};

const OLD: &str = "old version";
const NEW: &str = "new version";

pub struct Versions<'a> {
    deployments: Vec<(&'a TimedEvent, &'a Deployment)>,
    pods: Pods<'a>,
    histories: BTreeMap<&'a Name, PodHistory<'a>>,
}

impl<'a> Versions<'a> {
    pub fn new(record: &'a RunRecord) -> Self {
        let deployments = record.events.iter().filter_map(|it| match it.event.fault()? {
            Fault::Deploy(deployment) => Some((it, &**deployment)),
            _ => None,
        });
        let pods = Pods::new(&record.changes);
        Self { deployments: deployments.collect(), pods, histories: record.pod_histories() }
    }

    /// Returns ` (old version)` for the container that a host had at a time, or nothing if no deployment changes it.
    pub fn suffix(&self, host: &str, at_us: u64) -> String {
        self.name(host, at_us).map(|name| format!(" ({name})")).unwrap_or_default()
    }

    fn name(&self, host: &str, at_us: u64) -> Option<&'a str> {
        let pod = self.pods.get(host)?;
        let mut own = self.deployments.iter().filter(|(it, _)| it.targets.contains(&pod.workload));
        own.clone().next()?;

        // A Compose container and the pod of a StatefulSet have the same name in each version.
        let history = self.histories.get(&pod.name)?;
        let earlier = &history[..history.partition_point(|(us, _)| *us <= at_us)];
        let life = earlier.split(|(_, state)| state.is_none()).rfind(|it| !it.is_empty())?;

        Some(match own.rfind(|(it, _)| it.at_us <= life[0].0) {
            None | Some((_, Deployment { is_rollback: true, .. })) => OLD,
            Some((_, Deployment { version, .. })) => {
                version.as_deref().filter(|it| *it != CURRENT_VERSION).unwrap_or(NEW)
            }
        })
    }
}

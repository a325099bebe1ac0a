//! Detects services that connect to a dependency before it listens, and never try again. Whether
//! such a system starts depends on timing, on a real platform too.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_record::{Event, RunRecord};
use squall_scenario::{Scenario, ScenarioPlan};

use crate::Discovery;

/// The startup time that gives the dependencies time to listen.
const DELAY: Duration = Duration::from_secs(8);

/// A service has stopped trying if it exited and was not restarted, or if its last refused
/// connection is this old.
const IDLE_US: u64 = 30_000_000;

/// The services that lost a race with their dependencies in a discovery run.
#[derive(Debug)]
pub struct StartupRace {
    services: BTreeSet<String>,
}

impl StartupRace {
    /// Returns the race, if the log of a failed discovery run shows one.
    pub fn find(record: &RunRecord) -> Option<Self> {
        let end_us = record.summary.virtual_ms * 1000;
        let has_stopped_trying = |host: &str| {
            let mut lines = record.log.output().filter(|line| line.host.as_str() == host);
            let refusal = lines.rfind(|line| line.text.to_ascii_lowercase().contains("refused"));
            let events = record.events.iter().filter(|timed| timed.host.as_str() == host);
            let exits = events.filter(|timed| matches!(timed.event, Event::ContainerExited(1..)));
            refusal.is_some_and(|line| line.at_us + IDLE_US < end_us || exits.count() == 1)
        };
        let pods = record.pod_histories().into_values().filter_map(|history| history.first()?.1);
        let pods = pods.filter(|pod| has_stopped_trying(pod.host().as_str()));
        let services = BTreeSet::from_iter(pods.map(|pod| pod.workload.to_string()));
        (!services.is_empty()).then_some(Self { services })
    }

    /// Returns the scenario of `plan`, in which the services start later.
    pub fn avoid(&self, plan: &ScenarioPlan) -> Scenario {
        let mut scenario = Scenario::clone(&plan.scenario);
        let delays = self.services.iter().map(|service| (service.clone(), DELAY.into()));
        scenario.system.startup.extend(delays);
        scenario
    }

    /// Adds the delays and a note to the result of a discovery run that avoided the race.
    pub fn report(&self, discovery: &mut Discovery) {
        discovery.delays.extend(self.services.iter().map(|service| (service.clone(), DELAY)));
        let services = Vec::from_iter(self.services.iter().map(String::as_str)).join(", ");
        discovery.notes.push(format!(
            "Startup race: {services} failed to connect to a dependency and did not retry, so Squall delays the start by {} s.",
            DELAY.as_secs()
        ));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use squall_record::Line;

    use super::*;

    #[test]
    fn race_is_found_in_a_pod_that_sets_its_hostname() {
        let change = json!({"at_us": 0, "state": {
            "kind": "pod", "name": "api-7d-x", "hostname": "shop", "workload": "api",
            "status": "Running", "ready": false, "restarts": 0,
        }});
        let mut record = RunRecord::default();
        record.changes.push(serde_json::from_value(change).unwrap());
        record.log.lines.push(Line::new(0, "shop", "connection refused"));
        record.summary.virtual_ms = 60_000;
        assert_eq!(StartupRace::find(&record).unwrap().services, ["api".to_owned()].into());
    }
}

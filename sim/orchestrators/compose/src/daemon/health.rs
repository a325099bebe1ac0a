//! Healthchecks, by Docker's rules (moby, `daemon/health.go`).

use std::sync::Arc;

use squall_container::Healthcheck;
use squall_container::hosts::HostId;
use squall_record::Event;
use tokio::time::Instant;

use super::{Compose, ComposeSupervisor, ContainerHealth, ContainerPhase};

impl Compose {
    /// Postpones the healthchecks of these services while they succeed, until the next call. It has no effect if a
    /// container can read the health from the Docker API.
    pub fn skip_healthchecks(&self, services: Vec<String>) {
        if !self.uses_docker_api() {
            self.inner.unchecked.send_replace(services);
        }
    }
}

impl ComposeSupervisor {
    /// Starts the healthcheck task of a running container, if it has a healthcheck.
    pub(super) fn start_monitor(self: &Arc<Self>, host: HostId) {
        let mut state = self.lock();
        let Some(member) = state.member_mut(host) else {
            return;
        };
        let Some(check) = member.container.service.healthcheck.clone() else {
            return;
        };
        member.stop_monitor();
        let inner = self.clone();
        let generation = member.generation;
        let monitor = async move { inner.monitor(host, generation, &check.value).await };
        member.monitor = Some(tokio::spawn(monitor).abort_handle());
    }

    async fn monitor(&self, host: HostId, generation: u64, check: &Healthcheck) {
        loop {
            let (started, starting, shift) = {
                let mut state = self.lock();
                let Some(member) = state.member_mut(host) else {
                    return;
                };
                let starting = member.health == Some(ContainerHealth::Starting);
                let is_healthy = member.health == Some(ContainerHealth::Healthy);
                let shift = member.healthcheck_shift.take_if(|_| is_healthy);
                (member.started_at.unwrap_or_else(Instant::now), starting, shift)
            };
            let uses_start_interval = started.elapsed() < check.start_period && starting;
            let interval = if uses_start_interval { check.start_interval } else { check.interval };
            tokio::time::sleep(shift.map_or(interval, |shift| interval.mul_f64(shift))).await;
            if let Some(service) = self.service_if_passing(host) {
                // `self` owns the sender, so the channel cannot close.
                let _ = self.unchecked.subscribe().wait_for(|all| !all.contains(&service)).await;
            }
            let is_in_start_period = started.elapsed() < check.start_period;
            let run = self.manager.exec(host, check.test.clone());
            let result = tokio::time::timeout(check.timeout, run).await;
            let passed = result.is_ok_and(|output| output.status == 0);
            if !self.record(host, generation, check, passed, is_in_start_period) {
                return;
            }
        }
    }

    /// Returns the service of a container whose checks are skipped, if its last one has succeeded.
    fn service_if_passing(&self, host: HostId) -> Option<String> {
        let state = self.lock();
        let member = state.member(host)?;
        let service = &member.container.service.name;
        let is_passing = member.health == Some(ContainerHealth::Healthy)
            && member.failures == 0
            && !member.was_paused;
        (is_passing && self.unchecked.borrow().contains(service)).then(|| service.clone())
    }

    /// Records one healthcheck result. Returns false if the container has since stopped, paused or
    /// restarted.
    fn record(
        &self,
        host: HostId,
        generation: u64,
        check: &Healthcheck,
        passed: bool,
        is_in_start_period: bool,
    ) -> bool {
        let mut state = self.lock();
        let Some(member) = state.member_mut(host) else {
            return false;
        };
        if member.generation != generation || member.phase != ContainerPhase::Running {
            return false;
        }

        let before = member.health;
        let has_recovered = passed && std::mem::take(&mut member.was_paused);
        if passed {
            member.failures = 0;
            member.health = Some(ContainerHealth::Healthy);
        } else if !(is_in_start_period && before == Some(ContainerHealth::Starting)) {
            member.failures = member.failures.saturating_add(1);
            if member.failures >= check.retries {
                member.health = Some(ContainerHealth::Unhealthy);
            }
        }

        let after = member.health;
        let name = member.container.name.clone();
        drop(state);
        if before != after {
            let word = match after {
                Some(ContainerHealth::Healthy) => "healthy",
                _ => "unhealthy",
            };
            self.note(host, &name, Event::Note(format!("container is {word}")));
        }
        if before != after || has_recovered {
            self.notify_changed();
        }
        true
    }
}

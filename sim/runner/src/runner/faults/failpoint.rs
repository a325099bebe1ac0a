//! Resolves the names in a failpoint, and records whether and where it fired.

use std::time::Duration;

use squall_container::hosts::HostId;
use squall_record::{Event, Fault};
use squall_scenario::file::{Failpoint, Links};
use squall_scenario::units::text::duration;

use super::{Condition, FaultInjector};
use crate::platform::{ArmedFailpoint, FailpointHit, FailpointRequest, FailpointScope};
use crate::runner::fault_coverage::Effect;
use crate::runner::roles::resolve_name;

/// The target and the peer of a failpoint. Neither is a role.
pub(in crate::runner) struct FailpointNames {
    target: String,
    peer: Option<String>,
}

impl FaultInjector<'_> {
    /// Arms a failpoint. Returns it with its roles resolved, for [`Self::scope`].
    pub(in crate::runner) fn arm(
        &self,
        failpoint: &Failpoint,
        stalls: bool,
    ) -> Result<(FailpointNames, ArmedFailpoint), String> {
        let names = FailpointNames {
            peer: failpoint.peer().map(|peer| resolve_name(peer, self.runner)).transpose()?,
            target: resolve_name(&failpoint.target, self.runner)?,
        };
        let request = FailpointRequest {
            scope: self.scope(&names),
            event: failpoint.event.clone(),
            nth: failpoint.nth,
            stalls,
        };
        Ok((names, self.runner.platform.arm_failpoint(request)?))
    }

    /// Returns the hosts that the names of a failpoint currently match.
    pub(in crate::runner) fn scope(
        &self,
        FailpointNames { target, peer }: &FailpointNames,
    ) -> FailpointScope {
        let hosts = if target.contains('*') {
            let mut services = self.runner.system.services();
            services.retain(|name| squall_host::pattern::text(target, name));
            services.iter().flat_map(|name| self.hosts_named(name)).collect()
        } else {
            self.hosts_named(target)
        };
        FailpointScope { hosts, peers: peer.as_ref().map(|peer| self.hosts_named(peer)) }
    }

    /// Returns the name by which steps target the container or pod on a host.
    pub(in crate::runner) fn container_name(&self, host: HostId) -> Option<String> {
        let system = &self.runner.system;
        if let Some(service) = system.services().into_iter().find(|it| system.hosts(it) == [host]) {
            return Some(service);
        }
        let mut pods = system.members().into_iter();
        let pod = pods.find(|pod| pod.host == host || pod.containers.iter().any(|it| it.1 == host));
        pod.map(|pod| pod.name)
    }

    /// Records that the failpoint of the timeline event `id` fired.
    pub(in crate::runner) fn record_hit(
        &mut self,
        id: usize,
        container: &str,
        hit: &FailpointHit,
        stall: Option<Duration>,
    ) {
        let event = &hit.description;
        let Some(stall) = stall else {
            return self.record_event(container, Event::Note(format!("failpoint {event}")));
        };
        self.track_instant(container);
        let fault = Fault::Stall(stall);
        let what = if hit.call.is_some() { "call stalled".to_owned() } else { fault.to_string() };
        let description = format!("{what} for {} {event}", duration(stall));
        let event = Event::Fault { fault, description };
        self.record_condition(container, event, Condition::Fault(id), true);
    }

    /// Records that the connection of a call was reset. If the message was stalled, it has been
    /// missing since the stall began, so only the stall must be observed by a check.
    pub(in crate::runner) fn record_call_reset(&mut self, id: usize, links: &Links) {
        let (what, record_id) = self.record_reset(links);
        if !self.conditions.contains_key(&Condition::Fault(id)) {
            self.track_reset(&what, record_id).set();
        }
    }

    pub(in crate::runner) fn record_stall_end(&mut self, id: usize, container: &str) {
        let event = Event::Healed("stall over".to_owned());
        self.record_condition(container, event, Condition::Fault(id), false);
    }

    /// Reports a failpoint as an ineffective fault.
    pub(in crate::runner) fn record_miss(&self, what: &str, reason: &str, is_optional: bool) {
        let now = self.runner.platform.now().saturating_sub(Duration::from_millis(1));
        let effect = if is_optional { Effect::MissedOptional } else { Effect::Missed };
        self.coverage.lock().track(what, None, effect(reason.to_owned()), now);
    }
}

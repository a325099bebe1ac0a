//! Reports each injected fault, and the hosts that it affects, to `FaultCoverage`.

use squall_fault::{Fault, HostFault, ProcessAction, RuleHit};
use squall_record::Name;
use squall_scenario::file::{Links, SystemManifests};

use super::FaultInjector;
use crate::runner::active_faults::{ActiveFault, ActiveTargets, LinkSet};
use crate::runner::fault_coverage::{FaultScope, INSTANT_ID};

impl FaultInjector<'_> {
    /// Tracks an active fault. `ends` names the endpoints of a link fault.
    pub(super) fn track_fault(&self, fault: &ActiveFault, ends: Vec<Name>) {
        let names = fault.targets.names();
        // These faults affect everything that the host does.
        let affects_whole_hosts = matches!(
            fault.fault,
            Fault::Host(HostFault::Stress(_) | HostFault::Clock(_)) | Fault::Pod(_)
        );
        if affects_whole_hosts && !names.is_empty() {
            return names.into_iter().for_each(|name| self.track_targets(fault.id, name, &[name]));
        }
        let scope = match &fault.targets {
            ActiveTargets::Links { between, .. } => link_scope(between, ends),
            ActiveTargets::Hosts(_) => FaultScope::Hosts(self.target_names(names)),
            ActiveTargets::Route { .. } => FaultScope::Hosts(self.backend_names(fault)),
        };
        self.coverage.lock().track_counted(fault, scope, self.runner.platform.now());
    }

    /// Adds the new hosts of recurring targets and of routes to the tracked faults.
    pub(super) fn track_new_hosts(&self) {
        for fault in &self.active.all {
            let mut names = self.target_names(self.recurring_names(fault.id));
            names.extend(self.backend_names(fault));
            self.coverage.lock().update_targets(fault, names);
        }
    }

    /// Tracks an action on a target's processes.
    pub(super) fn track_process_action(&self, target: &str, process: ProcessAction) {
        if !matches!(process, ProcessAction::Start | ProcessAction::Unpause) {
            self.track_targets(INSTANT_ID, target, &[target]);
        }
        let is_lasting = match process {
            // The kubelet restarts a killed container.
            ProcessAction::Kill => {
                matches!(self.runner.scenario.system.manifests, SystemManifests::Compose(_))
            }
            ProcessAction::Stop | ProcessAction::Pause => true,
            _ => false,
        };
        if !is_lasting {
            self.coverage.lock().end_for_target(target, self.runner.platform.now());
        }
    }

    pub(super) fn track_reset(&self, what: &str, record_id: u32, links: &Links) -> RuleHit {
        let (targets, peers) = self.ends(links);
        let scope = link_scope(&self.between(links), [targets, peers].concat());
        self.coverage.lock().track_reset(what, record_id, scope, self.runner.platform.now())
    }

    /// Tracks an instantaneous action on a target.
    pub(super) fn track_instant(&self, target: &str) {
        self.track_instant_on(target, &[target]);
    }

    pub(super) fn track_instant_on(&self, what: &str, targets: &[&str]) {
        self.track_targets(INSTANT_ID, what, targets);
        self.coverage.lock().end_for_target(what, self.runner.platform.now());
    }

    pub(super) fn track_miss(&self, what: &str, why: &str) {
        self.coverage.lock().track_miss(what, why, self.runner.platform.now());
    }

    /// Returns the names of the current backends of a route. Empty for other faults.
    fn backend_names(&self, fault: &ActiveFault) -> Vec<Name> {
        let ActiveTargets::Route { faults_by_host, .. } = &fault.targets else { return Vec::new() };
        let names = faults_by_host.keys().filter_map(|host| self.container_name(*host));
        self.target_names(Vec::from_iter(names).iter().map(String::as_str))
    }

    /// Tracks a fault on the current hosts of its targets.
    fn track_targets(&self, id: usize, what: &str, targets: &[&str]) {
        let hosts = self.target_names(targets.iter().copied());
        self.coverage.lock().track_hosts(id, what, hosts, self.runner.platform.now());
    }
}

fn link_scope(links: &LinkSet, ends: Vec<Name>) -> FaultScope {
    if links.is_all_links() { FaultScope::AllHosts } else { FaultScope::Hosts(ends) }
}

//! DNS records for services and pods, as served by CoreDNS's `kubernetes` plugin (kubernetes/dns,
//! `docs/specification.md`).
//!
//! Out of scope: SRV and PTR records, and names outside the cluster.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use super::ControlPlane;
use super::endpoints::Endpoint;
use super::pods::ClusterPod;
use super::state::KubeState;
use crate::plan::{KubeService, ServiceAddress, WorkloadKind};

impl KubeState {
    /// Returns a pod's hostname if `service` is its governing service.
    pub(super) fn hostname_in(&self, service: &KubeService, pod: &ClusterPod) -> Option<String> {
        let named = |subdomain: &String| *subdomain == service.name;
        match &self.owners[pod.owner].workload.kind {
            WorkloadKind::StatefulSet(set) if named(&set.service) => Some(pod.name.clone()),
            _ if pod.template.subdomain.as_ref().is_some_and(named) => {
                pod.template.hostname.clone()
            }
            _ => None,
        }
    }

    /// Looks up a service by its fully qualified name.
    fn service_named(&self, name: &str) -> Option<(usize, &Arc<KubeService>)> {
        let name = name.trim_end_matches('.');
        let mut services = self.services.iter().enumerate();
        services.find(|(_, service)| service.full_name() == name)
    }

    /// Checks that each ExternalName service points to an in-cluster service of another type.
    pub(super) fn check_external(&self) -> Result<(), String> {
        for service in &self.services {
            if let ServiceAddress::External(external) = &service.address {
                let known = self.service_named(external);
                if known.is_none_or(|(_, to)| matches!(to.address, ServiceAddress::External(_))) {
                    let service = self.shown_service(service);
                    return Err(format!(
                        "service {service}: its externalName `{external}` is not a name of a service in the cluster"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns the DNS records for a service.
    pub(super) fn records(
        &self,
        at: usize,
        service: &KubeService,
    ) -> BTreeMap<String, Vec<IpAddr>> {
        let name = service.full_name();
        match &service.address {
            ServiceAddress::Virtual(address) => BTreeMap::from([(name, vec![(*address).into()])]),
            ServiceAddress::Headless => headless(name, &self.slices[at]),
            ServiceAddress::External(external) => {
                let addresses = self
                    .service_named(external)
                    .and_then(|(at, to)| self.records(at, to).remove(&to.full_name()));
                BTreeMap::from([(name, addresses.unwrap_or_default())])
            }
        }
    }
}

fn headless(name: String, slice: &[Endpoint]) -> BTreeMap<String, Vec<IpAddr>> {
    let mut records = BTreeMap::from([(name.clone(), Vec::new())]);
    for endpoint in slice.iter().filter(|endpoint| endpoint.ready) {
        let label = match &endpoint.hostname {
            Some(hostname) => hostname.clone(),
            None => endpoint.address.to_string().replace('.', "-"),
        };
        for name in [name.clone(), format!("{label}.{name}")] {
            records.entry(name).or_default().push(endpoint.address.into());
        }
    }
    records
}

impl ControlPlane {
    /// Runs the CoreDNS update loop for one service.
    pub(super) async fn resolve(self: Arc<Self>, at: usize, service: Arc<KubeService>) {
        loop {
            let known = self.lock().served_records[at].clone();
            self.when(|state| state.records(at, &service) != known).await;
            tokio::time::sleep(self.jittered(self.parameters.watch)).await;
            let records = self.lock().records(at, &service);
            for name in known.keys().filter(|name| !records.contains_key(*name)) {
                self.manager.set_name(name, Vec::new());
            }
            for (name, addresses) in &records {
                if known.get(name) != Some(addresses) {
                    self.manager.set_name(name, addresses.clone());
                }
            }
            self.change(|state| state.served_records[at] = records);
        }
    }
}

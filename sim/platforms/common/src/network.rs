//! Reconciles the network faults of a container or pod with the desired ones.

use std::net::SocketAddr;

use squall_fault::{SeededRandom, dns, http};
use squall_host::launch::BoxError;

use crate::interceptors::{DnsInterceptor, HttpInterceptor, ProblemListener};
use crate::namespace::ContainerNetwork;
use crate::packets::ContainerLinks;
use crate::shape::AppliedLinks;

/// All network faults that a container or pod should have.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NetworkFaults {
    pub links: ContainerLinks,
    pub http: Vec<http::HttpRule>,
    pub names: Vec<dns::DnsRule>,
}

/// The container or pod to which network faults are applied.
#[derive(Clone, Copy)]
pub struct NetworkOwner<'a> {
    pub network: &'a ContainerNetwork,
    pub name: &'a str,
    /// The DNS server that the container uses.
    pub name_server: SocketAddr,
    pub seed: u64,
}

/// The network faults that are currently applied. Dropping this value stops the HTTP and DNS
/// proxies.
#[derive(Default)]
pub struct AppliedNetworkFaults {
    current: NetworkFaults,
    links: AppliedLinks,
    http: Option<HttpInterceptor>,
    names: Option<DnsInterceptor>,
}

impl AppliedNetworkFaults {
    /// Applies the changes needed to reach `wanted`, and reports failures to `on_problem`.
    pub async fn reconcile(
        &mut self,
        owner: NetworkOwner<'_>,
        wanted: NetworkFaults,
        on_problem: &ProblemListener,
    ) {
        let results = [
            self.links.reconcile(owner.network, wanted.links.clone()).await.map_err(BoxError::from),
            self.set_http(owner, &wanted.http, on_problem).await,
            self.set_dns(owner, &wanted.names, on_problem).await,
        ];
        let failed = results.into_iter().filter_map(Result::err);
        failed.for_each(|error| on_problem(error.to_string()));
        self.current = wanted;
    }

    async fn set_http(
        &mut self,
        owner: NetworkOwner<'_>,
        rules: &[http::HttpRule],
        on_problem: &ProblemListener,
    ) -> Result<(), BoxError> {
        if self.current.http != rules {
            let http = match self.http.take() {
                Some(http) => http,
                None => {
                    HttpInterceptor::start(owner.network, owner.random("http"), on_problem.clone())?
                }
            };
            self.http.insert(http).set(rules.to_vec()).await;
        }
        Ok(())
    }

    async fn set_dns(
        &mut self,
        owner: NetworkOwner<'_>,
        rules: &[dns::DnsRule],
        on_problem: &ProblemListener,
    ) -> Result<(), BoxError> {
        if self.current.names != rules {
            let names = match self.names.take() {
                Some(names) => names,
                None => {
                    DnsInterceptor::start(owner.network, owner.name_server, on_problem.clone())?
                }
            };
            self.names.insert(names).set(rules.to_vec(), owner.random("dns")).await;
        }
        Ok(())
    }
}

impl NetworkOwner<'_> {
    fn random(self, purpose: &str) -> SeededRandom {
        SeededRandom::new(self.seed, &format!("{purpose} {}", self.name))
    }
}

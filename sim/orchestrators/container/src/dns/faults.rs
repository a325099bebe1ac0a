//! DNS fault injection per client address.
//!
//! Responses match those of Chaos Mesh's DNS server (k8s_dns_chaos, `chaos.go`): SERVFAIL, or a new
//! random address for each query. It also selects by client address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::OnceLock;

use squall_fault::dns::{DnsEffect, DnsRule};
use squall_host::Mutex;
use squall_host::pattern;

/// The TTL, in seconds, of a random address returned by a DNS fault (as in Chaos Mesh's
/// `chaos.go`).
pub(super) const TTL_S: u32 = 10;

/// A generator for random addresses that returns 64 bits per call.
pub type RandomSource = Box<dyn FnMut() -> u64 + Send>;

#[derive(Default)]
pub(super) struct QueryFaults {
    by_client: Mutex<BTreeMap<IpAddr, (Vec<DnsRule>, RandomSource)>>,
    pub(super) unresponsive_host: OnceLock<IpAddr>,
}

pub(super) enum QueryFault {
    Error,
    /// The query type selects which of the addresses are returned.
    Addresses(Vec<IpAddr>),
}

impl QueryFaults {
    pub(super) fn set(&self, client: IpAddr, rules: Vec<DnsRule>, random: RandomSource) {
        if rules.is_empty() {
            self.by_client.lock().remove(&client);
        } else {
            self.by_client.lock().insert(client, (rules, random));
        }
    }

    /// Returns the fault for a query, from the first matching rule. `name` must be lowercase.
    pub(super) fn fault_for(&self, client: IpAddr, name: &str) -> Option<QueryFault> {
        let mut faults = self.by_client.lock();
        let (rules, random) = faults.get_mut(&client)?;
        let matches_name = |glob: &String| pattern::text(&glob.to_ascii_lowercase(), name);
        let applies =
            |rule: &&DnsRule| rule.patterns.is_empty() || rule.patterns.iter().any(matches_name);
        let rule = rules.iter().find(applies)?;
        rule.hit.set();
        match rule.effect {
            DnsEffect::Error => Some(QueryFault::Error),
            DnsEffect::Unresponsive => {
                Some(QueryFault::Addresses(Vec::from_iter(self.unresponsive_host.get().copied())))
            }
            DnsEffect::Random => {
                let [high, low] = [random(), random()];
                let v4 = (high as u32).to_be_bytes();
                let v6 = (u128::from(high) << 64 | u128::from(low)).to_be_bytes();
                Some(QueryFault::Addresses(vec![v4.into(), v6.into()]))
            }
        }
    }
}

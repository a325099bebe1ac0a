//! Which hosts communicated, and when. Only the simulation records this.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::ContactKind;

use crate::change::Pods;
use crate::{Name, RunRecord};

/// The last contact of one kind between a host and a peer during the life of one of the host's
/// processes. The containers of a pod share a network stack, so both names are those of pods.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Contact {
    pub host: Name,
    /// Microseconds since the start of the run.
    pub at_us: u64,
    pub kind: ContactKind,
    pub peer: Name,
}

impl RunRecord {
    /// Returns the contacts of a host from `from_us` on, in time order.
    pub fn contacts_of<'a>(
        &'a self,
        host: &Name,
        from_us: u64,
    ) -> impl Iterator<Item = &'a Contact> + Clone + use<'a> {
        let host = host.clone();
        let kind = ContactKind::Request;
        let first = Contact { host: host.clone(), at_us: from_us, kind, peer: "".into() };
        let later = self.contacts.as_ref().map(|all| all.range(first..));
        later.into_iter().flatten().take_while(move |it| it.host == host)
    }

    /// Returns the pairs of services of which the first sent a request to the second.
    pub fn connections(&self) -> BTreeSet<(String, String)> {
        let pods = Pods::new(&self.changes);
        let service = |host: &Name| Some(pods.get(host.as_str())?.workload.to_string());
        let requests = self.contacts.iter().flatten().filter(|it| it.kind == ContactKind::Request);
        requests.filter_map(|it| service(&it.host).zip(service(&it.peer))).collect()
    }

    /// Returns the services and clients that events in `targets` at `from_us` can have influenced:
    /// those of the targets, and all that were later in contact with them, directly or through
    /// other services. A target may be a container, a service or a client.
    pub fn influenced<'a>(
        &'a self,
        pods: &Pods<'a>,
        targets: &'a [Name],
        from_us: u64,
    ) -> BTreeSet<&'a str> {
        let mut peers: BTreeMap<&str, BTreeSet<(&str, bool)>> = BTreeMap::new();
        for contact in self.contacts.iter().flatten().filter(|it| it.at_us >= from_us) {
            for (one, other) in [(&contact.host, &contact.peer), (&contact.peer, &contact.host)] {
                let other = (pods.service(other.as_str()), pods.get(other.as_str()).is_some());
                peers.entry(pods.service(one.as_str())).or_default().insert(other);
            }
        }
        let mut pending = Vec::from_iter(targets.iter().map(|name| pods.service(name.as_str())));
        let mut influenced = BTreeSet::from_iter(pending.iter().copied());
        while let Some(service) = pending.pop() {
            for (peer, is_service) in peers.get(service).into_iter().flatten() {
                if influenced.insert(peer) && *is_service {
                    pending.push(peer);
                }
            }
        }
        influenced
    }
}

//! Allocates a node's pod addresses round-robin, like the `host-local` CNI plugin. A released
//! address is reused only after all others have been tried.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The last octet of a node's first pod address. k3s gives each node a /24 of 10.42.0.0/16
/// (docs.k3s.io, `--cluster-cidr`), and `.1` belongs to the node's bridge.
const FIRST: u8 = 2;
const LAST: u8 = 254;

pub(super) struct PodAddresses {
    subnet: u8,
    last: u8,
    taken: BTreeSet<u8>,
}

impl PodAddresses {
    pub(super) fn for_node(node: usize) -> Self {
        Self { subnet: u8::try_from(node).unwrap_or(u8::MAX), last: LAST, taken: BTreeSet::new() }
    }

    /// Returns the address for the next pod, or `None` if all are in use.
    pub(super) fn next(&self) -> Option<Ipv4Addr> {
        let mut candidates = (self.last + 1..=LAST).chain(FIRST..=self.last);
        let free = candidates.find(|host| !self.taken.contains(host))?;
        Some(Ipv4Addr::new(10, 42, self.subnet, free))
    }

    pub(super) fn take(&mut self, address: Ipv4Addr) {
        self.last = address.octets()[3];
        self.taken.insert(self.last);
    }

    pub(super) fn release(&mut self, address: Ipv4Addr) {
        self.taken.remove(&address.octets()[3]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_addresses_are_allocated_round_robin() {
        let mut addresses = PodAddresses::for_node(1);
        let mut allocate = |free: Option<u8>| {
            let freed = free.map(|host| Ipv4Addr::new(10, 42, 1, host));
            freed.into_iter().for_each(|one| addresses.release(one));
            let next = addresses.next()?;
            addresses.take(next);
            Some(next.octets()[3])
        };
        assert_eq!(
            [allocate(None), allocate(Some(2)), allocate(None)],
            [Some(2), Some(3), Some(4)]
        );
        for host in 5..=254 {
            assert_eq!(allocate(None), Some(host));
        }
        assert_eq!(
            [allocate(None), allocate(None), allocate(Some(100))],
            [Some(2), None, Some(100)]
        );
    }
}

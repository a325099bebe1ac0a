//! Runtime state of one upstream: its peers and its idle connections.

use std::net::IpAddr;
use std::sync::{Arc, MutexGuard};

use squall_host::Mutex;
use squall_host::injected_bugs::InjectedBugs;
use squall_http1::LinkPool;

use crate::balance::{AttemptOutcome, PeerGroup, PeerSelection};
use crate::clock;
use crate::config::upstream_conf::UpstreamConf;

pub(crate) struct UpstreamGroup {
    group: Mutex<PeerGroup>,
    /// Pool of idle connections, if `keepalive` is enabled.
    pub(crate) pool: Option<Arc<LinkPool>>,
    pub(crate) injected_bugs: InjectedBugs,
}

impl UpstreamGroup {
    pub(crate) fn new(conf: &UpstreamConf, injected_bugs: &InjectedBugs) -> Self {
        Self {
            group: Mutex::new(PeerGroup::new(&conf.name, &conf.method, injected_bugs)),
            pool: conf.keepalive.clone().map(|limits| {
                let reuses_broken = injected_bugs.has("nginx/pool-returns-broken");
                Arc::new(LinkPool::new(limits, reuses_broken))
            }),
            injected_bugs: injected_bugs.clone(),
        }
    }

    pub(crate) fn group(&self) -> MutexGuard<'_, PeerGroup> {
        self.group.lock()
    }
}

/// One request's peer selection on an upstream. Dropping it releases the current peer, so a client
/// disconnect does not leak a connection count.
pub(crate) struct UpstreamLease {
    pub(crate) upstream: Arc<UpstreamGroup>,
    pub(crate) selection: PeerSelection,
}

impl UpstreamLease {
    pub(crate) fn new(
        upstream: Arc<UpstreamGroup>,
        client: IpAddr,
        key: String,
        tries_max: u32,
    ) -> Self {
        let mut selection = upstream.group().begin(client, key);
        if tries_max > 0 {
            selection.tries = selection.tries.min(tries_max);
        }
        Self { upstream, selection }
    }

    /// Selects the next peer. If none is live, returns the upstream's name as the error.
    pub(crate) fn pick(&mut self) -> Result<(Arc<str>, std::net::SocketAddr), Arc<str>> {
        let mut group = self.upstream.group();
        let picked = group.pick(&mut self.selection, clock::now_s());
        picked.ok_or_else(|| group.name.clone())
    }

    /// Ends the try on the current peer. Returns true if the peer is now unavailable.
    pub(crate) fn release(&mut self, outcome: AttemptOutcome) -> bool {
        let mut group = self.upstream.group();
        group.release(&mut self.selection, outcome, clock::now_s())
    }
}

impl Drop for UpstreamLease {
    fn drop(&mut self) {
        self.release(AttemptOutcome::Done);
    }
}

//! A parsed `upstream` block.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use squall_host::Origin;
use squall_http1::PoolLimits;

use super::settings::ResolverConf;
use crate::template::VariableTemplate;

#[derive(Clone, Debug)]
pub(crate) struct UpstreamConf {
    /// The upstream's name, shown in `$upstream_addr` when no peer is available.
    pub(crate) name: Arc<str>,
    pub(crate) servers: Vec<ServerConf>,
    pub(crate) method: BalanceMethod,
    pub(crate) keepalive: Option<PoolLimits>,
    pub(crate) resolver: Option<Arc<ResolverConf>>,
    pub(crate) resolver_timeout: Duration,
    /// For an implicit upstream, the port given in `proxy_pass`.
    pub(super) implicit_port: Option<u16>,
    pub(super) implicit: bool,
    pub(super) has_zone: bool,
    pub(super) origin: Origin,
}

impl UpstreamConf {
    pub(crate) fn new(name: &str, origin: &Origin) -> Self {
        Self {
            name: name.into(),
            servers: Vec::new(),
            method: BalanceMethod::RoundRobin,
            keepalive: None,
            resolver: None,
            resolver_timeout: Duration::ZERO,
            implicit_port: None,
            implicit: false,
            has_zone: false,
            origin: origin.clone(),
        }
    }

    /// Returns true if a `proxy_pass` that evaluates to this host and port refers to this upstream.
    pub(crate) fn matches_target(&self, host: &str, port: Option<u16>) -> bool {
        self.has_name(host) && (!self.implicit || self.implicit_port == port)
    }

    pub(super) fn has_name(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }
}

#[derive(Clone, Debug)]
pub(crate) enum BalanceMethod {
    RoundRobin,
    LeastConn,
    IpHash,
    Hash { key: VariableTemplate, consistent: bool },
}

/// A `server` directive in an `upstream` block.
#[derive(Clone, Debug)]
pub(crate) struct ServerConf {
    /// The address as written, which `hash … consistent` hashes.
    pub(crate) text: Arc<str>,
    pub(crate) host: Arc<str>,
    pub(crate) port: u16,
    pub(crate) weight: i64,
    pub(crate) max_fails: u32,
    pub(crate) fail_timeout_s: i64,
    pub(crate) max_conns: u32,
    pub(crate) backup: bool,
    pub(crate) down: bool,
    pub(crate) resolve: bool,
    pub(crate) origin: Origin,
}

impl ServerConf {
    pub(crate) fn new(host: &str, port: u16, origin: &Origin) -> Self {
        Self {
            text: host.into(),
            host: host.into(),
            port,
            weight: 1,
            max_fails: 1,
            fail_timeout_s: 10,
            max_conns: 0,
            backup: false,
            down: false,
            resolve: false,
            origin: origin.clone(),
        }
    }

    pub(super) fn is_name(&self) -> bool {
        self.host.parse::<IpAddr>().is_err()
    }
}

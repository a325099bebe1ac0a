//! Resolves a `proxy_pass` target to a configured upstream, or to a per-request upstream built by
//! resolving a name.

use std::sync::Arc;

use squall_host::Origin;

use crate::app::NginxInstance;
use crate::config::listen::HTTP_PORT;
use crate::config::proxy::{self, ProxyTarget, UrlProblem};
use crate::config::upstream_conf::{BalanceMethod, ServerConf, UpstreamConf};
use crate::random;
use crate::request::ActiveRequest;
use crate::upstream::{UpstreamGroup, UpstreamLease};

/// The `proxy_pass` target as evaluated for one request.
pub(super) struct ResolvedTarget {
    /// The replacement for the location's prefix, or for the whole URI if `is_whole`.
    pub(super) uri: Option<Arc<str>>,
    pub(super) is_whole: bool,
    /// The full target URL, for `proxy_redirect default`.
    pub(super) url: Arc<str>,
}

impl NginxInstance {
    /// Evaluates the `proxy_pass` target and starts peer selection on its upstream. On failure,
    /// returns the HTTP status to respond with.
    pub(super) async fn target(
        &self,
        target: &ProxyTarget,
        request: &mut ActiveRequest,
    ) -> Result<(ResolvedTarget, UpstreamLease), u16> {
        match target {
            ProxyTarget::Fixed { upstream, host, port, uri, url } => {
                request.proxy_host = host.clone();
                request.proxy_port = *port;
                let resolved =
                    ResolvedTarget { uri: uri.clone(), is_whole: false, url: url.clone() };
                Ok((resolved, self.lease(*upstream, request)))
            }
            ProxyTarget::Variable(template) => {
                let url = self.text(template, request);
                self.variable_target(&url, request).await
            }
        }
    }

    fn lease(&self, upstream: usize, request: &ActiveRequest) -> UpstreamLease {
        let key = match &self.config.upstreams[upstream].method {
            BalanceMethod::Hash { key, .. } => self.text(key, request),
            _ => String::new(),
        };
        let tries_max = request.location.settings.proxy_next_upstream_tries;
        let group = self.upstreams[upstream].clone();
        UpstreamLease::new(group, request.client.peer.ip(), key, tries_max)
    }

    async fn variable_target(
        &self,
        text: &str,
        request: &mut ActiveRequest,
    ) -> Result<(ResolvedTarget, UpstreamLease), u16> {
        let url = proxy::split_url(text).map_err(|problem| {
            let words = match problem {
                UrlProblem::Prefix => "invalid URL prefix",
                UrlProblem::Unsupported(what) => {
                    self.report_unsupported(&format!("{what} in proxy_pass"));
                    what
                }
                UrlProblem::Port => "invalid port",
                UrlProblem::Host => "no host",
            };
            tracing::warn!("{words} in \"{text}\", client: {}", request.client.peer.ip());
            500_u16
        })?;
        let host = url.host.to_ascii_lowercase();
        let port = url.port.unwrap_or(HTTP_PORT);
        request.proxy_host = proxy::proxy_host(&host, url.port);
        request.proxy_port = port;
        let resolved =
            ResolvedTarget { uri: url.uri.map(Into::into), is_whole: true, url: text.into() };
        let mut upstreams = self.config.upstreams.iter();
        if let Some(upstream) = upstreams.position(|conf| conf.matches_target(&host, url.port)) {
            return Ok((resolved, self.lease(upstream, request)));
        }
        let group = self.dynamic_upstream(&host, port, request).await?;
        let tries_max = request.location.settings.proxy_next_upstream_tries;
        let lease = UpstreamLease::new(group, request.client.peer.ip(), String::new(), tries_max);
        Ok((resolved, lease))
    }

    /// Builds a per-request upstream from all addresses of a name. Like nginx, starts at a random
    /// address.
    async fn dynamic_upstream(
        &self,
        host: &str,
        port: u16,
        request: &ActiveRequest,
    ) -> Result<Arc<UpstreamGroup>, u16> {
        let origin = Origin::new("proxy_pass", 0);
        let addresses = match host.parse() {
            Ok(ip) => vec![ip],
            Err(_) => {
                let settings = &request.location.settings;
                let resolver = settings.resolver.as_ref().and_then(|conf| self.resolver(conf));
                let Some(resolver) = resolver else {
                    tracing::warn!("no resolver defined to resolve {host}");
                    return Err(502);
                };
                let outcome = resolver.resolve(host, settings.resolver_timeout).await;
                let mut addresses = outcome
                    .map_err(|error| {
                        tracing::warn!("{host} could not be resolved ({error})");
                        502_u16
                    })?
                    .addresses;
                let start = random::below(addresses.len().max(1));
                addresses.rotate_left(start);
                addresses
            }
        };
        let upstream =
            UpstreamGroup::new(&UpstreamConf::new(host, &origin), &self.host.injected_bugs);
        let server = ServerConf::new(host, port, &origin);
        upstream.group().set_addresses(0, &server, &addresses);
        Ok(Arc::new(upstream))
    }
}

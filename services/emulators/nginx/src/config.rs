//! The typed nginx configuration, with inheritance applied and references resolved. It is immutable
//! at run time.
//!
//! | module | purpose |
//! |---|---|
//! | [`directives`], [`contexts`] | the known directives and their contexts |
//! | [`build`] | builds a [`Config`] from the directive tree |
//! | [`builder`], [`values`], [`errors`] | shared parser state, argument parsers and errors |
//! | [`settings`] | values inherited through `http`, `server` and `location` |
//! | [`server`], [`location`], [`upstream`], [`map`], [`rewrite`], [`log`], [`proxy`], [`content`], [`resolver`] | one block or directive family each |
//! | [`upstream_conf`], [`variable_map`] | parsed `upstream` and `map` blocks |
//! | [`release`], [`image`] | the nginx version, users and directories of an image |
//! | [`consistency`], [`hash`] | constraints between directives, and hash bucket sizes |
//! | [`units`] | times and sizes |
//! | [`arguments`] | the command line |

pub(crate) mod arguments;
pub(crate) mod build;
mod builder;
mod consistency;
pub(crate) mod content;
mod contexts;
mod directives;
mod errors;
mod hash;
mod image;
pub(crate) mod listen;
pub(crate) mod location;
mod log;
mod map;
pub(crate) mod names;
pub(crate) mod pattern;
pub(crate) mod proxy;
mod release;
mod resolver;
pub(crate) mod rewrite;
pub(crate) mod server;
pub(crate) mod settings;
mod simple;
mod types;
pub(crate) mod units;
mod upstream;
pub(crate) mod upstream_conf;
mod values;
mod variable_map;

use std::sync::Arc;

pub use directives::supported;
pub(crate) use types::MIME_TYPES;

use listen::ListenSocket;
use names::VariableSlot;
use server::VirtualServer;
use settings::ResolverConf;
use upstream_conf::UpstreamConf;
use variable_map::VariableMap;

/// The configuration from `nginx.conf` and the command line.
#[derive(Clone, Debug)]
pub struct Config(pub(crate) Arc<NginxConfig>);

#[derive(Debug)]
pub(crate) struct NginxConfig {
    pub(crate) listens: Vec<ListenSocket>,
    pub(crate) servers: Vec<Arc<VirtualServer>>,
    pub(crate) upstreams: Vec<UpstreamConf>,
    pub(crate) maps: Vec<VariableMap>,
    pub(crate) resolvers: Vec<Arc<ResolverConf>>,
    pub(crate) slots: Vec<VariableSlot>,
    /// Maximum number of client and upstream connections combined.
    pub(crate) worker_connections: usize,
    /// True if any `$upstream_http_…` or `$sent_http_…` variable is used, so response headers must
    /// be retained.
    pub(crate) keeps_reply_headers: bool,
}

impl NginxConfig {
    /// Returns the listen socket for a connection to `local`: an exact address match, or else the
    /// wildcard address.
    pub(crate) fn find_listen(&self, local: std::net::SocketAddr) -> Option<&ListenSocket> {
        let same_port = || self.listens.iter().filter(|l| l.address.port() == local.port());
        let exact = same_port().find(|listen| listen.address == local);
        exact.or_else(|| same_port().find(|listen| listen.address.ip().is_unspecified()))
    }
}

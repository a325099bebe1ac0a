//! Startup errors. Request failures become HTTP responses instead.

use std::io;
use std::net::SocketAddr;

use squall_host::Origin;

/// An error that makes [`crate::run`] return before shutdown.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An upstream server or resolver name did not resolve. Real nginx also fails to start.
    #[error("host not found in {user} \"{name}\" in {origin}")]
    HostNotFound {
        /// The directive that uses the name: `upstream` or `resolver`.
        user: &'static str,
        name: String,
        origin: Origin,
        source: io::Error,
    },
    /// Listening on an address failed.
    #[error("bind() to {address} failed")]
    Bind { address: SocketAddr, source: io::Error },
}

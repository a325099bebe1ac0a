//! Fatal errors of the HAProxy emulator.

use std::io;
use std::net::SocketAddr;

use squall_host::diagnostic::Origin;

/// An error that makes [`crate::run`] return before a graceful stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Listening on the address of a `bind` line failed.
    #[error("{origin}: cannot bind {address}")]
    Bind {
        /// The address of the `bind` line.
        address: SocketAddr,
        /// Location of the `bind` line.
        origin: Origin,
        /// The operating system error.
        source: io::Error,
    },
    /// A server name did not resolve, and its `init-addr` has no fallback.
    #[error("{origin}: could not resolve address '{name}' of server '{server}'")]
    Resolve {
        name: String,
        server: String,
        /// Location of the `server` line.
        origin: Origin,
        source: io::Error,
    },
}

//! HTTP/1 parsing and forwarding for proxy emulators.
//!
//! [`BufferedStream`] is one end of a connection, and [`ProxyExchange`] forwards between a client's
//! and a server's. Heads are parsed line by line, so the received part is available even if the
//! rest is invalid or never arrives.
//!
//! | module | purpose |
//! |---|---|
//! | `wire` | a stream with receive and send buffers |
//! | `head` | request lines, status lines and headers |
//! | `body` | body framing: length, chunked or until close |
//! | `exchange` | forwards a request and its response |
//! | `link`, `pool` | upstream connections and their keep-alive pool |
//! | `network` | CIDR ranges for access rules |
//!
//! Out of scope: added headers, upstream selection and error responses. Each emulator has its own
//! timeouts, limits, headers and status codes.

mod body;
mod exchange;
mod head;
mod link;
mod network;
mod pool;
mod wire;

pub use body::{ChunkPosition, RemainingBody, put_chunk};
pub use exchange::{ExchangeFault, ExchangeTimeouts, ProxyExchange, forward};
pub use head::{
    HeadLimits, HeaderCase, RequestHead, ResponseHead, first_line, has_token, put_headers,
};
pub use link::ServerLink;
pub use network::IpNetwork;
pub use pool::{LinkPool, PoolLimits};
pub use wire::BufferedStream;

#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    /// The peer closed the connection.
    #[error("the connection is closed")]
    Closed,
    #[error("the connection has failed")]
    Failed(#[source] std::io::Error),
    /// No progress was made within the timeout.
    #[error("timed out")]
    TimedOut,
    /// The data is not valid HTTP/1.
    #[error("malformed HTTP/1 message")]
    Malformed,
    /// A line or the whole head exceeds the size limit.
    #[error("the HTTP message head is too large")]
    TooLarge,
    /// The message's version is HTTP/2 or later.
    #[error("unsupported HTTP version")]
    Version,
    /// A `Transfer-Encoding` other than `chunked`.
    #[error("unsupported transfer encoding")]
    Coding,
}

//! An upstream connection that carries one request at a time.

use std::net::SocketAddr;

use http::Version;
use http::header::CONNECTION;
use squall_host::net::TcpStream;
use tokio::time::Instant;

use crate::{BufferedStream, MessageError, RemainingBody, ResponseHead, has_token};

#[derive(Debug)]
pub struct ServerLink {
    pub wire: BufferedStream,
    pub address: SocketAddr,
    /// When the connection was opened.
    pub opened: Instant,
    pub requests: u64,
    /// True if the server accepts another request after the current one.
    keeps_alive: bool,
    /// Total bytes written and read at the start of the current request.
    base: (u64, u64),
}

impl ServerLink {
    /// Wraps a new connection to `address`.
    pub fn new(stream: TcpStream, address: SocketAddr) -> Self {
        Self {
            wire: BufferedStream::new(stream),
            address,
            opened: Instant::now(),
            requests: 0,
            keeps_alive: false,
            base: (0, 0),
        }
    }

    /// Starts a request. `message` is its head and any body bytes received so far.
    pub fn begin(&mut self, message: &[u8]) {
        self.requests += 1;
        self.keeps_alive = false;
        self.base = (self.wire.bytes_written, self.wire.bytes_read);
        self.wire.unsent.extend_from_slice(message);
    }

    /// Returns the response's body framing and records whether keep-alive applies. Set `to_head`
    /// for a `HEAD` request.
    pub fn body(
        &mut self,
        head: &ResponseHead,
        to_head: bool,
    ) -> Result<RemainingBody, MessageError> {
        let body = RemainingBody::for_response(head, to_head)?;
        self.keeps_alive = body != RemainingBody::UntilClose
            && head.version == Version::HTTP_11
            && !has_token(&head.headers, CONNECTION, "close");
        Ok(body)
    }

    /// Returns the bytes sent and received for the current request.
    pub fn traffic(&self) -> (u64, u64) {
        let (written, read) = self.base;
        let wire = &self.wire;
        (wire.bytes_written - written, wire.bytes_read - read)
    }

    /// Returns true if the connection can be reused once the response is complete.
    pub fn is_reusable(&self) -> bool {
        self.keeps_alive && self.wire.unsent.is_empty() && self.wire.received.is_empty()
    }
}

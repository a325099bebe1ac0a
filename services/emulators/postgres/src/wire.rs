//! Buffered message I/O on a client connection, with timeouts.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use pgwire::messages::Message as _;
use pgwire::messages::response::{ErrorResponse, NoticeResponse};
use squall_host::net::TcpStream;
use squall_postgres_sql::error::PgError;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::frame::{self, AuthPhase, FrontendMessage};

/// Timeout for a client that does not read its pending output.
const WRITE_STALL_MAX: Duration = Duration::from_secs(300);
/// Timeout for the remainder of a partially received message.
const MESSAGE_STALL_MAX: Duration = Duration::from_secs(300);
/// Size in bytes at which buffered output is flushed.
const OUTPUT_BYTES_SOFT: usize = 64 << 10;
/// Maximum bytes read ahead from a client while its statement runs.
const AHEAD_BYTES_MAX: usize = 64 << 10;
const READ_BYTES: usize = 8 << 10;

pub struct FrontendConnection {
    stream: TcpStream,
    input: BytesMut,
    /// Encoded messages that have not been sent yet.
    pub output: BytesMut,
}

/// Awaits an I/O operation, failing with `TimedOut` after `limit`.
async fn with_timeout<T>(
    limit: Duration,
    doing: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let stalled = |_| io::Error::new(io::ErrorKind::TimedOut, "the client has stalled");
    let done = tokio::time::timeout(limit, doing).await;
    done.map_err(stalled)?
}

impl FrontendConnection {
    pub fn new(stream: TcpStream) -> Self {
        Self { stream, input: BytesMut::new(), output: BytesMut::new() }
    }

    async fn fill(&mut self) -> io::Result<()> {
        self.input.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.input).await? {
            0 => {
                let output = "the client closed the connection";
                Err(io::Error::new(io::ErrorKind::UnexpectedEof, output))
            }
            _ => Ok(()),
        }
    }

    pub async fn startup_request(&mut self) -> io::Result<Result<frame::StartupRequest, PgError>> {
        loop {
            match frame::take_startup(&mut self.input) {
                Ok(Some(opening)) => return Ok(Ok(opening)),
                Ok(None) => self.fill().await?,
                Err(error) => return Ok(Err(error)),
            }
        }
    }

    /// Reads the next message, with no timeout between messages. Cancel safe: partial input stays
    /// buffered.
    pub async fn message(
        &mut self,
        phase: AuthPhase,
    ) -> io::Result<Result<FrontendMessage, PgError>> {
        loop {
            match frame::take(&mut self.input, phase) {
                Ok(Some(message)) => return Ok(Ok(message)),
                Ok(None) if self.input.is_empty() => self.fill().await?,
                Ok(None) => with_timeout(MESSAGE_STALL_MAX, self.fill()).await?,
                Err(error) => return Ok(Err(error)),
            }
        }
    }

    /// Waits until the client disconnects, reading ahead a bounded amount to detect it. Cancel
    /// safe.
    pub async fn disconnected(&mut self) -> io::Error {
        loop {
            if self.input.len() >= AHEAD_BYTES_MAX {
                std::future::pending::<()>().await;
            }
            if let Err(error) = self.fill().await {
                return error;
            }
        }
    }

    /// Encodes a `pgwire` message into the output buffer.
    pub fn put(&mut self, message: &impl pgwire::messages::Message) {
        let before = self.output.len();
        if message.encode(&mut self.output).is_err() {
            // Encoding fails only for an oversized message; send an error instead.
            self.output.truncate(before);
            let error = PgError::new("54000", "a message is too long for the protocol");
            // The error is short, so encoding it cannot fail.
            let _ = ErrorResponse::new(error.fields()).encode(&mut self.output);
        }
    }

    pub fn put_error(&mut self, error: &PgError) {
        use squall_postgres_sql::error::Severity;
        match error.severity {
            Severity::Error | Severity::Fatal => self.put(&ErrorResponse::new(error.fields())),
            Severity::Warning | Severity::Notice => self.put(&NoticeResponse::new(error.fields())),
        }
    }

    /// Flushes the output buffer if it has reached `OUTPUT_BYTES_SOFT`.
    pub async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.output.len() >= OUTPUT_BYTES_SOFT {
            self.flush().await?;
        }
        Ok(())
    }

    /// Sends all buffered output. Fails if the client reads nothing for `WRITE_STALL_MAX`.
    pub async fn flush(&mut self) -> io::Result<()> {
        while !self.output.is_empty() {
            let writing = self.stream.write_buf(&mut self.output);
            if with_timeout(WRITE_STALL_MAX, writing).await? == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
        }
        with_timeout(WRITE_STALL_MAX, self.stream.flush()).await
    }

    /// Flushes the output, within `limit`, and closes the connection.
    pub async fn close(mut self, limit: Duration) {
        // Ignore errors: the client may have disconnected already.
        let _ = tokio::time::timeout(limit, async {
            self.flush().await?;
            self.stream.shutdown().await
        })
        .await;
    }
}

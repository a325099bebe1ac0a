//! A buffered TCP stream.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use squall_host::net::TcpStream;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::{HeadLimits, MessageError, RemainingBody, RequestHead};

/// Number of buffer bytes to reserve for reads at a time.
const READ_BYTES: usize = 32 << 10;
const READ_BYTES_MIN: usize = 1 << 10;
/// Maximum number of bytes to read ahead of the consumer.
pub(crate) const AHEAD_BYTES_MAX: usize = 64 << 10;

/// A TCP stream with receive and send buffers.
#[derive(Debug)]
pub struct BufferedStream {
    stream: TcpStream,
    /// Received bytes that have not been consumed.
    pub received: BytesMut,
    /// Bytes for the next [`BufferedStream::flush`] to send.
    pub unsent: BytesMut,
    pub bytes_read: u64,
    pub bytes_written: u64,
}

impl BufferedStream {
    pub fn new(stream: TcpStream) -> Self {
        Self {
            stream,
            received: BytesMut::new(),
            unsent: BytesMut::new(),
            bytes_read: 0,
            bytes_written: 0,
        }
    }

    /// Returns the underlying stream, for its addresses and socket options.
    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Reads more into `received`. Cancel safe.
    pub async fn read(&mut self, timeout: Duration) -> Result<(), MessageError> {
        within(timeout, poll_fn(|cx| self.poll_read(cx))).await
    }

    /// Reads a request head. `step` limits each read and `total` the whole head. After an error,
    /// `head` holds the part that was received.
    pub async fn read_head(
        &mut self,
        head: &mut RequestHead,
        limits: HeadLimits,
        step: Duration,
        total: Duration,
    ) -> Result<(), MessageError> {
        let reading = async {
            while !head.take(&mut self.received, limits)? {
                self.read(step).await?;
            }
            Ok(())
        };
        within(total, reading).await
    }

    /// See [`BufferedStream::read`].
    pub fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), MessageError>> {
        if self.received.capacity() - self.received.len() < READ_BYTES_MIN {
            self.received.reserve(READ_BYTES);
        }
        let reading = pin!(self.stream.read_buf(&mut self.received));
        let count = ready!(reading.poll(cx)).map_err(MessageError::Failed)?;
        self.bytes_read += count as u64;
        Poll::Ready(if count == 0 { Err(MessageError::Closed) } else { Ok(()) })
    }

    /// Returns the number of bytes received and consumed.
    pub fn bytes_used(&self) -> u64 {
        self.bytes_read - self.received.len() as u64
    }

    /// Sends all buffered bytes. `timeout` applies to each write.
    pub async fn flush(&mut self, timeout: Duration) -> Result<(), MessageError> {
        while !self.unsent.is_empty() {
            within(timeout, poll_fn(|cx| self.poll_write(cx))).await?;
        }
        Ok(())
    }

    pub(crate) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), MessageError>> {
        let writing = Pin::new(&mut self.stream).poll_write(cx, &self.unsent);
        let count = ready!(writing).map_err(MessageError::Failed)?;
        self.unsent.advance(count);
        self.bytes_written += count as u64;
        Poll::Ready(if count == 0 { Err(MessageError::Closed) } else { Ok(()) })
    }

    /// Reads the next part of a body. Returns `None` at its end.
    pub async fn read_body_part(
        &mut self,
        body: &mut RemainingBody,
        timeout: Duration,
    ) -> Result<Option<BytesMut>, MessageError> {
        loop {
            let piece = body.take(&mut self.received)?;
            if !piece.is_empty() {
                return Ok(Some(piece));
            }
            if body.is_over() {
                return Ok(None);
            }
            self.read(timeout).await?;
        }
    }

    /// Waits until the peer closes the connection, buffering any data that it sends.
    pub async fn closed(&mut self) {
        poll_fn(|cx| {
            while self.received.len() < AHEAD_BYTES_MAX {
                if ready!(self.poll_read(cx)).is_err() {
                    return Poll::Ready(());
                }
            }
            Poll::Pending
        })
        .await;
    }

    /// Performs a lingering close: shuts down writing, then discards incoming data. Otherwise the
    /// kernel would send RST, which can destroy the last response.
    pub async fn linger(&mut self, timeout: Duration) {
        let _ =
            within(timeout, async { self.stream.shutdown().await.map_err(MessageError::Failed) })
                .await;
        while self.read(timeout).await.is_ok() {
            self.received.clear();
        }
    }
}

async fn within<T>(
    timeout: Duration,
    step: impl Future<Output = Result<T, MessageError>>,
) -> Result<T, MessageError> {
    let step = tokio::time::timeout(timeout, step).await;
    step.unwrap_or(Err(MessageError::TimedOut))
}

//! Reads a client's request body. As in nginx by default, the whole body is buffered before
//! proxying, which allows retries.

use bytes::{Bytes, BytesMut};
use http::header::EXPECT;
use squall_http1::{BufferedStream, MessageError, RemainingBody};

use crate::reply::PhaseOutcome;
use crate::request::ActiveRequest;

/// The client connection of a request in progress, and the unread part of the request body.
pub(crate) struct IncomingBody<'a> {
    pub(crate) wire: &'a mut BufferedStream,
    pub(crate) body: RemainingBody,
}

/// Reads the whole body, enforcing `client_max_body_size` and `client_body_timeout` between reads.
pub(crate) async fn read(
    request: &ActiveRequest,
    incoming: &mut IncomingBody<'_>,
) -> Result<Bytes, PhaseOutcome> {
    let timeout = request.location.settings.client_body_timeout;
    // Send any pending `100 Continue`. A failure surfaces on the next read.
    let _ = incoming.wire.flush(timeout).await;
    let mut whole = BytesMut::new();
    loop {
        match incoming.wire.read_body_part(&mut incoming.body, timeout).await {
            Ok(None) => return Ok(whole.freeze()),
            Ok(Some(piece)) => whole.unsplit(piece),
            Err(MessageError::TimedOut) => return Err(PhaseOutcome::Close(408)),
            // The client disconnected partway through the body.
            Err(MessageError::Closed | MessageError::Failed(_)) => {
                return Err(PhaseOutcome::Close(400));
            }
            Err(_) => return Err(PhaseOutcome::Error(400)),
        }
        check_size(request, incoming, whole.len() as u64).map_err(PhaseOutcome::Error)?;
    }
}

/// Checks the declared body size, and queues `100 Continue` if the client expects it.
pub(crate) fn begin(request: &ActiveRequest, incoming: &mut IncomingBody<'_>) -> Result<(), u16> {
    check_size(request, incoming, 0)?;
    if !incoming.body.is_over() && request.head.headers.contains_key(EXPECT) {
        let go_on = b"HTTP/1.1 100 Continue\r\n\r\n";
        incoming.wire.unsent.extend_from_slice(go_on);
    }
    Ok(())
}

/// Fails with 413 if the body is too large. nginx checks the declared size before it selects a
/// handler.
pub(crate) fn check_size(
    request: &ActiveRequest,
    incoming: &IncomingBody<'_>,
    bytes_read: u64,
) -> Result<(), u16> {
    let announced = match incoming.body {
        RemainingBody::Length(rest) => rest,
        _ => 0,
    };
    let bytes = bytes_read + announced;
    // A limit of 0 means unlimited.
    match request.location.settings.client_max_body_size as u64 {
        bytes_max @ 1.. if bytes > bytes_max => {
            tracing::warn!(
                "client intended to send too large body: {bytes} bytes, client: {}",
                request.client.peer.ip()
            );
            Err(413)
        }
        _ => Ok(()),
    }
}

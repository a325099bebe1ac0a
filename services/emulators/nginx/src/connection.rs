//! Serves the requests of one client connection sequentially, enforcing the client timeouts.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use squall_host::Shutdown;
use squall_host::net::TcpStream;
use squall_http1::{
    BufferedStream, HeadLimits, MessageError, RemainingBody, RequestHead, first_line,
};
use tokio::time::Instant;

use crate::app::NginxInstance;
use crate::client_body::IncomingBody;
use crate::config::settings::Settings;
use crate::reply::{HEADERS_TOO_LARGE, PhaseOutcome};
use crate::request::{ActiveRequest, ClientConnection};

/// Time limit for discarding unread request data after the response was sent (nginx's
/// `lingering_time`). `LINGERING_TIMEOUT` limits each read.
const LINGERING_TIME: Duration = Duration::from_secs(30);
const LINGERING_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves one connection until it closes, or until it is idle during shutdown.
pub(crate) async fn serve(
    app: Arc<NginxInstance>,
    stream: TcpStream,
    client: ClientConnection,
    shutdown: Shutdown,
) {
    let server = app.server(client.local, "").0.clone();
    let settings = &server.settings;
    let mut wire = BufferedStream::new(stream);
    let mut idle_timeout = settings.client_header_timeout;
    for number in 1.. {
        if wire.received.is_empty() {
            tokio::select! {
                biased;
                read = wire.read(idle_timeout) => if read.is_err() { return },
                () = shutdown.requested() => return,
            }
        }
        app.counters.reading.fetch_add(1, Relaxed);
        let started = Instant::now();
        let (head, problem) = read_head(&mut wire, settings).await;
        app.counters.reading.fetch_sub(1, Relaxed);

        app.counters.requests.fetch_add(1, Relaxed);
        app.counters.writing.fetch_add(1, Relaxed);
        let mut request = ActiveRequest::new(client, number, started, server.clone(), head);
        let mut incoming = IncomingBody { wire: &mut wire, body: RemainingBody::NONE };
        let is_broken = problem.is_some();
        let keeps = app.handle_request(&mut request, &mut incoming, problem, &shutdown);
        let keeps = keeps.await;
        let unread = incoming.body;
        app.counters.writing.fetch_sub(1, Relaxed);
        app.log(&request);

        if !request.completed {
            return;
        }
        if is_broken || !unread.is_over() {
            let reading = drain_request(&mut wire, unread, keeps);
            let read = tokio::time::timeout(LINGERING_TIME, reading).await;
            if read != Ok(true) {
                return;
            }
        }
        if !keeps {
            return;
        }
        idle_timeout = request.location.settings.keepalive_timeout;
    }
}

/// Discards the rest of a request whose response has been sent. Returns true if the body was fully
/// read, so another request may follow.
async fn drain_request(wire: &mut BufferedStream, mut body: RemainingBody, keeps: bool) -> bool {
    if keeps {
        while let Ok(Some(_)) = wire.read_body_part(&mut body, LINGERING_TIMEOUT).await {}
    } else {
        wire.linger(LINGERING_TIMEOUT).await;
    }
    body.is_over()
}

/// Reads the next request line and headers. If they are invalid, also returns the error to respond
/// with.
async fn read_head(
    wire: &mut BufferedStream,
    settings: &Settings,
) -> (RequestHead, Option<PhaseOutcome>) {
    let (count, line_bytes) = settings.large_client_header_buffers;
    let limits = HeadLimits {
        line_bytes: line_bytes.max(settings.client_header_buffer_size),
        head_bytes: settings.client_header_buffer_size + count * line_bytes,
    };
    let mut head = RequestHead::default();
    let timeout = settings.client_header_timeout;
    let problem = match wire.read_head(&mut head, limits, timeout, timeout).await {
        Ok(()) => return (head, None),
        Err(MessageError::TimedOut) => PhaseOutcome::Close(408),
        Err(MessageError::Closed | MessageError::Failed(_)) => PhaseOutcome::Close(400),
        Err(MessageError::TooLarge) if head.target.is_empty() => PhaseOutcome::Error(414),
        Err(MessageError::TooLarge) => PhaseOutcome::Error(HEADERS_TOO_LARGE),
        Err(MessageError::Version) => PhaseOutcome::Error(505),
        Err(MessageError::Malformed | MessageError::Coding) => PhaseOutcome::Error(400),
    };
    if head.line.is_empty() {
        let length = wire.received.len().min(limits.line_bytes);
        head.line = first_line(&wire.received[..length]);
    }
    (head, Some(problem))
}

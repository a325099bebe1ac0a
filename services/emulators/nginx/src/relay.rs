//! Relays an upstream response to the client.

use squall_http1::{
    ExchangeFault, ExchangeTimeouts, MessageError, ProxyExchange, RemainingBody, ServerLink,
    put_chunk,
};

use crate::app::CountedConnection;
use crate::client_body::IncomingBody;
use crate::config::settings::Settings;
use crate::request::ActiveRequest;
use crate::upstream::UpstreamLease;

/// An upstream connection with a pending response, held until the whole response has been relayed.
pub(crate) struct RelayedResponse {
    pub(crate) link: ServerLink,
    pub(crate) body: RemainingBody,
    pub(crate) lease: UpstreamLease,
    pub(crate) _open: CountedConnection,
}

/// Pairs a client and an upstream connection with the location's timeouts.
pub(crate) fn exchange<'a>(
    settings: &Settings,
    incoming: &'a mut IncomingBody<'_>,
    link: &'a mut ServerLink,
) -> ProxyExchange<'a> {
    ProxyExchange {
        client: incoming.wire,
        client_timeouts: ExchangeTimeouts {
            write: settings.send_timeout,
            read: settings.client_body_timeout,
        },
        ends_with_client: !settings.proxy_ignore_client_abort,
        upload: &mut incoming.body,
        server: &mut link.wire,
        server_timeouts: ExchangeTimeouts {
            write: settings.proxy_send_timeout,
            read: settings.proxy_read_timeout,
        },
    }
}

impl RelayedResponse {
    /// Streams the response body, then returns the connection to the keepalive pool.
    pub(crate) async fn stream(
        mut self,
        request: &mut ActiveRequest,
        incoming: &mut IncomingBody<'_>,
        chunked: bool,
    ) -> Result<(), MessageError> {
        let location = request.location.clone();
        let settings = &location.settings;
        let mut exchange = exchange(settings, incoming, &mut self.link);
        let outcome = exchange.forward_response_body(&mut self.body, chunked).await;
        self.end(request);
        let client = &mut *incoming.wire;
        match outcome {
            Ok(()) => {}
            Err(ExchangeFault::Client(broken)) => return Err(broken),
            Err(ExchangeFault::Server(broken)) => {
                let words = match &broken {
                    MessageError::TimedOut => "upstream timed out (110: Connection timed out)",
                    _ => "upstream prematurely closed connection",
                };
                request.log_upstream_error(&format!("{words} while reading upstream"));
                if !self.lease.upstream.injected_bugs.has("nginx/ends-cut-bodies") {
                    return Err(broken);
                }
                if chunked {
                    put_chunk(b"", &mut client.unsent);
                }
            }
        }
        if let Some(pool) = &self.lease.upstream.pool
            && incoming.body.is_over()
        {
            pool.put(self.link);
        }
        client.flush(settings.send_timeout).await
    }

    /// Relays an upgraded connection after `101 Switching Protocols` (nginx's WebSocket proxying).
    pub(crate) async fn tunnel(
        mut self,
        request: &mut ActiveRequest,
        incoming: &mut IncomingBody<'_>,
    ) -> Result<(), MessageError> {
        let location = request.location.clone();
        let settings = &location.settings;
        let mut exchange = exchange(settings, incoming, &mut self.link);
        exchange.client_timeouts.read = settings.proxy_read_timeout;
        let fault = exchange.tunnel().await;
        if let ExchangeFault::Client(MessageError::TimedOut)
        | ExchangeFault::Server(MessageError::TimedOut) = fault
        {
            let words = "upstream timed out (110: Connection timed out)";
            request.log_upstream_error(&format!("{words} while proxying upgraded connection"));
        }
        self.end(request);
        Ok(())
    }

    fn end(&self, request: &mut ActiveRequest) {
        if let Some(attempt) = request.attempts.last_mut() {
            attempt.response_time = Some(attempt.started.elapsed());
            (attempt.bytes_sent, attempt.bytes_received) = self.link.traffic();
            // Includes chunk framing, as in nginx.
            let used = self.link.wire.bytes_used();
            attempt.response_bytes = used.saturating_sub(attempt.head_end);
        }
    }
}

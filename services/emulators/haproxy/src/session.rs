//! A proxied `mode tcp` session, from accept to log line.

use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use squall_host::net::TcpStream;

use crate::accounting::{ActiveSession, ClientPeer, SessionTotals};
use crate::connect::{self, ConnectProgress, ConnectedServer, WaitingClient};
use crate::frontend::{Frontend, HaproxyProcess};
use crate::log::{LoggedRequest, SessionLogRecord};
use crate::relay::{RelayFlow, SessionRelay};
use crate::termination::{SessionTermination, TerminationCause, TerminationPhase};

/// A TCP client that is waiting for a server connection. Up to one buffer of its data is read
/// ahead.
struct PendingTcpClient<'a> {
    stream: &'a mut TcpStream,
    up: &'a mut RelayFlow,
    abort_on_close: bool,
}

impl WaitingClient for PendingTcpClient<'_> {
    fn poll_gone(&mut self, connecting: bool, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            match self.up.poll_fill(self.stream, cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Ok(true)) => {}
                Poll::Ready(Err(_)) => return Poll::Ready(()),
                Poll::Ready(Ok(false)) => {
                    let closed = self.up.has_ended();
                    let sent_nothing = self.up.is_empty() && !connecting;
                    return if closed && (sent_nothing || self.abort_on_close) {
                        Poll::Ready(())
                    } else {
                        Poll::Pending
                    };
                }
            }
        }
    }
}

/// Serves one TCP client of `frontend` until its session ends.
pub(crate) async fn serve(
    process: Arc<HaproxyProcess>,
    frontend: Arc<Frontend>,
    mut client: TcpStream,
    address: SocketAddr,
) {
    let peer = ClientPeer::on_accept(&process, &frontend, &client, address);
    let backend = frontend.backend.clone();
    let presence = ActiveSession::begin(&process, &frontend, backend.as_ref());

    let mut up = RelayFlow::new(&process.pool);
    let mut down = RelayFlow::new(&process.pool);
    let mut progress = ConnectProgress::begin(address.ip());
    let mut reset_client = false;
    let connected = match &backend {
        Some(backend) => {
            let mut early = PendingTcpClient {
                stream: &mut client,
                up: &mut up,
                abort_on_close: backend.config.flags.abortonclose,
            };
            connect::connect(None, backend, &process.net, &mut early, &mut progress).await
        }
        None => {
            progress.termination =
                SessionTermination::new(TerminationCause::ServerAbort, TerminationPhase::Connect);
            None
        }
    };
    if let (Some(connected), Some(backend)) = (connected, &backend) {
        let ConnectedServer { lease, stream: mut server, kill } = connected;
        progress.local = server.local_addr().ok();
        crate::server::set_socket_options(&backend.config, lease.server, &server);
        let relay = SessionRelay {
            client: &mut client,
            server: &mut server,
            up: &mut up,
            down: &mut down,
            timeouts_client: &frontend.config.timeouts,
            timeouts_server: &backend.config.timeouts,
        };
        let ended = relay.run(&kill).await;
        progress.termination = ended.termination;
        reset_client = ended.reset_client;
        if ended.reset_server {
            server.reset();
        }
        // Release the server's connection slot before writing the log line.
        drop(lease);
    }
    if reset_client {
        client.reset();
    } else {
        drop(client);
    }
    let totals = SessionTotals {
        bytes_in: up.total,
        bytes_out: down.total,
        closed: progress.begun.elapsed(),
        status: None,
    };
    drop((up, down));
    let connections = presence.end(&progress, totals);

    let flags = &frontend.config.flags;
    let is_uneventful = progress.termination.is_normal() && progress.retries == 0;
    if (flags.dontlognull && totals.bytes_in == 0) || (flags.dontlog_normal && is_uneventful) {
        return;
    }
    let no_request = LoggedRequest::new(peer.accepted);
    let record = SessionLogRecord {
        totals,
        connections,
        ..SessionLogRecord::new(&process, &frontend, &peer, &progress, &no_request)
    };
    record.write(&frontend.log);
}

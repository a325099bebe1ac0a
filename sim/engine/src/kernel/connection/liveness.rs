//! Detects dead peers: keepalive probes, and a limit on how long data may stay unacknowledged
//! (tcp(7), `SO_KEEPALIVE` and `TCP_USER_TIMEOUT`).

use std::time::Duration;

use bytes::Bytes;
use squall_host::net::KeepaliveSettings;

use super::super::packet::TcpFlags;
use super::super::wheel::expiry_ns;
use super::super::{KernelTimer, StackOutput};
use super::{TcpConnection, TcpState};
use crate::time::ns;

impl TcpConnection {
    pub(crate) fn set_keepalive(&mut self, keepalive: KeepaliveSettings, io: &mut StackOutput) {
        self.keepalive = Some(keepalive);
        self.schedule_keepalive(ns(keepalive.idle), io);
    }

    /// Sets `TCP_USER_TIMEOUT`. Zero restores the kernel's default.
    pub(crate) fn set_user_timeout(&mut self, timeout: Duration) {
        self.user_timeout_ns = (!timeout.is_zero()).then_some(ns(timeout));
    }

    pub(super) fn record_peer_activity(&mut self, io: &StackOutput) {
        self.last_received_ns = io.now_ns;
        self.probes = 0;
    }

    /// Handles the keepalive timer (`tcp_keepalive_timer`).
    pub(crate) fn on_keepalive(&mut self, io: &mut StackOutput) {
        let is_busy = !self.flight.is_empty() || self.next < self.written;
        let timer_ns = self.keepalive_timer_ns;
        if timer_ns.is_some_and(|timer_ns| timer_ns > io.now_ns) {
            return; // the settings were changed
        }
        let Some(keepalive) = self.keepalive else {
            return;
        };
        if matches!(self.state, TcpState::Closed | TcpState::TimeWait) {
            return;
        }
        let idle_ns = ns(keepalive.idle);
        let elapsed_ns = io.now_ns.saturating_sub(self.last_received_ns);
        if is_busy {
            return self.schedule_keepalive(idle_ns, io); // retransmissions already probe the peer
        }
        if elapsed_ns < idle_ns {
            return self.schedule_keepalive(idle_ns - elapsed_ns, io);
        }
        let has_timed_out = match self.user_timeout_ns {
            Some(limit_ns) => self.probes > 0 && elapsed_ns >= limit_ns,
            None => self.probes >= keepalive.count,
        };
        if has_timed_out {
            self.reset(io);
            return self.time_out(io);
        }
        self.probes += 1;
        self.transmit(self.unacknowledged - 1, TcpFlags::ACK, Bytes::new(), io);
        self.schedule_keepalive(ns(keepalive.interval), io);
    }

    fn schedule_keepalive(&mut self, delay_ns: u64, io: &mut StackOutput) {
        let timer_ns = expiry_ns(io.now_ns, delay_ns);
        self.keepalive_timer_ns = Some(timer_ns);
        let timer = KernelTimer::Connection(self.id, Self::on_keepalive);
        io.timers.schedule(timer_ns, timer);
    }
}

//! TCP timers: retransmission, tail loss probe, RACK reordering and zero window probe
//! (net/ipv4/tcp_timer.c).
//!
//! As on Linux, a connection has only one of these timers pending at a time. Keepalive has its own
//! timer (`liveness`).

use bytes::Bytes;

use super::super::packet::TcpFlags;
use super::super::wheel::{JIFFY_NS, expiry_ns};
use super::super::{KernelTimer, StackOutput};
use super::congestion::CongestionPhase;
use super::rtt::{RTO_MAX_NS, RTO_MIN_NS, total_retry_ns};
use super::{TcpConnection, TcpState};
use crate::time::S;

/// The initial SYN and SYN-ACK timeout (`TCP_TIMEOUT_INIT`).
const HANDSHAKE_NS: u64 = S;
/// Number of one-second SYN timeouts before exponential backoff starts (`tcp_syn_linear_timeouts`).
const SYN_LINEAR: u32 = 4;
const SYN_RETRIES: u32 = 6;
const SYN_ACK_RETRIES: u32 = 5;
const RETRIES: u32 = 15;
/// Retransmission limit for an orphaned connection. Linux uses 8 when `tcp_orphan_retries` has its
/// default value of 0.
const ORPHAN_RETRIES: u32 = 8;
/// The value of `tcp_fin_timeout` and the duration of TIME_WAIT.
const LINGER_NS: u64 = 60 * S;
/// Margin added to short timers (`TCP_TIMEOUT_MIN`).
const TIMEOUT_MIN_NS: u64 = 2 * JIFFY_NS;
/// Number of SACKed segments after which a gap immediately counts as a loss (`tcp->reordering`).
const DUPLICATE_THRESHOLD: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TcpWait {
    /// Waiting for the response to a SYN or SYN-ACK.
    Handshake,
    Acknowledgement,
    /// Waiting for the ACK of the last segment before sending a tail loss probe (RFC 8985, section
    /// 7).
    TailProbe,
    /// Waiting for RACK's reordering window to expire.
    Reordering,
    ZeroWindow,
    /// Waiting for the end of TIME_WAIT, or for the peer's FIN on an orphaned connection.
    Linger,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TailProbe {
    pub(super) end: u64,
    /// True if the tail loss probe was a retransmission, so an ACK may be for the probe instead of
    /// the original segment.
    pub(super) is_retransmission: bool,
}

impl TcpConnection {
    pub(crate) fn on_timer(&mut self, io: &mut StackOutput) {
        if self.timer_ns.is_some_and(|timer_ns| timer_ns > io.now_ns) {
            return; // a stale timer; a later one is still scheduled
        }
        self.timer_ns = None;
        match self.deadline {
            Some((deadline_ns, wait)) if deadline_ns <= io.now_ns => {
                self.deadline = None;
                self.on_deadline(wait, io);
            }
            _ => self.schedule(io),
        }
    }

    fn on_deadline(&mut self, wait: TcpWait, io: &mut StackOutput) {
        match wait {
            TcpWait::Handshake => self.on_handshake_timeout(io),
            TcpWait::Acknowledgement => self.on_retransmission_timeout(io),
            TcpWait::TailProbe => self.probe_tail(io),
            TcpWait::Reordering => {
                self.find_lost(io);
                if self.deadline.is_none() {
                    self.wait(TcpWait::Acknowledgement, self.timeout_ns(), io);
                }
            }
            TcpWait::ZeroWindow => self.probe_window(io),
            TcpWait::Linger => self.state = TcpState::Closed,
        }
    }

    fn on_handshake_timeout(&mut self, io: &mut StackOutput) {
        let (retries, linear) = match self.state {
            TcpState::SynSent => (SYN_LINEAR + SYN_RETRIES, SYN_LINEAR),
            _ => (SYN_ACK_RETRIES, 0),
        };
        if self.attempts == retries {
            return match self.state {
                TcpState::SynSent => self.time_out(io),
                _ => self.state = TcpState::Closed,
            };
        }
        self.handshake(io);
        self.attempts += 1;
        let backoff = self.attempts.saturating_sub(linear);
        self.wait(TcpWait::Handshake, HANDSHAKE_NS << backoff, io);
    }

    /// Handles a retransmission timeout (`tcp_retransmit_timer`).
    fn on_retransmission_timeout(&mut self, io: &mut StackOutput) {
        let since_ns = *self.unanswered_since_ns.get_or_insert(io.now_ns);
        let waited_ns = io.now_ns.saturating_sub(since_ns);
        let abort_after_ns = self.abort_after_ns();
        if self.backoff > 0 && waited_ns >= abort_after_ns {
            return self.time_out(io);
        }
        self.flight.mark_lost_on_timeout(io.now_ns);
        self.congestion.enter_loss(self.next);
        self.is_retransmit_due = true;
        self.backoff += 1;
        // `tcp_clamp_rto_to_user_timeout`.
        let wait_ns = match self.user_timeout_ns {
            Some(limit_ns) => self.timeout_ns().min(limit_ns.saturating_sub(waited_ns)),
            None => self.timeout_ns(),
        };
        self.wait(TcpWait::Acknowledgement, wait_ns, io);
        io.mark_dirty(self.id);
    }

    /// Sends a zero window probe: an old sequence number makes the peer report its window
    /// (`tcp_probe_timer`).
    fn probe_window(&mut self, io: &mut StackOutput) {
        let since_ns = *self.unanswered_since_ns.get_or_insert(io.now_ns);
        let limit_ns = self.user_timeout_ns;
        let waited_ns = io.now_ns.saturating_sub(since_ns);
        let retries = if self.open { RETRIES } else { ORPHAN_RETRIES };
        if self.attempts >= retries || limit_ns.is_some_and(|limit_ns| waited_ns >= limit_ns) {
            return self.time_out(io);
        }
        self.attempts += 1;
        self.backoff += 1;
        self.transmit(self.unacknowledged - 1, TcpFlags::ACK, Bytes::new(), io);
        self.wait(TcpWait::ZeroWindow, self.timeout_ns(), io);
    }

    /// Sends a tail loss probe: new data if possible, otherwise the last segment again
    /// (`tcp_send_loss_probe`).
    fn probe_tail(&mut self, io: &mut StackOutput) {
        let is_retransmission = !self.send_next(io);
        if is_retransmission && let Some(segment) = self.flight.probe_last(io.now_ns) {
            self.retransmit(segment, io);
        }
        self.tail_probe = Some(TailProbe { end: self.next, is_retransmission });
        self.wait(TcpWait::Acknowledgement, self.timeout_ns(), io);
    }

    /// Arms the tail loss probe timer if a probe is allowed, otherwise the retransmission timer
    /// (`tcp_schedule_loss_probe`).
    pub(super) fn await_acknowledgement(&mut self, is_advancing: bool, io: &mut StackOutput) {
        let Some(first) = self.flight.first() else {
            self.deadline = None;
            return;
        };
        let may_probe = self.tail_probe.is_none()
            && self.congestion.phase == CongestionPhase::Open
            && self.flight.sacked == 0;
        if !may_probe {
            return self.wait(TcpWait::Acknowledgement, self.timeout_ns(), io);
        }
        // A lone segment's acknowledgement may be delayed.
        let margin_ns = match self.flight.len() {
            1 => RTO_MIN_NS,
            _ => TIMEOUT_MIN_NS,
        };
        let two_rtts_ns = self.rtt.smoothed_ns().map_or(S, |ns| 2 * ns);
        let timeout_ns = if is_advancing {
            self.timeout_ns()
        } else {
            (first.sent_ns + self.timeout_ns()).saturating_sub(io.now_ns)
        };
        let probe_ns = (two_rtts_ns + margin_ns).min(timeout_ns.max(1));
        self.wait(TcpWait::TailProbe, probe_ns, io);
    }

    /// Marks overdue segments as lost and arms a timer for those that may only be reordered
    /// (`tcp_rack_mark_lost`).
    pub(super) fn find_lost(&mut self, io: &mut StackOutput) {
        let has_no_reorder_window = !self.flight.is_reordered
            && (self.congestion.phase != CongestionPhase::Open
                || self.flight.sacked >= DUPLICATE_THRESHOLD);
        let reorder_window_ns = if has_no_reorder_window {
            0
        } else {
            (self.rtt.min_ns / 4)
                .saturating_mul(u64::from(self.reorder_window_steps))
                .min(self.rtt.smoothed_ns().unwrap_or(0))
        };
        if let Some(wait_ns) = self.flight.detect_lost(io.now_ns, reorder_window_ns) {
            self.wait(TcpWait::Reordering, wait_ns + TIMEOUT_MIN_NS, io);
        }
        if !self.flight.has_lost() {
            return;
        }
        if self.congestion.phase == CongestionPhase::Open {
            self.congestion.enter_recovery(self.next);
            self.is_retransmit_due = true;
        }
        io.mark_dirty(self.id);
    }

    pub(super) fn linger(&mut self, io: &mut StackOutput) {
        self.wait(TcpWait::Linger, LINGER_NS, io);
    }

    pub(super) fn start_handshake(&mut self, io: &mut StackOutput) {
        self.handshake(io);
        self.wait(TcpWait::Handshake, HANDSHAKE_NS, io);
    }

    pub(super) fn await_window(&mut self, io: &mut StackOutput) {
        self.wait(TcpWait::ZeroWindow, self.timeout_ns(), io);
    }

    /// Returns how long data may stay unacknowledged before the connection times out.
    fn abort_after_ns(&self) -> u64 {
        let by_count_ns = if self.open {
            const { total_retry_ns(RETRIES) }
        } else {
            const { total_retry_ns(ORPHAN_RETRIES) }
        };
        self.user_timeout_ns.unwrap_or(by_count_ns)
    }

    fn timeout_ns(&self) -> u64 {
        let timeout_ns = self.rtt.timeout_ns();
        let doubled_ns = timeout_ns.saturating_mul(1 << self.backoff.min(16));
        doubled_ns.min(RTO_MAX_NS)
    }

    pub(super) fn time_out(&mut self, io: &mut StackOutput) {
        self.fail(if self.is_unreachable { libc::EHOSTUNREACH } else { libc::ETIMEDOUT }, io)
    }

    fn wait(&mut self, wait: TcpWait, delay_ns: u64, io: &mut StackOutput) {
        self.deadline = Some((expiry_ns(io.now_ns, delay_ns), wait));
        self.schedule(io);
    }

    /// Schedules a timer for the deadline, unless one is already scheduled for that time or
    /// earlier.
    fn schedule(&mut self, io: &mut StackOutput) {
        if let Some((deadline_ns, _)) = self.deadline
            && self.timer_ns.is_none_or(|timer_ns| timer_ns > deadline_ns)
        {
            self.timer_ns = Some(deadline_ns);
            let timer = KernelTimer::Connection(self.id, Self::on_timer);
            io.timers.schedule(deadline_ns, timer);
        }
    }
}

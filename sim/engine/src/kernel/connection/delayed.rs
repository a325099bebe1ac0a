//! Delayed ACKs (net/ipv4/tcp_input.c `__tcp_ack_snd_check`, tcp_timer.c
//! `tcp_delack_timer_handler`).
//!
//! An endpoint that sends data within 40 ms of receiving data enters ping-pong mode: it delays its
//! next ACK for up to 40 ms to piggyback it on a response. This affects the peer's RTT estimate and
//! therefore its retransmission timeout. Outside ping-pong mode, Linux acknowledges every second
//! segment of a bulk transfer; this model acknowledges every segment.

use super::super::wheel::expiry_ns;
use super::super::{KernelTimer, StackOutput};
use super::TcpConnection;
use crate::time::MS;

/// The maximum ACK delay (`TCP_DELACK_MIN`).
const DELAY_NS: u64 = 40 * MS;

#[derive(Debug, Default)]
pub(super) struct DelayedAck {
    is_pingpong: bool,
    last_data_ns: u64,
    /// The acknowledgement number that was last sent.
    last_ack: u64,
    /// Time at which the pending ACK is sent even without data.
    deadline_ns: Option<u64>,
    /// Expiry time of the delayed ACK timer. At most one is scheduled.
    timer_ns: Option<u64>,
}

impl TcpConnection {
    pub(super) fn acknowledge_soon(&mut self, io: &mut StackOutput) {
        self.delayed.last_data_ns = io.now_ns;
        let unacked_bytes = self.receive_next - self.delayed.last_ack;
        if !self.delayed.is_pingpong || unacked_bytes > u64::from(self.mss) {
            return self.acknowledge(io);
        }
        if self.delayed.deadline_ns.is_none() {
            self.delayed.deadline_ns = Some(expiry_ns(io.now_ns, DELAY_NS));
            self.schedule_acknowledgement(io);
        }
    }

    /// Acknowledges immediately and leaves ping-pong mode, as for out-of-order data (quick-ack
    /// mode).
    pub(super) fn acknowledge_now(&mut self, io: &mut StackOutput) {
        self.delayed.is_pingpong = false;
        self.acknowledge(io);
    }

    /// Clears the pending ACK. Called for every outgoing segment, because each one carries an ACK.
    pub(super) fn on_ack_sent(&mut self) {
        self.ack_due = false;
        self.delayed.last_ack = self.receive_next;
        self.delayed.deadline_ns = None;
    }

    pub(super) fn on_data_sent(&mut self, io: &StackOutput) {
        let received_ns = self.delayed.last_data_ns;
        if received_ns > 0 && io.now_ns.saturating_sub(received_ns) < DELAY_NS {
            self.delayed.is_pingpong = true;
        }
    }

    pub(crate) fn on_acknowledgement_timer(&mut self, io: &mut StackOutput) {
        self.delayed.timer_ns = None;
        match self.delayed.deadline_ns {
            Some(deadline_ns) if deadline_ns <= io.now_ns => self.acknowledge_now(io),
            Some(_) => self.schedule_acknowledgement(io),
            None => {}
        }
    }

    fn schedule_acknowledgement(&mut self, io: &mut StackOutput) {
        if self.delayed.timer_ns.is_none()
            && let Some(deadline_ns) = self.delayed.deadline_ns
        {
            self.delayed.timer_ns = Some(deadline_ns);
            let timer = KernelTimer::Connection(self.id, Self::on_acknowledgement_timer);
            io.timers.schedule(deadline_ns, timer);
        }
    }
}

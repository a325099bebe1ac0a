//! NewReno congestion control (RFC 5681, RFC 6582; Linux's `reno`), with the window counted in
//! segments.
//!
//! Linux defaults to CUBIC, but Reno is much simpler, and the two differ only on paths whose
//! bandwidth-delay product far exceeds the 256 KiB socket buffers. As on Linux, a spurious window
//! reduction is undone (RFC 3522).
//!
//! Out of scope: pacing, HyStart, proportional rate reduction.

/// The initial congestion window, in segments (`TCP_INIT_CWND`).
const INITIAL: u32 = 10;
const THRESHOLD_MIN: u32 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CongestionPhase {
    Open,
    /// Fast recovery, which ends when this sequence number is acknowledged.
    Recovery(u64),
    /// Recovery after a retransmission timeout, which ends when this sequence number is
    /// acknowledged.
    Loss(u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct CongestionControl {
    pub(super) phase: CongestionPhase,
    window: u32,
    threshold: u32,
    acked_count: u32,
    /// The window and slow-start threshold before the last reduction.
    prior: (u32, u32),
    /// True if sending was limited only by the congestion window.
    is_window_full: bool,
    /// The recent maximum of segments in flight. Valid until `usage_until` is acknowledged.
    in_flight_max: u32,
    usage_until: u64,
}

impl Default for CongestionControl {
    fn default() -> Self {
        Self {
            phase: CongestionPhase::Open,
            window: INITIAL,
            threshold: u32::MAX,
            acked_count: 0,
            prior: (INITIAL, u32::MAX),
            is_window_full: false,
            in_flight_max: 0,
            usage_until: 0,
        }
    }
}

impl CongestionControl {
    pub(super) fn window(&self) -> usize {
        self.window as usize
    }

    /// Records the window usage after sending up to `next` (`tcp_cwnd_validate`).
    pub(super) fn record_usage(
        &mut self,
        sent: usize,
        is_window_full: bool,
        acknowledged: u64,
        next: u64,
    ) {
        let sent = sent as u32;
        if acknowledged >= self.usage_until
            || is_window_full
            || (!self.is_window_full && sent > self.in_flight_max)
        {
            self.is_window_full = is_window_full;
            self.in_flight_max = sent;
            self.usage_until = next;
        }
    }

    /// Returns true if the sender is using the whole congestion window, which grows only in that
    /// case (`tcp_is_cwnd_limited`).
    fn is_cwnd_limited(&self) -> bool {
        self.is_window_full
            || (self.window < self.threshold && self.window < 2 * self.in_flight_max)
    }

    /// Grows the window for `segments` newly acknowledged segments.
    pub(super) fn on_acknowledged(&mut self, segments: usize) {
        if !self.is_cwnd_limited() || matches!(self.phase, CongestionPhase::Recovery(_)) {
            return;
        }
        let mut segments = segments as u32;
        if self.window < self.threshold {
            let growth = segments.min(self.threshold - self.window);
            self.window += growth;
            segments -= growth;
        }
        self.acked_count += segments;
        if self.acked_count >= self.window {
            self.acked_count -= self.window;
            self.window += 1;
        }
    }

    pub(super) fn enter_recovery(&mut self, until: u64) {
        self.reduce();
        self.phase = CongestionPhase::Recovery(until);
    }

    pub(super) fn enter_loss(&mut self, until: u64) {
        if self.phase == CongestionPhase::Open {
            self.reduce();
        }
        self.window = 1;
        self.acked_count = 0;
        self.phase = CongestionPhase::Loss(until);
    }

    /// Halves the window. Called once per loss episode.
    pub(super) fn reduce(&mut self) {
        self.prior = (self.window, self.threshold);
        self.threshold = (self.window / 2).max(THRESHOLD_MIN);
        self.window = self.threshold;
        self.acked_count = 0;
    }

    pub(super) fn leave_recovery(&mut self) {
        if matches!(self.phase, CongestionPhase::Recovery(_)) {
            self.window = self.threshold;
        }
        self.phase = CongestionPhase::Open;
    }

    pub(super) fn undo(&mut self) {
        self.window = self.window.max(self.prior.0);
        self.threshold = self.prior.1;
        self.phase = CongestionPhase::Open;
    }

    /// Shrinks the window after an idle period of `timeouts` retransmission timeouts
    /// (`tcp_slow_start_after_idle`).
    pub(super) fn restart(&mut self, timeouts: u64) {
        let restart = self.window.min(INITIAL);
        self.threshold = self.threshold.max(self.window / 4 * 3);
        let halved = self.window.checked_shr(timeouts.min(32) as u32).unwrap_or(0);
        self.window = halved.max(restart);
    }
}

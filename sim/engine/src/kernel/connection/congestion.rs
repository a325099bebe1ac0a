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
const LEAST: u32 = 2;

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
    counted: u32,
    /// The window and slow-start threshold before the last reduction.
    before: (u32, u32),
    /// True if sending was limited only by the congestion window.
    is_limit: bool,
    /// The recent maximum of segments in flight. Valid until `used_until` is acknowledged.
    used: u32,
    used_until: u64,
}

impl Default for CongestionControl {
    fn default() -> Self {
        Self {
            phase: CongestionPhase::Open,
            window: INITIAL,
            threshold: u32::MAX,
            counted: 0,
            before: (INITIAL, u32::MAX),
            is_limit: false,
            used: 0,
            used_until: 0,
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
        is_limit: bool,
        acknowledged: u64,
        next: u64,
    ) {
        let sent = sent as u32;
        if acknowledged >= self.used_until || is_limit || (!self.is_limit && sent > self.used) {
            self.is_limit = is_limit;
            self.used = sent;
            self.used_until = next;
        }
    }

    /// Returns true if the sender is using the whole congestion window, which grows only in that
    /// case (`tcp_is_cwnd_limited`).
    fn is_cwnd_limited(&self) -> bool {
        self.is_limit || (self.window < self.threshold && self.window < 2 * self.used)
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
        self.counted += segments;
        if self.counted >= self.window {
            self.counted -= self.window;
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
        self.counted = 0;
        self.phase = CongestionPhase::Loss(until);
    }

    /// Halves the window. Called once per loss episode.
    pub(super) fn reduce(&mut self) {
        self.before = (self.window, self.threshold);
        self.threshold = (self.window / 2).max(LEAST);
        self.window = self.threshold;
        self.counted = 0;
    }

    pub(super) fn leave_recovery(&mut self) {
        if matches!(self.phase, CongestionPhase::Recovery(_)) {
            self.window = self.threshold;
        }
        self.phase = CongestionPhase::Open;
    }

    pub(super) fn undo(&mut self) {
        self.window = self.window.max(self.before.0);
        self.threshold = self.before.1;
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

//! Maps time to columns or pixels. The scale is linear so that durations can be compared,
//! unless the drawing has ticks.

use super::{HistoryDrawing, seconds};

/// Maps a time window onto a fixed number of horizontal positions.
pub(super) struct TimeScale {
    from_us: u64,
    span_us: u64,
    width: usize,
    ticks: Vec<(u64, u64)>,
}

impl TimeScale {
    pub(super) fn new(drawing: &HistoryDrawing, width: usize) -> Self {
        let window = &drawing.window;
        Self {
            from_us: window.from_us,
            span_us: window.to_us.saturating_sub(window.from_us).max(1),
            width,
            ticks: drawing.ticks.clone(),
        }
    }

    pub(super) fn is_linear(&self) -> bool {
        self.ticks.is_empty()
    }

    /// Returns the position of a time, clamped to `0..width`.
    pub(super) fn at(&self, us: u64) -> usize {
        let us = us.saturating_sub(self.from_us).min(self.span_us);
        let last = self.width - 1;
        let position = u128::from(us) * last as u128 / u128::from(self.span_us);
        usize::try_from(position).unwrap_or(last)
    }

    /// Returns true if the time is before the window.
    pub(super) fn is_before(&self, us: u64) -> bool {
        us < self.from_us
    }

    pub(super) fn is_after(&self, us: u64) -> bool {
        us > self.from_us.saturating_add(self.span_us)
    }

    /// Returns the duration of one position, in microseconds.
    pub(super) fn position_us(&self) -> u64 {
        self.span_us / self.width as u64
    }

    /// Returns the start time and axis label of each quarter of the window.
    pub(super) fn quarters(&self) -> impl Iterator<Item = (u64, String)> {
        (0..4).map(|quarter| {
            let us = self.from_us.saturating_add(self.span_us / 4 * quarter);
            (us, format!("{} s", self.seconds(us)))
        })
    }

    /// Returns the axis labels with their times, at least `gap` positions apart.
    pub(super) fn labels(&self, gap: usize) -> Vec<(u64, String)> {
        if self.is_linear() {
            return self.quarters().collect();
        }
        let mut labels: Vec<(u64, String)> = Vec::new();
        for (tick, time_us) in &self.ticks {
            let free = labels.last().map_or(0, |(last, _)| self.at(*last) + gap);
            if (free..=self.width - gap).contains(&self.at(*tick)) {
                labels.push((*tick, format!("{} s", seconds(*time_us, true))));
            }
        }
        labels
    }

    /// Formats a time in seconds, with a precision that matches the window's length.
    pub(super) fn seconds(&self, us: u64) -> String {
        seconds(us, self.span_us < 100_000)
    }
}

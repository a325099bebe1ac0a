//! Describes the progress of a known number of runs.

use std::time::{Duration, Instant};

/// Returns the progress in percent, and a text with the rate and the remaining time.
pub(super) fn describe(
    ended: usize,
    count: usize,
    elapsed: Duration,
    deadline: Option<Instant>,
) -> (u8, String) {
    let text = format!("{ended} of {count} runs");
    if ended == 0 {
        return (0, text);
    }

    let per_second = ended as f64 / elapsed.as_secs_f64();
    let left_s = (count.saturating_sub(ended) as f64 / per_second).ceil() as u64;
    let limit = deadline.map(|end| end.saturating_duration_since(Instant::now()));
    let left_s = limit.map_or(left_s, |limit| left_s.min(limit.as_secs()));
    let left = match (left_s / 3600, left_s / 60 % 60, left_s % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, seconds) => format!("{minutes} min {seconds:02} s"),
        (hours, minutes, _) => format!("{hours} h {minutes:02} min"),
    };

    let percent = (100 * ended / count).min(100) as u8;
    (percent, format!("{text}, {:.0} a minute, {left} left", per_second * 60.0))
}

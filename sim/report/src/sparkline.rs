//! Request latency as a sparkline: one block per time slice, whose height shows the slowest
//! response.

use std::ops::Range;

use squall_record::RequestRecord;

/// The legend, printed once above the first sparkline.
pub(crate) const LEGEND: &str = "max latency per slice: ▁ <1ms ▂ <3ms ▃ <10ms ▄ <30ms ▅ <100ms \
▆ <300ms ▇ <1s █ 1s or more; x a failure, . no request";

/// Maximum width of a sparkline, in characters.
pub(crate) const WIDTH_MAX: u64 = 60;

/// The sparkline's block characters, except the tallest, each with its exclusive upper latency
/// bound in microseconds.
const HEIGHTS_US: [(u64, char); 7] = [
    (1_000, '▁'),
    (3_000, '▂'),
    (10_000, '▃'),
    (30_000, '▄'),
    (100_000, '▅'),
    (300_000, '▆'),
    (1_000_000, '▇'),
];

/// Returns the sparkline of an interval, at most `width` characters long, and the milliseconds per
/// character.
pub(crate) fn render(
    requests: &[RequestRecord],
    interval_ms: Range<u64>,
    width: u64,
) -> (String, u64) {
    let Range { start: from_ms, end: to_ms } = interval_ms;
    let seconds = to_ms.saturating_sub(from_ms).div_ceil(1000).max(1);
    let slice_ms = 1000 * seconds.div_ceil(width);
    let slices = to_ms.saturating_sub(from_ms).div_ceil(slice_ms);
    let mut rest = requests;
    let mut line = String::new();
    for slice in 1..=slices {
        let end_us = (from_ms + slice * slice_ms) * 1000;
        let (now, later) = rest.split_at(rest.partition_point(|s| s.sent_us < end_us));
        line.push(slice_char(now));
        rest = later;
    }
    (line, slice_ms)
}

fn slice_char(requests: &[RequestRecord]) -> char {
    if requests.iter().any(|request| !request.is_ok()) {
        return 'x';
    }
    match requests.iter().map(|request| request.latency_us).max() {
        None => '.',
        Some(slowest) => HEIGHTS_US
            .iter()
            .find(|(end_us, _)| slowest < *end_us)
            .map_or('█', |(_, block)| *block),
    }
}

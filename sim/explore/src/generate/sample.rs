//! Random durations and selections.

use std::time::Duration;

use squall_fault::SeededRandom;

/// An inclusive range of durations.
pub(super) type DurationRange = (Duration, Duration);

/// Returns a uniformly distributed duration.
pub(super) fn uniform((low, high): DurationRange, random: &mut SeededRandom) -> Duration {
    round_duration(low + (high - low).mul_f64(random.unit())).clamp(low, high)
}

/// Returns a log-uniformly distributed duration. The range must not start at 0.
pub(super) fn log_uniform((low, high): DurationRange, random: &mut SeededRandom) -> Duration {
    round_duration(low.mul_f64(high.div_duration_f64(low).powf(random.unit()))).clamp(low, high)
}

/// Returns the geometric mean of a range's bounds, which is the median of [`log_uniform`].
pub(super) fn median((low, high): DurationRange) -> Duration {
    round_duration(low.mul_f64(high.div_duration_f64(low).sqrt())).clamp(low, high)
}

/// Rounds a duration down to two or three significant digits.
pub(super) fn round_duration(time: Duration) -> Duration {
    let grain_ms = match time.as_millis() {
        0..100 => 1,
        100..1_000 => 10,
        1_000..100_000 => 100,
        _ => 1_000,
    };
    let grain = Duration::from_millis(grain_ms);
    let whole = time.as_nanos() / grain.as_nanos();
    grain * u32::try_from(whole).unwrap_or(u32::MAX)
}

/// Returns a random element, or `None` if there is none.
pub(super) fn element<'a, T>(all: &'a [T], random: &mut SeededRandom) -> Option<&'a T> {
    all.get(random.below(all.len() as u64) as usize)
}

/// Returns a random index, with a probability proportional to its element's weight. Returns `None`
/// if all weights are 0.
pub(super) fn weighted<T>(
    all: &[T],
    weight: impl Fn(&T) -> u64,
    random: &mut SeededRandom,
) -> Option<usize> {
    let point = random.below(all.iter().map(&weight).sum());
    let mut sum = 0;
    all.iter().position(|item| {
        sum += weight(item);
        point < sum
    })
}

/// Removes and returns the element that [`weighted`] selects.
pub(super) fn take_weighted<T>(
    all: &mut Vec<T>,
    weight: impl Fn(&T) -> u64,
    random: &mut SeededRandom,
) -> Option<T> {
    weighted(all, weight, random).map(|index| all.remove(index))
}

/// Returns the elements in random order.
pub(super) fn shuffled<T: Clone>(all: &[T], random: &mut SeededRandom) -> Vec<T> {
    let mut all = all.to_vec();
    for last in (1..all.len()).rev() {
        all.swap(last, random.below(last as u64 + 1) as usize);
    }
    all
}

//! Schedules the health checks of one server (`process_chk_conn` and `start_check_task`,
//! src/check.c).

use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::status::CheckOutcome;
use crate::backend::Backend;

/// Runs a single health check against a server address.
pub(crate) trait ServerProbe: Send {
    fn probe(&mut self, server: SocketAddr) -> impl Future<Output = CheckOutcome> + Send;
}

/// Checks server `index` forever. The first check starts after `first`; each later check starts one
/// interval after the previous one ends.
pub(crate) async fn run(
    backend: Arc<Backend>,
    index: usize,
    first: Duration,
    mut probe: impl ServerProbe,
) {
    tokio::time::sleep(first).await;
    loop {
        let rest = match backend.begin_check(index) {
            Some(address) => {
                let outcome = probe.probe(address).await;
                backend.finish_check(index, outcome)
            }
            None => backend.check_interval(index),
        };
        tokio::time::sleep(rest).await;
    }
}

/// Returns the initial delay of each server's health check. Delays are spread over a period that is
/// the shortest interval, or the check's own interval if that is longer. `longest` limits this
/// period.
pub(crate) fn first_checks(intervals: &[Duration], longest: Option<Duration>) -> Vec<Duration> {
    let shortest = intervals.iter().min().copied().unwrap_or_default();
    let count = u32::try_from(intervals.len()).unwrap_or(u32::MAX).max(1);
    (0..count)
        .zip(intervals)
        .map(|(place, own)| {
            let span = shortest.max(*own);
            let span = longest.map_or(span, |longest| span.min(longest));
            let ms = span.as_millis() * u128::from(place) / u128::from(count);
            Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn initial_checks_are_spread_over_the_interval() {
        let two = Duration::from_secs(2);
        let starts = first_checks(&[two, two, two * 2, two], None);
        assert_eq!(
            starts.iter().map(Duration::as_millis).collect::<Vec<_>>(),
            [0, 500, 2_000, 1_500]
        );
        let starts = first_checks(&[two, two], Some(Duration::from_millis(100)));
        assert_eq!(starts.iter().map(Duration::as_millis).collect::<Vec<_>>(), [0, 50]);
    }
}

//! Tests leading-edge debounce.

use std::cell::Cell;
use std::time::Duration;

use squall_resilient::{Deadline, DeadlinePassed, Debouncer};
use tokio::time::{advance, sleep};

const QUIET: Duration = Duration::from_millis(200);

/// Counts the calls that actually run. Each one sleeps for `takes`.
struct Counted {
    debounce: Debouncer<u32>,
    made: Cell<u32>,
    takes: Duration,
}

impl Counted {
    fn new(takes: Duration) -> Self {
        Self { debounce: Debouncer::new(QUIET), made: Cell::new(0), takes }
    }

    async fn call(&self) -> u32 {
        let work = async || {
            self.made.set(self.made.get() + 1);
            sleep(self.takes).await;
            self.made.get()
        };
        self.debounce.call(work).await
    }
}

/// Of three quick calls, only the first runs. A call after a pause runs again. Ported from the
/// reference system.
#[tokio::test(start_paused = true)]
async fn debounce_runs_only_first_call_of_burst() {
    let counted = Counted::new(Duration::ZERO);
    for _ in 0..3 {
        assert_eq!(counted.call().await, 1);
    }
    advance(QUIET).await;
    assert_eq!(counted.call().await, 2);
}

#[tokio::test(start_paused = true)]
async fn every_call_restarts_debounce_period() {
    let counted = Counted::new(Duration::ZERO);
    for _ in 0..10 {
        assert_eq!(counted.call().await, 1);
        advance(QUIET - Duration::from_millis(1)).await;
    }
    advance(Duration::from_millis(1)).await;
    assert_eq!(counted.call().await, 2);
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_all_get_the_result_of_the_first_call() {
    let counted = Counted::new(10 * QUIET);
    let all = tokio::join!(counted.call(), counted.call(), counted.call());
    assert_eq!(all, (1, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn debounce_runs_next_waiting_call_if_first_is_cancelled() {
    let counted = Counted::new(10 * QUIET);
    let dropped = Deadline::after(QUIET).bound(counted.call());
    let (dropped, next) = tokio::join!(dropped, counted.call());
    assert_eq!((dropped, next), (Err(DeadlinePassed), 2));
}

//! Timers with nanosecond resolution. tokio's timers have a resolution of 1 ms and fire up to 2 ms
//! late.

use std::cell::RefCell;
use std::future::poll_fn;
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

use squall_host::Mutex;

use crate::interpose;
use crate::time::ns;

/// A longer sleep begins with a tokio timer, because a cancelled alarm stays in the event queue
/// until it is due.
const ALARM_MAX: Duration = Duration::from_millis(100);
/// How long before the deadline that timer is due. It exceeds the maximum delay of the timer.
const TIMER_MARGIN: Duration = Duration::from_millis(5);

/// The waker of a sleeping task. It cannot be upgraded once the sleep is cancelled.
pub(crate) type AlarmWaker = Weak<Mutex<Option<Waker>>>;

thread_local! {
    /// The alarms that the running host has set, with their due times.
    static REQUESTED: RefCell<Vec<(u64, AlarmWaker)>> = const { RefCell::new(Vec::new()) };
}

/// Sleeps on the current host's monotonic clock. Must be polled by a task of a simulated host.
pub async fn sleep_precisely(duration: Duration) {
    let due_ns = interpose::deadline_ns(ns(duration));
    if duration > ALARM_MAX {
        tokio::time::sleep(duration.saturating_sub(TIMER_MARGIN)).await;
    }
    sleep_until(due_ns).await;
}

/// Sleeps until a virtual time, without a tokio timer.
pub(crate) async fn sleep_until(due_ns: u64) {
    let waker = Arc::new(Mutex::new(None));
    poll_fn(|cx| {
        if interpose::now_ns() >= due_ns {
            return Poll::Ready(());
        }
        if waker.lock().replace(cx.waker().clone()).is_none() {
            REQUESTED.with_borrow_mut(|alarms| alarms.push((due_ns, Arc::downgrade(&waker))));
        }
        Poll::Pending
    })
    .await;
}

/// Removes and returns an alarm that is not yet in the event queue.
pub(crate) fn take_requested() -> Option<(u64, AlarmWaker)> {
    REQUESTED.with_borrow_mut(Vec::pop)
}

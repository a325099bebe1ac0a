//! Graceful shutdown requests (SIGTERM).

use std::future::pending;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Receives a shutdown request. Clones observe the same request.
#[derive(Clone, Debug, Default)]
pub struct Shutdown(CancellationToken);

/// Sends a shutdown request to the associated [`Shutdown`].
#[derive(Clone, Debug)]
pub struct Trigger(CancellationToken);

impl Shutdown {
    /// Creates a connected trigger and receiver.
    pub fn new() -> (Trigger, Self) {
        let token = CancellationToken::new();
        (Trigger(token.clone()), Self(token))
    }

    /// Creates a receiver that is never triggered.
    pub fn never() -> Self {
        Self::default()
    }

    /// Waits until shutdown is requested. Cancel safe.
    pub async fn requested(&self) {
        self.0.cancelled().await;
    }

    /// Returns true if shutdown has been requested.
    pub fn is_requested(&self) -> bool {
        self.0.is_cancelled()
    }
}

impl Trigger {
    /// Requests a graceful shutdown.
    pub fn request(&self) {
        self.0.cancel();
    }

    /// Requests shutdown when `other` is triggered or `time` elapses. Also returns if another clone
    /// of this trigger fires first.
    pub async fn request_with(&self, other: &Shutdown, time: Option<Duration>) {
        let over = async {
            match time {
                Some(time) => sleep(time).await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            () = other.requested() => {}
            () = self.0.cancelled() => {}
            () = over => {}
        }
        self.request();
    }
}

//! Heartbeats that show a run is active to processes on another machine or in another container.
//!
//! A heartbeat is an empty volume: it needs no image, and the daemon timestamps it with its own
//! clock.

use std::collections::{BTreeSet, HashMap};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{Volume, VolumeCreateRequest};
use bollard::query_parameters::RemoveVolumeOptions;
use chrono::DateTime;
use squall_platform_common::{LABEL, RunOwner};
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::clean::owner_of;
use crate::run;

const INTERVAL: Duration = Duration::from_secs(10);

/// A run without a heartbeat for this duration is considered dead. The value tolerates several late
/// heartbeats on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Sends heartbeats until it is dropped.
pub(crate) struct RunHeartbeat {
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl RunHeartbeat {
    /// Starts the heartbeats. The first has been sent when this returns.
    pub(crate) async fn start(docker: &Docker, owner: &RunOwner) -> Result<Self, run::Error> {
        send_heartbeat(docker, owner, 0).await?;
        let (stop, stopped) = oneshot::channel();
        let owner = owner.clone();
        // Use a separate thread, because copying files or checking results may block the run for
        // longer than the timeout.
        let thread = thread::Builder::new().name("heartbeat".to_owned());
        let thread = thread.spawn(move || {
            // If the daemon is down, no cleanup can run either.
            let _ = run::block_on(heartbeat_loop(owner, stopped));
        })?;
        Ok(Self { stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for RunHeartbeat {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join(); // the thread removes its last heartbeat
        }
    }
}

async fn heartbeat_loop(
    owner: RunOwner,
    mut stopped: oneshot::Receiver<()>,
) -> Result<(), run::Error> {
    let docker = run::daemon().await?;
    let mut last = 0;
    loop {
        let is_stopped = tokio::select! {
            _ = &mut stopped => true,
            () = sleep(INTERVAL) => false,
        };
        // A failed heartbeat is retried later. Create the new volume before removing the old one.
        if !is_stopped && send_heartbeat(&docker, &owner, last + 1).await.is_err() {
            continue;
        }
        let old = name(&owner, last);
        let _ = docker.remove_volume(&old, None::<RemoveVolumeOptions>).await;
        if is_stopped {
            return Ok(());
        }
        last += 1;
    }
}

fn name(owner: &RunOwner, number: u64) -> String {
    format!("squall-{owner}-alive-{number}")
}

async fn send_heartbeat(docker: &Docker, owner: &RunOwner, number: u64) -> Result<(), Error> {
    let volume = VolumeCreateRequest {
        name: Some(name(owner, number)),
        labels: Some(HashMap::from([(LABEL.to_owned(), owner.to_string())])),
        ..VolumeCreateRequest::default()
    };
    docker.create_volume(volume).await.map(drop)
}

/// Returns the runs with a recent heartbeat: those that created one of `volumes` shortly before
/// `now`, the daemon's time.
pub(crate) fn alive(volumes: &[Volume], now: &str) -> BTreeSet<RunOwner> {
    let Ok(now) = DateTime::parse_from_rfc3339(now) else {
        return volumes.iter().filter_map(owner_of).collect(); // unknown time: assume that all are alive
    };
    let is_recent = |volume: &&Volume| {
        let created = volume.created_at.as_deref();
        let created = created.and_then(|created| DateTime::parse_from_rfc3339(created).ok());
        created.is_none_or(|created| (now - created).abs().to_std().unwrap_or_default() < TIMEOUT)
    };
    let recent = volumes.iter().filter(is_recent);
    recent.filter_map(owner_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_is_alive_for_a_minute_after_its_last_heartbeat() {
        let heartbeat = |owner: &str, created: &str| Volume {
            labels: HashMap::from([(LABEL.to_owned(), owner.to_owned())]),
            created_at: Some(created.to_owned()),
            ..Volume::default()
        };
        let heartbeats = [
            heartbeat("dead", "2025-01-01T10:00:00Z"),
            heartbeat("alive", "2025-01-01T10:00:10Z"),
            heartbeat("alive", "2025-01-01T11:00:40+01:00"),
        ];
        let now = "2025-01-01T10:01:20.123456789Z";
        assert_eq!(alive(&heartbeats, now), ["alive".parse().unwrap()].into());
        assert_eq!(alive(&heartbeats, "?").len(), 2);
    }
}

//! Agent shutdown: stops PostgreSQL cleanly and releases the leader key (Patroni's `shutdown` and
//! `while_not_sync_standby`).

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::config::Event;
use crate::ha::act::STOP_WAIT;
use crate::ha::agent::PatroniAgent;
use crate::ha::inputs::PostmasterState;
use crate::postgres::StopMode;
use crate::view::{Role, State};

/// Interval between polls of whether this member is still a synchronous standby.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

impl PatroniAgent {
    pub(super) async fn stop(self: &Arc<Self>) {
        if self.memory(|m| m.dynamic.is_paused()) {
            return self
                .info("Leader key is not deleted and Postgresql is not stopped due paused state");
        }
        self.cancel_job().await;
        let was_leader = self.is_leader();
        let released = if was_leader {
            self.stop_and_release_leader().await
        } else {
            self.leave_sync_set().await;
            self.stop_server(StopMode::Fast, STOP_WAIT).await;
            false
        };
        self.run_callback(Event::Stop);
        if self.role().is_primary() {
            self.set_role(Role::Demoted);
        }
        if self.state() == State::StopFailed {
            return self.error("PostgreSQL shutdown failed, leader key not removed.");
        }
        self.unfence();
        if was_leader && !released {
            let location = self.checkpoint_location().await;
            self.delete_leader(location).await;
        }
        // If this fails, the member key expires with its lease.
        drop(self.touch_member(&PostmasterState::Down).await);
    }

    /// Before a stop, sets the `nosync` tag and waits for the leader to select another synchronous
    /// standby. Best effort: the stop proceeds even without etcd.
    pub(super) async fn leave_sync_set(&self) {
        let is_synchronous = self.memory(|m| m.dynamic.synchronous_mode);
        if !is_synchronous || self.config.tags.nosync || self.is_leader() {
            return;
        }
        self.memory(|m| m.no_sync += 1);
        let server = self.observe().await.server;
        let until = Instant::now() + 2 * self.loop_wait();
        if self.touch_member(&server).await.is_err() {
            self.warning("Updating member state failed, skipping synchronous standby disable");
        } else {
            while Instant::now() < until && self.is_still_sync_standby().await {
                self.info("Waiting for primary to release us from synchronous standby");
                sleep(POLL_INTERVAL).await;
                // Keep the lease alive while waiting.
                drop(self.touch_member(&server).await);
            }
        }
        self.memory(|m| m.no_sync -= 1);
    }

    async fn is_still_sync_standby(&self) -> bool {
        let Ok(cluster) = self.load_cluster().await else {
            self.warning("Could not get cluster state, skipping synchronous standby disable");
            return false;
        };
        let writer = cluster.sync.as_ref().and_then(|sync| sync.leader.as_ref());
        writer.is_some_and(|writer| cluster.is_leader(writer))
            && cluster.is_sync_standby(self.name())
    }
}

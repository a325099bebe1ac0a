//! Bootstraps a new cluster, and clones, rewinds or removes the data directory.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::cluster::{ClusterMember, ClusterSnapshot};
use crate::config::Event;
use crate::dcs::DcsError;
use crate::ha::act::STOP_WAIT;
use crate::ha::agent::PatroniAgent;
use crate::ha::cycle::AgentExit;
use crate::ha::inputs::{BootstrapProgress, RewindStatus, upstream};
use crate::postgres::{self, MemberServer, StopMode};
use crate::view::{Role, State};

/// Delay before retrying a pg_rewind that could not start. Without it, the HA loop would retry as
/// soon as the failed job ends.
const RETRY_DELAY: Duration = Duration::from_secs(1);

impl PatroniAgent {
    /// Bootstraps the cluster's first PostgreSQL server in a background job.
    pub(super) fn begin_bootstrap(self: &Arc<Self>) {
        self.memory(|m| m.bootstrap = BootstrapProgress::Running);
        self.set_state(State::Initializing);
        self.spawn_job("bootstrap", |agent| async move {
            let settings = agent.settings(true, None);
            let made = agent.log.ok(agent.postgres.bootstrap(&settings).await);
            if made.is_some() {
                agent.set_state(State::Running);
                agent.set_role(Role::Master);
            }
            let bootstrap = made.map_or(BootstrapProgress::Failed, |()| BootstrapProgress::Done);
            agent.memory(|m| m.bootstrap = bootstrap);
        });
    }

    /// Publishes the new cluster in etcd and acquires the leader key (`post_bootstrap`).
    pub(super) async fn finish_bootstrap(
        &self,
        cluster: &ClusterSnapshot,
    ) -> Result<Option<String>, AgentExit> {
        match self.write_new_cluster(cluster).await {
            Ok(()) => {
                self.set_lock(self.dcs.lease_end());
                self.memory(|m| m.bootstrap = BootstrapProgress::No);
                self.run_callback(Event::Start);
                // A failure surfaces in the next cycle.
                drop(self.load_cluster().await);
                Ok(None)
            }
            // Retry in the next cycle. No other member can bootstrap until the lease expires.
            Err(DcsError::NotAccessible(why)) => {
                Ok(Some(format!("waiting to write the new cluster: {why}")))
            }
            Err(DcsError::Conflict) => Err(self.cancel_bootstrap().await),
        }
    }

    async fn write_new_cluster(&self, cluster: &ClusterSnapshot) -> Result<(), DcsError> {
        let id = self.memory(|m| Some(m.control.as_ref()?.system_id.clone()));
        let id = id.ok_or(DcsError::Conflict)?;
        self.dcs.set_initialize(&id, false).await?;
        if cluster.config.is_none() {
            let config = &self.config.bootstrap.dcs;
            self.dcs.set_config(config, 0).await?;
        }
        if self.dcs.take_leader().await? { Ok(()) } else { Err(DcsError::Conflict) }
    }

    /// Rolls back a failed bootstrap (`cancel_initialization`).
    pub(super) async fn cancel_bootstrap(&self) -> AgentExit {
        self.info("removing initialize key after failed attempt to bootstrap the cluster");
        if let Err(error) = self.dcs.cancel_initialize().await {
            self.warning(error);
        }
        self.stop_server(StopMode::Immediate, self.retry_timeout()).await;
        self.log.ok(self.postgres.remove_data().await);
        AgentExit("Failed to bootstrap cluster".to_owned())
    }

    /// Clones another member's data directory and starts as a standby (`clone`).
    pub(super) fn begin_clone(self: &Arc<Self>, from: MemberServer, role: &'static str) {
        let name = format!("bootstrap from {role} '{}'", from.name);
        self.spawn_job(&name, |agent| async move { agent.copy(from, role).await });
    }

    async fn copy(&self, from: MemberServer, role: &str) {
        let source = format!("from {role} '{}'", from.name);
        self.memory(|m| m.rewind = RewindStatus::Initial);
        self.set_state(State::CreatingReplica);
        let copied = self.postgres.copy_from(&from).await;
        if self.log.ok(copied).is_none() {
            self.error(format!("failed to bootstrap {source}"));
            return self.set_state(State::Stopped);
        }
        self.info(format!("bootstrapped {source}"));
        self.set_role(Role::Replica);
        // The leader may have changed during the clone.
        let node = match self.load_cluster().await {
            Ok(cluster) => {
                let leader = cluster.leader_member();
                leader.and_then(|(name, member)| upstream(name, member))
            }
            Err(_) => Some(from),
        };
        self.start_standby(node).await;
    }

    /// Removes this member's data directory and clones it again (`_do_reinitialize`).
    pub(super) fn begin_reinitialize(self: &Arc<Self>, name: &str) {
        self.spawn_job(name, |agent| async move {
            agent.stop_server(StopMode::Immediate, agent.retry_timeout()).await;
            let removed = agent.postgres.remove_data().await;
            if agent.log.ok(removed).is_none() {
                return;
            }
            agent.memory(|m| {
                m.control = None;
                m.is_recovering = false;
            });
            let cluster = agent.cluster();
            let local = agent.observe().await;
            match cluster.and_then(|cluster| crate::ha::decide::find_clone_source(&cluster, &local))
            {
                Some((from, role)) => agent.copy(from, role).await,
                // The next cycle finds an empty directory and waits for a leader.
                None => agent.set_state(State::Stopped),
            }
        });
    }

    /// Runs pg_rewind against the leader in a background job (`RewindStatus.execute`).
    pub(super) fn begin_rewind(self: &Arc<Self>, leader: MemberServer) {
        let name = format!("running pg_rewind from {}", leader.name);
        self.spawn_job(&name, |agent| async move { agent.rewind(leader).await });
    }

    async fn rewind(&self, leader: MemberServer) {
        self.stop_server(StopMode::Fast, STOP_WAIT).await;
        if self.state() == State::StopFailed {
            return self.warning("Can not run pg_rewind because postgres is still running");
        }
        let name = &leader.name;
        // A leader without a checkpoint since its promotion sets this field in its member key.
        let waits = |member: ClusterMember| member.others.contains_key("checkpoint_after_promote");
        if self.cached_member(name).is_some_and(waits) {
            self.info(format!("Waiting for checkpoint on {name} before rewind"));
            return sleep(RETRY_DELAY).await;
        }
        match self.postgres.rewind(&leader).await {
            Ok(()) => return self.memory(|m| m.rewind = RewindStatus::Success),
            Err(postgres::PostgresError::Command(_)) => {}
            // pg_rewind did not start, so it can be retried.
            Err(error) => {
                self.warning(error);
                return sleep(RETRY_DELAY).await;
            }
        }
        if !self.is_peer_primary(name).await {
            return self
                .warning(format!("Failed to rewind because primary {name} become unreachable"));
        }
        self.error(format!("Failed to rewind from healty primary: {name}"));
        self.memory(|m| m.rewind = RewindStatus::Failed);
        self.remove_unrewound().await;
    }

    /// After a failed rewind, removes the data directory if a `remove_data_directory_on_…` option
    /// is set.
    async fn remove_unrewound(&self) {
        let config = &self.config.postgresql;
        let shared = self.memory(|m| m.dynamic.postgresql.clone());
        let name = if config.removes_after_failed_rewind(&shared) {
            "remove_data_directory_on_rewind_failure"
        } else if config.removes_diverged(&shared) {
            "remove_data_directory_on_diverged_timelines"
        } else {
            return;
        };
        self.warning(format!("{name} is set. removing..."));
        if self.log.ok(self.postgres.remove_data().await).is_some() {
            self.memory(|m| m.rewind = RewindStatus::Initial);
        }
    }

    /// Returns a member's key from the last cluster snapshot.
    fn cached_member(&self, name: &str) -> Option<ClusterMember> {
        self.cluster()?.members.get(name).cloned()
    }

    /// Returns true if the named member's REST API reports a primary.
    async fn is_peer_primary(&self, name: &str) -> bool {
        let Some(member) = self.cached_member(name) else {
            return false;
        };
        let peer = self.fetch_peer_status(name, &member.api_url).await;
        peer.is_reachable && !peer.in_recovery
    }
}

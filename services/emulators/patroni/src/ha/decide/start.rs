//! Decisions when the data directory is empty or being created, or PostgreSQL is starting.

use crate::ha::decide::{DecisionContext, DecisionResult, end, is_system_id, need};
use crate::ha::decision::{DecisionAction, DecisionQuery, DemotionMode};
use crate::ha::inputs::{BootstrapProgress, PostmasterState, RewindStatus, upstream};
use crate::postgres::MemberServer;
use crate::view::Role;

impl DecisionContext<'_> {
    /// Handles a PostgreSQL server that does not accept connections yet
    /// (`handle_starting_instance`).
    pub(super) fn starting(&mut self) -> DecisionResult<()> {
        if self.local.server != PostmasterState::Starting || self.is_paused() {
            return Ok(());
        }
        if !self.owns_lock() {
            self.info("Still starting up as a standby.");
            return Ok(());
        }
        if !self.renew_lock()? {
            self.info("Lost lock while starting up. Demoting self.");
            let message = "stopped PostgreSQL while starting up because leader key was lost";
            return end(DecisionAction::Demote(DemotionMode::NoLock), message);
        }
        let timeout = self.local.dynamic.primary_start_timeout;
        let left = timeout.saturating_sub(self.local.state_for.as_secs());
        if left > 0 {
            self.switch_from_leader()?;
            let message = format!("PostgreSQL is still starting up, {left} seconds until timeout");
            return end(DecisionAction::Nothing, message);
        }
        if self.is_failover_possible(self.others_urls(), true, None)? {
            self.info("Demoting self because primary startup is taking too long");
            let message = "stopped PostgreSQL because of startup timeout";
            return end(DecisionAction::Demote(DemotionMode::Immediate), message);
        }
        let message =
            "primary start has timed out, but continuing to wait because failover is not possible";
        end(DecisionAction::Nothing, message)
    }

    /// Handles a bootstrap that is running, finished or failed (`post_bootstrap`).
    pub(super) fn bootstrapping(&self) -> DecisionResult<()> {
        match self.local.bootstrap {
            BootstrapProgress::No => Ok(()),
            BootstrapProgress::Running => {
                end(DecisionAction::Nothing, "waiting for end of recovery after bootstrap")
            }
            BootstrapProgress::Done if self.local.is_primary() => {
                end(DecisionAction::FinishBootstrap, "initialized a new cluster")
            }
            BootstrapProgress::Done | BootstrapProgress::Failed => {
                end(DecisionAction::CancelBootstrap, "Failed to bootstrap cluster")
            }
        }
    }

    /// Decides the next step after an attempt to restart a failed PostgreSQL server (Patroni's
    /// `post_recover`).
    pub(super) fn after_recovery(&mut self) -> DecisionResult<()> {
        let waits_for_rewind =
            matches!(self.local.rewind, RewindStatus::Check | RewindStatus::Need);
        let is_down = self.local.server == PostmasterState::Down;
        if !self.local.is_recovering || waits_for_rewind || !is_down {
            return Ok(());
        }
        if self.owns_lock() {
            let message = "removed leader key after trying and failing to start postgres";
            return end(DecisionAction::DeleteLeader, message);
        }
        end(DecisionAction::Nothing, "failed to start postgres")
    }

    /// Handles an empty data directory (`bootstrap`).
    pub(super) fn without_data(&mut self) -> DecisionResult {
        if self.owns_lock() {
            let message = "released leader key voluntarily as data dir empty and currently leader";
            return end(DecisionAction::Release, message);
        }
        if self.is_paused() {
            return end(DecisionAction::Nothing, "running with empty data directory");
        }
        if !self.is_unlocked() {
            let Some((from, role)) = self.clone_source() else {
                return end(DecisionAction::Nothing, "waiting for leader to bootstrap");
            };
            let message = format!("trying to bootstrap from {role} '{}'", from.name);
            return end(DecisionAction::Clone(from, role), message);
        }
        let may_make = self.cluster.initialize.is_none() && !self.local.is_nofailover();
        match self.results.initializes {
            // This member created the `initialize` key in this cycle.
            Some(true) => end(DecisionAction::Bootstrap, "trying to bootstrap a new cluster"),
            Some(false) => end(DecisionAction::Nothing, "failed to acquire initialize lock"),
            None if may_make => need(DecisionQuery::Initialize),
            None => end(DecisionAction::Nothing, "waiting for leader to bootstrap"),
        }
    }

    /// Returns the member to clone from: one tagged `clonefrom`, or else the leader. Patroni picks
    /// a tagged member at random; the emulator takes the first so that runs are reproducible.
    pub(super) fn clone_source(&self) -> Option<(MemberServer, &'static str)> {
        let owner = self.owner();
        let mut tagged = self.others().filter(|(name, member)| {
            name.as_str() != owner && member.has_tag("clonefrom") && member.is_running()
        });
        if let Some(replica) = tagged.find_map(|(name, member)| upstream(name, member)) {
            return Some((replica, "replica"));
        }
        let leader = upstream(owner, self.cluster.members.get(owner)?)?;
        Some((leader, "leader"))
    }

    /// Checks that the data directory belongs to this cluster.
    pub(super) fn check_system_id(&mut self) -> DecisionResult<()> {
        let Some(id) = &self.local.system_id else {
            let message = "data dir for the cluster is not empty, but system ID is invalid; consider doing reinitialize";
            return end(DecisionAction::Nothing, message);
        };
        let theirs = self.cluster.initialize.as_deref();
        if let Some(theirs) = theirs.filter(|theirs| is_system_id(Some(theirs))) {
            return self.compare_system_id(id, theirs);
        }
        if !self.is_unlocked() || self.is_paused() || self.results.has_initialized {
            return Ok(());
        }
        // The cluster's DCS keys are gone, but its data still exists.
        let is_replica =
            matches!(self.local.server, PostmasterState::Up(_)) && !self.local.is_primary();
        if self.local.role == Role::Uninitialized && is_replica {
            let error =
                "No initialize key in DCS and PostgreSQL is running as replica, aborting start";
            self.error(error);
            let message = "Please first start Patroni on the node running as primary";
            return end(DecisionAction::Exit, message);
        }
        need(DecisionQuery::WriteInitialize(id.clone()))
    }

    fn compare_system_id(&mut self, id: &str, theirs: &str) -> DecisionResult<()> {
        if theirs == id {
            return Ok(());
        }
        if !self.is_paused() {
            let message = format!(
                "system ID mismatch, node {} belongs to a different cluster: {theirs} != {id}",
                self.local.name
            );
            return end(DecisionAction::Exit, message);
        }
        self.warning(format!(
            "system ID has changed while in paused mode. Patroni will exit when resuming unless system ID is reset: {theirs} != {id}"
        ));
        if !self.owns_lock() {
            return Ok(());
        }
        let message = "released leader key voluntarily due to the system ID mismatch";
        end(DecisionAction::DeleteLeader, message)
    }
}

//! Decisions for a cluster that has a leader (Patroni's `process_healthy_cluster`).

use crate::ha::decide::recover::POSTGRES_UNRESPONSIVE;
use crate::ha::decide::{DecisionContext, DecisionResult, end};
use crate::ha::decision::{DecisionAction, DemotionMode};
use crate::ha::inputs::PostmasterState;

impl DecisionContext<'_> {
    pub(super) fn healthy(&mut self) -> DecisionResult {
        if self.owns_lock() {
            return self.lead();
        }
        let follows = format!(
            "no action. I am ({}), a secondary, and following a leader ({})",
            self.local.name,
            self.owner()
        );
        let demoted = "demoting self because I do not have the lock and I was a leader";
        self.follow(demoted, &follows, false)
    }

    fn lead(&mut self) -> DecisionResult {
        if self.is_paused() && !self.local.is_primary() {
            let failover = self.cluster.failover.as_ref();
            let candidate = failover.and_then(|failover| failover.candidate.as_ref());
            if candidate == Some(&self.local.name) {
                return end(DecisionAction::Nothing, "waiting to become primary after promote...");
            }
            let message = "removed leader lock because postgres is not running as primary";
            return end(DecisionAction::DeleteLeader, message);
        }
        if self.renew_lock()? {
            self.switch_from_leader()?;
            let leads = format!("no action. I am ({}), the leader with the lock", self.local.name);
            let promotes = "promoted self to leader because I had the session lock";
            return self.enforce_primary(&leads, promotes);
        }
        self.error("failed to update leader lock");
        if !self.local.is_primary() {
            let message = "not promoting because failed to update leader lock in DCS";
            return end(DecisionAction::Nothing, message);
        }
        if self.is_paused() {
            let message = "continue to run as primary after failing to update leader lock in DCS";
            return end(DecisionAction::Nothing, message);
        }
        let message = "demoted self because failed to update leader lock in DCS";
        end(DecisionAction::Demote(DemotionMode::NoLock), message)
    }

    /// Ensures that PostgreSQL runs as primary while this member holds the leader key
    /// (`enforce_primary_role`).
    pub(super) fn enforce_primary(&mut self, leads: &str, promotes: &str) -> DecisionResult {
        match &self.local.server {
            PostmasterState::Up(status) if status.is_primary => end(DecisionAction::Lead, leads),
            PostmasterState::Up(_) if self.local.role.is_primary() => {
                end(DecisionAction::Nothing, leads)
            }
            PostmasterState::Up(_) => end(DecisionAction::Promote, promotes),
            PostmasterState::Down | PostmasterState::Starting | PostmasterState::Unresponsive => {
                end(DecisionAction::Nothing, POSTGRES_UNRESPONSIVE)
            }
        }
    }
}

//! Membership changes and leadership transfer.
//!
//! The checks before a change is proposed follow etcd (`etcdserver/server.go`: `AddMember`,
//! `mayRemoveMember`, `PromoteMember`). The checks when it is applied are in `membership`.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::frames::LeaderQuestionTopic;
use super::membership::{MembershipChange, MembershipChangeKind, member_id};
use super::node::NodeRequest;
use super::waiters::AppliedEntry;
use super::{GroupHandle, Member};
use crate::error::EtcdError;

/// Time that members must have been connected before a membership change is safe (etcd:
/// `HealthInterval`).
const HEALTH_INTERVAL: Duration = Duration::from_secs(5);

impl GroupHandle {
    /// Adds a member. Returns the new member list and the new member's ID.
    pub async fn add_member(
        &self,
        mut peer_urls: Vec<String>,
        as_learner: bool,
    ) -> Result<(Vec<Member>, u64), EtcdError> {
        peer_urls.sort();
        // etcd hashes the current time here; any unique value works.
        let later = self.0.shared.next_id();
        let id = member_id(&peer_urls, &self.0.config.initial_cluster_token, Some(later));
        let kind =
            if as_learner { MembershipChangeKind::AddLearner } else { MembershipChangeKind::Add };
        Ok((self.propose_change(kind, id, peer_urls).await?, id))
    }

    /// Removes a member. Returns the remaining members.
    pub async fn remove_member(&self, id: u64) -> Result<Vec<Member>, EtcdError> {
        self.propose_change(MembershipChangeKind::Remove, id, Vec::new()).await
    }

    /// Promotes a learner to a voting member. Returns the member list.
    pub async fn promote_member(&self, id: u64) -> Result<Vec<Member>, EtcdError> {
        self.call_leader(LeaderQuestionTopic::Promote, id).await?;
        Ok(self.members())
    }

    /// Updates a member's peer URLs. Returns the member list.
    pub async fn update_member(
        &self,
        id: u64,
        mut peer_urls: Vec<String>,
    ) -> Result<Vec<Member>, EtcdError> {
        peer_urls.sort();
        self.propose_change(MembershipChangeKind::Update, id, peer_urls).await
    }

    /// Promotes a learner. Runs on the leader, the only member that tracks whether the learner has
    /// caught up.
    pub(super) async fn promote_on_leader(&self, id: u64) -> Result<Vec<Member>, EtcdError> {
        if !self.status().is_leader() {
            return Err(EtcdError::NotLeader);
        }
        self.with_membership(|members| match members.get(id) {
            None => Err(EtcdError::MemberNotFound),
            Some(member) if !member.is_learner => Err(EtcdError::MemberNotLearner),
            Some(_) => Ok(()),
        })?;
        let (answer, is_ready) = oneshot::channel();
        self.send_to_node(NodeRequest::IsReady(id, answer))?;
        if !is_ready.await.unwrap_or(false) {
            return Err(EtcdError::LearnerNotReady);
        }
        self.propose_change(MembershipChangeKind::Promote, id, Vec::new()).await
    }

    async fn propose_change(
        &self,
        kind: MembershipChangeKind,
        id: u64,
        urls: Vec<String>,
    ) -> Result<Vec<Member>, EtcdError> {
        let request = self.0.shared.next_id();
        let change = MembershipChange { request, kind: kind as i32, id, name: String::new(), urls };
        self.check(&change)?;
        match self.propose_entry(request, change.entry()).await? {
            AppliedEntry::Members(members) => Ok(members),
            AppliedEntry::Action(_) => Err(EtcdError::TimedOut),
        }
    }

    /// Checks that a membership change is valid and leaves a healthy quorum.
    fn check(&self, change: &MembershipChange) -> Result<(), EtcdError> {
        let is_strict = self.0.config.strict_reconfig_check;
        let voters = self.with_membership(|members| {
            members.check(change)?;
            // A learner does not count towards the quorum.
            let is_learner = members.get(change.id).is_some_and(|member| member.is_learner);
            let is_harmless = is_learner && change.kind() == MembershipChangeKind::Remove;
            if is_strict && !is_harmless && !members.is_ready_for(change) {
                return Err(EtcdError::MemberNotEnoughStarted);
            }
            let voters = members.voters().map(|member| member.id);
            Ok(voters.collect::<Vec<_>>())
        })?;
        if !is_strict {
            return Ok(());
        }
        let own = self.status().member_id;
        let now = Instant::now();
        let since = |id: u64| self.0.active.since(id);
        let is_active =
            |id| id == own || since(id).is_some_and(|since| since + HEALTH_INTERVAL <= now);
        let active = voters.iter().filter(|id| is_active(**id)).count();
        let is_healthy = match change.kind() {
            MembershipChangeKind::Add | MembershipChangeKind::AddLearner => active == voters.len(),
            MembershipChangeKind::Remove if !voters.contains(&change.id) => true,
            // Removing a member that is down does not reduce the active quorum.
            MembershipChangeKind::Remove if change.id != own && since(change.id).is_none() => true,
            MembershipChangeKind::Remove => active > 1 + (voters.len() - 1) / 2,
            MembershipChangeKind::Promote
            | MembershipChangeKind::Update
            | MembershipChangeKind::Publish => true,
        };
        if is_healthy { Ok(()) } else { Err(EtcdError::Unhealthy) }
    }

    /// Transfers leadership to another member. Fails unless this member is the leader.
    pub async fn move_leader(&self, to: u64) -> Result<(), EtcdError> {
        if !self.status().is_leader() {
            return Err(EtcdError::NotLeader);
        }
        let can_lead = |member: &Member| !member.is_learner;
        if !self.with_membership(|members| members.get(to).is_some_and(can_lead)) {
            return Err(EtcdError::BadLeaderTransferee);
        }
        if self.status().member_id == to {
            return Ok(());
        }
        self.send_to_node(NodeRequest::Transfer(to))?;
        let led = async {
            loop {
                let changed = self.0.shared.changed.notified();
                if self.status().leader == Some(to) {
                    return;
                }
                changed.await;
            }
        };
        let limit = self.0.config.request_timeout();
        timeout(limit, led).await.map_err(|_| EtcdError::TimedOut)
    }
}

//! Processes one Raft `Ready` (persist, send, apply), and creates and installs snapshots.

use prost_raft::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, Message, Snapshot};
use tokio::time::Instant;

use super::ConsensusNode;
use crate::consensus::error::ConsensusError;
use crate::consensus::log::LogHead;
use crate::consensus::machine::StateMachine;
use crate::consensus::snapshot;

impl ConsensusNode {
    pub(super) async fn advance(&mut self) -> Result<(), ConsensusError> {
        let mut ready = self.raw.ready();
        // A leader may send these messages before it has persisted its own entries.
        self.send(ready.take_messages());
        for read in ready.take_read_states() {
            self.reads.confirm(&read.request_ctx, read.index);
        }
        if !ready.snapshot().is_empty() {
            self.install(ready.snapshot().clone()).await?;
        }
        self.apply(ready.take_committed_entries())?;
        let entries = ready.take_entries();
        // Without `must_sync`, only the commit index changed, and that can be recovered from peers.
        if ready.must_sync() {
            let state = self.raw.raft.hard_state();
            self.log.append(&entries, &state).await?;
            self.raw.mut_store().append(entries);
        }
        self.send(ready.take_persisted_messages());
        let mut light = self.raw.advance(ready);
        self.send(light.take_messages());
        self.apply(light.take_committed_entries())?;
        self.raw.advance_apply();
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            if let Err(unsent) = self.peers.send(message) {
                self.unsent.push(unsent);
            }
        }
    }

    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), ConsensusError> {
        if entries.is_empty() {
            return Ok(());
        }
        let now = Instant::now();
        for entry in &entries {
            let outcome = self.shared().lock().machine.apply(entry, now);
            let outcome = outcome.map_err(ConsensusError::Raft)?;
            let Some(outcome) = outcome else { continue };
            let is_farewell = |change: &ConfChange| {
                change.node_id == self.raw.raft.id
                    && change.change_type == ConfChangeType::RemoveNode as i32
            };
            if outcome.conf_change.as_ref().is_some_and(is_farewell) {
                // raft-rs panics if a leader is removed from its own configuration, so the change
                // is not passed to it. The node stops accepting input but, as leader, keeps
                // broadcasting the commit index.
                self.removed = Some(now);
            } else if let Some(change) = &outcome.conf_change {
                let applied = self.raw.apply_conf_change(change);
                applied.map_err(|error| ConsensusError::Raft(error.to_string()))?;
                // A new member rejects a snapshot whose configuration does not include it.
                self.raw.mut_store().cached_snapshot = None;
                self.peers.sync_members(&self.group.members());
            }
            self.waiters.applied(outcome.request, outcome.result);
        }
        Ok(())
    }

    /// Builds a snapshot of the current state, for a follower that is too far behind.
    pub(super) fn build_snapshot(&self) -> Snapshot {
        let machine = &self.shared().lock().machine;
        let mut image = Snapshot {
            data: snapshot::encode(&machine.store, &machine.members),
            ..Snapshot::default()
        };
        let metadata = image.mut_metadata();
        (metadata.index, metadata.term) = machine.applied;
        metadata.set_conf_state(self.raw.raft.prs().conf().to_conf_state());
        image
    }

    /// Replaces the local state with a snapshot from the leader.
    async fn install(&mut self, image: Snapshot) -> Result<(), ConsensusError> {
        let applied = (image.get_metadata().index, image.get_metadata().term);
        let broken = |why| format!("the leader's snapshot after entry {}: {why}", applied.0);
        let state = snapshot::decode(&image.data);
        let (store, members) = state.map_err(|why| ConsensusError::Raft(broken(why)))?;
        self.save_snapshot(&image, applied, &[]).await?;
        self.raw.mut_store().replace(applied);
        self.shared().lock().machine = StateMachine::new(store, members, applied);
        self.peers.sync_members(&self.group.members());
        Ok(())
    }

    /// Replaces the applied log entries with a snapshot, retaining the most recent ones for slow
    /// followers.
    pub(super) async fn compact(&mut self) -> Result<(), ConsensusError> {
        let image = self.build_snapshot();
        let applied = image.get_metadata().index;
        let kept = applied.saturating_sub(self.config().catch_up_entries);
        self.raw.mut_store().compact(kept);
        let before = self.raw.store().before;
        let entries = self.raw.store().after(before.0);
        self.save_snapshot(&image, before, &entries).await
    }

    /// Persists a snapshot and a new log that holds `entries`. `before` identifies the entry that
    /// precedes them.
    async fn save_snapshot(
        &mut self,
        image: &Snapshot,
        before: (u64, u64),
        entries: &[Entry],
    ) -> Result<(), ConsensusError> {
        let metadata = image.get_metadata();
        self.head = LogHead {
            index: metadata.index,
            term: metadata.term,
            conf_state: metadata.get_conf_state().encode_to_vec(),
            before_index: before.0,
            before_term: before.1,
            ..self.head
        };
        let state = self.raw.raft.hard_state();
        self.log.save_snapshot(&image.data, &self.head, entries, &state).await
    }
}

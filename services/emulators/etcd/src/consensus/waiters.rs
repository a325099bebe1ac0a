//! Tracks pending proposals and their timeouts.
//!
//! Once a proposal is passed to Raft, its outcome is unknown until it is applied; one that is still
//! queued has definitely not been applied. Timeouts follow etcd, which also does not report a lost
//! leader before the timeout (`etcdserver/v3_server.go`, `processInternalRaftRequest`; `server.go`,
//! `parseProposeCtxErr`).

use std::collections::{BTreeMap, VecDeque};

use raft::eraftpb::{Entry, EntryType};
use tokio::sync::oneshot;
use tokio::time::{Duration, Instant};

use super::{CompletedAction, Member};
use crate::error::EtcdError;

pub(super) enum AppliedEntry {
    Action(CompletedAction),
    Members(Vec<Member>),
}

pub(super) type ReplySender = oneshot::Sender<Result<AppliedEntry, EtcdError>>;

/// An entry to propose, with its reply channel.
pub(super) struct Proposal {
    pub(super) id: u64,
    pub(super) entry: Entry,
    /// The reply channel. `None` for proposals that the member makes itself.
    pub(super) answer: Option<ReplySender>,
    pub(super) since: Instant,
}

/// Pending proposals: those still queued, and those passed to Raft but not yet applied.
pub(super) struct ProposalWaiters {
    timeout: Duration,
    election: Duration,
    held: VecDeque<Proposal>,
    held_max: usize,
    waiting: BTreeMap<u64, (Option<ReplySender>, Instant)>,
    /// When this member last observed the election of a leader.
    elected: Option<Instant>,
}

impl ProposalWaiters {
    /// Creates an empty set. `election` is the election timeout.
    pub(super) fn new(timeout: Duration, election: Duration, held_max: usize) -> Self {
        Self {
            timeout,
            election,
            held: VecDeque::new(),
            held_max,
            waiting: BTreeMap::new(),
            elected: None,
        }
    }

    /// Queues a proposal, or rejects it if the queue is full.
    pub(super) fn enqueue(&mut self, proposal: Proposal) {
        if self.held.len() >= self.held_max {
            send_outcome(proposal.answer, Err(EtcdError::TooManyRequests));
        } else {
            self.held.push_back(proposal);
        }
    }

    /// Dequeues the next batch: one configuration change, or normal entries up to about
    /// `bytes_max`. Skips cancelled proposals.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<Proposal> {
        let mut taken: Vec<Proposal> = Vec::new();
        let mut bytes = 0;
        while let Some(next) = self.held.front() {
            let is_normal = |one: &Proposal| one.entry.entry_type == EntryType::EntryNormal as i32;
            let fits = |first: &Proposal| {
                let size = next.entry.data.len();
                is_normal(first) && is_normal(next) && bytes + size <= bytes_max
            };
            if !taken.first().is_none_or(fits) {
                break;
            }
            if let Some(next) = self.held.pop_front()
                && !is_cancelled(&next.answer)
            {
                bytes += next.entry.data.len();
                taken.push(next);
            }
        }
        taken
    }

    pub(super) fn is_idle(&self) -> bool {
        self.held.is_empty()
    }

    /// Records that these proposals were passed to Raft, so their outcome is now unknown.
    pub(super) fn proposed(&mut self, proposals: Vec<Proposal>) {
        for proposal in proposals {
            let waiting = (proposal.answer, proposal.since);
            self.waiting.insert(proposal.id, waiting);
        }
    }

    pub(super) fn requeue(&mut self, proposals: Vec<Proposal>) {
        for proposal in proposals.into_iter().rev() {
            self.held.push_front(proposal);
        }
    }

    /// Returns true if the proposal is queued or awaiting apply, and has not timed out.
    pub(super) fn is_pending(&self, id: u64) -> bool {
        self.waiting.contains_key(&id) || self.held.iter().any(|proposal| proposal.id == id)
    }

    pub(super) fn applied(&mut self, id: u64, outcome: Result<AppliedEntry, EtcdError>) {
        if let Some((waiting, _)) = self.waiting.remove(&id) {
            send_outcome(waiting, outcome);
        }
    }

    pub(super) fn elected(&mut self, now: Instant) {
        self.elected = Some(now);
    }

    /// Fails the proposals that have timed out.
    pub(super) fn expire(&mut self, now: Instant) {
        let timeout = self.timeout;
        for proposal in std::mem::take(&mut self.held) {
            if proposal.since + timeout <= now {
                send_outcome(proposal.answer, Err(EtcdError::NoLeader));
            } else if !is_cancelled(&proposal.answer) {
                self.held.push_back(proposal);
            }
        }
        let is_over = |_: &u64, (waiting, since): &mut (Option<ReplySender>, Instant)| {
            *since + timeout <= now || is_cancelled(waiting)
        };
        let over: Vec<_> = self.waiting.extract_if(.., is_over).collect();
        for (_, (waiting, since)) in over {
            send_outcome(waiting, Err(self.timed_out(since)));
        }
    }

    /// Returns the timeout error for a proposal made at `since`, depending on whether the leader
    /// changed meanwhile.
    fn timed_out(&self, since: Instant) -> EtcdError {
        match self.elected {
            Some(elected) if since < elected && elected < since + 2 * self.election => {
                EtcdError::TimedOutLeaderLost
            }
            _ => EtcdError::TimedOut,
        }
    }

    pub(super) fn stop(&mut self) {
        for proposal in std::mem::take(&mut self.held) {
            send_outcome(proposal.answer, Err(EtcdError::Stopped));
        }
        for (_, (waiting, _)) in std::mem::take(&mut self.waiting) {
            send_outcome(waiting, Err(EtcdError::TimedOut));
        }
    }
}

fn is_cancelled(waiting: &Option<ReplySender>) -> bool {
    waiting.as_ref().is_some_and(ReplySender::is_closed)
}

/// Sends the outcome, unless the caller has cancelled.
fn send_outcome(waiting: Option<ReplySender>, outcome: Result<AppliedEntry, EtcdError>) {
    if let Some(waiting) = waiting {
        let _ = waiting.send(outcome);
    }
}

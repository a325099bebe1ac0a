//! Linearizable reads. All waiting reads share one ReadIndex request to the leader (etcd:
//! `linearizableReadLoop`).

use std::collections::VecDeque;

use tokio::sync::oneshot;
use tokio::time::{Duration, Instant};

use crate::error::EtcdError;

/// Time without a response after which a ReadIndex request is resent (etcd: `readIndexRetryTime`).
const RETRY: Duration = Duration::from_millis(500);

/// Maximum reads waiting for the next ReadIndex request. Further reads are rejected.
const READS_MAX: usize = 1 << 16;

pub(super) struct WaitingRead {
    pub(super) answer: oneshot::Sender<Result<(), EtcdError>>,
    pub(super) since: Instant,
}

/// Linearizable reads in their three stages: queued, ReadIndex in flight, and waiting for apply.
pub(super) struct PendingReads {
    /// Prefix of each ReadIndex request's context. Identifies this member and differs after each
    /// restart.
    name: [u8; 16],
    last_sequence: u64,
    waiting: Vec<WaitingRead>,
    open: Option<InFlight>,
    /// Reads whose read index is confirmed, ordered by the index that must be applied first.
    confirmed: VecDeque<(u64, Vec<WaitingRead>)>,
}

/// A ReadIndex request in flight.
struct InFlight {
    /// Sequence number of the first attempt. A response to that or any later attempt is valid.
    first: u64,
    at: Instant,
    /// ID and term of the leader that the request was sent to.
    leader: (u64, u64),
    reads: Vec<WaitingRead>,
}

impl PendingReads {
    /// Creates an empty queue. `incarnation` must differ after each restart.
    pub(super) fn new(member_id: u64, incarnation: u64) -> Self {
        let mut name = [0; 16];
        name[..8].copy_from_slice(&member_id.to_be_bytes());
        name[8..].copy_from_slice(&incarnation.to_be_bytes());
        Self { name, last_sequence: 0, waiting: Vec::new(), open: None, confirmed: VecDeque::new() }
    }

    pub(super) fn wait(&mut self, read: WaitingRead) {
        if self.waiting.len() < READS_MAX {
            self.waiting.push(read);
        } else {
            // The caller may have cancelled the read.
            let _ = read.answer.send(Err(EtcdError::TooManyRequests));
        }
    }

    /// Returns the context of the ReadIndex request to send now, if one is due. `leader` is the
    /// leader's ID and term.
    pub(super) fn next_request(&mut self, leader: (u64, u64), now: Instant) -> Option<Vec<u8>> {
        match &mut self.open {
            Some(open) if open.leader == leader && now < open.at + RETRY => return None,
            Some(open) => (open.at, open.leader) = (now, leader),
            None if self.waiting.is_empty() => return None,
            None => {
                self.open = Some(InFlight {
                    first: self.last_sequence + 1,
                    at: now,
                    leader,
                    reads: std::mem::take(&mut self.waiting),
                });
            }
        }
        self.last_sequence += 1;
        Some([&self.name[..], &self.last_sequence.to_be_bytes()].concat())
    }

    /// Records a ReadIndex response: the reads can proceed once `index` is applied.
    pub(super) fn confirm(&mut self, question: &[u8], index: u64) {
        let Some(number) = question.strip_prefix(&self.name[..]) else {
            return;
        };
        let Ok(number) = number.try_into().map(u64::from_be_bytes) else {
            return;
        };
        if let Some(open) = self.open.take_if(|open| open.first <= number) {
            self.confirmed.push_back((index, open.reads));
        }
    }

    /// Completes the reads whose read index is at most `index`.
    pub(super) fn applied(&mut self, index: u64) {
        while let Some((_, reads)) = self.confirmed.pop_front_if(|(needed, _)| *needed <= index) {
            for read in reads {
                // The caller may have cancelled the read.
                let _ = read.answer.send(Ok(()));
            }
        }
    }

    /// Fails the reads that started at or before `since`, and drops cancelled reads.
    pub(super) fn expire(&mut self, since: Instant, refusal: EtcdError) {
        let confirmed = self.confirmed.iter_mut().map(|(_, reads)| reads);
        let open = self.open.iter_mut().map(|open| &mut open.reads);
        for reads in confirmed.chain(open).chain([&mut self.waiting]) {
            for read in std::mem::take(reads) {
                if read.since <= since {
                    let _ = read.answer.send(Err(refusal));
                } else if !read.answer.is_closed() {
                    reads.push(read);
                }
            }
        }
        self.open.take_if(|open| open.reads.is_empty());
    }
}

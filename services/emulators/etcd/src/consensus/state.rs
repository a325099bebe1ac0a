//! State shared between the node and its handles: the state machine, the member status and a change
//! notification.

use std::sync::MutexGuard;
use std::time::Duration;

use squall_host::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::MemberStatus;
use super::machine::StateMachine;

pub(super) struct MemberState {
    locked: Mutex<Locked>,
    pub(super) changed: Notify,
}

pub(super) struct Locked {
    pub(super) machine: StateMachine,
    pub(super) status: MemberStatus,
    /// Counter for proposal request IDs.
    next_id: u64,
}

impl MemberState {
    pub(super) fn new(machine: StateMachine, standing: MemberStatus, first_id: u64) -> Self {
        Self {
            locked: Mutex::new(Locked { machine, status: standing, next_id: first_id }),
            changed: Notify::new(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Locked> {
        self.locked.lock()
    }

    /// Returns a non-zero request ID. It collides with another member's with a probability of 1 in
    /// 2^64.
    pub(super) fn next_id(&self) -> u64 {
        let mut locked = self.lock();
        locked.next_id = locked.next_id.wrapping_add(1).max(1);
        locked.next_id
    }

    /// Updates the member status. Starts the lease timers on becoming leader and stops them on
    /// losing leadership. `extend` is the election timeout.
    pub(super) fn set_status(&self, standing: MemberStatus, extend: Duration) {
        let mut locked = self.lock();
        let before = locked.status;
        if standing.is_leader() && !(before.is_leader() && before.term == standing.term) {
            locked.machine.lessor.promote(Instant::now(), extend);
        } else if before.is_leader() && !standing.is_leader() {
            locked.machine.lessor.demote();
        }
        let is_new = standing.leader.is_some() && standing.leader != before.leader;
        locked.status = MemberStatus {
            applied: locked.machine.applied.0,
            leader_changes: before.leader_changes + u64::from(is_new),
            ..standing
        };
        drop(locked);
        self.changed.notify_waiters();
    }
}

//! Tracks which commits in the WAL have been applied to the committed store.
//!
//! Commits do not always become visible in WAL order: one may wait for a standby while later ones
//! do not.

use std::collections::{BTreeMap, BTreeSet};

use squall_postgres_sql::value::lsn::Lsn;

use crate::engine::locks::Xid;

/// The set of applied commits: all up to one LSN, plus individual later ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AppliedCommits {
    applied: Lsn,
    /// End LSNs of the applied commits after `applied`.
    beyond: BTreeSet<Lsn>,
    /// Start LSNs of the commits that are logged but not yet applied.
    pending: BTreeMap<Xid, Lsn>,
}

impl AppliedCommits {
    pub(super) fn new(applied: Lsn, beyond: impl IntoIterator<Item = Lsn>) -> Self {
        Self { applied, beyond: beyond.into_iter().collect(), pending: BTreeMap::new() }
    }

    /// Returns the LSN up to which all commits are applied, and the end LSNs of later applied ones.
    pub(super) fn parts(&self) -> (Lsn, Vec<Lsn>) {
        (self.applied, self.beyond.iter().copied().collect())
    }

    /// Records an unapplied commit that is, or is about to be, logged at or after `start`.
    pub(super) fn mark_pending(&mut self, xid: Xid, start: Lsn) {
        self.pending.insert(xid, start);
    }

    /// Returns the lowest LSN of any unapplied commit.
    pub(super) fn pending(&self) -> Option<Lsn> {
        self.pending.values().min().copied()
    }

    /// Records that a commit has been applied. `end` is its end LSN, if it was logged.
    pub(super) fn done(&mut self, xid: Xid, end: Option<Lsn>) {
        self.pending.remove(&xid);
        self.beyond.extend(end);
        let first = self.pending().unwrap_or(Lsn(u64::MAX));
        while let Some(next) = self.beyond.first().copied().filter(|next| *next <= first) {
            self.beyond.pop_first();
            self.applied = self.applied.max(next);
        }
    }

    /// Records that the WAL is replayed up to `end`. Returns false if the commit that ends there
    /// was already applied.
    pub(super) fn replay(&mut self, end: Lsn) -> bool {
        let is_new = end > self.applied && !self.beyond.contains(&end);
        self.applied = self.applied.max(end);
        self.beyond.retain(|later| *later > end);
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_commit_does_not_block_later_commits() {
        let [one, two, three] = [1, 2, 3].map(Xid);
        let mut places = AppliedCommits::default();
        places.mark_pending(one, Lsn(8));
        places.mark_pending(two, Lsn(16));
        places.mark_pending(three, Lsn(24));
        places.done(three, Some(Lsn(32)));
        assert_eq!(places.parts(), (Lsn(0), vec![Lsn(32)]));
        assert_eq!(places.pending(), Some(Lsn(8)));
        let mut replayed = AppliedCommits::new(Lsn(0), [Lsn(32)]);
        assert_eq!(
            [16, 24, 32, 40].map(|end| replayed.replay(Lsn(end))),
            [true, true, false, true]
        );
        places.done(one, Some(Lsn(16)));
        places.done(two, Some(Lsn(24)));
        assert_eq!(places, AppliedCommits::new(Lsn(32), []));
    }
}

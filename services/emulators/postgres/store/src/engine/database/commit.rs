//! Commits and rolls back transactions, replays commits from the WAL, and takes snapshots.

use squall_postgres_sql::error::{Result, pg_error};
use squall_postgres_sql::value::lsn::Lsn;

use super::applied::AppliedCommits;
use super::working::changes_schema;
use super::{DatabaseStores, PgDatabase, internal};
use crate::engine::locks::Xid;
use crate::engine::record::{TransactionChange, apply};
use crate::engine::sequence::Sequence;
use crate::lock;
use crate::wal::snapshot::DatabaseImage;

impl PgDatabase {
    /// Returns a transaction's changes for the WAL. The transaction keeps its locks, and its
    /// changes stay invisible until [`PgDatabase::publish`]; other transactions continue meanwhile.
    /// On an error, the caller must roll the transaction back.
    pub fn prepare_commit(&self, xid: Xid) -> Result<Vec<TransactionChange>> {
        let mut inner = lock(&self.inner);
        inner.record_changes(xid)?;
        Ok(inner.open(xid)?.changes.clone())
    }

    /// Records that the transaction's commit will be logged at or after `start` and is not yet
    /// published.
    pub fn mark_pending(&self, xid: Xid, start: Lsn) {
        lock(&self.inner).applied.mark_pending(xid, start);
    }

    /// Returns the lowest LSN of any logged commit that is not yet published.
    pub fn pending(&self) -> Option<Lsn> {
        lock(&self.inner).applied.pending()
    }

    /// Makes a transaction's changes visible and ends it. `end` is the end LSN of its commit
    /// record, if it has one.
    pub fn publish(&self, xid: Xid, end: Option<Lsn>) -> Result<()> {
        let mut inner = lock(&self.inner);
        let done = inner.publish(xid);
        inner.applied.done(xid, end);
        drop(inner);
        self.release_locks(xid);
        done
    }

    /// Rolls a transaction back and releases its locks.
    pub fn rollback(&self, xid: Xid) {
        let mut inner = lock(&self.inner);
        if inner.active == Some(xid) {
            inner.deactivate();
        }
        inner.open.remove(&xid);
        drop(inner);
        self.release_locks(xid);
    }

    pub(super) fn release_locks(&self, xid: Xid) {
        lock(&self.locks).end(xid);
        self.released.notify_waiters();
    }

    /// Returns any open transaction, for the injected bug that exposes uncommitted rows.
    pub fn any_open_transaction(&self) -> Option<Xid> {
        lock(&self.inner).open.keys().next().copied()
    }

    /// Replays a commit record, unless it has already been applied.
    pub fn replay(
        &self,
        changes: &[TransactionChange],
        sequences: &[(String, Option<Sequence>)],
        end: Lsn,
    ) -> Result<()> {
        let mut inner = lock(&self.inner);
        if !inner.applied.replay(end) {
            return Ok(());
        }
        let mut all = lock(&self.sequences);
        for (name, sequence) in sequences {
            match sequence {
                Some(sequence) => all.insert(name.clone(), *sequence),
                None => all.remove(name),
            };
        }
        inner.apply_committed(changes)
    }

    /// Copies the committed SQLite database to the working copy in which transactions write, which
    /// enables writes after recovery.
    pub fn end_recovery(&self) -> rusqlite::Result<()> {
        let mut inner = lock(&self.inner);
        let pages = inner.committed.pages()?;
        inner.working.load(&pages)
    }

    /// Returns a snapshot of the committed state. Unless `exact` is set, sequences have their last
    /// logged values.
    pub fn image(&self, exact: bool) -> rusqlite::Result<DatabaseImage> {
        let mut inner = lock(&self.inner);
        let mut all = lock(&self.sequences).clone();
        for (name, before) in lock(&self.uncommitted_sequences).iter() {
            match before {
                Some(before) => all.insert(name.clone(), *before),
                None => all.remove(name),
            };
        }
        let shown = |sequence: Sequence| {
            if exact { sequence } else { sequence.as_logged() }
        };
        let sequences = all.into_iter().map(|(name, sequence)| (name, shown(sequence)));
        let (applied, beyond) = inner.applied.parts();
        Ok(DatabaseImage {
            name: self.name.clone(),
            oid: self.oid,
            applied,
            beyond,
            sequences: sequences.collect(),
            pages: inner.committed.pages()?,
        })
    }

    pub fn from_image(image: &DatabaseImage) -> rusqlite::Result<Self> {
        let database = Self::new(&image.name, image.oid)?;
        lock(&database.sequences).extend(image.sequences.iter().cloned());
        let mut inner = lock(&database.inner);
        inner.committed.load(&image.pages)?;
        inner.applied = AppliedCommits::new(image.applied, image.beyond.iter().copied());
        drop(inner);
        Ok(database)
    }
}

impl DatabaseStores {
    fn publish(&mut self, xid: Xid) -> Result<()> {
        let has_turn = self.active == Some(xid);
        let is_whole = has_turn && self.unapplied.is_empty();
        if has_turn && !is_whole {
            self.deactivate();
        }
        let open = self.open.remove(&xid);
        let open = open.ok_or_else(|| pg_error!("XX000": "a transaction was committed twice"))?;
        self.apply_committed(&open.changes)?;
        if is_whole {
            self.active = None;
            let done = self.working.connection.execute_batch("COMMIT");
            done.map_err(internal)
        } else {
            self.unapplied.extend(open.changes);
            Ok(())
        }
    }

    fn apply_committed(&mut self, changes: &[TransactionChange]) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let changed_schema = changes_schema(changes);
        let done = self.committed.reapply(changed_schema, |connection, own| {
            connection.execute_batch("BEGIN")?;
            apply(changes, connection, own)?;
            connection.execute_batch("COMMIT")
        });
        if done.is_err() {
            let _ = self.committed.connection.execute_batch("ROLLBACK");
        }
        done.map_err(|error| pg_error!("XX000": "commit: {error}"))?;
        self.commits += 1;
        self.schema_epoch += u64::from(changed_schema);
        Ok(())
    }
}

//! Checkpoints: periodic snapshots that shorten recovery and allow old WAL to be removed.
//!
//! A checkpoint is triggered by the WAL written since the last one, and by shutdown. Out of scope:
//! `checkpoint_timeout`, and spreading checkpoint I/O over time.

use std::sync::Arc;
use std::time::Duration;

use squall_postgres_sql::value::lsn::Lsn;
use squall_postgres_store::wal::control::{
    CONTROL_FILE, ControlFile, ControlState, LIMITS, remove_file, replace_file, snapshot_file,
};
use squall_postgres_store::wal::record::WalEntry;
use squall_postgres_store::wal::snapshot::CheckpointImage;
use squall_postgres_store::{lock, wall_us};

use crate::error::Error;
use crate::replication::slots;
use crate::server::PostgresServer;

/// WAL volume that triggers a checkpoint, unless `max_wal_size` implies less. The databases are in
/// memory, so replaying this much takes well under a second.
const DUE_BYTES: u64 = 16 << 20;
/// Timeout for the shutdown checkpoint.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

impl PostgresServer {
    /// Takes a consistent snapshot of all databases. Commits that are in the WAL but not yet
    /// visible are omitted and left to WAL replay, because they may be waiting for a standby that
    /// needs this snapshot. With `exact` (used at shutdown), sequences are saved at their current
    /// values instead of the higher values reserved in the WAL.
    pub fn snapshot(&self, exact: bool) -> Result<CheckpointImage, Error> {
        let end = if self.shared.in_recovery() {
            self.shared.standby.replayed()
        } else {
            self.shared.wal.inserted()
        };
        let databases = self.databases();
        let pending = databases.iter().filter_map(|database| database.pending());
        let redo = pending.min().unwrap_or(end).min(end);
        let images = databases.iter().map(|database| database.image(exact));
        Ok(CheckpointImage {
            redo,
            end,
            roles: self.roles(),
            databases: images.collect::<Result<_, _>>()?,
        })
    }

    /// Performs a checkpoint, or a restartpoint in recovery, and removes the WAL that is no longer
    /// needed.
    pub async fn checkpoint(&self, doing: ControlState, why: &str) -> Result<(), Error> {
        let word = if doing.is_recovery() { "restartpoint" } else { "checkpoint" };
        let pid = self.pids.checkpointer;
        self.log(pid, format!("{word} starting: {why}"));
        // Start a new segment, so that the WAL before the checkpoint can be removed later.
        self.shared.wal.rotate();
        let snapshot = self.snapshot(doing == ControlState::ShutDown)?;
        self.shared.wal.flush(snapshot.end).await;
        self.save_snapshot(&snapshot, doing).await?;
        if !doing.is_recovery() {
            let shutdown = doing == ControlState::ShutDown;
            let redo = snapshot.redo;
            let end = self.shared.wal.append(WalEntry::Checkpoint { redo, shutdown });
            self.shared.wal.flush(end).await;
        }
        slots::save_all(self).await?;
        let keep = self.oldest_needed_lsn(snapshot.redo);
        let removed = self.shared.wal.remove_before(keep).await?;
        let message = format!(
            "{word} complete: wrote {} databases; 0 WAL file(s) added, {removed} removed, 0 recycled; \
             redo at {}",
            snapshot.databases.len(),
            snapshot.redo
        );
        self.log(pid, message);
        Ok(())
    }

    /// Performs an immediate checkpoint for the CHECKPOINT command.
    pub async fn checkpoint_now(&self) -> Result<(), Error> {
        let _one = self.checkpoints.lock().await;
        let doing = if self.shared.in_recovery() {
            ControlState::InArchiveRecovery
        } else {
            ControlState::InProduction
        };
        self.checkpoint(doing, "immediate force wait").await
    }

    /// Writes a snapshot, points the control file to it, and removes older snapshots.
    pub async fn save_snapshot(
        &self,
        snapshot: &CheckpointImage,
        doing: ControlState,
    ) -> Result<(), Error> {
        let disk = &self.host.disk;
        let path = self.path(&snapshot_file(snapshot.redo));
        replace_file(disk, &path, snapshot.encode()).await?;
        let control = ControlFile {
            timeline: self.shared.wal.timeline(),
            doing,
            redo: snapshot.redo,
            consistent: snapshot.end,
            time_us: wall_us(),
            ..*lock(&self.control)
        };
        self.set_control(control).await?;
        let name = path.rsplit('/').next().unwrap_or_default();
        let directory = self.path("base");
        let known = disk.list(&directory).await.unwrap_or_default();
        for old in known.iter().filter(|file| *file != name) {
            remove_file(disk, &format!("{directory}/{old}")).await?;
        }
        Ok(())
    }

    pub async fn set_control(&self, control: ControlFile) -> Result<(), Error> {
        let settings = self.settings();
        let control = ControlFile {
            wal_log_hints: settings.flag("wal_log_hints"),
            limits: LIMITS.map(|name| u32::try_from(settings.number(name)).unwrap_or(0)),
            ..control
        };
        let path = self.path(CONTROL_FILE);
        replace_file(&self.host.disk, &path, control.encode()).await?;
        *lock(&self.control) = control;
        Ok(())
    }

    /// Returns the oldest LSN that must be retained for recovery, slots and `wal_keep_size`.
    fn oldest_needed_lsn(&self, redo: Lsn) -> Lsn {
        let settings = self.settings();
        let flushed = self.shared.wal.flushed().0;
        let last = |size| Lsn(flushed.saturating_sub(settings.bytes(size)));
        let mut slots = self.senders.oldest_slot().unwrap_or(redo);
        // A slot that lags by more than `max_slot_wal_keep_size` no longer retains WAL.
        let most = "max_slot_wal_keep_size";
        if settings.text(most) != "-1" {
            slots = slots.max(last(most));
        }
        redo.min(last("wal_keep_size")).min(slots)
    }

    /// Returns true if enough WAL was written since the last checkpoint to trigger another.
    pub fn checkpoint_due(&self, at: Lsn) -> bool {
        let most = (self.settings().bytes("max_wal_size") / 2).min(DUE_BYTES);
        at.since(lock(&self.control).redo) >= most
    }
}

/// Runs the checkpointer on a primary. Returns only on error.
pub async fn run(server: &Arc<PostgresServer>) -> Result<(), Error> {
    let mut flushed = server.shared.wal.watch();
    loop {
        let due = flushed.wait_for(|at| server.checkpoint_due(*at));
        if due.await.is_err() {
            std::future::pending::<()>().await;
        }
        let _one = server.checkpoints.lock().await;
        server.checkpoint(ControlState::InProduction, "wal").await?;
    }
}

/// Performs the shutdown checkpoint. If it times out, the next start recovers from the WAL.
pub async fn stop(server: &Arc<PostgresServer>) -> Result<(), Error> {
    let doing = if server.shared.in_recovery() {
        ControlState::ShutDownInRecovery
    } else {
        ControlState::ShutDown
    };
    let making = server.checkpoint(doing, "shutdown immediate");
    let made = tokio::time::timeout(STOP_WAIT_MAX, making).await;
    made.unwrap_or(Ok(()))
}

//! Server state that all sessions share and that SQL functions expose.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use rand::rngs::StdRng;
use squall_postgres_sql::value::lsn::Lsn;
use tokio::sync::{Notify, watch};

use crate::engine::advisory::AdvisoryLocks;
use crate::wal::history::TimelineHistory;
use crate::wal::log::WriteAheadLog;
use crate::{lock, wall_us};

/// Whether the server is in recovery, which alone determines whether it accepts writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecoveryState {
    #[default]
    Done,
    Standby,
}

/// Server state shared by all sessions.
pub struct SharedServerState {
    /// When the server started, in microseconds since the Unix epoch.
    pub started_us: i64,
    /// When the configuration was last loaded, in microseconds since the Unix epoch.
    loaded_us: AtomicI64,
    /// Notified to request a configuration reload.
    pub reload: Notify,
    pub recovery: Mutex<RecoveryState>,
    /// The server's only random number generator, seeded once from the operating system.
    pub random: Mutex<StdRng>,
    pub wal: WriteAheadLog,
    /// The WAL replay and receiver state.
    pub standby: Standby,
    /// The timeline history: where each earlier timeline ended.
    pub history: Mutex<TimelineHistory>,
    pub advisory: AdvisoryLocks,
    /// Returns true if a pid belongs to one of the server's backends.
    pub has_session: Box<dyn Fn(i32) -> bool + Send + Sync>,
}

impl SharedServerState {
    /// Creates the shared state of a starting server. Every server starts in recovery; a primary
    /// leaves it during startup.
    pub fn new(
        wal: WriteAheadLog,
        random: StdRng,
        has_session: impl Fn(i32) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self {
            started_us: wall_us(),
            loaded_us: AtomicI64::new(wall_us()),
            reload: Notify::new(),
            recovery: Mutex::new(RecoveryState::Standby),
            random: Mutex::new(random),
            wal,
            standby: Standby::default(),
            history: Mutex::default(),
            advisory: AdvisoryLocks::default(),
            has_session: Box::new(has_session),
        }
    }

    /// Returns when the configuration was last loaded (`pg_conf_load_time`).
    pub fn loaded_us(&self) -> i64 {
        self.loaded_us.load(Ordering::Relaxed)
    }

    /// Records the time of a configuration load.
    pub fn note_loaded(&self, us: i64) {
        self.loaded_us.store(us, Ordering::Relaxed);
    }

    /// Returns true if the server is in recovery (`pg_is_in_recovery`).
    pub fn in_recovery(&self) -> bool {
        *lock(&self.recovery) == RecoveryState::Standby
    }
}

/// A server's WAL replay state, which is retained after promotion.
#[derive(Debug, Default)]
pub struct Standby {
    /// The LSN up to which the WAL has been replayed.
    replayed: watch::Sender<Lsn>,
    /// Commit time of the last replayed transaction in microseconds since the Unix epoch, or 0 if
    /// there was none.
    last_commit_us: AtomicI64,
    paused: watch::Sender<bool>,
    promote: watch::Sender<bool>,
    /// Whether standby replay has started, so that promotion is possible.
    running: AtomicBool,
    /// Notified to check for the promotion trigger files immediately (SIGUSR1).
    pub check_trigger_files: Notify,
    pub receiver: Mutex<ReceiverStatus>,
}

impl Standby {
    pub fn start(&self, at: Lsn) {
        self.replayed.send_replace(at);
    }

    /// Returns the replay LSN (`pg_last_wal_replay_lsn`).
    pub fn replayed(&self) -> Lsn {
        *self.replayed.borrow()
    }

    /// Returns a receiver that is notified when the replay LSN advances.
    pub fn watch(&self) -> watch::Receiver<Lsn> {
        self.replayed.subscribe()
    }

    pub fn advance(&self, end: Lsn, commit_us: Option<i64>) {
        if let Some(us) = commit_us {
            self.last_commit_us.store(us, Ordering::Relaxed);
        }
        self.replayed.send_replace(end);
    }

    /// Returns the commit time of the last replayed transaction (`pg_last_xact_replay_timestamp`).
    pub fn last_commit_us(&self) -> Option<i64> {
        Some(self.last_commit_us.load(Ordering::Relaxed)).filter(|us| *us != 0)
    }

    /// Pauses or resumes replay (`pg_wal_replay_pause`, `pg_wal_replay_resume`).
    pub fn set_paused(&self, paused: bool) {
        self.paused.send_replace(paused);
    }

    /// Returns true if replay is paused (`pg_is_wal_replay_paused`).
    pub fn is_paused(&self) -> bool {
        *self.paused.borrow()
    }

    /// Returns true if this server is or was a standby.
    pub fn has_run(&self) -> bool {
        self.running.load(Ordering::Relaxed)
    }

    /// Marks replay as started. Returns a receiver that becomes true when promotion is requested.
    pub fn run(&self) -> watch::Receiver<bool> {
        self.running.store(true, Ordering::Relaxed);
        self.promote.subscribe()
    }

    /// Waits until replay is not paused.
    pub async fn unpaused(&self) {
        // This cannot fail, because `self` owns the sender.
        let _ = self.paused.subscribe().wait_for(|paused| !paused).await;
    }

    pub fn promote(&self) {
        if self.running.load(Ordering::Relaxed) {
            self.promote.send_replace(true);
        }
    }
}

/// The WAL receiver's status, as shown in `pg_stat_wal_receiver`.
#[derive(Clone, Debug, Default)]
pub struct ReceiverStatus {
    /// The status, such as `streaming`. Empty while no receiver is running.
    pub status: &'static str,
    pub start: Lsn,
    pub timeline: u32,
    /// The end of the WAL, as last reported by the primary.
    pub latest_end: Lsn,
    /// When the last message from the primary arrived, in microseconds since the Unix epoch.
    pub last_message_us: i64,
    pub host: String,
    pub port: u16,
    pub slot: String,
    /// The connection string, with the password masked.
    pub conninfo: String,
}

/// A physical replication slot, which retains the WAL from `restart` on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicationSlot {
    /// The oldest LSN that the slot retains (`restart_lsn`), or 0 if it has reserved no WAL.
    pub restart: Lsn,
    /// Whether the slot is dropped when the session that created it ends.
    pub temporary: bool,
    pub active: Option<i32>,
}

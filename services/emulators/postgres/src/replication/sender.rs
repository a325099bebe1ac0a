//! The primary's state about its standbys: `pg_stat_replication`, replication slots and
//! acknowledged LSNs.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;

use squall_postgres_sql::error::PgError;
use squall_postgres_sql::value::lsn::Lsn;
use squall_postgres_store::lock;
use squall_postgres_store::shared::ReplicationSlot;
use tokio::sync::watch;

/// The `state` column of `pg_stat_replication`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SenderState {
    #[default]
    Startup,
    Backup,
    Catchup,
    Streaming,
}

impl SenderState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Startup => "startup",
            Self::Backup => "backup",
            Self::Catchup => "catchup",
            Self::Streaming => "streaming",
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct SenderStatus {
    pub user: String,
    /// The OID of the connected role.
    pub user_oid: u32,
    pub application: String,
    pub peer: Option<SocketAddr>,
    /// When the standby connected, in microseconds since the Unix epoch.
    pub started_us: i64,
    pub state: SenderState,
    pub sent: Lsn,
    pub write: Lsn,
    /// The last LSN that the standby has flushed.
    pub flush: Lsn,
    /// The last LSN that the standby has replayed.
    pub replay: Lsn,
    /// When the standby last replied, in microseconds since the Unix epoch, or 0 if it never has.
    pub replied_us: i64,
    pub slot: Option<String>,
}

#[derive(Default)]
pub struct WalSenders {
    all: Mutex<BTreeMap<i32, SenderStatus>>,
    slots: Mutex<BTreeMap<String, ReplicationSlot>>,
    changed: watch::Sender<u64>,
    /// Lock held while a replication slot's file is written or removed.
    pub writing: tokio::sync::Mutex<()>,
}

impl WalSenders {
    /// Registers a WAL sender. `most` is `max_wal_senders`.
    pub fn register(&self, pid: i32, status: SenderStatus, most: usize) -> Result<(), PgError> {
        let mut all = lock(&self.all);
        if all.len() >= most {
            let output = format!(
                "number of requested standby connections exceeds max_wal_senders (currently {most})"
            );
            return Err(PgError::fatal("53300", output));
        }
        all.insert(pid, status);
        Ok(())
    }

    pub fn unregister(&self, pid: i32) {
        lock(&self.all).remove(&pid);
        let mut slots = lock(&self.slots);
        slots.retain(|_, slot| !(slot.temporary && slot.active == Some(pid)));
        for slot in slots.values_mut().filter(|slot| slot.active == Some(pid)) {
            slot.active = None;
        }
        drop(slots);
        self.notify_changed();
    }

    /// Updates a WAL sender's status, advances its slot, and notifies watchers.
    pub fn update(&self, pid: i32, change: impl FnOnce(&mut SenderStatus)) {
        if let Some(status) = lock(&self.all).get_mut(&pid) {
            change(status);
            if let (Some(name), true) = (&status.slot, status.flush > Lsn(0))
                && let Some(slot) = lock(&self.slots).get_mut(name)
            {
                slot.restart = slot.restart.max(status.flush);
            }
        }
        self.notify_changed();
    }

    fn notify_changed(&self) {
        self.changed.send_modify(|version| *version += 1);
    }

    /// Returns a receiver that is notified when any WAL sender's status changes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    pub fn list(&self) -> Vec<(i32, SenderStatus)> {
        lock(&self.all).clone().into_iter().collect()
    }

    pub fn slots(&self) -> Vec<(String, ReplicationSlot)> {
        lock(&self.slots).clone().into_iter().collect()
    }

    /// Returns the oldest `restart_lsn` of all slots.
    pub fn oldest_slot(&self) -> Option<Lsn> {
        lock(&self.slots).values().map(|slot| slot.restart).filter(|at| *at > Lsn(0)).min()
    }

    /// Creates a replication slot. `most` is `max_replication_slots`.
    pub fn create_slot(
        &self,
        name: &str,
        slot: ReplicationSlot,
        most: usize,
    ) -> Result<(), PgError> {
        let mut slots = lock(&self.slots);
        let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
        if name.is_empty() || name.len() > 63 || !name.chars().all(plain) {
            let output = format!("replication slot name \"{name}\" contains invalid character");
            let hint = "Replication slot names may only contain lower case letters, numbers, and the underscore character.";
            return Err(PgError::new("42602", output).hint(hint));
        }
        if slots.contains_key(name) {
            return Err(PgError::exists("replication slot", name));
        }
        if slots.len() >= most {
            return Err(PgError::new("53400", "all replication slots are in use")
                .hint("Free one or increase max_replication_slots."));
        }
        slots.insert(name.to_owned(), slot);
        Ok(())
    }

    pub fn drop_slot(&self, name: &str) -> Result<(), PgError> {
        let mut slots = lock(&self.slots);
        let slot = slots.get(name).ok_or_else(|| no_slot(name))?;
        if let Some(pid) = slot.active {
            return Err(in_use(name, pid));
        }
        slots.remove(name);
        Ok(())
    }

    pub fn use_slot(&self, name: &str, pid: i32) -> Result<(), PgError> {
        let mut slots = lock(&self.slots);
        let slot = slots.get_mut(name).ok_or_else(|| no_slot(name))?;
        match slot.active {
            Some(other) if other != pid => Err(in_use(name, other)),
            _ => {
                slot.active = Some(pid);
                Ok(())
            }
        }
    }
}

fn no_slot(name: &str) -> PgError {
    PgError::missing("replication slot", name)
}

fn in_use(name: &str, pid: i32) -> PgError {
    let output = format!("replication slot \"{name}\" is active for PID {pid}");
    PgError::new("55006", output)
}

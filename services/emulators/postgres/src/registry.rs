//! The registry of backends: connection slots, pids, cancel keys and signals.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use rand::RngExt as _;
use squall_postgres_sql::error::PgError;
use squall_postgres_store::shared::SharedServerState;
use squall_postgres_store::{lock, wall_us};
use tokio::sync::watch;

/// The pid of the first backend. Lower pids belong to the background processes.
const FIRST_PID: i32 = 64;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SessionSignals {
    /// Number of cancel requests that the backend has received.
    pub cancels: u64,
    pub terminate: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServerAdmission {
    #[default]
    Starting,
    /// Rejects connections: the standby has not reached a consistent recovery state.
    NotConsistent,
    /// Rejects connections: the standby has `hot_standby` off.
    NoHotStandby,
    Open,
    Stopping,
}

impl ServerAdmission {
    fn check(self) -> Result<(), PgError> {
        let refused =
            |message: &str| PgError::fatal("57P03", format!("the database system is {message}"));
        match self {
            Self::Open => Ok(()),
            Self::Starting => Err(refused("starting up")),
            Self::NotConsistent => Err(refused("not yet accepting connections")
                .detail("Consistent recovery state has not been yet reached.")),
            Self::NoHotStandby => {
                Err(refused("not accepting connections").detail("Hot standby mode is disabled."))
            }
            Self::Stopping => Err(refused("shutting down")),
        }
    }
}

/// A backend's registry entry, which other sessions can see.
#[derive(Clone, Debug)]
pub struct SessionEntry {
    secret: i32,
    signals: watch::Sender<SessionSignals>,
    pub database: String,
    pub user: String,
    pub application: String,
    pub peer: SocketAddr,
    /// When the client connected, in microseconds since the Unix epoch.
    pub since_us: i64,
    /// The backend's state in `pg_stat_activity`: `active`, `idle`, ….
    pub state: &'static str,
    pub is_sender: bool,
    holds_slot: bool,
}

impl SessionEntry {
    fn terminate(&self) {
        self.signals.send_modify(|signals| signals.terminate = true);
    }
}

#[derive(Default)]
struct Inner {
    last_pid: i32,
    entries: BTreeMap<i32, SessionEntry>,
    admission: ServerAdmission,
}

impl Inner {
    fn slots_taken(&self) -> usize {
        self.entries.values().filter(|e| e.holds_slot).count()
    }
}

pub struct SessionRegistry {
    inner: Mutex<Inner>,
    /// Number of connection slots (`max_connections`).
    pub slots: usize,
    /// Slots reserved for superusers (`superuser_reserved_connections`).
    pub reserved: usize,
}

/// A backend's registration, which is removed on drop.
pub struct SessionRegistration {
    registry: Arc<SessionRegistry>,
    pub pid: i32,
    /// The secret key that a CancelRequest must contain.
    pub secret: i32,
    pub signals: watch::Receiver<SessionSignals>,
    pub peer: SocketAddr,
    pub local: SocketAddr,
}

impl Drop for SessionRegistration {
    fn drop(&mut self) {
        lock(&self.registry.inner).entries.remove(&self.pid);
    }
}

impl SessionRegistry {
    pub fn new(slots: usize, reserved: usize) -> Self {
        Self { inner: Mutex::default(), slots, reserved }
    }

    /// Registers a new connection before its startup packet is read. Returns `None` if there are
    /// already twice `max_connections`. Connections between the two limits are registered so that
    /// they can be sent an error.
    pub fn register(
        self: &Arc<Self>,
        facts: &SharedServerState,
        peer: SocketAddr,
        local: SocketAddr,
    ) -> Option<SessionRegistration> {
        let mut inner = lock(&self.inner);
        if inner.entries.len() >= self.slots.saturating_mul(2) {
            return None;
        }
        let pid = inner.last_pid.checked_add(1).unwrap_or(0).max(FIRST_PID);
        inner.last_pid = pid;
        let secret: i32 = lock(&facts.random).random();
        let (sender, signals) = watch::channel(SessionSignals::default());
        let holds_slot = inner.slots_taken() < self.slots;
        let entry = SessionEntry {
            secret,
            signals: sender,
            database: String::new(),
            user: String::new(),
            application: String::new(),
            peer,
            since_us: wall_us(),
            state: "active",
            is_sender: false,
            holds_slot,
        };
        inner.entries.insert(pid, entry);
        Some(SessionRegistration { registry: self.clone(), pid, secret, signals, peer, local })
    }

    pub fn open(&self, admission: ServerAdmission) {
        let mut inner = lock(&self.inner);
        if inner.admission != ServerAdmission::Stopping {
            inner.admission = admission;
        }
    }

    /// Checks that the server accepts connections and that the backend is within `max_connections`.
    /// WAL senders are exempt from that limit.
    pub fn admit(&self, pid: i32, is_sender: bool) -> Result<(), PgError> {
        let mut inner = lock(&self.inner);
        inner.admission.check()?;
        let entry = inner.entries.get_mut(&pid);
        let entry = entry.filter(|entry| entry.holds_slot || is_sender);
        let full = || PgError::fatal("53300", "sorry, too many clients already");
        let entry = entry.ok_or_else(full)?;
        entry.is_sender = is_sender;
        entry.holds_slot = !is_sender;
        Ok(())
    }

    /// Records a backend's user and database. Fails if a non-superuser would take a reserved slot.
    pub fn identify(
        &self,
        pid: i32,
        user: &str,
        database: &str,
        superuser: bool,
    ) -> Result<(), PgError> {
        let mut inner = lock(&self.inner);
        let is_sender = inner.entries.get(&pid).is_some_and(|entry| entry.is_sender);
        let free_for_all = self.slots.saturating_sub(self.reserved);
        if !superuser && !is_sender && inner.slots_taken() > free_for_all {
            return Err(PgError::fatal(
                "53300",
                "remaining connection slots are reserved for non-replication superuser connections",
            ));
        }
        if let Some(entry) = inner.entries.get_mut(&pid) {
            user.clone_into(&mut entry.user);
            database.clone_into(&mut entry.database);
        }
        Ok(())
    }

    /// Records a backend's `application_name`.
    pub fn set_application(&self, pid: i32, name: &str) {
        if let Some(entry) = lock(&self.inner).entries.get_mut(&pid) {
            name.clone_into(&mut entry.application);
        }
    }

    pub fn set_state(&self, pid: i32, state: &'static str) {
        if let Some(entry) = lock(&self.inner).entries.get_mut(&pid) {
            entry.state = state;
        }
    }

    /// Returns true if a backend with this pid exists.
    pub fn has(&self, pid: i32) -> bool {
        lock(&self.inner).entries.contains_key(&pid)
    }

    /// Cancels a backend's current statement. Does nothing if `secret` is given and wrong.
    pub fn cancel(&self, pid: i32, secret: Option<i32>) {
        if let Some(entry) = lock(&self.inner).entries.get(&pid)
            && secret.is_none_or(|secret| secret == entry.secret)
        {
            entry.signals.send_modify(|signals| signals.cancels += 1);
        }
    }

    pub fn terminate(&self, pid: i32) {
        if let Some(entry) = lock(&self.inner).entries.get(&pid) {
            entry.terminate();
        }
    }

    /// Terminates all backends except WAL senders, and rejects new connections.
    pub fn stop(&self) {
        let mut inner = lock(&self.inner);
        inner.admission = ServerAdmission::Stopping;
        let sessions = inner.entries.values().filter(|entry| !entry.is_sender);
        sessions.for_each(SessionEntry::terminate);
    }

    /// Signals the WAL senders to exit once they have sent all WAL.
    pub fn stop_senders(&self) {
        let inner = lock(&self.inner);
        let senders = inner.entries.values().filter(|entry| entry.is_sender);
        senders.for_each(SessionEntry::terminate);
    }

    /// Returns true if any backend other than a WAL sender exists.
    pub fn has_sessions(&self) -> bool {
        let inner = lock(&self.inner);
        inner.entries.values().any(|entry| !entry.is_sender)
    }

    /// Returns true if a backend other than `pid` is connected to the database.
    pub fn is_database_in_use(&self, database: &str, pid: i32) -> bool {
        lock(&self.inner)
            .entries
            .iter()
            .any(|(other, entry)| *other != pid && entry.database == database)
    }

    /// Returns all authenticated backends, sorted by pid.
    pub fn sessions(&self) -> Vec<(i32, SessionEntry)> {
        lock(&self.inner)
            .entries
            .iter()
            .filter(|(_, entry)| !entry.user.is_empty())
            .map(|(pid, entry)| (*pid, entry.clone()))
            .collect()
    }
}

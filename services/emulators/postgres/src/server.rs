//! State shared by all sessions: databases, roles, the plan cache and settings.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex};

use rand::SeedableRng as _;
use rand::rngs::{StdRng, SysRng};
use squall_host::Host;
use squall_host::launch::SourceFile;
use squall_postgres_sql::error::PgError;
use squall_postgres_sql::parse::{self, ParsedStatement};
use squall_postgres_sql::plan::{RoleChange, StatementPlan};
use squall_postgres_sql::value::lsn::Lsn;
use squall_postgres_sql::value::time;
use squall_postgres_store::engine::database::PgDatabase;
use squall_postgres_store::engine::record::TransactionChange;
use squall_postgres_store::engine::sequence::Sequence;
use squall_postgres_store::scram::{PgRole, ScramVerifier};
use squall_postgres_store::shared::SharedServerState;
use squall_postgres_store::wal::control::{ControlFile, read_file, replace_file};
use squall_postgres_store::wal::log::{LogError, WriteAheadLog};
use squall_postgres_store::wal::record::WalEntry;
use squall_postgres_store::wal::snapshot::CheckpointImage;
use squall_postgres_store::{lock, wall_us};
use tokio::sync::{Notify, watch};

use crate::config::Config;
use crate::error::Error;
use crate::hba::HbaRules;
use crate::live::{ActiveSettings, LiveSettings};
use crate::registry::{ServerAdmission, SessionRegistry};
use crate::replication::sender::WalSenders;

/// Capacity of the plan cache, which is cleared when full.
const PLANS_MAX: usize = 1024;
/// Capacity of the parse cache, which is cleared when full.
const PARSED_MAX: usize = 32;
/// Maximum length in bytes of a cached statement.
const PLAN_TEXT_MAX: usize = 8 << 10;
/// Maximum databases per server.
const DATABASES_MAX: usize = 64;

/// The pids reported for the postmaster and its background processes.
#[derive(Clone, Copy, Debug)]
pub struct Pids {
    pub postmaster: i32,
    pub checkpointer: i32,
    /// The startup process, which replays WAL.
    pub startup: i32,
    pub receiver: i32,
}

impl Pids {
    /// Derives the background processes' pids from the postmaster's.
    fn from_postmaster(postmaster: i32) -> Self {
        Self {
            postmaster,
            checkpointer: postmaster + 25,
            startup: postmaster + 27,
            receiver: postmaster + 30,
        }
    }
}

type PlanKey = (u32, String, Vec<u32>);

pub struct PostgresServer {
    pub config: Config,
    pub shared: Arc<SharedServerState>,
    pub registry: Arc<SessionRegistry>,
    /// The server's settings, which are the defaults of each session.
    pub live: LiveSettings,
    /// Broadcasts whether the server currently accepts connections.
    pub admission: watch::Sender<ServerAdmission>,
    pub control: Mutex<ControlFile>,
    pub senders: WalSenders,
    /// Lock that serializes checkpoints.
    pub checkpoints: tokio::sync::Mutex<()>,
    pub pids: Pids,
    pub host: Host,
    hba: Mutex<Arc<HbaRules>>,
    failure: Mutex<Option<Error>>,
    has_failed: Notify,
    databases: Mutex<BTreeMap<String, Arc<PgDatabase>>>,
    roles: Mutex<BTreeMap<String, PgRole>>,
    plans: Mutex<BTreeMap<PlanKey, (u64, Arc<StatementPlan>)>>,
    parsed: Mutex<BTreeMap<String, Arc<[ParsedStatement]>>>,
}

impl PostgresServer {
    /// Creates a server and reads its configuration files. Recovery loads the data later.
    pub async fn start(config: Config, host: Host) -> Result<Self, Error> {
        let live = LiveSettings::read(&host.disk, &config).await?;
        Self::new(config, live, host)
    }

    pub fn new(config: Config, live: LiveSettings, host: Host) -> Result<Self, Error> {
        let wal = WriteAheadLog::new(host.disk.clone(), format!("{}/pg_wal", config.data));
        let settings = live.now();
        wal.set_syncs(settings.flag("fsync"));
        let slots = settings.number("max_connections").max(1) as usize;
        let reserved = settings.number("superuser_reserved_connections").max(0) as usize;
        let superuser = PgRole {
            oid: 10,
            verifier: config.verifier.clone(),
            login: true,
            superuser: true,
            replication: true,
        };
        let random = StdRng::try_from_rng(&mut SysRng)
            .map_err(|error| Error::Engine(format!("no entropy: {error}")))?;
        let registry = Arc::new(SessionRegistry::new(slots, reserved));
        let sessions = registry.clone();
        let has_session = move |pid| sessions.has(pid);
        Ok(Self {
            shared: Arc::new(SharedServerState::new(wal, random, has_session)),
            registry,
            live,
            admission: watch::Sender::default(),
            control: Mutex::new(ControlFile::default()),
            senders: WalSenders::default(),
            checkpoints: tokio::sync::Mutex::default(),
            pids: Pids::from_postmaster(config.pid),
            hba: Mutex::new(Arc::new(config.hba.clone().unwrap_or_default())),
            failure: Mutex::default(),
            has_failed: Notify::new(),
            databases: Mutex::default(),
            roles: Mutex::new(BTreeMap::from([(config.user.clone(), superuser)])),
            plans: Mutex::default(),
            parsed: Mutex::default(),
            host,
            config,
        })
    }

    /// Returns the active settings.
    pub fn settings(&self) -> Arc<ActiveSettings> {
        self.live.now()
    }

    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.config.data)
    }

    pub fn open(&self, admission: ServerAdmission) {
        self.registry.open(admission);
        self.admission.send_replace(admission);
    }

    /// Reloads the configuration files and `pg_hba.conf`, and logs the changes.
    pub async fn reload(&self) -> Result<(), Error> {
        let pid = self.pids.postmaster;
        self.log(pid, "received SIGHUP, reloading configuration files");
        for line in self.live.reload(&self.host.disk).await? {
            self.log(pid, line);
        }
        self.shared.note_loaded(self.live.now().loaded_us);
        self.shared.wal.set_syncs(self.settings().flag("fsync"));
        match self.read_hba().await {
            Err(Error::Setting(wrong)) => {
                self.log(pid, wrong);
                let file = self.hba_file();
                self.log(pid, format!("{file} was not reloaded"));
                Ok(())
            }
            done => done,
        }
    }

    fn hba_file(&self) -> String {
        match self.settings().text("hba_file") {
            file if file.is_empty() => self.path("pg_hba.conf"),
            file => file,
        }
    }

    /// Returns the client authentication rules.
    pub fn hba(&self) -> Arc<HbaRules> {
        lock(&self.hba).clone()
    }

    /// Atomically writes a small file into the data directory.
    pub async fn write_new(&self, name: &str, text: &str) -> Result<(), LogError> {
        replace_file(&self.host.disk, &self.path(name), text.into()).await
    }

    /// Writes `pg_hba.conf` into a new data directory.
    pub async fn write_hba(&self) -> Result<(), Error> {
        self.write_new("pg_hba.conf", &self.config.hba_text).await?;
        self.read_hba().await
    }

    /// Loads `pg_hba.conf` from the data directory, or from the path in `hba_file`.
    pub async fn read_hba(&self) -> Result<(), Error> {
        if self.config.hba.is_some() {
            return Ok(());
        }
        let path = self.hba_file();
        let absent = || {
            let why = "No such file or directory";
            Error::Setting(format!("could not open configuration file \"{path}\": {why}"))
        };
        let bytes = read_file(&self.host.disk, &path).await?;
        let bytes = bytes.ok_or_else(absent)?;
        let text = SourceFile {
            shown_as: path.as_str().into(),
            content: String::from_utf8_lossy(&bytes).as_ref().into(),
        };
        let rules = HbaRules::parse(&text).map_err(|wrong| {
            let list: Vec<String> = wrong.iter().map(ToString::to_string).collect();
            Error::Setting(list.join("; "))
        })?;
        *lock(&self.hba) = Arc::new(rules);
        Ok(())
    }

    /// Terminates the server like a PostgreSQL PANIC, so no further requests are served. If called
    /// repeatedly, any other error takes precedence over [`Error::Panic`].
    pub fn fail(&self, why: Error) {
        let mut failure = lock(&self.failure);
        if failure.is_none() || !matches!(why, Error::Panic(_)) {
            *failure = Some(why);
        }
        self.has_failed.notify_one();
    }

    /// Waits until [`Self::fail`] is called, and returns its error.
    pub async fn failed(&self) -> Error {
        loop {
            self.has_failed.notified().await;
            if let Some(why) = lock(&self.failure).take() {
                return why;
            }
        }
    }

    /// Replaces all databases and roles with those in a checkpoint snapshot.
    pub fn restore(&self, snapshot: &CheckpointImage) -> Result<(), Error> {
        let mut databases = BTreeMap::new();
        for image in &snapshot.databases {
            databases.insert(image.name.clone(), Arc::new(PgDatabase::from_image(image)?));
        }
        *lock(&self.databases) = databases;
        *lock(&self.roles) = snapshot.roles.iter().cloned().collect();
        Ok(())
    }

    /// Applies a WAL record that ends at `end`.
    pub fn apply(&self, entry: &WalEntry, end: Lsn) -> Result<(), PgError> {
        match entry {
            WalEntry::Commit { database, changes, sequences } => {
                let mut databases = self.databases().into_iter();
                let found = databases.find(|d| d.oid == *database);
                // Skip the commit if its database is gone, because a later record drops it.
                found.map_or(Ok(()), |found| found.replay(changes, sequences, end))
            }
            WalEntry::Role { name, role } => {
                let mut roles = lock(&self.roles);
                match role {
                    Some(role) => roles.insert(name.clone(), role.clone()),
                    None => roles.remove(name),
                };
                Ok(())
            }
            WalEntry::Database { name, oid: Some(oid) } => {
                if self.database(name).is_some_and(|d| d.oid == *oid) {
                    return Ok(());
                }
                let made = self.create_database(name, Some(*oid));
                made.map_err(|error| PgError::new("XX000", error.to_string()))
            }
            WalEntry::Database { name, oid: None } => {
                lock(&self.databases).remove(name);
                Ok(())
            }
            WalEntry::Checkpoint { .. } | WalEntry::EndOfRecovery { .. } => Ok(()),
        }
    }

    /// Appends a commit record and returns its end LSN, or `None` if the transaction changed
    /// nothing.
    pub fn log_commit(
        &self,
        database: &PgDatabase,
        changes: Vec<TransactionChange>,
        sequences: Vec<(String, Option<Sequence>)>,
    ) -> Option<Lsn> {
        if changes.is_empty() && sequences.is_empty() {
            return None;
        }
        Some(self.shared.wal.append(WalEntry::Commit {
            database: database.oid,
            changes,
            sequences,
        }))
    }

    pub fn create_database(&self, name: &str, oid: Option<u32>) -> Result<(), Error> {
        let mut databases = lock(&self.databases);
        let next = databases.values().map(|d| d.oid).max().map_or(5, |oid| (oid + 1).max(16_384));
        let oid = oid.unwrap_or(next);
        databases.insert(name.to_owned(), Arc::new(PgDatabase::new(name, oid)?));
        Ok(())
    }

    /// Executes CREATE DATABASE. Returns the end LSN of its WAL record.
    pub fn add_database(&self, name: &str) -> Result<Lsn, PgError> {
        if self.database(name).is_some() {
            return Err(PgError::exists("database", name));
        }
        if lock(&self.databases).len() >= DATABASES_MAX {
            let output =
                format!("the PostgreSQL emulator supports at most {DATABASES_MAX} databases");
            return Err(PgError::new("54000", output));
        }
        self.create_database(name, None)
            .map_err(|error| PgError::new("XX000", error.to_string()))?;
        let oid = self.database(name).map(|database| database.oid);
        let name = name.to_owned();
        Ok(self.shared.wal.append(WalEntry::Database { name, oid }))
    }

    pub fn drop_database(
        &self,
        name: &str,
        if_exists: bool,
        pid: i32,
    ) -> Result<Option<Lsn>, PgError> {
        if self.registry.is_database_in_use(name, pid) {
            let output = format!("database \"{name}\" is being accessed by other users");
            return Err(PgError::new("55006", output));
        }
        match lock(&self.databases).remove(name) {
            None if !if_exists => Err(PgError::missing("database", name)),
            None => Ok(None),
            Some(_) => {
                let name = name.to_owned();
                let dropped = WalEntry::Database { name, oid: None };
                Ok(Some(self.shared.wal.append(dropped)))
            }
        }
    }

    pub fn database(&self, name: &str) -> Option<Arc<PgDatabase>> {
        lock(&self.databases).get(name).cloned()
    }

    pub fn databases(&self) -> Vec<Arc<PgDatabase>> {
        lock(&self.databases).values().cloned().collect()
    }

    pub fn role(&self, name: &str) -> Option<PgRole> {
        lock(&self.roles).get(name).cloned()
    }

    /// Returns true if the role is a superuser.
    pub fn is_superuser(&self, name: &str) -> bool {
        self.role(name).is_some_and(|role| role.superuser)
    }

    pub fn roles(&self) -> Vec<(String, PgRole)> {
        lock(&self.roles).clone().into_iter().collect()
    }

    /// Executes CREATE ROLE or ALTER ROLE. Returns the end LSN of its WAL record.
    pub fn change_role(&self, change: &RoleChange, create: bool) -> Result<Lsn, PgError> {
        let mut roles = lock(&self.roles);
        let name = &change.name;
        match (create, roles.contains_key(name)) {
            (true, true) => return Err(PgError::exists("role", name)),
            (false, false) => return Err(PgError::missing("role", name)),
            _ => {}
        }
        let last = roles.values().map(|role| role.oid).max().unwrap_or(0);
        let role = roles
            .entry(name.clone())
            .or_insert_with(|| PgRole { oid: last.max(16_383) + 1, ..PgRole::default() });
        role.login = change.login.unwrap_or(role.login);
        role.superuser = change.superuser.unwrap_or(role.superuser);
        role.replication = change.replication.unwrap_or(role.replication);
        if let Some(password) = &change.password {
            let password = password.as_ref();
            role.verifier = password.map(|password| ScramVerifier::new(name, password));
        }
        let entry = WalEntry::Role { name: name.clone(), role: Some(role.clone()) };
        Ok(self.shared.wal.append(entry))
    }

    pub fn drop_role(&self, name: &str, if_exists: bool) -> Result<Option<Lsn>, PgError> {
        let mut roles = lock(&self.roles);
        match roles.get(name) {
            None if if_exists => Ok(None),
            None => Err(PgError::missing("role", name)),
            Some(role) if role.oid == 10 => {
                let why = "it is required by the database system";
                let output = format!("cannot drop role {name} because {why}");
                Err(PgError::new("2BP01", output))
            }
            Some(_) => {
                roles.remove(name);
                let name = name.to_owned();
                let dropped = WalEntry::Role { name, role: None };
                Ok(Some(self.shared.wal.append(dropped)))
            }
        }
    }

    /// Returns the cached plan for a statement, unless the schema has changed since.
    pub fn plan(
        &self,
        database: &PgDatabase,
        sql: &str,
        declared: &[u32],
    ) -> Option<Arc<StatementPlan>> {
        let key = (database.oid, sql.to_owned(), declared.to_vec());
        let (epoch, plan) = lock(&self.plans).get(&key)?.clone();
        (epoch == database.schema_epoch()).then_some(plan)
    }

    /// Parses a query string and caches the syntax tree. This speeds up repeated monitoring queries
    /// on system views, whose plans cannot be cached.
    pub fn parse(&self, sql: &str) -> Result<Arc<[ParsedStatement]>, PgError> {
        if let Some(known) = lock(&self.parsed).get(sql) {
            return Ok(known.clone());
        }
        let statements: Arc<[ParsedStatement]> = parse::parse(sql)?.into();
        if sql.len() <= PLAN_TEXT_MAX {
            cache_insert(&self.parsed, PARSED_MAX, sql.to_owned(), statements.clone());
        }
        Ok(statements)
    }

    pub fn cache_plan(
        &self,
        database: &PgDatabase,
        sql: &str,
        declared: &[u32],
        plan: &Arc<StatementPlan>,
    ) {
        if !plan.cacheable || sql.len() > PLAN_TEXT_MAX {
            return;
        }
        let key = (database.oid, sql.to_owned(), declared.to_vec());
        let plan = (database.schema_epoch(), plan.clone());
        cache_insert(&self.plans, PLANS_MAX, key, plan);
    }

    pub fn print_line(&self, line: &str) {
        self.host.out.line(line);
    }

    /// Makes the run inconclusive because of an error that real PostgreSQL may not return.
    pub fn report_unsupported(&self, what: &str, error: &PgError) {
        let reason = error.report_message();
        self.host.out.report_unsupported(&format!(
            "{what}: {reason}; set `use: {{SERVICE: image}}` under `system`"
        ));
    }

    pub fn log(&self, pid: i32, message: impl Display) {
        self.log_as(pid, "LOG", message);
    }

    /// Writes a server log line at this level, with PostgreSQL's prefix (`%m [%p] `).
    pub fn log_as(&self, pid: i32, level: &str, message: impl Display) {
        let now = time::utc(wall_us()).format("%Y-%m-%d %H:%M:%S%.3f UTC");
        let message = message.to_string().replace('\n', "\n\t");
        self.print_line(&format!("{now} [{pid}] {level}:  {message}"));
    }
}

/// Inserts an entry into a cache, clearing the cache first if it is full.
fn cache_insert<K: Ord, V>(kept: &Mutex<BTreeMap<K, V>>, most: usize, key: K, value: V) {
    let mut kept = lock(kept);
    if kept.len() >= most {
        kept.clear();
    }
    kept.insert(key, value);
}

//! A database connection pool that emulates the behaviour of common pool libraries.
//!
//! No pool crate is used because the point is to reproduce each library's own failure modes. Out of
//! scope: opening connections before they are needed.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use squall_clients::postgres::{self, Session, format_error};
use squall_host::{Host, Mutex};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tokio_postgres::config::SslMode;
use tokio_postgres::error::SqlState;

use crate::database::DatabaseTarget;
use crate::pool_policy::{EvictionPolicy, PoolPolicy};

/// Timeout of a connection check. This is HikariCP's `validationTimeout`.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct DatabasePool {
    host: Host,
    database: DatabaseTarget,
    habits: PoolPolicy,
    /// True if the stub creates its database when it is missing.
    creates_database: bool,
    places: Option<Arc<Semaphore>>,
    idle: Mutex<Vec<Idle>>,
    /// Notified when a connection is returned to the pool.
    returned: Notify,
}

/// An idle connection.
struct Idle {
    connection: Connection,
    since: Instant,
}

struct Connection {
    session: Session,
    opened: Instant,
}

/// A checked-out connection. Dropping it closes the socket.
pub(crate) struct Lease {
    connection: Connection,
    _place: Option<OwnedSemaphorePermit>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DatabaseFailure {
    #[error("no pooled database connection became available within {0:?}")]
    Full(Duration),
    #[error("cannot connect to the database: {0}")]
    Connect(io::Error),
    #[error("connecting to the database timed out after {0:?}")]
    ConnectTimeout(Duration),
    #[error("database error: {}", format_error(.0))]
    Database(#[from] tokio_postgres::Error),
    #[error("the database query timed out after {0:?}")]
    Timeout(Duration),
}

impl Lease {
    pub(crate) fn session(&self) -> &Session {
        &self.connection.session
    }
}

impl DatabasePool {
    pub(crate) fn new(
        host: Host,
        database: DatabaseTarget,
        habits: PoolPolicy,
        maker: Option<&str>,
    ) -> Self {
        let places = habits.size.map(|size| Arc::new(Semaphore::new(size)));
        Self {
            host,
            database,
            habits,
            creates_database: maker.is_some(),
            places,
            idle: Mutex::default(),
            returned: Notify::new(),
        }
    }

    /// Checks out the most recently used connection that passes the library's checks, or opens a
    /// new one.
    pub(crate) async fn acquire(&self) -> Result<Lease, DatabaseFailure> {
        let taking = async {
            let place = match &self.places {
                // The semaphore is never closed.
                Some(places) => places.clone().acquire_owned().await.ok(),
                None => None,
            };
            let connection = match self.reuse_idle().await {
                Some(connection) => connection,
                None => self.open().await?,
            };
            Ok(Lease { connection, _place: place })
        };
        match self.habits.wait {
            Some(wait) => timeout(wait, taking).await.unwrap_or(Err(DatabaseFailure::Full(wait))),
            None => taking.await,
        }
    }

    /// Returns a connection to the pool, or discards connections as the library would after
    /// `failure`.
    pub(crate) fn release(&self, lease: Lease, failure: Option<&DatabaseFailure>) {
        let is_broken = failure.is_some_and(is_broken);
        let mut idle = self.idle.lock();
        if is_broken && self.habits.eviction == EvictionPolicy::AllWhenBroken {
            idle.clear();
        }
        let is_lost = is_broken || failure.is_some() && self.habits.eviction == EvictionPolicy::Any;
        if !is_lost && idle.len() < self.habits.idle_capacity {
            idle.push(Idle { connection: lease.connection, since: Instant::now() });
            self.returned.notify_one();
        } else {
            drop(tokio::spawn(lease.connection.session.terminate()));
        }
    }

    /// Completes when the server closes an idle connection. Never completes unless the emulated
    /// pool library crashes on that event.
    pub(crate) async fn crashed(&self) {
        if !self.habits.crashes {
            return pending().await;
        }
        while !self.has_lost_one() {
            let idle =
                self.idle.lock().iter().map(|idle| idle.connection.session.closed()).collect();
            let mut closed: FuturesUnordered<_> = idle;
            tokio::select! {
                Some(()) = closed.next() => {}
                () = self.returned.notified() => {}
            }
        }
    }

    fn has_lost_one(&self) -> bool {
        let idle = self.idle.lock();
        idle.iter().any(|idle| idle.connection.session.is_closed())
    }

    async fn reuse_idle(&self) -> Option<Connection> {
        let habits = &self.habits;
        loop {
            let Idle { connection, since } = self.idle.lock().pop()?;
            let is_over = |limit: Option<Duration>, from: Instant| {
                limit.is_some_and(|limit| from.elapsed() >= limit)
            };
            let is_old =
                is_over(habits.max_idle, since) || is_over(habits.max_age, connection.opened);
            if is_old || habits.detects_closed && connection.session.is_closed() {
                drop(tokio::spawn(connection.session.terminate()));
                continue;
            }
            let Some(check) = &habits.check else {
                return Some(connection);
            };
            if since.elapsed() < habits.check_after {
                return Some(connection);
            }
            if let Ok(Ok(_)) = timeout(CHECK_TIMEOUT, connection.session.query_text(check)).await {
                return Some(connection);
            }
        }
    }

    async fn open(&self) -> Result<Connection, DatabaseFailure> {
        let name = &self.database.name;
        let opened = self.log_in(name).await;
        let is_missing = |failure: &DatabaseFailure| {
            let DatabaseFailure::Database(error) = failure else {
                return false;
            };
            error.code() == Some(&SqlState::INVALID_CATALOG_NAME)
        };
        if !self.creates_database || !opened.as_ref().is_err_and(is_missing) {
            return opened;
        }
        let connection = self.log_in("postgres").await?;
        let create = format!("CREATE DATABASE \"{name}\"");
        // Another instance may create it first.
        let _ = connection.session.query_text(&create).await;
        connection.session.terminate().await;
        self.log_in(name).await
    }

    async fn log_in(&self, name: &str) -> Result<Connection, DatabaseFailure> {
        let DatabaseTarget { host, port, user, password, needs_tls, .. } = &self.database;
        let mut login = tokio_postgres::Config::new();
        login.user(user).password(password).dbname(name);
        if *needs_tls {
            login.ssl_mode(SslMode::Require); // always fails: as in the official image, TLS is off
        }
        let opening = Session::open(&self.host.net, host, *port, &login);
        let opened = match self.habits.open {
            Some(limit) => {
                timeout(limit, opening).await.map_err(|_| DatabaseFailure::ConnectTimeout(limit))?
            }
            None => opening.await,
        };
        let session = opened.map_err(|error| match error {
            postgres::Error::Connect(error) => DatabaseFailure::Connect(error),
            postgres::Error::Database(error) => DatabaseFailure::Database(error),
        })?;
        Ok(Connection { session, opened: Instant::now() })
    }
}

/// Returns true if the connection is lost, or the server reported that it is closing it.
fn is_broken(failure: &DatabaseFailure) -> bool {
    let DatabaseFailure::Database(error) = failure else {
        return true;
    };
    error.code().is_none_or(|code| {
        let code = code.code();
        code.starts_with("08") || code.starts_with("57P0")
    })
}

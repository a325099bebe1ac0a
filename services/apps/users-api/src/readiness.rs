//! The readiness check. An instance is ready if it is not shutting down and a recent database query
//! succeeded.
//!
//! Out of scope: using the results of client requests. The probe sends its own query.

use std::time::Duration;

use squall_host::{Host, Shutdown};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::config::{Config, UsersDatabase};
use crate::database;

/// How long a check's result is cached, so that frequent probes do not load the database.
const CACHE_TTL: Duration = Duration::from_secs(1);

pub(crate) struct DatabaseReadiness {
    host: Host,
    database: UsersDatabase,
    timeout: Duration,
    shutdown: Shutdown,
    /// The completion time and result of the last check. Locked during a check, so only one runs at
    /// a time.
    last: Mutex<Option<(Instant, Result<(), String>)>>,
}

impl DatabaseReadiness {
    pub(crate) fn new(host: Host, config: &Config, shutdown: Shutdown) -> Self {
        Self {
            host,
            database: config.database.clone(),
            timeout: config.ready_timeout,
            shutdown,
            last: Mutex::new(None),
        }
    }

    /// Returns `Ok` if the instance is ready, or the reason it is not.
    pub(crate) async fn check(&self) -> Result<(), String> {
        let looked = self.check_database().await;
        if self.shutdown.is_requested() {
            return Err("the service is shutting down".to_owned());
        }
        looked
    }

    async fn check_database(&self) -> Result<(), String> {
        if self.shutdown.is_requested() {
            return Ok(()); // the database is irrelevant during shutdown
        }
        let mut last = self.last.lock().await;
        if let Some((at, answer)) = &*last
            && at.elapsed() < CACHE_TTL
        {
            return answer.clone();
        }
        let asking = database::query_row::<1>(&self.host, &self.database, &["SELECT 1"]);
        let answer = match timeout(self.timeout, asking).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("no database responded within {:?}", self.timeout)),
        };
        *last = Some((Instant::now(), answer.clone()));
        answer
    }
}

//! Background task that creates missing tables and deletes expired idempotency keys.
//!
//! Both need a leader, and retry indefinitely until there is one.

use std::sync::Arc;
use std::time::Duration;

use squall_host::output::StandardOutput;
use squall_resilient::Deadline;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::config::Config;
use crate::database::GuardedDatabase;
use crate::failure::StatementFailure;
use crate::idempotency;

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Interval between deletions of expired idempotency keys.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);

/// The statements that create the schema. The `cities` and `forecast` tables match the original
/// service's. The first index finds a city's newest forecasts.
const TABLES: [&str; 5] = [
    "CREATE TABLE IF NOT EXISTS cities (id bigserial PRIMARY KEY, name varchar(255))",
    r#"CREATE TABLE IF NOT EXISTS forecast (id bigserial PRIMARY KEY, "cityId" bigint, "dateTime" bigint,
        temperature integer, summary text)"#,
    r#"CREATE INDEX IF NOT EXISTS forecast_of_city ON forecast ("cityId", "dateTime", id)"#,
    "CREATE TABLE IF NOT EXISTS idempotency (key text PRIMARY KEY, request text NOT NULL, status integer NOT NULL,
        body text NOT NULL, created_ms bigint NOT NULL)",
    "CREATE INDEX IF NOT EXISTS idempotency_created ON idempotency (created_ms)",
];

pub(crate) struct SchemaMaintainer {
    leader: Arc<GuardedDatabase>,
    missing: Arc<Notify>,
    keys_keep: Duration,
    request_timeout: Duration,
    out: StandardOutput,
}

impl SchemaMaintainer {
    /// Creates the task that sets up the tables. Request handlers notify `missing` when a table
    /// does not exist.
    pub(crate) fn new(
        config: &Config,
        leader: Arc<GuardedDatabase>,
        missing: Arc<Notify>,
        out: StandardOutput,
    ) -> Self {
        Self {
            leader,
            missing,
            keys_keep: config.key_retention,
            request_timeout: config.request_timeout,
            out,
        }
    }

    pub(crate) async fn run(self) {
        loop {
            self.create().await;
            // A cluster that lost its tables has lost everything since its last copy.
            while timeout(CLEANUP_INTERVAL, self.missing.notified()).await.is_err() {
                // On failure, the next interval retries.
                let _ = self.delete_expired_keys().await;
            }
        }
    }

    async fn create(&self) {
        let mut reported = None;
        while let Err(failure) = self.try_create().await {
            let why = failure.to_string();
            // Log each distinct error once. Skip open-breaker errors: their remaining time differs
            // on every attempt.
            if !matches!(failure, StatementFailure::CircuitOpen { .. })
                && reported.as_ref() != Some(&why)
            {
                self.out.line(&format!("cannot create the tables yet: {why}"));
                reported = Some(why);
            }
            sleep(RETRY_DELAY).await;
        }
        self.out.line("the tables exist");
    }

    async fn try_create(&self) -> Result<(), StatementFailure> {
        let deadline = Deadline::after(self.request_timeout);
        let mut session = self.leader.acquire(deadline).await?;
        let mut result = Ok(());
        for sql in TABLES {
            result = session.connection().query(sql, &[], deadline).await.map(drop);
            if result.is_err() {
                break;
            }
        }
        session.end(result)
    }

    async fn delete_expired_keys(&self) -> Result<(), StatementFailure> {
        let deadline = Deadline::after(self.request_timeout);
        let mut session = self.leader.acquire(deadline).await?;
        let forgot =
            idempotency::delete_expired_keys(session.connection(), self.keys_keep, deadline).await;
        session.end(forgot)
    }
}

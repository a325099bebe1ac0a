//! Sends writes to the leader. A write is retried only if it has an idempotency key.

use std::sync::Arc;

use squall_resilient::Deadline;
use tokio::sync::Notify;

use crate::database::GuardedDatabase;
use crate::failure::StatementFailure;
use crate::request::{WeatherChange, WriteResult};
use crate::{change, idempotency};

pub(crate) struct WeatherWrites {
    pub(crate) leader: Arc<GuardedDatabase>,
    pub(crate) missing: Arc<Notify>,
}

impl WeatherWrites {
    /// Applies the write. With an idempotency key, retries once if the connection is lost.
    pub(crate) async fn apply(
        &self,
        write: &WeatherChange,
        key: Option<&str>,
        deadline: Deadline,
    ) -> Result<WriteResult, StatementFailure> {
        let mut made = self.try_write(write, key, deadline).await;
        if key.is_some() && made.as_ref().is_err_and(StatementFailure::is_database_failure) {
            let unknown =
                made.is_err_and(|failure| matches!(failure, StatementFailure::Unknown { .. }));
            made = self.try_write(write, key, deadline).await;
            // A failed retry does not prove that the first attempt was not applied.
            if unknown {
                made = made.map_err(StatementFailure::in_doubt);
            }
        }
        if made.as_ref().is_err_and(StatementFailure::is_missing_table) {
            self.missing.notify_one();
        }
        made
    }

    async fn try_write(
        &self,
        write: &WeatherChange,
        key: Option<&str>,
        deadline: Deadline,
    ) -> Result<WriteResult, StatementFailure> {
        let mut session = self.leader.acquire(deadline).await?;
        let connection = session.connection();
        let made = match key {
            Some(key) => idempotency::run(connection, write, key, deadline).await,
            None => change::run(connection, write, deadline).await,
        };
        session.end(made)
    }
}

//! Serves reads from a replica, falling back to the leader and then to the cache.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use squall_resilient::Deadline;
use tokio::sync::Notify;

use crate::cache::ResponseCache;
use crate::database::GuardedDatabase;
use crate::failure::StatementFailure;
use crate::query;
use crate::request::WeatherQuery;

pub(crate) enum ReadResult {
    Fresh(Bytes),
    /// A cached body and its age, served because the database is unavailable.
    Stale(Bytes, Duration),
    Absent,
    Failed(StatementFailure),
}

pub(crate) struct WeatherReads {
    pub(crate) replica: Arc<GuardedDatabase>,
    /// The leader to fall back to, if its endpoint differs from the replica's.
    pub(crate) leader: Option<Arc<GuardedDatabase>>,
    pub(crate) cache: ResponseCache,
    pub(crate) is_n_plus_1: bool,
    pub(crate) missing: Arc<Notify>,
}

impl WeatherReads {
    pub(crate) async fn serve_read(&self, read: &WeatherQuery, deadline: Deadline) -> ReadResult {
        match self.read_fresh(read, deadline).await {
            Ok(Some(body)) => {
                self.cache.insert(read, &body);
                ReadResult::Fresh(body)
            }
            Ok(None) => {
                self.cache.invalidate(read);
                ReadResult::Absent
            }
            Err(failure) => {
                if failure.is_missing_table() {
                    self.missing.notify_one();
                }
                match self.cache.get(read) {
                    Some((body, age)) => ReadResult::Stale(body, age),
                    None => ReadResult::Failed(failure),
                }
            }
        }
    }

    /// Reads from the replica. Falls back to the leader if the read fails or finds nothing, since
    /// the replica may lag.
    async fn read_fresh(
        &self,
        read: &WeatherQuery,
        deadline: Deadline,
    ) -> Result<Option<Bytes>, StatementFailure> {
        let first = self.read_with_retry(&self.replica, read, deadline).await;
        match (&first, &self.leader) {
            (Ok(Some(_)) | Err(StatementFailure::Busy), _) | (_, None) => first,
            (_, Some(leader)) => self.read_with_retry(leader, read, deadline).await,
        }
    }

    /// Runs the read, and retries once on connection loss, since a pooled connection may have
    /// closed while idle.
    async fn read_with_retry(
        &self,
        database: &GuardedDatabase,
        read: &WeatherQuery,
        deadline: Deadline,
    ) -> Result<Option<Bytes>, StatementFailure> {
        let first = self.read_once(database, read, deadline).await;
        match first {
            Err(StatementFailure::Unknown { late: false, .. }) => {
                self.read_once(database, read, deadline).await
            }
            _ => first,
        }
    }

    async fn read_once(
        &self,
        database: &GuardedDatabase,
        read: &WeatherQuery,
        deadline: Deadline,
    ) -> Result<Option<Bytes>, StatementFailure> {
        let mut session = database.acquire(deadline).await?;
        let answer = query::run(session.connection(), read, self.is_n_plus_1, deadline).await;
        session.end(answer)
    }
}

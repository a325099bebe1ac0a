//! A cached SQL connection that reconnects on failure. Every query has a deadline.

use std::sync::Arc;
use std::time::Duration;

use squall_clients::postgres::{self, Row, Session, format_error};
use squall_host::Mutex;
use squall_host::net::Net;
use tokio::time::timeout;

use super::{MemberServer, PostgresError};
use crate::config::RoleLogin;

/// The database to connect to, which every server has.
pub(super) const DATABASE: &str = "postgres";

/// An SQL connection to one server as one role.
pub(super) struct SqlConnection {
    net: Net,
    server: MemberServer,
    login: RoleLogin,
    cached: Mutex<Option<Arc<Session>>>,
}

impl SqlConnection {
    pub(super) fn new(net: Net, server: MemberServer, login: RoleLogin) -> Self {
        Self { net, server, login, cached: Mutex::new(None) }
    }

    /// Runs statements in one round trip. Returns the rows of each statement that has a result set,
    /// in order.
    pub(super) async fn query(
        &self,
        statements: &str,
        deadline: Duration,
    ) -> Result<Vec<Vec<Row>>, PostgresError> {
        match timeout(deadline, self.try_twice(statements)).await {
            Ok(answer) => answer,
            Err(_) => {
                // The connection is in an unknown state, so discard it.
                self.disconnect();
                Err(PostgresError::Unresponsive(format!("timed out after {deadline:?}")))
            }
        }
    }

    /// Returns the first column of the first row of a query.
    pub(super) async fn cell(
        &self,
        query: &str,
        deadline: Duration,
    ) -> Result<Option<String>, PostgresError> {
        let rows = self.query(query, deadline).await?.concat();
        Ok(rows.concat().into_iter().next().flatten())
    }

    /// Closes the cached connection, such as when the server stops or starts.
    pub(super) fn disconnect(&self) {
        self.cached.lock().take();
    }

    /// Runs statements on the cached connection, retrying on a new one if it has broken.
    async fn try_twice(&self, statements: &str) -> Result<Vec<Vec<Row>>, PostgresError> {
        let kept = self.cached.lock().clone();
        if let Some(session) = kept.filter(|session| !session.is_closed()) {
            match session.query_text(statements).await {
                Err(error) if session.is_closed() || !is_sql_error(&error) => {
                    self.discard_session(&session);
                    // The server may have executed the statements before the connection broke, but
                    // all statements here are safe to repeat.
                }
                answer => return answer.map_err(|error| convert_error(&error)),
            }
        }
        let session = Arc::new(self.connect().await?);
        *self.cached.lock() = Some(session.clone());
        let answer = session.query_text(statements).await;
        if session.is_closed() {
            self.discard_session(&session);
        }
        answer.map_err(|error| convert_error(&error))
    }

    fn discard_session(&self, session: &Arc<Session>) {
        let mut kept = self.cached.lock();
        if kept.as_ref().is_some_and(|kept| Arc::ptr_eq(kept, session)) {
            *kept = None;
        }
    }

    async fn connect(&self) -> Result<Session, PostgresError> {
        let MemberServer { host, port, .. } = &self.server;
        let mut config = tokio_postgres::Config::new();
        config.user(&self.login.user).dbname(DATABASE).application_name("Patroni");
        if let Some(password) = &self.login.password {
            config.password(password);
        }
        let opened = Session::open(&self.net, host, *port, &config).await;
        opened.map_err(|error| match error {
            postgres::Error::Connect(error) => {
                PostgresError::Unresponsive(format!("{host}:{port}: {error}"))
            }
            postgres::Error::Database(error) => PostgresError::Unresponsive(format_error(&error)),
        })
    }
}

/// Returns true for an SQL error that leaves the session usable.
fn is_sql_error(error: &tokio_postgres::Error) -> bool {
    error.as_db_error().is_some_and(|db_error| {
        // Error class 57P terminates the session.
        !db_error.code().code().starts_with("57P")
    })
}

fn convert_error(error: &tokio_postgres::Error) -> PostgresError {
    match error.as_db_error() {
        Some(db_error) if is_sql_error(error) => {
            PostgresError::Sql(format!("{} ({})", db_error.message(), db_error.code().code()))
        }
        _ => PostgresError::Unresponsive(format_error(error)),
    }
}

/// Quotes text as an SQL literal, assuming `standard_conforming_strings` (the default since 9.1).
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

pub(super) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

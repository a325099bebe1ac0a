//! Runs a request's SQL statements on a new database connection.

use std::io;
use std::time::Duration;

use squall_clients::postgres::{self, Session, format_error};
use squall_host::Host;
use tokio::time::timeout;

use crate::config::UsersDatabase;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot connect to the database: {0}")]
    Connect(#[source] io::Error),
    #[error("connecting to the database timed out after {0:?}")]
    ConnectTimeout(Duration),
    #[error("database error: {}", format_error(.0))]
    Database(#[from] tokio_postgres::Error),
    #[error("the database query timed out after {0:?}")]
    QueryTimeout(Duration),
    #[error("the query returned no row with the expected columns")]
    NoRow,
}

impl From<postgres::Error> for Error {
    fn from(error: postgres::Error) -> Self {
        match error {
            postgres::Error::Connect(error) => Self::Connect(error),
            postgres::Error::Database(error) => Self::Database(error),
        }
    }
}

/// Connects, runs the statements in order, and disconnects. Returns the first result row, which
/// must have `N` non-NULL columns.
pub(crate) async fn query_row<const N: usize>(
    host: &Host,
    database: &UsersDatabase,
    statements: &[&str],
) -> Result<[String; N], Error> {
    let mut login = tokio_postgres::Config::new();
    login.user(&database.user).password(&database.password).dbname(&database.name);
    let opening = Session::open(&host.net, &database.host, database.port, &login);
    let session = timeout(database.connect_timeout, opening)
        .await
        .map_err(|_| Error::ConnectTimeout(database.connect_timeout))??;
    let limit = if host.injected_bugs.has("users-api/no-query-deadline") {
        database.query_timeout * 1000
    } else {
        database.query_timeout
    };
    let asking = async {
        let mut rows = Vec::new();
        for statement in statements {
            rows.extend(session.query_text(statement).await?.concat());
        }
        Ok::<_, Error>(rows)
    };
    let rows = timeout(limit, asking).await.map_err(|_| Error::QueryTimeout(limit))??;
    session.terminate().await;
    let row = rows.into_iter().next().ok_or(Error::NoRow)?;
    let values: Option<Vec<String>> = row.into_iter().collect();
    let values = values.ok_or(Error::NoRow)?;
    values.try_into().map_err(|_| Error::NoRow)
}

//! A connection to one member. Inserts rows, returns their WAL position and classifies the outcome.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use squall_clients::postgres::{self, Row};
use tokio::time::timeout;

use crate::app::PostgresWorkload;
use crate::config::DatabaseMember;
use crate::line::truncate_message;

/// The statement that creates the workload's table on a member that lacks it.
const TABLE: &str = "CREATE TABLE IF NOT EXISTS witness (\
    run text NOT NULL, n bigint NOT NULL, member text NOT NULL, PRIMARY KEY (run, n))";

const READ_ONLY: &str = "25006";
const NO_TABLE: &str = "42P01";

pub(crate) struct MemberSession {
    open: postgres::Session,
    /// True if the server sent a warning since the last statement started.
    warned: Arc<AtomicBool>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WalPosition {
    pub(crate) timeline: u32,
    pub(crate) lsn: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    /// The member reported a successful commit.
    Acknowledged(WalPosition),
    /// The write was rejected because the member is a standby.
    ReadOnly,
    /// The write definitely failed, with this error.
    Refused(String),
    /// The write failed because the table was missing. The table may exist now.
    NoTable,
    /// The write may have committed or may still commit. The connection is unusable.
    Unknown(String),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("cannot connect to PostgreSQL: {0}")]
    Connect(#[source] io::Error),
    #[error("cannot start a PostgreSQL session: {}", postgres::format_error(.0))]
    Login(#[source] tokio_postgres::Error),
    #[error("timed out connecting to PostgreSQL")]
    Timeout,
}

fn error_message(error: &tokio_postgres::Error) -> String {
    truncate_message(&postgres::format_error(error))
}

impl MemberSession {
    pub(crate) async fn open(
        app: &PostgresWorkload,
        member: &DatabaseMember,
    ) -> Result<Self, ConnectError> {
        let config = &app.config;
        let mut login = tokio_postgres::Config::new();
        login
            .user(&config.user)
            .password(&config.password)
            .dbname(&config.database)
            .application_name("pg-witness");
        let warned = Arc::new(AtomicBool::new(false));
        let heard = warned.clone();
        let opening = async {
            let stream = app.host.net.connect_name(&member.host, member.port).await;
            let stream = stream.map_err(ConnectError::Connect)?;
            let opening = postgres::Session::from_stream(stream, &login, move |notice| {
                if notice.severity() == "WARNING" {
                    heard.store(true, Ordering::Relaxed);
                }
            });
            opening.await.map_err(ConnectError::Login)
        };
        let opened = timeout(config.connect_timeout, opening).await;
        let open = opened.map_err(|_| ConnectError::Timeout)??;
        Ok(Self { open, warned })
    }

    /// Returns true if the connection has not been closed.
    pub(crate) fn is_open(&self) -> bool {
        !self.open.is_closed()
    }

    /// Inserts a row in its own transaction.
    pub(crate) async fn insert(
        &self,
        app: &PostgresWorkload,
        member: &DatabaseMember,
        n: u64,
    ) -> WriteOutcome {
        // Member names were validated when the configuration was parsed.
        let statement = format!(
            "INSERT INTO witness (run, n, member) VALUES ('{}', {n}, '{}') \
             RETURNING pg_current_wal_insert_lsn(), pg_walfile_name(pg_current_wal_insert_lsn())",
            app.run, member.name
        );
        self.warned.store(false, Ordering::Relaxed);
        let asked = self.open.query_text(&statement);
        let answer = match timeout(app.config.write_timeout, asked).await {
            Err(_) => return WriteOutcome::Unknown("the query timed out".to_owned()),
            Ok(Err(error)) => return self.handle_insert_error(app, &error).await,
            Ok(Ok(answer)) => answer,
        };
        if self.warned.load(Ordering::Relaxed) {
            // PostgreSQL's `syncrep.c`: cancelling the wait for a standby returns success with the
            // warning "The transaction has already committed locally, but might not have been
            // replicated to the standby."
            return WriteOutcome::Unknown("acknowledged with a warning".to_owned());
        }
        match parse_wal_position(&answer) {
            Some(place) => WriteOutcome::Acknowledged(place),
            None => WriteOutcome::Unknown("the query returned no row with an LSN".to_owned()),
        }
    }

    async fn handle_insert_error(
        &self,
        app: &PostgresWorkload,
        error: &tokio_postgres::Error,
    ) -> WriteOutcome {
        match sqlstate(error) {
            Some(READ_ONLY) => WriteOutcome::ReadOnly,
            Some(NO_TABLE) => {
                let made = self.open.batch_execute(TABLE);
                match timeout(app.config.write_timeout, made).await {
                    Ok(Ok(())) => WriteOutcome::NoTable,
                    Ok(Err(error)) if sqlstate(&error) == Some(READ_ONLY) => WriteOutcome::ReadOnly,
                    Ok(Err(error)) => WriteOutcome::Refused(error_message(&error)),
                    Err(_) => WriteOutcome::Refused("timed out creating the table".to_owned()),
                }
            }
            // These errors apply to the session, not the statement, so they may arrive after the
            // commit.
            Some(code) if code.starts_with("57P") || code.starts_with("08") => {
                WriteOutcome::Unknown(error_message(error))
            }
            Some(_) => WriteOutcome::Refused(error_message(error)),
            None => WriteOutcome::Unknown(error_message(error)),
        }
    }

    /// Returns up to `limit` row numbers of this process that are greater than `after`, in order.
    pub(crate) async fn read_row_numbers(
        &self,
        app: &PostgresWorkload,
        after: u64,
        limit: usize,
    ) -> Result<Vec<u64>, String> {
        let statement = format!(
            "SELECT n FROM witness WHERE run = '{}' AND n > {after} ORDER BY n LIMIT {limit}",
            app.run
        );
        let asked = self.open.query_text(&statement);
        let answer = timeout(app.config.write_timeout, asked).await;
        let answer = answer.map_err(|_| "the query timed out".to_owned())?;
        let answer = answer.map_err(|error| error_message(&error))?;
        let number = |row: &Row| row.first()?.as_deref()?.parse().ok();
        let numbers: Option<Vec<u64>> = answer.iter().flatten().map(number).collect();
        numbers.ok_or_else(|| "the query returned a row without an integer id".to_owned())
    }
}

/// Returns the error's SQLSTATE, if the server sent one.
fn sqlstate(error: &tokio_postgres::Error) -> Option<&str> {
    error.as_db_error().map(|db_error| db_error.code().code())
}

/// Extracts the WAL position from an insert's result. A segment name starts with its timeline as
/// eight hex digits (`XLogFileName` in PostgreSQL's `xlog_internal.h`).
fn parse_wal_position(answer: &[Vec<Row>]) -> Option<WalPosition> {
    let row = answer.iter().flatten().next()?;
    let segment = row.get(1)?.as_deref()?;
    Some(WalPosition {
        timeline: u32::from_str_radix(segment.get(..8)?, 16).ok()?,
        lsn: row.first()?.clone()?,
    })
}

//! tokio-postgres over a host's network. [`connect`] replaces `tokio_postgres::connect`.
//!
//! Out of scope: timeouts, which are up to the caller, and pooling.

mod dial;

use std::future::poll_fn;
use std::io;
use std::ops::Deref;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::net::Net;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_postgres::error::DbError;
use tokio_postgres::{AsyncMessage, Client, Config, NoTls, SimpleQueryMessage};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

pub use dial::connect;

/// Timeout for sending the Terminate message, which has no response.
const TERMINATE_TIMEOUT: Duration = Duration::from_millis(100);

/// A row in text format. `None` is NULL.
pub type Row = Vec<Option<String>>;

/// An open PostgreSQL session. Dereferences to [`Client`]. Dropping it closes the socket, even
/// during a query.
pub struct Session {
    client: Client,
    /// The task that drives the connection's I/O.
    driver: AbortOnDropHandle<()>,
    closed: CancellationToken,
}

/// A connection or query failure.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Name resolution or the TCP connection failed.
    #[error("no connection: {0}")]
    Connect(#[source] io::Error),
    /// The server returned an error, or the connection was lost.
    #[error("{}", format_error(.0))]
    Database(#[from] tokio_postgres::Error),
}

impl Session {
    /// Resolves `host`, connects and authenticates. The future is boxed so that tokio-postgres'
    /// connection code is compiled only once.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Connect`] if the server is unreachable, and [`Error::Database`] if startup
    /// or authentication fails.
    pub fn open<'a>(
        net: &'a Net,
        host: &'a str,
        port: u16,
        login: &'a Config,
    ) -> BoxFuture<'a, Result<Self, Error>> {
        Box::pin(async move {
            let stream = net.connect_name(host, port).await;
            let stream = stream.map_err(Error::Connect)?;
            Ok(Self::from_stream(stream, login, |_| {}).await?)
        })
    }

    /// Starts a session on an existing stream. Server notices are passed to `on_notice`, each
    /// before the result of the statement that caused it.
    ///
    /// # Errors
    ///
    /// Fails if startup or authentication fails.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub async fn from_stream(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        login: &Config,
        mut on_notice: impl FnMut(DbError) + Send + 'static,
    ) -> Result<Self, tokio_postgres::Error> {
        let (client, mut connection) = login.connect_raw(stream, NoTls).await?;
        let closed = CancellationToken::new();
        let closes = closed.clone().drop_guard();
        let driver = tokio::spawn(async move {
            let _closes = closes;
            // The client reports connection errors to pending queries.
            while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                if let AsyncMessage::Notice(notice) = message {
                    on_notice(notice);
                }
            }
        });
        let driver = AbortOnDropHandle::new(driver);
        Ok(Self { client, driver, closed })
    }

    /// Returns a future that completes when either side closes the connection.
    pub fn closed(&self) -> impl Future<Output = ()> + Send + use<> {
        self.closed.clone().cancelled_owned()
    }

    /// Runs statements with the simple query protocol, in one round trip. Returns the result sets
    /// in order.
    ///
    /// # Errors
    ///
    /// Fails if a statement fails or the connection is lost.
    pub async fn query_text(
        &self,
        statements: &str,
    ) -> Result<Vec<Vec<Row>>, tokio_postgres::Error> {
        let mut sets: Vec<Vec<Row>> = Vec::new();
        for message in self.client.simple_query(statements).await? {
            match message {
                SimpleQueryMessage::RowDescription(_) => sets.push(Vec::new()),
                SimpleQueryMessage::Row(row) => {
                    let cells = (0..row.len()).map(|at| row.get(at).map(str::to_owned));
                    // The row description always precedes the rows.
                    if let Some(rows) = sets.last_mut() {
                        rows.push(cells.collect());
                    }
                }
                _ => {}
            }
        }
        Ok(sets)
    }

    /// Closes the session gracefully by sending Terminate.
    pub async fn terminate(self) {
        let Self { client, driver, .. } = self;
        drop(client);
        // A timeout is harmless: all results have been received.
        let _ = timeout(TERMINATE_TIMEOUT, driver).await;
    }
}

impl Deref for Session {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

/// Formats an error with its SQLSTATE or cause, which tokio-postgres omits from `Display`.
pub fn format_error(error: &tokio_postgres::Error) -> String {
    match (error.as_db_error(), std::error::Error::source(error)) {
        (Some(output), _) => format!("{} ({})", output.message(), output.code().code()),
        (None, Some(cause)) => format!("{error}: {cause}"),
        (None, None) => error.to_string(),
    }
}

/// Reformats a timestamp such as `2025-09-10 01:33:07.8225+00` as Python prints it, with six
/// fractional digits and minutes in the offset. Patroni and the reference applications are written
/// in Python.
pub fn python_timestamp(timestamp: &str) -> String {
    let Some(at) = timestamp.rfind(['+', '-']).filter(|at| *at > 10) else {
        return timestamp.to_owned();
    };
    let (clock, offset) = timestamp.split_at(at);
    let clock = match clock.split_once('.') {
        Some((seconds, fraction)) => format!("{seconds}.{fraction:0<6}"),
        None => clock.to_owned(),
    };
    let minutes = if offset.contains(':') { "" } else { ":00" };
    format!("{clock}{offset}{minutes}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_match_python_format() {
        let cases = [
            ("2025-09-10 01:33:07.822576+00", "2025-09-10 01:33:07.822576+00:00"),
            ("2025-09-10 01:33:07.8+00", "2025-09-10 01:33:07.800000+00:00"),
            ("2025-09-10 01:33:07+02", "2025-09-10 01:33:07+02:00"),
            ("2025-09-10 01:33:07.5-03:30", "2025-09-10 01:33:07.500000-03:30"),
        ];
        for (given, wanted) in cases {
            assert_eq!(python_timestamp(given), wanted);
        }
    }
}

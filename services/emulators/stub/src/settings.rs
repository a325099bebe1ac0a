//! The stub's scenario settings: `use: {mine/api: {stub: {port: 8080, …}}}`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use squall_host::duration;
use squall_yaml::{Either, InvalidValue, Located, scalar};

/// A generic web service that replaces yours. Omitted settings are inferred from your system's
/// files.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Stub")]
pub struct StubSettings {
    /// Port to listen on.
    pub port: Option<Located<u16>>,
    /// PostgreSQL URL (`postgres://USER:PASSWORD@HOST:PORT/DATABASE`), or `none`.
    pub database: Option<Located<String>>,
    /// URLs that each request calls, in order, such as `http://HOST:PORT/PATH` or `redis://HOST`.
    pub calls: Option<Vec<Located<String>>>,
    /// The connection pool to emulate: a library (`hikaricp`, `sqlalchemy`, `gorm`,
    /// `node-postgres`, `sqlx`, or `none` for one connection per request), or a library with
    /// overrides. Default: inferred from the image.
    pub pool: Option<Either<PoolLibrary, PoolSettings>>,
    /// The work done per request, except for health checks.
    pub request: RequestSettings,
    /// Number of immediate retries after any database error. Default: 0.
    pub retries: u32,
    /// Timeout for database statements and calls to other services. Default: none for statements
    /// and `http://` calls, and 10s for other calls.
    pub timeout: Option<Time>,
    /// Startup behaviour.
    pub start: StartSettings,
}

/// A connection pool library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PoolLibrary {
    /// Java's HikariCP with pgJDBC, as in Spring Boot.
    #[default]
    Hikaricp,
    /// Python's SQLAlchemy with psycopg.
    Sqlalchemy,
    /// Go's `database/sql` with pgx.
    Gorm,
    /// JavaScript's `pg.Pool`.
    NodePostgres,
    /// Rust's sqlx.
    Sqlx,
    /// No pool: one connection per request.
    None,
}

/// A connection pool that overrides some of a library's defaults.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PoolSettings {
    /// The library whose defaults apply to omitted settings. Default: inferred from the image.
    pub like: Option<PoolLibrary>,
    /// Maximum number of connections.
    pub size: Option<Located<usize>>,
    /// How long a request waits for a free connection.
    pub wait: Option<Time>,
    /// Connections that are idle for this duration are not reused.
    pub max_idle: Option<Time>,
    /// Connections older than this are not reused.
    pub max_age: Option<Time>,
    /// A statement that must succeed before a connection is reused. An empty string sends a ping;
    /// `none` disables the check.
    pub check: Option<String>,
    /// Only connections that have been idle for this duration are checked.
    pub check_after: Option<Time>,
    /// If true, the process exits when the server closes an idle connection, as a Node.js process
    /// does without a handler for its pool's `error` event.
    pub crashes: Option<bool>,
}

/// The work done per request, except for health checks.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RequestSettings {
    /// Number of queries per GET, HEAD or OPTIONS request. Default: 1.
    pub reads: u32,
    /// Number of rows written, in one transaction, per request other than GET, HEAD or OPTIONS.
    /// Default: 1.
    pub writes: u32,
    /// Additional processing time per request. Default: 0s.
    pub duration: Time,
}

impl Default for RequestSettings {
    fn default() -> Self {
        Self { reads: 1, writes: 1, duration: Time(Duration::ZERO) }
    }
}

/// The stub's startup behaviour.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(default)]
pub struct StartSettings {
    /// Time until the stub starts listening. Default: 50ms.
    pub duration: Time,
    /// What to do if the database is unavailable at startup. Default: `serve`.
    pub without_database: MissingDatabase,
}

impl Default for StartSettings {
    fn default() -> Self {
        Self { duration: Time(Duration::from_millis(50)), without_database: MissingDatabase::Serve }
    }
}

/// What the stub does if the database is unavailable at startup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MissingDatabase {
    /// Listen anyway. Requests that need the database fail.
    #[default]
    Serve,
    /// Retry until the database responds, then listen.
    Wait,
    /// Exit, as many frameworks do. The container's restart policy then applies.
    Exit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time(pub Duration);

scalar!(read Time, "a duration", ["30s", "5ms"]);

impl FromStr for Time {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let time = duration::parse(text);
        time.map(Self).map_err(|_| InvalidValue::default())
    }
}

impl fmt::Display for PoolLibrary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Hikaricp => "HikariCP",
            Self::Sqlalchemy => "SQLAlchemy",
            Self::Gorm => "GORM",
            Self::NodePostgres => "node-postgres",
            Self::Sqlx => "sqlx",
            Self::None => "no pool",
        })
    }
}

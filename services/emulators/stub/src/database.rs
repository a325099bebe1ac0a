//! Infers the stub's PostgreSQL database from the first of these sources that specifies one:
//!
//! 1. `database` in the scenario;
//! 2. a connection string in any environment variable: `postgres://…`, `jdbc:postgresql://…`,
//!    `Host=db;Database=…`, `host=db dbname=…`;
//! 3. individual variables: `DB_HOST`, `PGUSER`, `POSTGRES_PASSWORD`, `SPRING_DATASOURCE_USERNAME`,
//!    …;
//! 4. the system's only PostgreSQL server.
//!
//! The credentials and database name default to those in that server's environment.
//!
//! A missing database is created if a command in the system would create it: `rails db:prepare`,
//! `prisma migrate deploy`.

use std::collections::BTreeMap;

use squall_host::ProcessSpec;
use squall_host::launch::NeighbourService;
use tokio_postgres::config::Host as Server;

use crate::neighbours::STUB_PROGRAM;
use crate::{protocol, variable};

/// Framework commands that create the configured database.
const CREATE_COMMANDS: &[&str] = &[
    "createdb",
    "db:create",
    "db:prepare",
    "db:reset",
    "db:setup",
    "diesel database",
    "diesel setup",
    "doctrine:database:create",
    "ecto.create",
    "ecto.reset",
    "ecto.setup",
    "ef database update",
    "prisma db push",
    "prisma migrate",
    "sqlx database",
];

/// A database's address and credentials. Does not implement `Debug`, to protect the password.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseTarget {
    pub host: String,
    pub port: u16,
    pub user: String,
    pub password: String,
    pub name: String,
    /// True if the client rejects connections without TLS (`sslmode=require`).
    pub needs_tls: bool,
}

/// The connection parameters from one source, any of which may be missing.
#[derive(Clone, Default, PartialEq, Eq)]
struct ConnectionParams {
    host: Option<String>,
    port: Option<u16>,
    user: Option<String>,
    password: Option<String>,
    name: Option<String>,
    ssl: Option<String>,
}

/// Returns the inferred database, if any, and an explanation of the choice.
pub(crate) fn find(launch: &ProcessSpec) -> (Option<DatabaseTarget>, String) {
    let neighbours = &launch.topology.neighbours;
    let named = |host: &String| neighbours.iter().find(|other| other.names.contains(host));
    let is_other = |host: &String| named(host).is_some_and(has_other_protocol);
    let (output, by) = match find_connection_string(&launch.env, is_other) {
        Some((output, name)) => (output.or(parts(&launch.env)), name.to_owned()),
        None => {
            let by = variable::find(&launch.env, |end| means(end, HOST));
            (parts(&launch.env), by.map_or("", |(name, _)| name).to_owned())
        }
    };
    if let Some(host) = output.host.as_ref().filter(|host| is_other(host)) {
        return (None, format!("{by} names `{host}`, which is not PostgreSQL"));
    }
    let own: Vec<&NeighbourService> = neighbours.iter().filter(|it| is_postgres(it)).collect();
    if let Some(host) = &output.host {
        let named = named(host);
        if named.is_none_or(|other| other.program != STUB_PROGRAM) {
            let official = named.filter(|other| is_postgres(other));
            let official = official.or(own.first().copied()).map(params_from_image);
            let why = format!("{by} in its environment");
            return (Some(output.or(official.unwrap_or_default()).with_defaults()), why);
        }
    }
    match (&own[..], output.host.clone()) {
        ([only], None) => {
            let why = "the only PostgreSQL here".to_owned();
            (Some(output.or(params_from_image(only)).with_defaults()), why)
        }
        // The credentials for that host are not valid on this server.
        ([only], Some(host)) => {
            let why = format!("the only PostgreSQL here, since `{host}` is not emulated");
            (Some(params_from_image(only).with_defaults()), why)
        }
        ([], Some(host)) => (None, format!("{by} names `{host}`, which is not emulated")),
        ([], None) => (None, "none is configured".to_owned()),
        (_, _) => (None, "there are several; select one with `database:`".to_owned()),
    }
}

/// Returns the command that creates the database, if the system's manifests contain one.
pub(crate) fn find_create_command(launch: &ProcessSpec) -> Option<&'static str> {
    let commands = &launch.topology.commands;
    let mut makers = CREATE_COMMANDS.iter().copied();
    makers.find(|maker| commands.iter().any(|command| command.contains(maker)))
}

/// Parses the value of `database:` in a scenario.
pub(crate) fn read(text: &str) -> Option<DatabaseTarget> {
    url(text).filter(|output| output.host.is_some()).map(ConnectionParams::with_defaults)
}

/// Returns true for an emulated or real PostgreSQL server, but not for a proxy on its port.
fn is_postgres(neighbour: &NeighbourService) -> bool {
    let is_real = || neighbour.program == "run" && detect_protocol(neighbour) == Some("postgres");
    neighbour.program == "postgres" || is_real()
}

/// Returns true for a server with another well-known protocol, such as MySQL or Redis.
fn has_other_protocol(neighbour: &NeighbourService) -> bool {
    detect_protocol(neighbour).is_some_and(|scheme| scheme != "postgres")
}

fn detect_protocol(neighbour: &NeighbourService) -> Option<&'static str> {
    let mut ports = neighbour.ports.iter();
    ports.find_map(|port| protocol::scheme_for_port(*port))
}

impl ConnectionParams {
    /// Fills in missing parameters from `other`.
    fn or(self, other: Self) -> Self {
        Self {
            host: self.host.or(other.host),
            port: self.port.or(other.port),
            user: self.user.or(other.user),
            password: self.password.or(other.password),
            name: self.name.or(other.name),
            ssl: self.ssl.or(other.ssl),
        }
    }

    /// Fills in missing parameters with libpq's defaults.
    fn with_defaults(self) -> DatabaseTarget {
        let user = self.user.unwrap_or_else(|| "postgres".to_owned());
        DatabaseTarget {
            host: self.host.unwrap_or_else(|| "localhost".to_owned()),
            port: self.port.unwrap_or(5_432),
            password: self.password.unwrap_or_default(),
            name: self.name.unwrap_or_else(|| user.clone()),
            user,
            needs_tls: self.ssl.is_some_and(|mode| needs_tls(&mode)),
        }
    }
}

/// Returns true for `require`, `verify-full` and similar modes, and for `true` in drivers with a
/// boolean option.
fn needs_tls(mode: &str) -> bool {
    let mode = mode.to_ascii_lowercase();
    ["require", "verify", "true"].iter().any(|word| mode.starts_with(word))
}

/// Returns the parameters that the official PostgreSQL image derives from its environment.
fn params_from_image(neighbour: &NeighbourService) -> ConnectionParams {
    let get = |name: &str| neighbour.env.get(name).cloned();
    ConnectionParams {
        host: neighbour.names.first().cloned(),
        port: get("PGPORT").and_then(|port| port.parse().ok()),
        user: get("POSTGRES_USER"),
        password: get("POSTGRES_PASSWORD"),
        name: get("POSTGRES_DB"),
        ssl: None,
    }
}

/// Returns the first connection string in the environment, with its variable name. `DATABASE_URL`
/// takes precedence.
fn find_connection_string(
    env: &BTreeMap<String, String>,
    is_other: impl Fn(&String) -> bool,
) -> Option<(ConnectionParams, &str)> {
    let pairs = |value| pairs(value).filter(|output| !output.host.as_ref().is_some_and(&is_other));
    let usual = env.get_key_value("DATABASE_URL").into_iter();
    usual
        .chain(env)
        .find_map(|(name, value)| Some((url(value).or_else(|| pairs(value))?, name.as_str())))
}

/// Parses `postgres://…` URLs, including the schemes `jdbc:postgresql:`, `postgresql+asyncpg:` and
/// `ecto:`.
fn url(text: &str) -> Option<ConnectionParams> {
    let (scheme, rest) = text.trim().split_once("://")?;
    if !["postgres", "postgis", "pgsql", "ecto"].iter().any(|known| scheme.contains(known)) {
        return None;
    }
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    // tokio-postgres handles multiple hosts and percent-encoding. Query parameters are
    // driver-specific.
    let config: tokio_postgres::Config = format!("postgresql://{address}").parse().ok()?;
    let parameter = |key: &str| {
        let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(name, _)| *name == key).map(|(_, value)| value.to_owned())
    };
    let password = config.get_password().map(String::from_utf8_lossy);
    Some(ConnectionParams {
        host: config.get_hosts().iter().find_map(|host| match host {
            Server::Tcp(name) => Some(name.clone()),
            Server::Unix(_) => None,
        }),
        port: config.get_ports().first().copied(),
        user: config.get_user().map(str::to_owned).or_else(|| parameter("user")),
        password: password.map(Into::into).or_else(|| parameter("password")),
        name: config.get_dbname().map(str::to_owned),
        ssl: ["sslmode", "sslMode", "ssl"].into_iter().find_map(parameter),
    })
}

/// Parses key-value connection strings: `Host=db;Username=app;Password=…` (.NET) or `host=db
/// user=app` (libpq).
fn pairs(text: &str) -> Option<ConnectionParams> {
    let separator = if text.contains(';') { ';' } else { ' ' };
    let mut output = ConnectionParams::default();
    for part in text.split(separator).filter(|part| !part.trim().is_empty()) {
        let (key, value) = part.split_once('=')?;
        let key: String = key.split_whitespace().collect::<String>().to_lowercase();
        let value = Some(value.trim().trim_matches(['"', '\'']).to_owned());
        match &*key {
            "host" | "server" | "datasource" | "hostaddr" => output.host = value,
            "port" => output.port = value.and_then(|port| port.parse().ok()),
            "user" | "username" | "userid" | "uid" => output.user = value,
            "password" | "pwd" | "pass" => output.password = value,
            "database" | "dbname" | "db" | "initialcatalog" => output.name = value,
            "sslmode" => output.ssl = value,
            _ => {}
        }
    }
    let is_database = output.host.is_some() && (output.user.is_some() || output.name.is_some());
    is_database.then_some(output)
}

/// Prefixes that mark a variable as a database setting.
const DATABASE_PREFIXES: &[&str] =
    &["DATABASE", "DATASOURCE", "DB", "PG", "POSTGRES", "POSTGRESQL", "PSQL", "SQL", "TYPEORM"];
const HOST: &[&str] = &["HOST", "HOSTNAME", "ADDR", "ADDRESS", "SERVER", "ENDPOINT"];
const PORT: &[&str] = &["PORT"];
const USER: &[&str] = &["USER", "USERNAME", "LOGIN", "UID"];
const PASSWORD: &[&str] = &["PASSWORD", "PASS", "PASSWD", "PWD"];
const NAME: &[&str] = &["NAME", "DATABASE", "DB", "DBNAME"];
const SSL: &[&str] = &["SSLMODE", "SSL"];

fn means(end: &str, what: &[&str]) -> bool {
    let rests = DATABASE_PREFIXES.iter().filter_map(|mark| end.strip_prefix(mark));
    rests.into_iter().any(|rest| what.contains(&rest))
}

fn parts(env: &BTreeMap<String, String>) -> ConnectionParams {
    let get = |what| variable::find(env, |end| means(end, what)).map(|(_, value)| value.to_owned());
    // `db:5432` is a host with its port.
    let host = get(HOST);
    let (host, port) = match host.as_deref().and_then(|host| host.rsplit_once(':')) {
        Some((host, port)) => (Some(host.to_owned()), port.trim().parse().ok()),
        None => (host, None),
    };
    ConnectionParams {
        host,
        port: port.or(get(PORT).and_then(|port| port.trim().parse().ok())),
        user: get(USER),
        password: get(PASSWORD),
        name: get(NAME),
        ssl: get(SSL),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use squall_host::launch::ServiceTopology;

    use super::*;

    fn env(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let pairs = pairs.iter();
        pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    /// Returns the database that is inferred from the environment `own`, in a test system with
    /// PostgreSQL, HAProxy, MySQL and a stub.
    fn found(own: &[(&str, &str)]) -> String {
        let neighbour = |name: &str, program: &str, pairs: &[(&str, &str)]| NeighbourService {
            names: vec![name.to_owned()],
            program: program.to_owned(),
            env: env(pairs),
            is_in_front: false,
            ports: Vec::from_iter((program == "run").then_some(3_306)),
            needed: None,
        };
        let official =
            [("POSTGRES_USER", "root"), ("POSTGRES_PASSWORD", "top"), ("POSTGRES_DB", "shop")];
        let topology = ServiceTopology {
            neighbours: vec![
                neighbour("db", "postgres", &official),
                neighbour("pool", "haproxy", &[]),
                neighbour("own", "stub", &[]),
                neighbour("mysql", "run", &[]),
            ],
            ..ServiceTopology::default()
        };
        let launch =
            ProcessSpec { env: env(own), topology: Arc::new(topology), ..ProcessSpec::default() };
        match find(&launch).0 {
            Some(DatabaseTarget { host, port, user, password, name, needs_tls }) => {
                let tls = if needs_tls { " in TLS" } else { "" };
                format!("{user}:{password}@{host}:{port}/{name}{tls}")
            }
            None => "none".to_owned(),
        }
    }

    #[test]
    fn connection_strings_of_common_drivers_are_parsed() {
        for value in [
            "postgres://app:p%40ss@db:5433/orders?sslmode=disable&schema=public",
            "postgresql+asyncpg://app:p%40ss@db:5433/orders",
            "jdbc:postgresql://db:5433/orders?user=app&password=p@ss",
            "Host=db;Port=5433;Database=orders;User Id=app;Password=p@ss;Pooling=true",
            "host=db port=5433 dbname=orders user=app password=p@ss sslmode=disable",
        ] {
            assert_eq!(found(&[("ANY", value)]), "app:p@ss@db:5433/orders", "{value}");
        }
    }

    #[test]
    fn tls_requirement_is_detected_in_common_formats() {
        for (name, value, insists) in [
            ("URL", "postgres://a:b@db/c?sslmode=require", true),
            ("URL", "jdbc:postgresql://db/c?ssl=true&user=a", true),
            ("URL", "Host=db;Database=c;SSL Mode=VerifyFull", true),
            ("URL", "postgres://a:b@db/c?sslmode=prefer", false),
            ("PGSSLMODE", "verify-full", true),
            ("DB_SSL", "false", false),
        ] {
            assert_eq!(found(&[(name, value)]).ends_with(" in TLS"), insists, "{value}");
        }
    }

    #[test]
    fn database_parameters_missing_from_the_url_are_taken_from_the_environment() {
        let spring = [
            ("SPRING_DATASOURCE_URL", "jdbc:postgresql://pool/orders"),
            ("SPRING_DATASOURCE_USERNAME", "app"),
            ("SPRING_DATASOURCE_PASSWORD", "x"),
        ];
        assert_eq!(found(&spring), "app:x@pool:5432/orders");
        let parts = [
            ("APP_DB_HOST", "db:5433"),
            ("PGUSER", "app"),
            ("POSTGRES_PASSWORD", "x"),
            ("DB_NAME", "orders"),
        ];
        assert_eq!(found(&parts), "app:x@db:5433/orders");
        assert_eq!(found(&[("DB_HOST", "db")]), "root:top@db:5432/shop");
        assert_eq!(found(&[("DB_HOST", "pool")]), "root:top@pool:5432/shop");
    }

    #[test]
    fn stub_uses_the_only_postgres_service_if_no_database_is_configured() {
        assert_eq!(found(&[]), "root:top@db:5432/shop");
        // A custom PgBouncer image has no emulator.
        assert_eq!(found(&[("DB_HOST", "own"), ("DB_USER", "app")]), "root:top@db:5432/shop");
        assert_eq!(found(&[("MONGODB_HOST", "own")]), "root:top@db:5432/shop");
    }

    #[test]
    fn non_postgres_database_is_not_selected() {
        assert_eq!(found(&[("DB_HOST", "mysql")]), "none");
        let net = [("ConnectionStrings__Shop", "Server=mysql;Database=shop")];
        assert_eq!(found(&net), "root:top@db:5432/shop");
    }
}

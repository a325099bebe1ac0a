//! Emulates pg_isready(1), which checks whether a PostgreSQL server accepts connections.

use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_postgres::postmaster::SOCKET;
use squall_shell::seconds;
use squall_shell::tool::{ShellTool, ToolContext};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[derive(Clone, Debug)]
pub(super) struct PgIsReady {
    host: Option<String>,
    port: Option<String>,
    timeout: Duration,
}

/// pg_isready's default timeout (PostgreSQL, `src/bin/scripts/pg_isready.c`).
const PG_TIMEOUT: Duration = Duration::from_secs(3);
/// Linux's TCP connect timeout, used for `-t 0`, which disables the real pg_isready's timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);
const PG_PORT: u16 = 5432;

/// Exit statuses of pg_isready (PostgreSQL manual, pg_isready, "Exit Status").
const ACCEPTING: i32 = 0;
const REJECTING: i32 = 1;
const NO_RESPONSE: i32 = 2;
const NO_ATTEMPT: i32 = 3;

pub(super) fn pg_isready(args: &[&str]) -> Result<PgIsReady, String> {
    let mut check = PgIsReady { host: None, port: None, timeout: PG_TIMEOUT };
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let (name, attached) = match arg.strip_prefix("--") {
            Some(long) => match long.split_once('=') {
                Some((name, value)) => (name, Some(value)),
                None => (long, None),
            },
            None => match arg.strip_prefix('-').and_then(|rest| rest.split_at_checked(1)) {
                Some((letter, "")) => (letter, None),
                Some((letter, value)) => (letter, Some(value)),
                None => return Err(format!("pg_isready: unexpected argument `{arg}`")),
            },
        };
        let mut value = || {
            attached
                .or_else(|| args.next().copied())
                .ok_or_else(|| format!("pg_isready: {arg} requires a value"))
        };
        match name {
            "h" | "host" => check.host = Some(value()?.to_owned()),
            "p" | "port" => check.port = Some(value()?.to_owned()),
            "t" | "timeout" => check.timeout = seconds(value()?)?,
            // The user and database do not affect the result.
            "U" | "username" | "d" | "dbname" => drop(value()?),
            "q" | "quiet" => {}
            _ => return Err(format!("pg_isready: unsupported option {arg}")),
        }
    }
    Ok(check)
}

impl ShellTool for PgIsReady {
    fn run<'a>(&'a self, at: ToolContext<'a>) -> BoxFuture<'a, CommandOutput> {
        Box::pin(self.execute(at))
    }
}

impl PgIsReady {
    async fn execute(&self, at: ToolContext<'_>) -> CommandOutput {
        // Without a host, use the Unix socket, which works even if the server does not listen on
        // TCP.
        let given = at.option_or_env(&self.host, "PGHOST");
        let (name, shown) = match given.filter(|name| !name.starts_with('/')) {
            Some(name) => (name.clone(), name),
            None => (SOCKET.to_string(), "/var/run/postgresql".to_owned()),
        };
        let port = at.option_or_env(&self.port, "PGPORT");
        let Ok(port) = port.map_or(Ok(PG_PORT), |text| text.parse()) else {
            return CommandOutput::status(NO_ATTEMPT);
        };
        let timeout = match self.timeout {
            Duration::ZERO => CONNECT_TIMEOUT,
            timeout => timeout,
        };
        let ask = ping_server(at.host, &name, port);
        let status = tokio::time::timeout(timeout, ask).await;
        let status = status.ok().and_then(Result::ok).unwrap_or(NO_RESPONSE);
        let word = match status {
            ACCEPTING => "accepting connections",
            REJECTING => "rejecting connections",
            _ => "no response",
        };
        CommandOutput::with_stdout(status, format!("{shown}:{port} - {word}\n"))
    }
}

/// Sends a startup message and classifies the first response, like libpq's `PQping`.
async fn ping_server(host: &Host, name: &str, port: u16) -> std::io::Result<i32> {
    let mut stream = host.net.connect_name(name, port).await?;
    let mut message = Vec::new();
    message.extend(196_608_u32.to_be_bytes());
    message.extend(b"user\0postgres\0database\0postgres\0\0");
    let length = u32::try_from(message.len() + 4).map_err(std::io::Error::other)?;
    stream.write_all(&length.to_be_bytes()).await?;
    stream.write_all(&message).await?;
    let kind = stream.read_u8().await?;
    if kind != b'E' {
        // An authentication request means that the server accepts connections.
        return Ok(ACCEPTING);
    }
    const ERROR_MAX: u32 = 10_000;
    let length = stream.read_u32().await?.clamp(4, ERROR_MAX) - 4;
    let mut error = Vec::new();
    stream.take(length.into()).read_to_end(&mut error).await?;
    let sqlstate = error.split(|&byte| byte == 0).find_map(|field| field.strip_prefix(b"C"));
    // These codes mean starting up, shutting down or recovering. Any other error comes from a
    // running server.
    let rejecting = [&b"57P03"[..], b"57P01", b"57P02"];
    Ok(match sqlstate {
        Some(code) if rejecting.contains(&code) => REJECTING,
        _ => ACCEPTING,
    })
}

//! Configuration from environment variables.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use squall_host::net::HostPort;
use squall_host::{Diagnostics, Environment, ProcessSpec};

/// Workload settings. Each field lists its environment variable.
#[derive(Clone, PartialEq, Eq)]
pub struct Config {
    /// `LISTEN`: the HTTP listen address. Default: `0.0.0.0:8090`.
    pub listen: SocketAddr,
    /// `MEMBERS` (required): the servers and their names in the log, such as
    /// `pg0=pg0:5432,pg1=pg1:5432`.
    pub members: Vec<DatabaseMember>,
    /// `DB_USER`: the database user, which must be allowed to create a table. Default: `postgres`.
    pub user: String,
    pub password: String,
    /// `DB_NAME`: the database name. Default: `postgres`.
    pub database: String,
    /// `RATE`: write attempts per second to each member. Default: 10.
    pub rate: u32,
    /// `DURATION_S`: how long to write, in seconds. Default: until stopped.
    pub duration: Option<Duration>,
    /// `CONNECT_TIMEOUT_MS`: total timeout for DNS lookup, handshake and login. Default: 2000.
    pub connect_timeout: Duration,
    /// `WRITE_TIMEOUT_MS`: timeout for one write, or one query of the final read. Default: 5000.
    pub write_timeout: Duration,
    /// `STOP_TIMEOUT_MS`: timeout for the final read after writing stops. Default: 60000.
    pub stop_timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseMember {
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("listen", &self.listen)
            .field("members", &self.members)
            .field("user", &self.user)
            .field("database", &self.database)
            .finish_non_exhaustive()
    }
}

impl Config {
    /// Reads the configuration from the environment. The error lists every invalid value.
    pub fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut environment = Environment::without_args(launch, "postgres-workload");
        let duration_s: u64 = environment.parsed("DURATION_S", 0);
        let config = Self {
            listen: environment.parsed("LISTEN", (Ipv4Addr::UNSPECIFIED, 8090).into()),
            members: members(&mut environment),
            user: environment.text(&["DB_USER"], "postgres"),
            password: environment.text(&["DB_PASSWORD"], ""),
            database: environment.text(&["DB_NAME"], "postgres"),
            rate: environment.positive("RATE", 10),
            duration: (duration_s > 0).then(|| Duration::from_secs(duration_s)),
            connect_timeout: environment.milliseconds("CONNECT_TIMEOUT_MS", 2_000),
            write_timeout: environment.milliseconds("WRITE_TIMEOUT_MS", 5_000),
            stop_timeout: environment.milliseconds("STOP_TIMEOUT_MS", 60_000),
        };
        environment.check()?;
        Ok(config)
    }
}

fn members(environment: &mut Environment<'_>) -> Vec<DatabaseMember> {
    const NAME: &str = "MEMBERS";
    let text = environment.text(&[NAME], "");
    let parts = text.split(',').map(str::trim);
    let parts = parts.filter(|part| !part.is_empty());
    let members: Option<Vec<DatabaseMember>> = parts.map(member).collect();
    let members = members.unwrap_or_default();
    let mut names: Vec<&str> = members.iter().map(|member| &*member.name).collect();
    names.sort_unstable();
    names.dedup();
    if members.is_empty() || names.len() < members.len() {
        let why = "expected a list with unique names, such as `pg0=pg0:5432,pg1=pg1:5432`";
        environment.report_invalid(NAME, &text, why);
    }
    members
}

/// Parses `NAME=HOST:PORT`. The port is optional.
fn member(text: &str) -> Option<DatabaseMember> {
    let (name, address) = text.split_once('=')?;
    let HostPort { host, port } = HostPort::parse(address, Some(5432))?;
    // The name is inserted unescaped into SQL statements and log lines.
    let is_good = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    (!name.is_empty() && name.chars().all(is_good)).then(|| DatabaseMember {
        name: name.to_owned(),
        host,
        port,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn read(env: &[(&str, &str)]) -> Result<Config, Diagnostics> {
        let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        Config::read(&ProcessSpec { env: env.iter().map(pair).collect(), ..ProcessSpec::default() })
    }

    #[test]
    fn parses_named_members_and_hides_password() {
        let env = [("MEMBERS", "pg0=10.0.10.5, pg1=db-1:6432"), ("DB_PASSWORD", "hush")];
        let config = read(&env).unwrap();
        let members = config.members.iter();
        let members: Vec<_> = members.map(|m| (&*m.name, &*m.host, m.port)).collect();
        assert_eq!(members, [("pg0", "10.0.10.5", 5432), ("pg1", "db-1", 6432)]);
        assert!(!format!("{config:?}").contains("hush"));
    }

    #[test]
    fn error_lists_every_invalid_value() {
        for members in ["", "pg0", "pg0=a,pg0=b", "p'g=a:1", "pg0=a:x"] {
            let env = [("MEMBERS", members), ("RATE", "0"), ("LISTEN", "x")];
            let text = read(&env).unwrap_err().to_string();
            for (name, value) in env {
                assert!(text.contains(&format!("{name}=`{value}`")), "{text}");
            }
        }
    }
}

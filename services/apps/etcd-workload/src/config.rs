//! Parses environment variables.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use squall_host::{Diagnostics, Environment, ProcessSpec};

/// Configuration of the etcd workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Listen address (`LISTEN`). Default: `0.0.0.0:8090`.
    pub listen: SocketAddr,
    /// Comma-separated etcd endpoints (`ETCD_ENDPOINTS`). Default: `http://localhost:2379`.
    pub endpoints: Vec<MemberEndpoint>,
    /// Number of keys to write, at most 32 (`KEYS`). Default: 8.
    pub keys: u32,
    /// Operations per second (`RATE`). Default: 20.
    pub rate: u32,
    /// Requested lease TTL in seconds (`LEASE_TTL_S`). Default: 5.
    pub lease_ttl_s: u32,
    /// If set, the workload stops after this duration (`DURATION_S`).
    pub duration: Option<Duration>,
    /// Timeout of one call, including connecting (`CALL_TIMEOUT_MS`). Default: 5s.
    pub call_timeout: Duration,
    /// Timeout for the final write and reads after a stop request (`STOP_TIMEOUT_MS`). Default:
    /// 20s.
    pub stop_timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberEndpoint {
    /// Member name in the log: the host (`etcd1`), plus the port unless it is 2379.
    pub name: String,
    pub uri: String,
}

/// Maximum number of keys. The final read must fit in one log line.
const KEYS_MAX: u32 = 32;

impl Config {
    /// Parses environment variables and reports every invalid value.
    pub fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut environment = Environment::without_args(launch, "etcd-workload");
        let duration_s: u64 = environment.parsed("DURATION_S", 0);
        let config = Self {
            listen: environment.parsed("LISTEN", (Ipv4Addr::UNSPECIFIED, 8090).into()),
            endpoints: endpoints(&mut environment),
            keys: environment.positive("KEYS", 8),
            rate: environment.positive("RATE", 20),
            lease_ttl_s: environment.positive("LEASE_TTL_S", 5),
            duration: (duration_s > 0).then(|| Duration::from_secs(duration_s)),
            call_timeout: environment.milliseconds("CALL_TIMEOUT_MS", 5_000),
            stop_timeout: environment.milliseconds("STOP_TIMEOUT_MS", 20_000),
        };
        if config.keys > KEYS_MAX {
            environment.report_invalid(
                "KEYS",
                &config.keys.to_string(),
                &format!("expected at most {KEYS_MAX} keys"),
            );
        }
        environment.check()?;
        Ok(config)
    }
}

fn endpoints(environment: &mut Environment<'_>) -> Vec<MemberEndpoint> {
    const NAME: &str = "ETCD_ENDPOINTS";
    let text = environment.text(&[NAME], "http://localhost:2379");
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let endpoints: Option<Vec<_>> = parts.map(endpoint).collect();
    match endpoints {
        Some(endpoints) if !endpoints.is_empty() => endpoints,
        _ => {
            let why = "expected a list such as `http://etcd0:2379,http://etcd1:2379`; TLS is not supported";
            environment.report_invalid(NAME, &text, why);
            Vec::new()
        }
    }
}

/// Parses `http://HOST:PORT`. Scheme and port are optional.
fn endpoint(text: &str) -> Option<MemberEndpoint> {
    let rest = text.strip_prefix("http://").unwrap_or(text);
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    let server = squall_host::net::HostPort::parse(rest, Some(2379))?;
    let uri = format!("http://{server}");
    let name = match server.port {
        2379 => server.host,
        _ => server.to_string(),
    };
    Some(MemberEndpoint { name, uri })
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
    fn etcd_member_names_come_from_endpoint_hostnames() {
        let list = "http://etcd0:2379, etcd1:2379,http://127.0.0.1:22379/,etcd2";
        let config = read(&[("ETCD_ENDPOINTS", list), ("DURATION_S", "3")]).unwrap();
        let names = config.endpoints.iter().map(|endpoint| &*endpoint.name);
        let names: Vec<_> = names.collect();
        assert_eq!(names, ["etcd0", "etcd1", "127.0.0.1:22379", "etcd2"]);
        assert_eq!(config.endpoints[3].uri, "http://etcd2:2379");
        assert_eq!(config.duration, Some(Duration::from_secs(3)));
    }

    #[test]
    fn every_invalid_value_is_reported() {
        let env = [
            ("ETCD_ENDPOINTS", "https://etcd0:2379"),
            ("KEYS", "33"),
            ("RATE", "0"),
            ("LEASE_TTL_S", "x"),
        ];
        let text = read(&env).unwrap_err().to_string();
        for (name, value) in env {
            assert!(text.contains(&format!("{name}=`{value}`")), "{text}");
        }
    }
}

//! Parses environment variables and selects the subcommand.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use squall_host::{Diagnostic, Diagnostics, Environment, ProcessSpec};

use crate::tool::LogToolCommand;

/// Configuration of the key-value store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Listen address (`LISTEN`). Default: `0.0.0.0:8081`.
    pub listen: SocketAddr,
    /// Directory for the log and snapshots (`KVSTORE_DATA`). Default: `/var/lib/kvstore`.
    pub directory: String,
    /// How to handle a put whose value equals the stored value but whose version is stale
    /// (`KVSTORE_EQUAL_VALUE`). Default: `refuse`.
    pub equal_value: EqualValue,
    /// The log is compacted into a snapshot when it exceeds both this size and twice the last
    /// snapshot (`KVSTORE_COMPACT_BYTES`). Default: 4 MiB.
    pub compact_bytes: u64,
    /// Number of idempotency keys retained (`KVSTORE_KEYS_MAX`). Default: 262144.
    pub keys_max: usize,
    pub limits: RequestLimits,
    /// Log backlog in bytes above which changes get 503 (`KVSTORE_BATCH_BYTES_MAX`). Default: 8
    /// MiB.
    pub batch_bytes_max: usize,
    /// Maximum concurrent connections (`CONNECTIONS_MAX`). Default: 4096.
    pub connections_max: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestLimits {
    /// Maximum request body size (`KVSTORE_BODY_BYTES_MAX`). Default: 1 MiB.
    pub body_bytes_max: usize,
    /// Maximum key length in bytes (`KVSTORE_KEY_BYTES_MAX`). Default: 1024.
    pub key_bytes_max: usize,
    /// Maximum puts per transaction (`KVSTORE_PUTS_MAX`). Default: 4096.
    pub puts_max: usize,
    /// Timeout for reading the body and syncing the log (`KVSTORE_REQUEST_TIMEOUT_MS`). Default:
    /// 10s.
    pub timeout: Duration,
}

/// How to handle a put that has the current value but a stale version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EqualValue {
    /// Return 428, as for any version mismatch.
    Refuse,
    /// Return 200 and change nothing. This is the original's rule, and it loses money: two clients
    /// that read the same balance and write the same result both succeed.
    Accept,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProgramTask {
    Serve(Box<Config>),
    Log(LogToolCommand),
}

impl ProgramTask {
    /// Parses the arguments and, if there is no subcommand, the service's environment.
    pub(crate) fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        match launch.args.split_first() {
            None => Ok(Self::Serve(Box::new(Config::read(launch)?))),
            Some((first, rest)) if first == "log" => Ok(Self::Log(LogToolCommand::parse(rest)?)),
            Some((first, _)) => Err(Diagnostic::new(format!("unexpected argument `{first}`"))
                .help("the service is configured by its environment; the only command is `log`")
                .into()),
        }
    }
}

impl Config {
    /// Parses environment variables and reports every invalid value.
    pub fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut environment = Environment::new(launch);
        let any = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), 8_081);
        let directory = environment.text(&["KVSTORE_DATA"], "/var/lib/kvstore");
        if !directory.starts_with('/') {
            environment.report_invalid("KVSTORE_DATA", &directory, "expected an absolute path");
        }
        let config = Self {
            listen: environment.parsed("LISTEN", any),
            directory: directory.trim_end_matches('/').to_owned(),
            equal_value: environment.choice(
                "KVSTORE_EQUAL_VALUE",
                [("refuse", EqualValue::Refuse), ("accept", EqualValue::Accept)],
            ),
            compact_bytes: environment.positive("KVSTORE_COMPACT_BYTES", 4 << 20),
            keys_max: environment.positive("KVSTORE_KEYS_MAX", 1 << 18),
            limits: RequestLimits {
                body_bytes_max: environment.positive("KVSTORE_BODY_BYTES_MAX", 1 << 20),
                key_bytes_max: environment.positive("KVSTORE_KEY_BYTES_MAX", 1_024),
                puts_max: environment.positive("KVSTORE_PUTS_MAX", 4_096),
                timeout: Duration::from_millis(
                    environment.positive("KVSTORE_REQUEST_TIMEOUT_MS", 10_000),
                ),
            },
            batch_bytes_max: environment.positive("KVSTORE_BATCH_BYTES_MAX", 8 << 20),
            connections_max: environment.positive("CONNECTIONS_MAX", 4_096),
        };
        environment.check()?;
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn launch(args: &[&str], env: &[(&str, &str)]) -> ProcessSpec {
        let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        ProcessSpec {
            args: args.iter().map(|arg| (*arg).to_owned()).collect(),
            env: env.iter().map(pair).collect(),
            ..ProcessSpec::default()
        }
    }

    #[test]
    fn empty_environment_gives_defaults() {
        let config = Config::read(&launch(&[], &[])).unwrap();
        assert_eq!(config.listen, "0.0.0.0:8081".parse().unwrap());
        assert_eq!(config.directory, "/var/lib/kvstore");
        assert_eq!(config.equal_value, EqualValue::Refuse);
    }

    #[test]
    fn every_invalid_value_is_reported() {
        let env = [
            ("LISTEN", "8081"),
            ("KVSTORE_DATA", "here"),
            ("KVSTORE_EQUAL_VALUE", "maybe"),
            ("KVSTORE_COMPACT_BYTES", "4M"),
            ("KVSTORE_KEYS_MAX", "0"),
            ("KVSTORE_REQUEST_TIMEOUT_MS", "1s"),
        ];
        let text = Config::read(&launch(&[], &env)).unwrap_err().to_string();
        for (name, value) in env {
            assert!(text.contains(&format!("{name}=`{value}`")), "{text}");
        }
    }

    #[test]
    fn unknown_argument_is_reported() {
        let error = ProgramTask::read(&launch(&["serve"], &[])).unwrap_err().to_string();
        assert!(error.contains("`serve`"), "{error}");
    }
}

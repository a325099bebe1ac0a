//! Parses flags and environment variables. Names match the reference system; flags override
//! variables.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use squall_etcd_client::{EtcdEndpoints, EtcdLimits};
use squall_host::environment::listen_address;
use squall_host::serve::Http;
use squall_host::{Diagnostic, Diagnostics, Environment, ProcessSpec};

/// Configuration of the counter service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Listen address (`-server-addr` or `LISTEN`). Default: `:8080`.
    pub listen: SocketAddr,
    /// Comma-separated etcd endpoints (`ETCD_ENDPOINTS`). Default: `http://localhost:2379`.
    pub endpoints: EtcdEndpoints,
    /// Increment strategy (`-mode` or `INCREMENT_MODE`). Default: `coalesced`.
    pub mode: IncrementMode,
    /// If true (`FETCH=serializable`), `/fetch` needs no quorum and may be stale. Default:
    /// `linearizable`.
    pub fetch_serializable: bool,
    /// Instance name, used in responses and etcd keys (`MY_POD_NAME`). Default: `unknown`.
    pub pod: String,
    /// Instance namespace, used in etcd keys (`MY_POD_NAMESPACE`). Default: `unknown`.
    pub namespace: String,
    /// Node name, used in responses (`MY_NODE_NAME`). Default: `unknown`.
    pub node: String,
    /// Maximum time to respond to a request (`REQUEST_TIMEOUT_MS`). Default: 5s.
    pub request_timeout: Duration,
    /// Timeout of one etcd call across all members (`ETCD_TIMEOUT_MS`); each attempt gets half.
    /// Default: 2s.
    pub etcd_timeout: Duration,
    /// Lease TTL of the lock in mode `lock`, in seconds (`LOCK_TTL_S`). Default: 5.
    pub lock_ttl_s: u16,
    /// If true, mode `lock-early-release` logs each read and write (`LOG_STEPS`). Default: `off`.
    pub log_steps: bool,
    /// Maximum requests in flight; further ones get 503 immediately (`IN_FLIGHT_MAX`). Default:
    /// 1024.
    pub in_flight_max: usize,
    /// Connection limit and shutdown timing; see [`Http::configured`].
    pub http: Http,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncrementMode {
    /// Releases the lock before reading the value, as the original service does. Loses increments.
    LockEarlyRelease,
    /// Holds the lock during the write, which etcd rejects if the lock was lost.
    Lock,
    /// One compare-and-set per request.
    Cas,
    /// One compare-and-set for all requests queued in this instance.
    Coalesced,
}

impl IncrementMode {
    pub fn name(self) -> &'static str {
        match self {
            Self::LockEarlyRelease => "lock-early-release",
            Self::Lock => "lock",
            Self::Cas => "cas",
            Self::Coalesced => "coalesced",
        }
    }

    const ALL: [Self; 4] = [Self::LockEarlyRelease, Self::Lock, Self::Cas, Self::Coalesced];
}

impl Config {
    /// Parses flags and environment variables, and reports every invalid value.
    pub fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut environment = Environment::new(launch);
        let mut config = Self {
            listen: environment.parsed("LISTEN", (Ipv4Addr::UNSPECIFIED, 8_080).into()),
            endpoints: EtcdEndpoints::localhost(),
            mode: IncrementMode::Coalesced,
            fetch_serializable: environment
                .choice("FETCH", [("linearizable", false), ("serializable", true)]),
            pod: environment.text(&["MY_POD_NAME"], "unknown"),
            namespace: environment.text(&["MY_POD_NAMESPACE"], "unknown"),
            node: environment.text(&["MY_NODE_NAME"], "unknown"),
            request_timeout: environment.milliseconds("REQUEST_TIMEOUT_MS", 5_000),
            etcd_timeout: environment.milliseconds("ETCD_TIMEOUT_MS", 2_000),
            lock_ttl_s: environment.positive("LOCK_TTL_S", 5),
            log_steps: environment.choice("LOG_STEPS", [("off", false), ("on", true)]),
            in_flight_max: environment.positive("IN_FLIGHT_MAX", 1_024),
            http: Http::default().configured(&mut environment),
        };
        config.endpoints = environment.parsed("ETCD_ENDPOINTS", config.endpoints);
        if let Some(text) = environment.get("INCREMENT_MODE") {
            config.set_mode("INCREMENT_MODE", text, &mut environment);
        }
        let help = "the flags are `-server-addr HOST:PORT` and `-mode MODE`; the rest is set by environment variables";
        for (flag, text) in environment.flags(&["server-addr", "mode"], help) {
            match (flag, listen_address(text)) {
                ("mode", _) => config.set_mode("-mode", text, &mut environment),
                (_, Some(listen)) => config.listen = listen,
                (_, None) => {
                    let diagnostic = Diagnostic::new(format!("-{flag}=`{text}`: invalid address"));
                    environment.report(
                        diagnostic.help("expected an address such as `:8080` or `127.0.0.1:8080`"),
                    );
                }
            }
        }
        environment.check()?;
        Ok(config)
    }

    /// Gives each attempt half of the call timeout, which leaves time to try another member.
    pub(crate) fn etcd_limits(&self) -> EtcdLimits {
        let each = self.etcd_timeout / 2;
        EtcdLimits {
            connect_timeout: EtcdLimits::default().connect_timeout.min(each),
            try_timeout: each,
            ..EtcdLimits::default()
        }
    }

    fn set_mode(&mut self, name: &str, text: &str, environment: &mut Environment<'_>) {
        match IncrementMode::ALL.into_iter().find(|mode| mode.name() == text) {
            Some(mode) => self.mode = mode,
            None => {
                let diagnostic = Diagnostic::new(format!("{name}=`{text}`: unknown mode"));
                environment.report(
                    diagnostic.help("expected `lock-early-release`, `lock`, `cas` or `coalesced`"),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn read(args: &[&str], env: &[(&str, &str)]) -> Result<Config, Diagnostics> {
        let env = env.iter();
        Config::read(&ProcessSpec {
            args: args.iter().map(|arg| (*arg).to_owned()).collect(),
            env: env.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
            ..ProcessSpec::default()
        })
    }

    #[test]
    fn parses_settings_of_example_deployment() {
        let env = [
            ("ETCD_ENDPOINTS", "http://etcd0:2379,http://etcd1:2379"),
            ("MY_POD_NAME", "counter-1"),
            ("INCREMENT_MODE", "cas"),
        ];
        let config = read(&["-server-addr", ":8081"], &env).unwrap();
        assert_eq!(config.listen, "0.0.0.0:8081".parse().unwrap());
        assert_eq!(config.endpoints.list().len(), 2);
        assert_eq!((config.pod.as_str(), config.node.as_str()), ("counter-1", "unknown"));
        assert_eq!(config.mode, IncrementMode::Cas);
    }

    #[test]
    fn last_mode_flag_overrides_earlier_flags_and_the_environment() {
        let mode = |args: &[&str], env: &[(&str, &str)]| read(args, env).unwrap().mode.name();
        let env = [("INCREMENT_MODE", "cas")];
        assert_eq!(mode(&[], &[]), "coalesced");
        assert_eq!(mode(&[], &env), "cas");
        for args in [&["-mode", "lock"][..], &["--mode=lock"], &["-mode=cas", "-mode=lock"]] {
            assert_eq!(mode(args, &env), "lock", "{args:?}");
        }
    }

    #[test]
    fn every_invalid_value_is_reported() {
        let env = [
            ("ETCD_ENDPOINTS", "https://etcd0"),
            ("INCREMENT_MODE", "fast"),
            ("FETCH", "often"),
            ("REQUEST_TIMEOUT_MS", "5s"),
            ("IN_FLIGHT_MAX", "0"),
        ];
        let error = read(&["run", "-server-addr=x", "-mode"], &env);
        let error = error.unwrap_err().to_string();
        for (name, value) in env {
            assert!(error.contains(&format!("{name}=`{value}`")), "{error}");
        }
        for part in ["`run`", "-server-addr=`x`", "`-mode` requires"] {
            assert!(error.contains(part), "{part}: {error}");
        }
    }
}

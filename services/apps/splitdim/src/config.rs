//! Configuration from flags and environment variables. As in the original, the variables are named
//! `KVSTORE_MODE` and `KVSTORE_ADDR`, and flags override them.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use squall_host::net::HostPort;
use squall_host::serve::Http;
use squall_host::{Diagnostic, Diagnostics, Environment, ProcessSpec};

use crate::accounts::OverflowPolicy;

/// SplitDim's settings. Each field lists its flag or environment variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// `LISTEN`: the HTTP listen address. Default: `0.0.0.0:8080`.
    pub listen: SocketAddr,
    /// `-mode` or `KVSTORE_MODE`: how balances are stored and updated. Default: `local`. An unknown
    /// mode is an error, unless `UNKNOWN_MODE=local` selects the original's fallback to `local`.
    pub mode: LedgerMode,
    /// `-addr` or `KVSTORE_ADDR`: the store's address, unused in mode `local`. Default:
    /// `localhost:8081`.
    pub store: HostPort,
    /// `REQUEST_TIMEOUT_MS`: timeout for every request except transfers in mode `kvstore`. Default:
    /// 10000.
    pub request_timeout: Duration,
    /// `STORE_TIMEOUT_MS`: timeout for one request to the store. Default: 2000.
    pub store_timeout: Duration,
    /// `IN_FLIGHT_MAX`: maximum concurrent requests. Excess requests get an immediate 503. Default:
    /// 1024.
    pub in_flight_max: usize,
    /// Connection limit and shutdown timing; see [`Http::configured`]. `SHUTDOWN_GRACE_MS` defaults
    /// to 600000.
    pub http: Http,
    /// `DOWNSTREAM_STATUS`: the status for store failures. With `5xx` (default), transfers return
    /// 503 (not applied) or 504 (indeterminate), and reads 502, 503 or 504. With `400`, transfers
    /// return 400 and reads 500, as in the original.
    pub original_statuses: bool,
    /// `UNKNOWN_PATHS`: `404` (default), or `page` to serve the web page for unknown routes, as the
    /// original does.
    pub page_everywhere: bool,
    /// `OVERFLOW`: on 64-bit balance overflow, `refuse` with 422 (default) or `wrap` as the
    /// original does.
    pub overflow: OverflowPolicy,
    /// `EMPTY_NAMES`: `refuse` empty names with 400 (default), or `accept` them in mode `local` as
    /// the original does.
    pub empty_names: bool,
}

/// How balances are stored and updated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LedgerMode {
    Local,
    /// Updates the two balances in the store separately, with unlimited retries. The original's
    /// first design.
    Kvstore,
    /// Updates the two balances in the store separately, with bounded retries and an undo. The
    /// original's second design.
    Resilient,
    /// Updates both balances in one store transaction, exactly once.
    Transactional,
}

impl LedgerMode {
    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Kvstore => "kvstore",
            Self::Resilient => "resilientkvstore",
            Self::Transactional => "transactionalkvstore",
        }
    }

    const ALL: [Self; 4] = [Self::Local, Self::Kvstore, Self::Resilient, Self::Transactional];
}

impl Config {
    /// Reads the configuration from flags and the environment. The error lists every invalid value.
    pub fn read(launch: &ProcessSpec) -> Result<Self, Diagnostics> {
        let mut environment = Environment::new(launch);
        let help = "the flags are `-mode MODE` and `-addr HOST:PORT`; the rest is set by environment variables";
        let flags = Flags(environment.flags(&["mode", "addr"], help));
        let any_mode = environment.choice("UNKNOWN_MODE", [("refuse", false), ("local", true)]);
        let config = Self {
            listen: environment.parsed("LISTEN", (Ipv4Addr::UNSPECIFIED, 8_080).into()),
            mode: flags.mode(&mut environment, any_mode),
            store: flags.store(&mut environment),
            request_timeout: environment.milliseconds("REQUEST_TIMEOUT_MS", 10_000),
            store_timeout: environment.milliseconds("STORE_TIMEOUT_MS", 2_000),
            in_flight_max: environment.positive("IN_FLIGHT_MAX", 1_024),
            http: Http { grace: Duration::from_secs(600), ..Http::default() }
                .configured(&mut environment),
            original_statuses: environment
                .choice("DOWNSTREAM_STATUS", [("5xx", false), ("400", true)]),
            page_everywhere: environment.choice("UNKNOWN_PATHS", [("404", false), ("page", true)]),
            overflow: environment.choice(
                "OVERFLOW",
                [("refuse", OverflowPolicy::Refuse), ("wrap", OverflowPolicy::Wrap)],
            ),
            empty_names: environment.choice("EMPTY_NAMES", [("refuse", false), ("accept", true)]),
        };
        environment.check()?;
        Ok(Self { empty_names: config.empty_names && config.mode == LedgerMode::Local, ..config })
    }
}

/// Flag names and values, in command-line order.
struct Flags<'a>(Vec<(&'static str, &'a str)>);

impl<'a> Flags<'a> {
    /// Returns the name and value of the last occurrence of `flag`, or else of the environment
    /// variable.
    fn or_variable(
        &self,
        flag: &str,
        variable: &str,
        environment: &Environment<'a>,
    ) -> Option<(String, &'a str)> {
        let mut flags = self.0.iter().rev();
        if let Some((name, value)) = flags.find(|(name, _)| *name == flag) {
            return Some((format!("-{name}"), value));
        }
        Some((variable.to_owned(), environment.get(variable)?))
    }

    fn mode(&self, environment: &mut Environment<'a>, any: bool) -> LedgerMode {
        let Some((name, text)) = self.or_variable("mode", "KVSTORE_MODE", environment) else {
            return LedgerMode::Local;
        };
        let known = LedgerMode::ALL.into_iter().find(|mode| mode.name() == text);
        if known.is_none() && !any {
            let diagnostic = Diagnostic::new(format!("{name}=`{text}`: unknown mode"));
            environment.report(diagnostic.help(
                "expected `local`, `kvstore`, `resilientkvstore` or `transactionalkvstore`; \
                 UNKNOWN_MODE=local treats any other value as `local`, as in the original",
            ));
        }
        known.unwrap_or(LedgerMode::Local)
    }

    fn store(&self, environment: &mut Environment<'a>) -> HostPort {
        let (name, text) = self
            .or_variable("addr", "KVSTORE_ADDR", environment)
            .unwrap_or_else(|| ("KVSTORE_ADDR".to_owned(), "localhost:8081"));
        HostPort::parse(text, None).unwrap_or_else(|| {
            let diagnostic = Diagnostic::new(format!("{name}=`{text}`: invalid store address"));
            let expected = "expected HOST:PORT, such as `kvstore.default:8081`";
            environment.report(diagnostic.help(expected));
            HostPort { host: String::new(), port: 0 }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(args: &[&str], env: &[(&str, &str)]) -> Result<Config, Diagnostics> {
        Config::read(&ProcessSpec {
            args: args.iter().map(|arg| (*arg).to_owned()).collect(),
            env: env
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            ..ProcessSpec::default()
        })
    }

    #[test]
    fn flag_overrides_variable_and_variable_overrides_default() {
        let mode = |args: &[&str], env: &[(&str, &str)]| read(args, env).map(|c| c.mode.name());
        let env = [("KVSTORE_MODE", "kvstore")];
        assert_eq!(mode(&[], &[]), Ok("local"));
        assert_eq!(mode(&[], &env), Ok("kvstore"));
        for args in [
            &["-mode", "resilientkvstore"][..],
            &["--mode=resilientkvstore"],
            &["-mode=resilientkvstore"],
            &["-mode=local", "--mode", "resilientkvstore"],
        ] {
            assert_eq!(mode(args, &env), Ok("resilientkvstore"), "{args:?}");
        }
    }

    #[test]
    fn unknown_mode_is_rejected_unless_fallback_is_enabled() {
        let error = read(&["-mode=x"], &[]).unwrap_err().to_string();
        assert!(error.contains("-mode=`x`") && error.contains("help:"), "{error}");
        let config = read(&["-mode=x"], &[("UNKNOWN_MODE", "local")]).unwrap();
        assert_eq!(config.mode, LedgerMode::Local);
    }

    #[test]
    fn store_address_requires_host_and_port() {
        let store = |text: &str| read(&["-addr", text], &[]).map(|c| c.store.to_string());
        for good in ["kvstore.default:8081", "10.0.0.1:80", "[::1]:8081"] {
            assert_eq!(store(good).as_deref(), Ok(good));
        }
        for bad in ["", "kvstore", ":1", "a:b", "http://a:1", "::1:80", "a b:1", "a:70000"] {
            assert!(store(bad).is_err(), "{bad}");
        }
        assert_eq!(read(&[], &[]).unwrap().store.to_string(), "localhost:8081");
    }

    #[test]
    fn error_lists_every_invalid_value() {
        let env = [
            ("LISTEN", "8080"),
            ("REQUEST_TIMEOUT_MS", "1s"),
            ("IN_FLIGHT_MAX", "0"),
            ("OVERFLOW", "panic"),
            ("DOWNSTREAM_STATUS", "500"),
            ("UNKNOWN_PATHS", "yes"),
        ];
        let error = read(&["run", "-addr"], &env).unwrap_err().to_string();
        for (name, value) in env {
            assert!(error.contains(&format!("{name}=`{value}`")), "{error}");
        }
        assert!(error.contains("`run`") && error.contains("`-addr` requires"), "{error}");
    }

    #[test]
    fn empty_names_are_accepted_only_in_local_mode() {
        let accept = ("EMPTY_NAMES", "accept");
        assert!(read(&[], &[accept]).unwrap().empty_names);
        assert!(!read(&["-mode=kvstore"], &[accept]).unwrap().empty_names);
    }
}

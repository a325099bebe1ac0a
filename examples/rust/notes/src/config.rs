//! Configuration from environment variables.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use squall_host::{Diagnostic, Diagnostics};

#[derive(Clone, Debug)]
pub struct Config {
    /// Listen address (`LISTEN`).
    pub listen: SocketAddr,
    /// The backup's `HOST:PORT`, if there is a backup (`BACKUP`).
    pub backup: Option<String>,
    /// Absolute path of the log file (`LOG`).
    pub log: String,
    /// When a write is acknowledged (`ACKNOWLEDGE`: `safe` or `early`).
    pub acknowledge: Acknowledge,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acknowledge {
    Safe,
    /// Acknowledges a write before it is durable. This is the bug that the tests detect.
    Early,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            listen: (Ipv4Addr::UNSPECIFIED, 8080).into(),
            backup: None,
            log: "/var/lib/notes/log".to_owned(),
            acknowledge: Acknowledge::Safe,
        }
    }
}

impl Config {
    pub fn with_backup(address: &str) -> Self {
        Self { backup: Some(address.to_owned()), ..Self::default() }
    }

    /// Parses the environment variables and reports all invalid values together.
    pub fn read(env: &BTreeMap<String, String>) -> Result<Self, Diagnostics> {
        let mut config = Self::default();
        let mut problems = Vec::new();
        let mut reject = |key: &str, value: &str, help: &str| {
            problems.push(
                Diagnostic::new(format!("invalid value in the environment variable {key}={value}"))
                    .help(help),
            );
        };
        if let Some(text) = env.get("LISTEN") {
            match text.parse() {
                Ok(listen) => config.listen = listen,
                Err(_) => reject("LISTEN", text, "write for example 0.0.0.0:8080"),
            }
        }
        match env.get("ACKNOWLEDGE").map(String::as_str) {
            None | Some("safe") => {}
            Some("early") => config.acknowledge = Acknowledge::Early,
            Some(text) => reject("ACKNOWLEDGE", text, "write `safe` or `early`"),
        }
        config.backup = env.get("BACKUP").cloned();
        if let Some(log) = env.get("LOG") {
            config.log.clone_from(log);
        }
        Diagnostics::check(problems)?;
        Ok(config)
    }
}

//! The production backend: tokio's network, the real filesystem and the real standard output.
//!
//! This is the only module in `services/` that may use `tokio::net` and `tokio::fs`.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod command;
mod disk;
mod log;
mod net;

use std::io::Write;

pub(crate) use net::{set_keepalive, set_user_timeout};

use crate::disk::Disk;
use crate::net::Net;
use crate::output::{OutputDriver, StandardOutput};
use crate::{Files, Host};

/// Returns a host backed by the real operating system.
pub(crate) fn host() -> Host {
    let name = std::env::var("HOSTNAME")
        .ok()
        .or_else(|| std::fs::read_to_string("/etc/hostname").ok())
        .map(|name| name.trim().to_owned())
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| "localhost".to_owned());
    let host = Host::new(
        &name,
        Net::new(net::RealNet),
        Disk::new(disk::RealDisk::default()),
        StandardOutput::new(RealOutput),
    );
    Host { files: Files::real(), ..host.with_commands(command::RealCommands) }
}

struct RealOutput;

impl OutputDriver for RealOutput {
    fn line(&self, line: &str) {
        let mut out = std::io::stdout().lock();
        // A closed pipe must not crash the service.
        let _ = writeln!(out, "{line}");
    }

    fn message(&self, _command_id: u32, json: &str) {
        if let Some(path) = std::env::var_os("ANTITHESIS_SDK_LOCAL_OUTPUT") {
            let file = std::fs::File::options().create(true).append(true).open(path);
            // An unwritable file must not crash the service.
            let _ = file.and_then(|mut file| file.write_all(format!("{json}\n").as_bytes()));
        }
    }
}

//! Measurement kinds and packet loss parameters.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::ParseIntError;
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;

/// The server's address, both real and simulated. It is in the benchmarking range (RFC 2544).
pub(crate) const SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 18, 77, 1)), 7);
pub(crate) const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 18, 77, 2));

/// The direction in which packets are dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum LossDirection {
    /// Drop packets sent to the server.
    ToServer,
    /// Drop packets sent to the clients.
    ToClient,
    /// Drop packets in both directions, independently.
    Both,
}

impl LossDirection {
    /// Returns true if packets to the server are dropped.
    pub(crate) fn to_server(self) -> bool {
        self != Self::ToClient
    }

    /// Returns true if packets to the clients are dropped.
    pub(crate) fn to_client(self) -> bool {
        self != Self::ToServer
    }
}

/// The operation whose latency is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum MeasurementKind {
    /// Time until `connect` succeeds.
    Connect,
    /// Round trip of 50 bytes on an open connection.
    Request,
}

impl MeasurementKind {
    /// All measurement kinds, in execution order.
    pub(crate) const ALL: [Self; 2] = [Self::Connect, Self::Request];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Connect => "connect",
            Self::Request => "request",
        }
    }
}

/// Sample count, concurrency and timeout of a measurement.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct SamplingOptions {
    /// Number of samples per measurement kind and loss rate.
    #[arg(long, default_value_t = 1_000)]
    pub(crate) count: usize,
    /// Number of concurrent clients.
    #[arg(long, default_value_t = 50)]
    pub(crate) clients: usize,
    /// Timeout per sample, in seconds. A sample that times out is recorded with this value.
    #[arg(long, default_value = "60", value_parser = seconds)]
    pub(crate) limit: Duration,
}

fn seconds(text: &str) -> Result<Duration, ParseIntError> {
    text.parse().map(Duration::from_secs)
}

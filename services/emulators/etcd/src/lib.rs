//! An etcd emulator: the gRPC v3 API (etcd's API reference) on a real Raft group, with its log on
//! the host's disk.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | parses etcd's flags and environment variables |
//! | [`command`] | replicated commands and their replies |
//! | [`error`] | request errors, with etcd's messages |
//! | [`lessor`] | lease expiry, tracked on the leader |
//! | [`store`] | the replicated state machine (keys, revisions, leases), a pure function of the log |
//! | [`consensus`] | Raft: log, peers, elections, membership |
//! | `grpc` | the gRPC services |
//! | `gateway` | the JSON gateway to the same services |
//! | `http` | health, version and metrics, on the same socket |
//! | [`snapshot`] | the snapshot file format |
//!
//! Out of scope: TLS, users and roles, the v2 API, bbolt's file format.
//!
//! # Simplified
//!
//! - Defragmentation is instantaneous, and there is no automatic compaction.
//! - Members use their own peer protocol, so incompatibilities between etcd versions are not
//!   reproduced.
//! - There are no users and no TLS.

pub mod command;
pub mod config;
pub mod consensus;
pub mod error;
mod gateway;
mod grpc;
mod http;
pub mod lessor;
pub mod snapshot;
pub mod store;

use std::time::Duration;

use futures::future::join_all;
use squall_host::launch::chain;
use squall_host::serve::{Http, Http2Limits};
use squall_host::{Diagnostics, Host, ProcessSpec, Program, ProgramInfo, Shutdown};

pub use config::Config;
use grpc::EtcdNode;

/// Loads the emulator from its flags and environment variables; see [`Config`].
pub fn load(launch: &ProcessSpec) -> Result<Program, Diagnostics> {
    let config = Config::read(launch)?;
    let facts = ProgramInfo {
        listens: (config.listen_client.iter().chain(&config.listen_peer))
            .map(|address| (*address, None))
            .collect(),
        without_effect: config.ignored.clone(),
        ..ProgramInfo::default()
    };
    Ok(Program::new(facts, move |host, shutdown| run(config.clone(), host, shutdown)))
}

/// Returns the client listener's limits. Keepalive pings match etcd's server, which has no stream
/// limit. On shutdown, in-flight requests get one request timeout to finish.
fn limits(request_timeout: Duration) -> Http {
    Http {
        connections_max: 16_384,
        grace: request_timeout,
        http2: Some(Http2Limits {
            streams_max: 16_384,
            ping_after: Duration::from_secs(2 * 60 * 60),
            ping_timeout: Duration::from_secs(20),
        }),
        ..Http::default()
    }
}

/// Creates the data directory for a member of a new cluster from a file written by `etcdctl
/// snapshot save`. Uses the name, data directory, initial cluster and cluster token from `config`.
pub async fn restore(config: &Config, host: &Host, file: &[u8]) -> Result<(), String> {
    let store = snapshot::read(file)?;
    let names = host.disk.list(&config.data_dir).await;
    if names.is_ok_and(|names| !names.is_empty()) {
        return Err(format!("data-dir \"{}\" exists", config.data_dir));
    }
    let restored = consensus::GroupHandle::restore(config, host, store).await;
    restored.map_err(|error| chain(&error))
}

/// Serves clients until shutdown is requested and in-flight requests have finished, or until a
/// fatal error.
pub async fn run(
    config: Config,
    host: Host,
    shutdown: Shutdown,
) -> Result<(), consensus::ConsensusError> {
    let listeners = (config.listen_client.iter())
        .map(|address| host.net.listen(*address))
        .collect::<Result<Vec<_>, _>>()?;
    let (group, worker) = consensus::GroupHandle::start(&config, &host).await?;
    let node = EtcdNode { group, shutdown: shutdown.clone() };
    let limits = limits(config.request_timeout());
    let services = grpc::routes(node.clone());
    let json = gateway::routes(services.clone(), node.message_bytes_max());
    let reporting =
        axum::middleware::from_fn_with_state(host.out.clone(), http::report_unsupported);
    let router = http::with_http(services.merge(json), node).layer(reporting);
    let serving = listeners
        .into_iter()
        .map(|listener| limits.serve(listener, router.clone(), shutdown.clone()));
    // Stop Raft only after the server, because in-flight requests depend on it.
    let (stop, stopped) = Shutdown::new();
    let working = worker.run(stopped);
    tokio::pin!(working);
    tokio::select! {
        biased;
        ended = &mut working => return ended,
        _ = join_all(serving) => {}
    }
    stop.request();
    working.await
}

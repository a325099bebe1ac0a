//! Emulates the official image's entrypoint script for an empty data directory: it runs `initdb`,
//! runs the init scripts on a temporary server that listens only on its Unix socket, and stops that
//! server.
//!
//! Until then the TCP port refuses connections. `pg_isready` without a host uses the socket,
//! though, so it reports the temporary server as ready shortly before that server stops.
//!
//! `replica` is the equivalent for images that replicate from a primary.

mod replica;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use squall_host::{Host, Shutdown};
use squall_postgres_store::wal::control::{VERSION_FILE, read_file};

use crate::config::Config;
use crate::error::Error;
use crate::postmaster::{SOCKET, run_on, run_server};
use crate::registry::ServerAdmission;
use crate::server::PostgresServer;
use crate::session::init::run_scripts;
use crate::tools::sync_all;

/// Duration of `initdb`, excluding fsyncs (PostgreSQL 15.18: 1.4 s on one slow core, half that on a
/// fast one).
const INITDB: Duration = Duration::from_secs(1);
/// Interval at which `pg_ctl` polls for startup or shutdown (`WAITS_PER_SEC`, pg_ctl.c).
const PG_CTL: Duration = Duration::from_millis(100);

/// Runs the image's entrypoint steps and then the server, until shutdown is requested.
pub async fn run(mut config: Config, host: Host, shutdown: Shutdown) -> Result<(), Error> {
    let prepared = async {
        match &config.replica {
            Some(primary) => replica::prepare(&host, &config.data, primary).await.map(|()| false),
            None => prepare(&config, &host).await,
        }
    };
    let is_new = tokio::select! {
        () = shutdown.requested() => return Ok(()),
        prepared = prepared => prepared?,
    };
    // The entrypoint logs "Skipping initialization" only for a directory that already existed.
    config.entry_script &= !is_new;
    let mut listeners = Vec::new();
    for address in &config.listens {
        listeners.push(host.net.listen(*address)?);
    }
    // Add the Unix socket address explicitly; a wildcard listener already covers it.
    if let Some(address) = config.listens.iter().find(|at| at.ip().is_loopback()) {
        listeners.extend(host.net.listen((SOCKET, address.port()).into()));
    }
    run_on(config, host, listeners, shutdown).await
}

/// Initializes the data directory if it is empty. Returns true if it did.
async fn prepare(config: &Config, host: &Host) -> Result<bool, Error> {
    let version = format!("{}/{VERSION_FILE}", config.data);
    if !config.entry_script || read_file(&host.disk, &version).await?.is_some() {
        return Ok(false);
    }
    tokio::time::sleep(INITDB).await;
    let scripts = &config.scripts;
    let config = Config { scripts: Vec::new(), ..config.clone() };
    let data = config.data.clone();
    let server = Arc::new(PostgresServer::start(config, host.clone()).await?);
    let port = u16::try_from(server.settings().number("port")).unwrap_or(5432);
    let socket = host.net.listen(SocketAddr::from((SOCKET, port)))?;
    let (stop, shutdown) = Shutdown::new();
    let fill = async {
        let mut admission = server.admission.subscribe();
        let open = admission.wait_for(|admission| *admission == ServerAdmission::Open);
        drop(open.await);
        sync_all(&host.disk, &data).await?;
        tokio::time::sleep(PG_CTL).await;
        run_scripts(&server, scripts).await?;
        stop.request();
        Ok(())
    };
    tokio::try_join!(run_server(&server, vec![socket], &shutdown), fill)?;
    tokio::time::sleep(PG_CTL).await;
    server.print_line("PostgreSQL init process complete; ready for start up.");
    Ok(true)
}

//! Measures etcd's commit rate. `puts ENDPOINTS CONNECTIONS COUNT` writes one key COUNT times in
//! total, sequentially on each connection, and prints puts per second. This is the baseline for
//! `scenarios/ha-counter/real/bench.sh`.

use std::process::ExitCode;
use std::time::Duration;

use squall_etcd_client::{EtcdClient, EtcdEndpoints, EtcdLimits};
use squall_host::Host;
use squall_resilient::Deadline;
use tokio::time::Instant;

/// Timeout of one put, long enough for a slow disk.
const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let Some((endpoints, connections, count)) = parsed(&args) else {
        eprintln!("puts ENDPOINTS CONNECTIONS COUNT, as in `puts http://127.0.0.1:2379 3 2000`");
        return ExitCode::from(254);
    };
    let net = Host::real().net;
    let each = count / connections;
    let limits = EtcdLimits { try_timeout: TIMEOUT, ..EtcdLimits::default() };
    let began = Instant::now();
    let puts = (0..connections).map(|_| {
        let etcd = EtcdClient::new(net.clone(), &endpoints, limits);
        async move {
            for n in 0..each {
                let deadline = Deadline::after(TIMEOUT);
                etcd.put("puts", &n.to_string(), None, deadline).await?;
            }
            Ok::<(), squall_etcd_client::Error>(())
        }
    });
    if let Err(error) = futures::future::try_join_all(puts).await {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    let done = (each * connections) as f64;
    println!("{:.0}", done / began.elapsed().as_secs_f64());
    ExitCode::SUCCESS
}

fn parsed(args: &[String]) -> Option<(EtcdEndpoints, u32, u32)> {
    let [endpoints, connections, count] = args else {
        return None;
    };
    let connections = connections.parse().ok().filter(|n| *n > 0)?;
    Some((endpoints.parse().ok()?, connections, count.parse().ok()?))
}

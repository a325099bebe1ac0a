//! Runs the ledger in production, with the real environment and network.

use squall_host::{Host, ProcessSpec, Shutdown};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let spec = ProcessSpec { env: std::env::vars().collect(), ..ProcessSpec::default() };
    ledger::load(&spec)?.start(Host::real(), Shutdown::never()).await
}

//! Tests the official image's entrypoint with an empty and with an existing data directory.

use std::time::Duration;

use squall_host::Shutdown;
use squall_postgres::postmaster::SOCKET;

use crate::support::disk::MemoryDisk;
use crate::support::{load, test_host};

#[tokio::test]
async fn server_accepts_only_unix_socket_connections_while_init_scripts_run() {
    let disk = MemoryDisk::default();
    let script =
        [("/docker-entrypoint-initdb.d/1.sql", "CREATE TABLE t (a int); SELECT pg_sleep(0.3)")];
    for is_first in [true, false] {
        let (host, log) = test_host(&disk);
        let address = squall_testing::free_address();
        let port = format!("port={}", address.port());
        let config = load(&["-c", "listen_addresses=127.0.0.1", "-c", &port], &[], &script);
        let (stop, shutdown) = Shutdown::new();
        let running = tokio::spawn(squall_postgres::run(config, host.clone(), shutdown));
        let socket = (SOCKET, address.port()).into();
        let mut was_alone = false;
        while host.net.connect(address).await.is_err() {
            was_alone |= host.net.connect(socket).await.is_ok();
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(was_alone, is_first, "{}", log.text());
        assert!(host.net.connect(socket).await.is_ok());
        assert_eq!(log.has("PostgreSQL init process complete"), is_first);
        assert_eq!(log.has("Skipping initialization"), !is_first);
        assert_eq!(log.has("running /docker"), is_first, "{}", log.text());
        stop.request();
        running.await.unwrap().unwrap();
    }
}

//! Measures the time from the start of a container to its first listening TCP socket.

use std::time::Duration;

use squall_platform_common::namespace;
use squall_record::Startup;
use tokio::time::{Instant, sleep};

use super::DockerPlatform;

const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The `st` column of a listening socket in /proc/net/tcp.
const LISTEN: &str = "0A";
/// 127.0.0.11 as /proc/net/tcp prints it. Docker's DNS server listens there in every container.
const DOCKER_DNS: &str = "0B00007F:";

impl DockerPlatform {
    /// Records the startup time of a container that has just started, if it has its own network
    /// namespace and listens on a port.
    pub(super) async fn measure_startup(self, name: String) {
        let started = Instant::now();
        let state = self.0.docker.inspect_container(&name, None).await.ok();
        let Some(container) = state.and_then(crate::containers::parse_container) else {
            return;
        };
        let pid = container.pid.filter(|_| container.network_container.is_none());
        let Some(pid) = pid.filter(|pid| namespace::path(*pid).is_ok()) else {
            return;
        };
        while started.elapsed() < self.0.startup_timeout {
            let read = |table| std::fs::read_to_string(format!("/proc/{pid}/net/{table}"));
            let Ok(table) = read("tcp") else {
                return; // the process has exited
            };
            if has_listener(&table) || read("tcp6").is_ok_and(|table| has_listener(&table)) {
                let listening_ms = Some(started.elapsed().as_millis() as u64);
                let startup = Startup { assumed_ms: 0, listening_ms };
                return self.0.journal.record_startup(&container.service, startup);
            }
            // Poll less often over time: the container may never listen.
            sleep(POLL_INTERVAL.max(started.elapsed() / 50)).await;
        }
    }
}

fn has_listener(table: &str) -> bool {
    table.lines().any(|line| {
        let columns = Vec::from_iter(line.split_whitespace().take(4));
        matches!(columns[..], [_, local, _, LISTEN] if !local.starts_with(DOCKER_DNS))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_containers_own_listening_sockets_count() {
        assert!(has_listener(
            "  sl  local_address rem_address   st\n 0: 00000000:1F40 00000000:0000 0A 0"
        ));
        assert!(!has_listener(
            " 0: 0B00007F:A1B3 00000000:0000 0A 0\n 1: 020012AC:9C40 030012AC:1538 01 0"
        ));
    }
}

//! Tests the Patroni emulator's PostgreSQL driver against the emulated commands, with the same test
//! suite as for the real ones (`cargo test -p squall-patroni --test it real`).

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::{CommandDriver, CommandLine, CommandOutput};

use crate::drill;

/// Command driver that runs the emulated commands. Only `rm` is real, because it must remove real
/// directories.
struct EmulatedCommands(Host);

const RM_MAX: Duration = Duration::from_secs(60);

impl CommandDriver for EmulatedCommands {
    fn run(&self, command: CommandLine) -> BoxFuture<'static, io::Result<CommandOutput>> {
        let host = self.0.clone();
        Box::pin(async move {
            if command.args[0] == "rm" {
                return Host::real().commands.run(command, RM_MAX).await;
            }
            Ok(squall_service::exec(&host, &command.env, &command.args).await)
        })
    }
}

#[tokio::test]
async fn patroni_driver_manages_the_lifecycle_of_emulated_postgres() {
    let host = Host::real();
    drill::drill(&host.clone().with_commands(EmulatedCommands(host))).await;
}

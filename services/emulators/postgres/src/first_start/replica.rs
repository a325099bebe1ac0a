//! Emulates a replica image's entrypoint script: waits for the primary's DNS name and for the
//! primary, takes a base backup into an empty data directory, and marks the directory as a standby.
//!
//! It runs if `PRIMARY_HOST` is set. The server does not listen until it has finished.

use std::time::Duration;

use squall_host::Host;
use squall_postgres_store::wal::control::{STANDBY_FILE, VERSION_FILE, read_file, replace_file};

use crate::error::Error;
use crate::recovery::remove_files;
use crate::replication::client::{ClientError, ReplicationClient, server_error};
use crate::replication::conninfo::Conninfo;
use crate::tools::basebackup::{BaseBackup, progress};

/// Interval between DNS lookups of the primary.
const NAME_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between runs of `pg_isready`.
const READY_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout of `pg_isready` (`-t`).
const READY_MAX: Duration = Duration::from_secs(3);

/// Prepares the data directory of a standby, blocking until the primary is available.
pub(super) async fn prepare(host: &Host, data: &str, primary: &Conninfo) -> Result<(), Error> {
    let say = |line: &str| host.out.line(line);
    say(&format!("[replica] waiting for DNS: {}", primary.host));
    while host.net.resolve(&primary.host).await.is_err() {
        tokio::time::sleep(NAME_INTERVAL).await;
    }
    let at = format!("{}:{}", primary.host, primary.port);
    say(&format!("[replica] waiting for primary at {at}"));
    loop {
        let answer = tokio::time::timeout(READY_MAX, is_ready(host, primary)).await;
        let output = match answer {
            Ok(Ok(true)) => break,
            Ok(Ok(false)) => "rejecting connections",
            Ok(Err(_)) | Err(_) => "no response",
        };
        say(&format!("{at} - {output}"));
        tokio::time::sleep(READY_INTERVAL).await;
    }
    say(&format!("{at} - accepting connections"));
    let version = format!("{data}/{VERSION_FILE}");
    if read_file(&host.disk, &version).await?.is_none() {
        // The script uses `set -e`, so a failure stops the container.
        copy(host, data, primary).await?;
    }
    replace_file(&host.disk, &format!("{data}/{STANDBY_FILE}"), Vec::new()).await?;
    Ok(())
}

/// Emulates `pg_isready`: returns true if a startup packet gets any response other than 57P03
/// (cannot connect now).
async fn is_ready(host: &Host, primary: &Conninfo) -> Result<bool, ClientError> {
    let mut client = ReplicationClient::dial(&host.net, primary).await?;
    let user = primary.user.as_str();
    client.start_up(&["user", user, "database", user]).await?;
    let refused = match client.message().await? {
        (b'E', body) => server_error(&body),
        _ => return Ok(true),
    };
    Ok(!matches!(refused, ClientError::Server { code, .. } if code == "57P03"))
}

/// Emulates `pg_basebackup -Fp -Xs -P -R`.
async fn copy(host: &Host, data: &str, primary: &Conninfo) -> Result<(), Error> {
    host.out.line("[replica] running pg_basebackup");
    // Ignore errors: the listing includes directories, which cannot be removed as files.
    let directories = ["", "/base", "/global", "/pg_wal"];
    let _ = remove_files(&host.disk, data, &directories).await;
    let connected = ReplicationClient::connect(&host.net, primary, "true", "pg_basebackup").await;
    let mut client = connected.map_err(|error| Error::BaseCopy(error.to_string()))?;
    let command = BaseBackup { recovery_conf: true, ..BaseBackup::default() };
    let copied = command.copy(host, data, primary, &mut client).await;
    let bytes = copied.map_err(|error| Error::BaseCopy(error.to_string()))?;
    host.out.line(&progress(bytes));
    Ok(())
}

//! `pg_basebackup`: copies a running server's data directory.
//!
//! Out of scope: tar output (`-F t`), and `-X none`; the backup always includes the WAL.

use std::collections::BTreeMap;

use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_host::launch::BoxError;

use super::{ToolRun, directory, initdb, is_empty, sync_all};
use crate::replication::base;
use crate::replication::client::{ClientError, ReplicationClient};
use crate::replication::conninfo::{Conninfo, pair};

#[derive(Clone, Debug, Default)]
pub struct BaseBackup {
    pub data: String,
    /// `-d`: a connection string. `host`, `port` and `user` override it.
    pub conninfo: Option<String>,
    pub host: Option<String>,
    pub port: Option<String>,
    pub user: Option<String>,
    /// `-R`: writes `standby.signal` and `primary_conninfo`.
    pub recovery_conf: bool,
    /// `-S`: the new standby's replication slot, used with `-R`.
    pub slot: Option<String>,
    /// `-P`: reports progress.
    pub progress: bool,
}

/// Resolves the server to connect to as libpq does, from the environment, a connection string and
/// options.
pub(super) fn target(
    conninfo: &str,
    options: [(&str, Option<&String>); 3],
    env: &BTreeMap<String, String>,
) -> Result<Conninfo, String> {
    // Later values override earlier ones. A host that is a socket directory means the local host.
    let output = |value: &&String| !value.starts_with('/');
    let mut text = pair("host", "127.0.0.1");
    for (variable, name) in [
        ("PGHOST", "host"),
        ("PGPORT", "port"),
        ("PGUSER", "user"),
        ("PGPASSWORD", "password"),
        ("PGCONNECT_TIMEOUT", "connect_timeout"),
        ("PGDATABASE", "dbname"),
    ] {
        let value = env.get(variable).filter(output);
        text.extend(value.map(|value| pair(name, value)));
    }
    text.push_str(conninfo);
    text.push(' ');
    for (name, value) in options {
        text.extend(value.filter(output).map(|value| pair(name, value)));
    }
    Conninfo::parse(&text)
}

/// Connects and authenticates. The error uses libpq's wording.
pub(super) async fn connect(
    host: &Host,
    info: &Conninfo,
    mode: &str,
    application: &str,
) -> Result<ReplicationClient, String> {
    let connected = ReplicationClient::connect(&host.net, info, mode, application).await;
    connected.map_err(|error| match error {
        ClientError::Connect(output) => {
            let hint = "Is the server running on that host and accepting TCP/IP connections?";
            format!("{output}\n\t{hint}")
        }
        error => {
            let Conninfo { host, port, .. } = info;
            format!("connection to server at \"{host}\", port {port} failed: {error}")
        }
    })
}

/// Returns the final progress line of `-P`.
pub(crate) fn progress(bytes: usize) -> String {
    let kb = bytes.div_ceil(1024);
    format!("{kb}/{kb} kB (100%), 1/1 tablespace")
}

impl BaseBackup {
    pub async fn run(&self, host: &Host, env: &BTreeMap<String, String>) -> CommandOutput {
        let mut run = ToolRun::new(host, env);
        let done = self.back_up(&mut run).await;
        run.end("pg_basebackup: error", done)
    }

    async fn back_up(&self, run: &mut ToolRun<'_>) -> Result<i32, BoxError> {
        let host = run.host;
        let data = directory(&self.data);
        if !is_empty(&host.disk, &data).await {
            return Err(format!("directory \"{data}\" exists but is not empty").into());
        }
        let options = [
            ("host", self.host.as_ref()),
            ("port", self.port.as_ref()),
            ("user", self.user.as_ref()),
        ];
        let info = target(self.conninfo.as_deref().unwrap_or_default(), options, run.env)?;
        let mut client = connect(host, &info, "true", "pg_basebackup").await?;
        match self.copy(host, &data, &info, &mut client).await {
            Ok(bytes) => {
                if self.progress {
                    run.err(&progress(bytes));
                }
                Ok(0)
            }
            Err(backup_error) => {
                initdb::clear(host, &data).await;
                Err(format!(
                    "{backup_error}\npg_basebackup: removing contents of data directory \"{data}\""
                )
                .into())
            }
        }
    }

    /// Takes a base backup into an empty directory. Returns its size in bytes.
    pub(crate) async fn copy(
        &self,
        host: &Host,
        data: &str,
        info: &Conninfo,
        client: &mut ReplicationClient,
    ) -> Result<usize, BoxError> {
        let mut files = base::fetch(client, "pg_basebackup base backup").await?;
        let bytes = files.iter().map(|(_, content)| content.len()).sum();
        if self.recovery_conf {
            base::add_standby_config(&mut files, info.text(), self.slot.clone());
        }
        base::write(&host.disk, data, files).await?;
        sync_all(&host.disk, data).await?;
        client.end().await;
        Ok(bytes)
    }
}

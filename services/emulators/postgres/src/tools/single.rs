//! `postgres --single`: runs crash recovery on a data directory, then shuts down cleanly.
//!
//! Out of scope: reading statements from stdin.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_host::output::{OutputDriver, StandardOutput as Log};
use squall_postgres_store::lock;
use squall_postgres_store::wal::control::{STANDBY_FILE, read_file};
use tokio::task::JoinSet;

use super::pid_file::PidFile;
use super::{ToolRun, directory};
use crate::checkpoint;
use crate::config::Config;
use crate::error::Error;
use crate::recovery::{self, read_control};
use crate::server::PostgresServer;

#[derive(Clone, Debug, Default)]
pub struct SingleUserMode {
    pub data: String,
    /// The unparsed `-c name=value` options.
    pub options: Vec<String>,
}

/// Captures the server's log output.
#[derive(Clone, Default)]
struct CapturedLog(Arc<std::sync::Mutex<String>>);

impl OutputDriver for CapturedLog {
    fn line(&self, line: &str) {
        let mut all = lock(&self.0);
        all.push_str(line);
        all.push('\n');
    }
}

impl SingleUserMode {
    pub async fn run(&self, host: &Host) -> CommandOutput {
        let kept = CapturedLog::default();
        let mut host = host.clone();
        host.out = Log::new(kept.clone());
        let done = self.recover(&host).await;
        let env = BTreeMap::new();
        let mut run = ToolRun::new(&host, &env);
        run.printed.stderr.push_str(&lock(&kept.0));
        if done.is_ok() {
            run.out("\nPostgreSQL stand-alone backend 15.14 (Squall)\nbackend> ");
        }
        run.end("FATAL", done.map(|()| 0).map_err(|error| format!(" {error}").into()))
    }

    async fn recover(&self, host: &Host) -> Result<(), Error> {
        let data = directory(&self.data);
        if let Some(file) = PidFile::running(host, &data).await {
            return Err(Error::Setting(already_running(file.pid, &data)));
        }
        let config = Config::from_data_directory(&data, &self.options, 1);
        let config = config.map_err(|wrong| Error::Setting(wrong.to_string()))?;
        let server = Arc::new(PostgresServer::start(config, host.clone()).await?);
        let Some(control) = read_control(&host.disk, &data).await? else {
            let text = format!("\"{data}\" is not a database cluster directory");
            return Err(Error::Setting(text));
        };
        let standby = format!("{data}/{STANDBY_FILE}");
        if read_file(&host.disk, &standby).await?.is_some() {
            let text = "standby mode is not supported by single-user servers";
            return Err(Error::Setting(text.to_owned()));
        }
        let mut writer = JoinSet::new();
        let this = server.clone();
        writer.spawn(async move { this.shared.wal.write(Duration::from_millis(200)).await });
        let work = async {
            recovery::recover(&server, control).await?;
            checkpoint::stop(&server).await
        };
        tokio::select! {
            biased;
            done = work => done,
            Some(ended) = writer.join_next() => Err(Error::Panic(match ended {
                Ok(error) => error.to_string(),
                Err(error) => error.to_string(),
            })),
        }
    }
}

/// Returns the error message for a data directory that another server is using.
pub(super) fn already_running(pid: i32, data: &str) -> String {
    format!(
        "lock file \"postmaster.pid\" already exists\n\
         HINT:  Is another postmaster (PID {pid}) running in data directory \"{data}\"?"
    )
}

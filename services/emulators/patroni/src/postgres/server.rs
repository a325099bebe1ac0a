//! Controls the PostgreSQL process: start, stop, promotion and `pg_controldata`.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::commands::{COPY_MAX, QUICK_TIMEOUT, failed, seconds};
use super::files::STANDBY_SIGNAL;
use super::{
    ControlData, ManagedPostgres, PostgresError, ServerSettings, StartOutcome, StopMode, lsn,
};

/// Extra time allowed for a command beyond its own timeout.
const MARGIN: Duration = Duration::from_secs(5);
/// Timeout for the server to exit after an immediate shutdown or SIGKILL.
const ABORT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// pg_ctl's exit codes for a stopped server and for a missing data directory.
const NOT_RUNNING: [i32; 2] = [3, 4];

impl ManagedPostgres {
    /// Returns true if the postmaster is running (`pg_ctl status`).
    pub async fn is_running(&self) -> Result<bool, PostgresError> {
        let command = self.on_data("pg_ctl", &["status"]);
        let output = self.run(command, QUICK_TIMEOUT).await?;
        match output.status {
            0 => Ok(true),
            status if NOT_RUNNING.contains(&status) => Ok(false),
            _ => Err(failed("pg_ctl status", &output)),
        }
    }

    /// Writes the configuration and runs `pg_ctl start`. Waits up to `wait` for the server to
    /// accept connections.
    pub async fn start(
        &self,
        settings: &ServerSettings,
        wait: Duration,
    ) -> Result<StartOutcome, PostgresError> {
        self.write_conf(settings).await?;
        let signal = self.path(STANDBY_SIGNAL);
        if settings.follow.is_some() || settings.standby {
            self.remove_placeholders().await?;
            self.write(&signal, "").await?;
        } else {
            self.remove(&signal).await?;
        }
        self.start_unchanged(wait).await
    }

    /// Starts the server with the files already in the data directory.
    pub(super) async fn start_unchanged(
        &self,
        wait: Duration,
    ) -> Result<StartOutcome, PostgresError> {
        self.sql.disconnect();
        let log = self.sibling_path("log");
        let args = ["-w", "-t", &seconds(wait), "-l", &log, "start"];
        let command = self.on_data("pg_ctl", &args);
        let output = self.run(command, wait.saturating_add(MARGIN)).await?;
        if output.status == 0 {
            self.needs_reload.store(false, Ordering::SeqCst);
            return Ok(StartOutcome::Ready);
        }
        if self.is_running().await? {
            Ok(StartOutcome::Recovering)
        } else {
            Err(failed(&format!("pg_ctl start (see {log})"), &output))
        }
    }

    /// Runs `pg_ctl stop`, escalating to an immediate shutdown after `wait` and then to SIGKILL.
    /// Succeeds if the server is not running. Calling [`ManagedPostgres::checkpoint`] first
    /// shortens the shutdown.
    pub async fn stop(&self, mode: StopMode, wait: Duration) -> Result<(), PostgresError> {
        let word = match mode {
            StopMode::Fast => "fast",
            StopMode::Immediate => "immediate",
        };
        if self.try_stop(word, wait).await? {
            return Ok(());
        }
        if mode == StopMode::Fast {
            let message = "Timeout during postmaster stop, aborting Postgres.";
            self.log.warning(message);
            if self.try_stop("immediate", ABORT_MAX).await? {
                return Ok(());
            }
        }
        let message = "Sending SIGKILL to Postmaster and its children";
        self.log.warning(message);
        let file = self.read(&self.path("postmaster.pid")).await?;
        if let Some(pid) = file.as_deref().and_then(|text| text.lines().next()) {
            let command = self.command("pg_ctl", &["kill", "KILL", pid.trim()]);
            // The process may already have exited.
            drop(self.run(command, QUICK_TIMEOUT).await?);
        }
        let end = Instant::now() + ABORT_MAX;
        while self.is_running().await? {
            if Instant::now() > end {
                let message = "PostgreSQL is still running after SIGKILL";
                return Err(PostgresError::Unexpected(message.to_owned()));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Requests a shutdown and waits. Returns true if the server has stopped.
    async fn try_stop(&self, mode: &str, wait: Duration) -> Result<bool, PostgresError> {
        if !self.is_running().await? {
            self.sql.disconnect();
            return Ok(true);
        }
        let args = ["-m", mode, "-w", "-t", &seconds(wait), "stop"];
        let command = self.on_data("pg_ctl", &args);
        let stopped = self.run(command, wait.saturating_add(MARGIN)).await;
        self.sql.disconnect();
        match stopped {
            Ok(output) if output.status == 0 => Ok(true),
            _ => Ok(!self.is_running().await?),
        }
    }

    /// Writes the configuration and calls `pg_reload_conf()` if it changed. Returns true if it
    /// reloaded. Changing the server's role requires a promotion or restart instead.
    pub async fn configure(&self, settings: &ServerSettings) -> Result<bool, PostgresError> {
        self.write_conf(settings).await?;
        // This also covers changes from an earlier call whose reload failed.
        if !self.needs_reload.load(Ordering::SeqCst) {
            return Ok(false);
        }
        self.sql.query("SELECT pg_reload_conf()", QUICK_TIMEOUT).await?;
        self.needs_reload.store(false, Ordering::SeqCst);
        Ok(true)
    }

    /// Runs `pg_ctl promote` and waits until the server accepts writes.
    pub async fn promote(&self, wait: Duration) -> Result<(), PostgresError> {
        let end = Instant::now() + wait.min(COPY_MAX);
        let command = self.on_data("pg_ctl", &["-w", "-t", &seconds(wait), "promote"]);
        self.run_checked(command, wait.saturating_add(MARGIN)).await?;
        loop {
            let recovers = self.sql.cell("SELECT pg_is_in_recovery()", QUICK_TIMEOUT);
            if recovers.await?.as_deref() == Some("f") {
                return Ok(());
            }
            if Instant::now() >= end {
                let message = "still in recovery after pg_ctl promote";
                return Err(PostgresError::Unresponsive(message.to_owned()));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    pub async fn checkpoint(&self, deadline: Duration) -> Result<(), PostgresError> {
        self.sql.query("CHECKPOINT", deadline).await.map(drop)
    }

    pub async fn control_data(&self) -> Result<ControlData, PostgresError> {
        // The output is parsed, so it must be in English.
        let command = self.on_data("pg_controldata", &[]).with_env("LC_ALL", "C");
        parse(&self.run_checked(command, QUICK_TIMEOUT).await?.stdout)
    }
}

fn parse(text: &str) -> Result<ControlData, PostgresError> {
    let pairs = text.lines().filter_map(|line| line.split_once(':'));
    let all: BTreeMap<&str, &str> = pairs.map(|(name, value)| (name, value.trim())).collect();
    let get = |name: &str| {
        let value = all.get(name).copied();
        value.ok_or_else(|| {
            PostgresError::Unexpected(format!("pg_controldata output has no field \"{name}\""))
        })
    };
    let number = |name: &str| {
        let value = get(name)?;
        value.parse().map_err(|_| invalid_field(name, value))
    };
    let place = |name: &str| {
        let value = get(name)?;
        lsn::parse(value).ok_or_else(|| invalid_field(name, value))
    };
    let has_checksums = get("Data page checksum version")? != "0";
    let has_hints = all.get("wal_log_hints setting") == Some(&"on");
    Ok(ControlData {
        system_id: get("Database system identifier")?.to_owned(),
        state: get("Database cluster state")?.to_owned(),
        timeline: number("Latest checkpoint's TimeLineID")?,
        checkpoint: place("Latest checkpoint location")?,
        min_recovery_end: place("Minimum recovery ending location")?,
        min_recovery_timeline: number("Min recovery ending loc's timeline")?,
        can_rewind: has_checksums || has_hints,
    })
}

fn invalid_field(name: &str, value: &str) -> PostgresError {
    PostgresError::Unexpected(format!("cannot parse pg_controldata field \"{name}: {value}\""))
}

#[cfg(test)]
mod tests {
    #[test]
    fn pg_controldata_output_is_parsed() {
        let text = "pg_control version number:            1300\n\
            Database system identifier:           7307861943872451234\n\
            Database cluster state:               shut down in recovery\n\
            pg_control last modified:             Sat 02 Dec 2023 09:47:58 PM UTC\n\
            Latest checkpoint location:           0/6B000028\n\
            Latest checkpoint's TimeLineID:       80\n\
            Minimum recovery ending location:     0/6B0000A0\n\
            Min recovery ending loc's timeline:   81\n\
            wal_log_hints setting:                on\n\
            Data page checksum version:           0\n";
        let data = super::parse(text).expect("the output is complete");
        assert_eq!(data.system_id, "7307861943872451234");
        assert_eq!(data.state, "shut down in recovery");
        assert_eq!((data.timeline, data.checkpoint), (80, 0x6B00_0028));
        assert_eq!((data.min_recovery_timeline, data.min_recovery_end), (81, 0x6B00_00A0));
        assert!(data.can_rewind);
        assert!(super::parse(&text.replace("0/6B000028", "?")).is_err());
        assert!(super::parse("").is_err());
    }
}

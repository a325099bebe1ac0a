//! `pg_controldata`: prints the control file.

use std::collections::BTreeMap;

use squall_host::Host;
use squall_host::command::CommandOutput;
use squall_host::launch::BoxError;
use squall_postgres_sql::value::lsn::Lsn;
use squall_postgres_sql::value::time;
use squall_postgres_store::wal::control::{CONTROL_FILE, ControlFile, read_file};
use squall_postgres_store::wal::segment;

use super::ToolRun;

#[derive(Clone, Debug, Default)]
pub struct ControlData {
    /// The data directory, from `-D` or the operand. Default: `PGDATA`.
    pub data: Option<String>,
}

impl ControlData {
    pub async fn run(&self, host: &Host, env: &BTreeMap<String, String>) -> CommandOutput {
        let mut run = ToolRun::new(host, env);
        let done = self.show(&mut run).await;
        run.end("pg_controldata: error", done)
    }

    async fn show(&self, run: &mut ToolRun<'_>) -> Result<i32, BoxError> {
        let host = run.host;
        let data = run.directory(self.data.as_ref()).ok_or(
            "no data directory specified\n\
             pg_controldata: hint: Try \"pg_controldata --help\" for more information.",
        )?;
        let path = format!("{data}/{CONTROL_FILE}");
        let bytes = read_file(&host.disk, &path).await?.ok_or_else(|| {
            format!("could not open file \"{path}\" for reading: No such file or directory")
        })?;
        let control = ControlFile::decode(&bytes).ok_or_else(|| {
            format!("could not read file \"{path}\": calculated CRC checksum does not match value stored in file")
        })?;
        run.out(&format_control(&control));
        Ok(0)
    }
}

/// Formats the control file. Fields about pages, transaction IDs and multixacts are omitted,
/// because the emulator has none.
fn format_control(control: &ControlFile) -> String {
    let on_off = |on: bool| (if on { "on" } else { "off" }).to_owned();
    let at = ctime(control.time_us);
    let (place, place_timeline) = if control.doing.is_recovery() {
        (control.consistent, control.timeline)
    } else {
        (Lsn(0), 0)
    };
    let [connections, workers, senders, prepared, locks] = control.limits.map(|n| n.to_string());
    let lines = [
        ("pg_control version number", "1300".to_owned()),
        ("Catalog version number", "202209061".to_owned()),
        ("Database system identifier", control.system.to_string()),
        ("Database cluster state", control.doing.as_str().to_owned()),
        ("pg_control last modified", at.clone()),
        ("Latest checkpoint location", control.redo.to_string()),
        ("Latest checkpoint's REDO location", control.redo.to_string()),
        ("Latest checkpoint's REDO WAL file", segment::file_name(control.timeline, control.redo)),
        ("Latest checkpoint's TimeLineID", control.timeline.to_string()),
        ("Time of latest checkpoint", at),
        ("Minimum recovery ending location", place.to_string()),
        ("Min recovery ending loc's timeline", place_timeline.to_string()),
        ("wal_log_hints setting", on_off(control.wal_log_hints)),
        ("max_connections setting", connections),
        ("max_worker_processes setting", workers),
        ("max_wal_senders setting", senders),
        ("max_prepared_xacts setting", prepared),
        ("max_locks_per_xact setting", locks),
        ("Data page checksum version", u8::from(control.checksums).to_string()),
    ];
    let line = |(name, value): &(&str, String)| format!("{:<38}{value}\n", format!("{name}:"));
    lines.iter().map(line).collect()
}

/// Formats a time in UTC as `Sun Nov 22 02:26:54 2026`.
fn ctime(us: i64) -> String {
    time::utc(us).format("%a %b %e %H:%M:%S %Y").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use squall_postgres_store::wal::control::ControlState;

    #[test]
    fn output_matches_real_pg_controldata() {
        let control = ControlFile {
            system: 7_710_816_693_137_151_311,
            timeline: 2,
            doing: ControlState::ShutDownInRecovery,
            redo: Lsn(0x301_8228),
            consistent: Lsn(0x1_0000_0010),
            time_us: 1_795_314_414_000_000,
            checksums: true,
            ..ControlFile::default()
        };
        let text = format_control(&control);
        for line in [
            "Database system identifier:           7710816693137151311",
            "Database cluster state:               shut down in recovery",
            "pg_control last modified:             Sun Nov 22 02:26:54 2026",
            "Latest checkpoint location:           0/3018228",
            "Latest checkpoint's TimeLineID:       2",
            "Minimum recovery ending location:     1/10",
            "Min recovery ending loc's timeline:   2",
            "wal_log_hints setting:                off",
            "Data page checksum version:           1",
        ] {
            assert!(text.lines().any(|known| known == line), "{line}\n{text}");
        }
    }
}

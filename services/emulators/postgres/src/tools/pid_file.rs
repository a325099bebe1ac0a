//! `postmaster.pid`: the postmaster that owns a data directory, and its startup status
//! (miscadmin.h).

use squall_host::Host;
use squall_host::disk::Disk;
use squall_postgres_store::wal::control::{read_file, remove_file};
use squall_postgres_store::wal::log::LogError;

use crate::error::Error;
use crate::registry::ServerAdmission;

pub const FILE: &str = "postmaster.pid";

/// The status strings on the file's last line.
const STATUS_LINES: [(ServerAdmission, &str); 5] = [
    (ServerAdmission::Starting, "starting"),
    (ServerAdmission::NotConsistent, "starting"),
    (ServerAdmission::NoHotStandby, "standby "),
    (ServerAdmission::Open, "ready   "),
    (ServerAdmission::Stopping, "stopping"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PidFile {
    pub pid: i32,
    /// When the postmaster started, in seconds since the Unix epoch.
    pub started_s: i64,
    pub port: u16,
    /// The server's first listen address.
    pub address: String,
    pub admission: ServerAdmission,
}

impl PidFile {
    /// Formats the file's content for the data directory `data`.
    pub fn text(&self, data: &str) -> String {
        let word = STATUS_LINES.iter().find(|(known, _)| *known == self.admission);
        let word = word.map_or("", |(_, word)| word);
        let Self { pid, started_s, port, address, .. } = self;
        format!("{pid}\n{data}\n{started_s}\n{port}\n\n{address}\n\n{word}\n")
    }

    /// Parses the file's content. Returns `None` if it is in another format.
    pub fn parse(text: &str) -> Option<Self> {
        let lines: Vec<&str> = text.lines().collect();
        let [pid, _, started, port, _, address, _, last] = lines[..] else {
            return None;
        };
        Some(Self {
            pid: pid.trim().parse().ok()?,
            started_s: started.parse().ok()?,
            port: port.parse().ok()?,
            address: address.to_owned(),
            admission: STATUS_LINES.iter().find(|(_, word)| *word == last)?.0,
        })
    }

    /// Reads a data directory's pid file. Returns `None` if it is missing or incomplete.
    pub async fn read(disk: &Disk, data: &str) -> Option<Self> {
        let found = read_file(disk, &format!("{data}/{FILE}")).await;
        let bytes = found.ok().flatten()?;
        Self::parse(&String::from_utf8_lossy(&bytes))
    }

    pub async fn running(host: &Host, data: &str) -> Option<Self> {
        let file = Self::read(&host.disk, data).await?;
        host.background.is_running(file.pid).then_some(file)
    }

    /// Writes the pid file without an fsync, because it is not needed after a power loss.
    pub async fn write(&self, disk: &Disk, data: &str) -> Result<(), Error> {
        let path = format!("{data}/{FILE}");
        let temporary = format!("{path}.new");
        remove_file(disk, &temporary).await?;
        let steps = async {
            disk.append(&temporary, self.text(data).into()).await?;
            disk.rename(&temporary, &path).await
        };
        let done = steps.await;
        done.map_err(|source| LogError::new("write to", &path, source).into())
    }

    pub async fn remove(disk: &Disk, data: &str) -> Result<(), LogError> {
        remove_file(disk, &format!("{data}/{FILE}")).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pid_file_is_unchanged_after_writing_and_parsing() {
        let file = PidFile {
            pid: 100,
            started_s: 1_700_000_000,
            port: 5432,
            address: "*".to_owned(),
            admission: ServerAdmission::Open,
        };
        assert_eq!(PidFile::parse(&file.text("/data")), Some(file));
        assert_eq!(PidFile::parse("100\n"), None);
    }
}

//! Controls the id of the next timeline. Real Patroni has no equivalent.
//!
//! PostgreSQL uses the id after its newest history file (`findNewestTimeLine`,
//! `access/transam/timeline.c`). A standby that was partitioned during another member's promotion
//! lacks that file and would reuse the id. The agent therefore writes placeholder history files for
//! ids that others have claimed. They have no entries, since they are not ancestors of any
//! timeline.

use super::files::with_path;
use super::history::file_name;
use super::{ManagedPostgres, PostgresError};

const PLACEHOLDER: &str = "# another member's\n";

impl ManagedPostgres {
    /// Writes placeholder history files so that the next promotion skips timeline ids up to
    /// `taken`, which another member has claimed. Returns the id that the promotion will use.
    pub async fn skip_timelines(&self, taken: u32) -> Result<u32, PostgresError> {
        let last = self.timelines().await?.last().copied().unwrap_or(1);
        let newest = last.max(self.control_data().await?.timeline);
        for timeline in newest + 1..=taken {
            self.write(&self.path(&file_name(timeline)), PLACEHOLDER).await?;
        }
        Ok(newest.max(taken) + 1)
    }

    /// Removes the placeholder history files from [`ManagedPostgres::skip_timelines`] if no
    /// promotion followed. Otherwise a standby would try to follow a nonexistent timeline and fail
    /// to start. [`ManagedPostgres::start`] also calls this.
    pub async fn remove_placeholders(&self) -> Result<(), PostgresError> {
        for timeline in self.timelines().await?.into_iter().rev() {
            let path = self.path(&file_name(timeline));
            if self.read(&path).await?.as_deref() != Some(PLACEHOLDER) {
                break;
            }
            self.remove(&path).await?;
        }
        Ok(())
    }

    /// Returns the timelines that have a history file, oldest first.
    async fn timelines(&self) -> Result<Vec<u32>, PostgresError> {
        let directory = self.path("pg_wal");
        let names = with_path(&directory, self.host.disk.list(&directory).await)?;
        let number = |name: &String| u32::from_str_radix(name.strip_suffix(".history")?, 16).ok();
        Ok(names.iter().filter_map(number).collect())
    }
}

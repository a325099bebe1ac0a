//! Copies container logs into the run's journal.

use std::sync::Arc;
use std::time::Duration;

use bollard::Docker;
use bollard::query_parameters::LogsOptionsBuilder;
use futures::StreamExt;
use squall_platform_common::split_timestamp;
use squall_runner::journal::Journal;

/// Appends a container's log lines that are later than `after` to the journal, until the container
/// exits. `epoch` is the run's start time since the Unix epoch. Returns the timestamp of the last
/// line.
pub(crate) async fn follow(
    docker: &Docker,
    journal: &Arc<Journal>,
    container: (&str, &str),
    epoch: Duration,
    after: Duration,
) -> Duration {
    let (id, name) = container;
    let since = i32::try_from(after.as_secs()).unwrap_or_default();
    let options = LogsOptionsBuilder::default();
    let options = options.follow(true).stdout(true).stderr(true).timestamps(true).since(since);
    let mut lines = std::pin::pin!(docker.logs(id, Some(options.build())));
    let mut last = after;
    // The stream ends when the container exits. An error is treated the same way.
    while let Some(Ok(line)) = lines.next().await {
        let line = line.to_string();
        let Some((at, text)) = split_timestamp(&line) else {
            continue;
        };
        if at > after {
            journal.record_line(at.saturating_sub(epoch), name, text);
            last = last.max(at);
        }
    }
    last
}

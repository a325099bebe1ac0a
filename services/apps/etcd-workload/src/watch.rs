//! A watch on all workload keys. After each disconnect it resumes on the next member, at the
//! revision after the last event.

use std::time::Duration;

use etcd_client::{EventType, WatchOptions, WatchResponse};
use squall_resilient::random::RandomGenerator;
use tokio::time::{sleep, timeout};

use crate::app::{EtcdWorkload, PREFIX, below, strip_key_prefix};
use crate::line::OperationRecord;
use crate::member::CallFailure;

/// Idle time after which the watch moves to the next member. Otherwise a watch on a partitioned
/// member would receive nothing until the partition heals.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Disconnect after one in N responses, so that resuming is tested even without faults.
const DISCONNECT_ONE_IN: usize = 50;

/// Watches from revision `from` until the future is dropped.
pub(crate) async fn run(app: &EtcdWorkload, from: i64) {
    let mut random = RandomGenerator::from_os();
    let mut next = from;
    for member in app.members.iter().cycle() {
        let mut client = member.streams.watch_client();
        let options = WatchOptions::new().with_prefix().with_start_revision(next);
        let began_us = app.now_us();
        let answer = member.call(client.watch(PREFIX, Some(options))).await;
        let line = OperationRecord { from: Some(next), ..OperationRecord::new("watch") };
        let mut stream = match answer {
            Ok(stream) => {
                app.log_operation(line, member, began_us, Ok(()));
                stream
            }
            Err(failure) => {
                app.log_operation(line, member, began_us, Err(failure));
                sleep(RETRY_DELAY).await;
                continue;
            }
        };
        while let Ok(Ok(Some(response))) = timeout(IDLE_TIMEOUT, stream.message()).await {
            if response.canceled() {
                let line = OperationRecord {
                    revision: Some(response.compact_revision()),
                    ..OperationRecord::new("canceled")
                };
                let why = CallFailure::NotDone(response.cancel_reason().to_owned());
                app.log_operation(line, member, app.now_us(), Err(why));
                // Compacted revisions can no longer be watched.
                next = next.max(response.compact_revision());
                break;
            }
            if let Some(last) = events(app, member, &response) {
                next = next.max(last + 1);
                app.advance_watch(last);
                if below(&mut random, DISCONNECT_ONE_IN) == 0 {
                    break;
                }
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Logs the events of one response and returns the last revision.
fn events(
    app: &EtcdWorkload,
    member: &crate::member::EtcdMember,
    response: &WatchResponse,
) -> Option<i64> {
    let mut last = None;
    for event in response.events() {
        let Some(kv) = event.kv() else { continue };
        let delete = event.event_type() == EventType::Delete;
        let line = OperationRecord {
            key: Some(strip_key_prefix(kv.key())),
            value: (!delete).then(|| strip_key_prefix(kv.value())),
            modified: Some(kv.mod_revision()),
            version: Some(kv.version()),
            delete,
            ..OperationRecord::new("event")
        };
        app.log_operation(line, member, app.now_us(), Ok(()));
        last = last.max(Some(kv.mod_revision()));
    }
    last
}

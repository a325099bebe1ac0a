//! The workload's lifecycle: initial read, load, and final read.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use etcd_client::GetOptions;
use squall_host::Shutdown;
use squall_resilient::Deadline;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::app::{EtcdWorkload, PREFIX, pairs};
use crate::line::OperationRecord;
use crate::load::put;
use crate::{leases, load, watch};

/// Number of concurrent leases.
const LEASES: usize = 2;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Runs the workload until `stopping`, then reads all keys back. Its tasks are aborted on return.
pub(crate) async fn run(app: &Arc<EtcdWorkload>, stopping: &Shutdown) {
    let began = tokio::select! {
        biased;
        () = stopping.requested() => None,
        revision = begin(app) => Some(revision),
    };
    if let Some(revision) = began {
        let mut watching = JoinSet::new();
        let watched = app.clone();
        watching.spawn(async move { watch::run(&watched, revision + 1).await });
        let leases = async {
            let mut all = JoinSet::new();
            for series in 0..LEASES {
                let (app, stopping) = (app.clone(), stopping.clone());
                all.spawn(async move { leases::run(&app, series, &stopping).await });
            }
            while all.join_next().await.is_some() {}
        };
        tokio::join!(load::run(app, stopping), leases);
        end(app).await;
    }
    app.counts.finished.store(true, Ordering::Relaxed);
}

/// Reads the initial state, retrying until it succeeds. Returns its revision.
async fn begin(app: &EtcdWorkload) -> i64 {
    loop {
        let line = OperationRecord { run: Some(app.run.clone()), ..OperationRecord::new("start") };
        if let Some(revision) = read_all_keys(app, line).await {
            return revision;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Makes a final write, reads all keys, and waits for the watch to deliver that write.
async fn end(app: &EtcdWorkload) {
    let deadline = Deadline::after(app.config.stop_timeout);
    let began_us = app.now_us();
    let read = async {
        let mut last = None;
        for member in app.members.iter().cycle() {
            last = put(app, member, "end", None).await;
            if last.is_some() {
                break;
            }
            sleep(RETRY_DELAY).await;
        }
        while read_all_keys(app, OperationRecord::new("final")).await.is_none() {
            sleep(RETRY_DELAY).await;
        }
        last
    };
    let last = deadline.bound(read).await.ok().flatten();
    let seen = match last {
        Some(last) => deadline.bound(app.until_seen(last)).await.is_ok(),
        None => false,
    };
    let line = OperationRecord { revision: last, ..OperationRecord::new("end") };
    app.log_record(&line, began_us, seen);
}

/// Reads all keys linearizably, trying each member in turn. On success, logs `line` with the result
/// and returns the revision. Failures are logged as plain text, not as operations.
async fn read_all_keys(app: &EtcdWorkload, line: OperationRecord) -> Option<i64> {
    for member in &app.members {
        let mut client = member.client.clone();
        let began_us = app.now_us();
        let options = GetOptions::new().with_prefix();
        let answer = member.call(client.get(PREFIX, Some(options))).await;
        let answer = match answer {
            Ok(answer) => answer,
            Err(failure) => {
                app.log_message(&format!("{} does not respond: {failure}", member.name));
                continue;
            }
        };
        let revision = answer.header().map(|header| header.revision());
        let line = OperationRecord { kvs: Some(pairs(answer.kvs())), revision, ..line };
        app.log_operation(line, member, began_us, Ok(()));
        return revision;
    }
    None
}

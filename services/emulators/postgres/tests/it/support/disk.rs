//! An in-memory disk whose files a test can inspect, truncate and corrupt. Writes are durable
//! immediately, and syncs can be blocked or made to fail.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use futures::future::{BoxFuture, FutureExt};
use squall_host::disk::{DiskDriver, DiskReply, DiskRequest};
use tokio::sync::watch;

/// An in-memory disk. Clones share the same files.
#[derive(Clone, Default)]
pub(crate) struct MemoryDisk(Arc<Shared>);

#[derive(Default)]
struct Shared {
    files: Mutex<BTreeMap<String, Vec<u8>>>,
    syncs: Mutex<u64>,
    fails: Mutex<bool>,
    held: watch::Sender<bool>,
}

fn absent() -> io::Error {
    io::ErrorKind::NotFound.into()
}

impl MemoryDisk {
    /// Calls a closure with the map from paths to file contents.
    pub(crate) fn with<R>(&self, work: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> R) -> R {
        work(&mut self.0.files.lock().unwrap())
    }

    /// Returns the paths of the non-empty WAL segments, in order.
    pub(crate) fn wal(&self) -> Vec<String> {
        self.with(|files| {
            let is_log = |(path, bytes): &(&String, &Vec<u8>)| {
                path.contains("/pg_wal/") && !path.ends_with(".history") && !bytes.is_empty()
            };
            files.iter().filter(is_log).map(|(path, _)| path.clone()).collect()
        })
    }

    /// Returns the number of syncs so far.
    pub(crate) fn syncs(&self) -> u64 {
        *self.0.syncs.lock().unwrap()
    }

    /// Makes all subsequent syncs fail.
    pub(crate) fn fail_syncs(&self) {
        *self.0.fails.lock().unwrap() = true;
    }

    /// Blocks or unblocks syncs.
    pub(crate) fn hold_syncs(&self, held: bool) {
        self.0.held.send_replace(held);
    }

    async fn sync(&self, path: &str) -> io::Result<()> {
        let there = self.with(|files| files.contains_key(path));
        *self.0.syncs.lock().unwrap() += 1;
        let failed = *self.0.fails.lock().unwrap();
        let mut held = self.0.held.subscribe();
        held.wait_for(|held| !held).await.unwrap();
        match (failed, there) {
            (true, _) => Err(io::Error::from_raw_os_error(5)),
            (_, false) => Err(absent()),
            _ => Ok(()),
        }
    }
}

impl DiskDriver for MemoryDisk {
    fn execute(&self, request: DiskRequest) -> BoxFuture<'static, io::Result<DiskReply>> {
        let disk = self.clone();
        async move {
            match request {
                DiskRequest::Sync(path, times) => {
                    for _ in 0..times {
                        disk.sync(&path).await?;
                    }
                    Ok(DiskReply::Done)
                }
                request => {
                    let answer = disk.with(|files| answer(files, request));
                    tokio::task::yield_now().await;
                    answer
                }
            }
        }
        .boxed()
    }
}

fn answer(files: &mut BTreeMap<String, Vec<u8>>, request: DiskRequest) -> io::Result<DiskReply> {
    match request {
        DiskRequest::Append(path, data) => files.entry(path).or_default().extend_from_slice(&data),
        DiskRequest::Truncate(path, length) => {
            let bytes = files.get_mut(&path).ok_or_else(absent)?;
            if (bytes.len() as u64) < length {
                return Err(io::ErrorKind::InvalidInput.into());
            }
            bytes.truncate(length as usize);
        }
        DiskRequest::Rename(from, to) => {
            let bytes = files.remove(&from).ok_or_else(absent)?;
            files.insert(to, bytes);
        }
        DiskRequest::Remove(path) => files.remove(&path).map(drop).ok_or_else(absent)?,
        DiskRequest::Read(path) => {
            let bytes = files.get(&path).cloned().ok_or_else(absent)?;
            return Ok(DiskReply::Data(bytes.into()));
        }
        DiskRequest::List(directory) => {
            let prefix = format!("{directory}/");
            let names = files.keys().filter_map(|path| path.strip_prefix(&prefix));
            let names = names.filter(|name| !name.contains('/'));
            return Ok(DiskReply::Names(names.map(str::to_owned).collect()));
        }
        DiskRequest::Sync(..) | DiskRequest::SimulateAccess(..) => {
            return Err(io::ErrorKind::Unsupported.into());
        }
    }
    Ok(DiskReply::Done)
}

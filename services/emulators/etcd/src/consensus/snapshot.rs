//! Snapshots of the state machine, sent to lagging followers and stored as the base of the on-disk
//! log.
//!
//! The file `snapshot-INDEX` holds a CRC-32C followed by the data. The log header identifies the
//! current snapshot; stale ones are removed at startup.

use bytes::Bytes;
use prost::Message;
use raft::eraftpb::{Entry, HardState};
use squall_host::journal::checksum;

use super::error::ConsensusError;
use super::log::{ConsensusLog, LogHead};
use super::membership::Membership;
use crate::store::EtcdStore;

#[derive(Clone, PartialEq, Message)]
struct Image {
    #[prost(bytes = "bytes", tag = "1")]
    store: Bytes,
    #[prost(message, required, tag = "2")]
    members: Membership,
}

/// Serializes the store and the membership.
pub(super) fn encode(store: &EtcdStore, members: &Membership) -> Vec<u8> {
    let image = Image { store: store.snapshot(), members: members.clone() };
    image.encode_to_vec()
}

/// Deserializes the output of [`encode`]. The error describes what is invalid.
pub(super) fn decode(bytes: &[u8]) -> Result<(EtcdStore, Membership), String> {
    let image = Image::decode(bytes).map_err(|error| error.to_string())?;
    Ok((EtcdStore::restore(&image.store)?, image.members))
}

fn name(head: &LogHead) -> String {
    format!("snapshot-{:020}", head.index)
}

impl ConsensusLog {
    /// Persists a snapshot, then the log that continues from it, then removes older snapshots.
    pub(super) async fn save_snapshot(
        &self,
        image: &[u8],
        head: &LogHead,
        entries: &[Entry],
        state: &HardState,
    ) -> Result<(), ConsensusError> {
        let name = name(head);
        let file = [&checksum(image).to_be_bytes()[..], image].concat();
        self.replace(&name, file.into()).await?;
        self.rewrite(head.clone(), entries, state).await?;
        let names = self.disk.list(&self.directory).await;
        for other in names.map_err(ConsensusError::disk("list", &self.directory))? {
            if other.starts_with("snapshot-") && other != name {
                let path = format!("{}/{other}", self.directory);
                let removed = self.disk.remove(&path).await;
                removed.map_err(ConsensusError::disk("remove", &path))?;
            }
        }
        Ok(())
    }

    /// Loads the snapshot that the log continues from.
    pub(super) async fn snapshot(
        &self,
        head: &LogHead,
    ) -> Result<(EtcdStore, Membership), ConsensusError> {
        let path = format!("{}/{}", self.directory, name(head));
        let file = self.disk.read(&path).await;
        let file = file.map_err(ConsensusError::disk("read", &path))?;
        let state = match file.split_first_chunk::<4>() {
            Some((sum, image)) if *sum == checksum(image).to_be_bytes() => decode(image),
            _ => Err("snapshot checksum mismatch".to_owned()),
        };
        state.map_err(|found| ConsensusError::Damaged {
            file: path,
            offset: 0,
            found,
            member_id: head.member_id,
        })
    }
}

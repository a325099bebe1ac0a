//! The MVCC history: every retained version of every key.
//!
//! A version is an immutable etcd key-value. A tombstone has `version` 0 and only a key and a
//! revision. Each version is indexed twice: by key for reads, and in write order for watches and
//! snapshots. Out of scope: leases, limits, request handling.

use std::collections::BTreeMap;
use std::sync::Arc;

use etcd_client::proto::PbKeyValue;

use super::space::version_bytes;
use super::span::KeySpan;

#[derive(Debug, Default)]
pub(super) struct StoreHistory {
    /// The versions of each key, oldest first. No list is empty.
    keys: BTreeMap<Vec<u8>, Vec<Arc<PbKeyValue>>>,
    /// The versions of all keys in write order: by `mod_revision`, then by position in the txn.
    in_write_order: Vec<Arc<PbKeyValue>>,
    bytes: usize,
}

impl StoreHistory {
    /// Returns all retained versions in write order.
    pub(super) fn versions(&self) -> &[Arc<PbKeyValue>] {
        &self.in_write_order
    }

    /// Returns the versions written at `revision` or later.
    pub(super) fn versions_since(&self, revision: i64) -> &[Arc<PbKeyValue>] {
        let from = self.in_write_order.partition_point(|kv| kv.mod_revision < revision);
        &self.in_write_order[from..]
    }

    /// Returns the revision of the newest retained version, or 0 if there is none.
    pub(super) fn newest(&self) -> i64 {
        self.in_write_order.last().map_or(0, |kv| kv.mod_revision)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns a key's version at a revision, if the key existed then.
    pub(super) fn at(&self, key: &[u8], revision: i64) -> Option<&PbKeyValue> {
        at(self.keys.get(key)?, revision)
    }

    /// Returns the key-values in `span` that existed at a revision, sorted by key.
    pub(super) fn all_at(
        &self,
        span: KeySpan<'_>,
        revision: i64,
    ) -> impl Iterator<Item = &PbKeyValue> {
        self.keys
            .range::<[u8], _>(span.bounds())
            .filter_map(move |(_, versions)| at(versions, revision))
    }

    pub(super) fn put(&mut self, revision: i64, key: &[u8], value: Vec<u8>, lease: i64) {
        let versions = match self.keys.get_mut(key) {
            Some(versions) => versions,
            None => self.keys.entry(key.to_vec()).or_default(),
        };
        let before = versions.last().filter(|kv| is_live(kv));
        let kv = Arc::new(PbKeyValue {
            key: key.to_vec(),
            create_revision: before.map_or(revision, |kv| kv.create_revision),
            mod_revision: revision,
            version: before.map_or(1, |kv| kv.version + 1),
            value,
            lease,
        });
        self.bytes += version_bytes(&kv);
        versions.push(kv.clone());
        self.in_write_order.push(kv);
    }

    pub(super) fn delete(&mut self, revision: i64, key: Vec<u8>) {
        self.push(PbKeyValue { key, mod_revision: revision, ..Default::default() });
    }

    pub(super) fn push(&mut self, kv: PbKeyValue) {
        self.bytes += version_bytes(&kv);
        let kv = Arc::new(kv);
        self.in_write_order.push(kv.clone());
        match self.keys.get_mut(&kv.key) {
            Some(versions) => versions.push(kv),
            None => drop(self.keys.insert(kv.key.clone(), vec![kv])),
        }
    }

    /// Discards the versions that are visible only before `revision`. All versions written at
    /// `revision` are retained, so a watch that starts there misses nothing (as in etcd since
    /// 3.5.17; older versions lose those deletions).
    pub(super) fn compact(&mut self, revision: i64) {
        self.keys.retain(|_, versions| {
            let later = versions.partition_point(|kv| kv.mod_revision < revision);
            let is_made_at = versions.get(later).is_some_and(|kv| kv.mod_revision == revision);
            let is_needed = !is_made_at && later > 0 && is_live(&versions[later - 1]);
            versions.drain(..later - usize::from(is_needed));
            !versions.is_empty()
        });
        // A reference count of 1 means that the per-key index dropped the version.
        self.in_write_order.retain(|kv| Arc::strong_count(kv) > 1);
        self.bytes = self.in_write_order.iter().map(|kv| version_bytes(kv)).sum();
    }
}

/// Returns true if a version is not a tombstone.
pub(super) fn is_live(kv: &PbKeyValue) -> bool {
    kv.version > 0
}

fn at(versions: &[Arc<PbKeyValue>], revision: i64) -> Option<&PbKeyValue> {
    let last = versions.last()?;
    let kv = if last.mod_revision <= revision {
        last
    } else {
        let later = versions.partition_point(|kv| kv.mod_revision <= revision);
        versions.get(later.checked_sub(1)?)?
    };
    is_live(kv).then_some(kv)
}

//! Reads watch events from the store's history.
//!
//! Out of scope: watchers and their filters.

use std::sync::Arc;

use etcd_client::EventType;
use etcd_client::proto::{PbEvent, PbKeyValue};
use prost::Message;

use super::EtcdStore;
use super::history::is_live;
use super::span::KeySpan;
use crate::error::EtcdError;

impl EtcdStore {
    /// Returns the events in revisions `from..=revision()` for the keys in `[key, range_end)` (as
    /// in a range request), in order, and the last revision covered. Each event includes the
    /// previous key-value if `prev_kv` is set. The batch holds whole revisions, at least one, up to
    /// about `bytes_max`.
    ///
    /// The `kv` of a delete event has only a key and a `mod_revision`. As in etcd, a key's oldest
    /// retained revision has no previous value. If `from` is a future revision, there are no
    /// events.
    pub fn events(
        &self,
        from: i64,
        key: &[u8],
        range_end: &[u8],
        prev_kv: bool,
        bytes_max: usize,
    ) -> Result<(Vec<PbEvent>, i64), EtcdError> {
        if from < self.compacted {
            return Err(EtcdError::Compacted);
        }
        let span = KeySpan::new(key, range_end);
        let mut events = Vec::new();
        let mut bytes = 0;
        let made = self.history.versions_since(from);
        for of_one_revision in made.chunk_by(|a, b| a.mod_revision == b.mod_revision) {
            for kv in of_one_revision.iter().filter(|kv| span.contains(&kv.key)) {
                let event = self.event(kv, prev_kv);
                bytes += event.encoded_len();
                events.push(event);
            }
            if bytes >= bytes_max && !events.is_empty() {
                let upto = of_one_revision[0].mod_revision;
                return Ok((events, upto));
            }
        }
        Ok((events, self.revision))
    }

    fn event(&self, kv: &Arc<PbKeyValue>, prev_kv: bool) -> PbEvent {
        let kind = if is_live(kv) { EventType::Put } else { EventType::Delete };
        // The previous value is the one before the whole revision. A newly created key has none; as
        // in etcd, that includes a key that the same txn deleted first.
        let has_before = prev_kv && kv.create_revision != kv.mod_revision;
        let before = has_before.then(|| self.history.at(&kv.key, kv.mod_revision - 1));
        PbEvent {
            r#type: kind as i32,
            kv: Some(PbKeyValue::clone(kv)),
            prev_kv: before.flatten().cloned(),
        }
    }
}

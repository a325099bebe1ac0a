//! `KV.Range`: applies the revision, filters, sorting and limit in the same order as etcd
//! (`etcdserver/apply.go`).
//!
//! Out of scope: linearizability; a range reads the local store.

use std::cmp::Ordering;

use etcd_client::proto::{PbKeyValue, PbRangeRequest, PbRangeResponse};
use etcd_client::{SortOrder, SortTarget};

use super::EtcdStore;
use super::check::check_range;
use super::span::KeySpan;
use crate::error::EtcdError;

type Order = fn(&PbKeyValue, &PbKeyValue) -> Ordering;

impl EtcdStore {
    /// Runs a range request at the current revision or a retained one. The response header is
    /// `None`.
    ///
    /// Keys that compare equal under the sort target stay in key order; in etcd that order is
    /// unspecified for more than twelve keys.
    pub fn range(&self, request: &PbRangeRequest) -> Result<PbRangeResponse, EtcdError> {
        check_range(request)?;
        let revision = self.resolve_revision(request.revision)?;
        let span = KeySpan::new(&request.key, &request.range_end);
        if span.is_one_key() {
            let kv = self.history.at(&request.key, revision);
            return Ok(build_response(request, kv.into_iter()));
        }
        Ok(build_response(request, self.history.all_at(span, revision)))
    }

    /// Resolves a requested revision, where 0 means the current one. Fails if it is compacted or in
    /// the future.
    pub(super) fn resolve_revision(&self, revision: i64) -> Result<i64, EtcdError> {
        match revision {
            ..=0 => Ok(self.visible_revision()),
            _ if revision > self.visible_revision() => Err(EtcdError::FutureRevision),
            _ if revision < self.compacted => Err(EtcdError::Compacted),
            _ => Ok(revision),
        }
    }
}

fn build_response<'a>(
    request: &PbRangeRequest,
    mut there: impl Iterator<Item = &'a PbKeyValue>,
) -> PbRangeResponse {
    if request.count_only {
        return PbRangeResponse { count: there.count() as i64, ..Default::default() };
    }
    let limit = usize::try_from(request.limit).unwrap_or(0);
    // Take one extra key to determine `more`. As in etcd, a sort target without a sort order sorts
    // only the keys taken.
    let taken = if limit == 0 || request.sort_order != 0 || is_filtered(request) {
        usize::MAX
    } else {
        limit.saturating_add(1)
    };
    let mut kvs: Vec<_> = there.by_ref().take(taken).collect();
    let count = kvs.len() + there.count();

    kvs.retain(|kv| passes(request, kv));
    if request.sort_order != 0 || request.sort_target != 0 {
        let order = order(request.sort_target);
        if request.sort_order == SortOrder::Descend as i32 {
            kvs.sort_by(|a, b| order(b, a))
        } else {
            kvs.sort_by(|a, b| order(a, b))
        }
    }
    let more = limit > 0 && kvs.len() > limit;
    if more {
        kvs.truncate(limit);
    }
    let kvs = kvs.into_iter().map(|kv| copy(kv, request.keys_only));
    PbRangeResponse { header: None, kvs: kvs.collect(), more, count: count as i64 }
}

fn order(target: i32) -> Order {
    match SortTarget::try_from(target) {
        Ok(SortTarget::Version) => |a, b| a.version.cmp(&b.version),
        Ok(SortTarget::Create) => |a, b| a.create_revision.cmp(&b.create_revision),
        Ok(SortTarget::Mod) => |a, b| a.mod_revision.cmp(&b.mod_revision),
        Ok(SortTarget::Value) => |a, b| a.value.cmp(&b.value),
        Ok(SortTarget::Key) | Err(_) => |a, b| a.key.cmp(&b.key),
    }
}

fn is_filtered(request: &PbRangeRequest) -> bool {
    request.min_mod_revision != 0
        || request.max_mod_revision != 0
        || request.min_create_revision != 0
        || request.max_create_revision != 0
}

fn passes(request: &PbRangeRequest, kv: &PbKeyValue) -> bool {
    let within = |revision, min, max| revision >= min && (max == 0 || revision <= max);
    let (min, max) = (request.min_mod_revision, request.max_mod_revision);
    let is_made = within(kv.mod_revision, min, max);
    let (min, max) = (request.min_create_revision, request.max_create_revision);
    is_made && within(kv.create_revision, min, max)
}

fn copy(kv: &PbKeyValue, keys_only: bool) -> PbKeyValue {
    PbKeyValue {
        key: kv.key.clone(),
        value: if keys_only { Vec::new() } else { kv.value.clone() },
        ..*kv
    }
}

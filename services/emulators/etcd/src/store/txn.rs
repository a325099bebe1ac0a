//! `KV.Txn`: evaluates all comparisons, then runs the selected operations in one revision (etcd:
//! `etcdserver/apply.go`).
//!
//! Comparisons in nested txns also see the store as it was before the txn. Out of scope: validation
//! that does not need the store (`super::check`).

use std::cmp::Ordering;

use etcd_client::CompareOp;
use etcd_client::proto::{
    PbCompare, PbCompareTarget, PbKeyValue, PbPutRequest, PbRangeRequest, PbResponseHeader,
    PbResponseOp, PbTargetUnion, PbTxnOpRequest, PbTxnOpResponse, PbTxnRequest, PbTxnRequestOp,
    PbTxnResponse,
};

use super::EtcdStore;
use super::check::check_txn;
use super::span::KeySpan;
use crate::error::EtcdError;

/// Returns true if a txn only reads, so it needs no log entry (etcd: `isTxnReadonly`; a nested txn
/// counts as a write).
pub fn is_read_only(txn: &PbTxnRequest) -> bool {
    all_ranges(txn, |_| true)
}

/// Returns true if a read-only txn may be served from the local store (etcd: `isTxnSerializable`).
pub fn is_serializable(txn: &PbTxnRequest) -> bool {
    all_ranges(txn, |range| range.serializable)
}

fn all_ranges(txn: &PbTxnRequest, is_so: impl Fn(&PbRangeRequest) -> bool) -> bool {
    let mut ops = txn.success.iter().chain(&txn.failure);
    ops.all(|op| matches!(&op.request, Some(PbTxnOpRequest::RequestRange(range)) if is_so(range)))
}

impl EtcdStore {
    /// Runs a read-only txn ([`is_read_only`]) on the local store. The response header is `None`.
    /// Any other txn fails with the same error as an unknown operation.
    pub fn read_txn(&self, txn: &PbTxnRequest) -> Result<PbTxnResponse, EtcdError> {
        check_txn(txn)?;
        if !is_read_only(txn) {
            return Err(EtcdError::KeyNotFound);
        }
        let chosen = self.choose(txn);
        self.check_chosen(&chosen)?;
        run(&chosen, &mut |op| self.read(op))
    }

    pub(super) fn txn(&mut self, txn: &PbTxnRequest) -> Result<PbTxnResponse, EtcdError> {
        let chosen = self.choose(txn);
        self.check_chosen(&chosen)?;
        run(&chosen, &mut |op| self.change(op))
    }

    fn read(&self, op: &PbTxnOpRequest) -> Result<PbTxnOpResponse, EtcdError> {
        let PbTxnOpRequest::RequestRange(range) = op else {
            return Err(EtcdError::KeyNotFound);
        };
        let mut response = self.range(range)?;
        response.header = op_header(self.visible_revision());
        Ok(PbTxnOpResponse::ResponseRange(response))
    }

    fn change(&mut self, op: &PbTxnOpRequest) -> Result<PbTxnOpResponse, EtcdError> {
        Ok(match op {
            PbTxnOpRequest::RequestPut(put) => {
                let mut response = self.put(put);
                response.header = op_header(self.visible_revision());
                PbTxnOpResponse::ResponsePut(response)
            }
            PbTxnOpRequest::RequestDeleteRange(delete) => {
                let mut response = self.delete_range(delete);
                response.header = op_header(self.visible_revision());
                PbTxnOpResponse::ResponseDeleteRange(response)
            }
            other => self.read(other)?,
        })
    }

    fn choose<'a>(&self, txn: &'a PbTxnRequest) -> SelectedBranch<'a> {
        let succeeded = txn.compare.iter().all(|compare| self.compares(compare));
        let ops = if succeeded { &txn.success } else { &txn.failure };
        let nested = ops.iter().filter_map(|op| match &op.request {
            Some(PbTxnOpRequest::RequestTxn(txn)) => Some(self.choose(txn)),
            _ => None,
        });
        SelectedBranch { succeeded, ops, nested: nested.collect() }
    }

    /// Evaluates a txn comparison, which must be true for every key in its range. If the range has
    /// no keys, value comparisons fail and all other fields count as 0.
    fn compares(&self, compare: &PbCompare) -> bool {
        let span = KeySpan::new(&compare.key, &compare.range_end);
        let mut any = false;
        for kv in self.history.all_at(span, self.visible_revision()) {
            any = true;
            if !comparison_matches(compare, kv) {
                return false;
            }
        }
        any || (compare.target != PbCompareTarget::Value as i32
            && comparison_matches(compare, &PbKeyValue::default()))
    }

    /// Validates the selected operations against the store before any change is made: puts first,
    /// then ranges.
    fn check_chosen(&self, chosen: &SelectedBranch<'_>) -> Result<(), EtcdError> {
        chosen.each(&mut |op| match op {
            PbTxnOpRequest::RequestPut(put) => self.check_txn_put(put),
            _ => Ok(()),
        })?;
        chosen.each(&mut |op| match op {
            PbTxnOpRequest::RequestRange(range) => self.check_txn_range(range.revision),
            _ => Ok(()),
        })
    }

    /// Validates the revision of a range request in a txn. Unlike in
    /// [`EtcdStore::resolve_revision`], a negative revision counts as compacted instead of current.
    fn check_txn_range(&self, revision: i64) -> Result<(), EtcdError> {
        if revision != 0 && revision < self.compacted {
            return Err(EtcdError::Compacted);
        }
        self.resolve_revision(revision).map(|_| ())
    }

    fn check_txn_put(&self, put: &PbPutRequest) -> Result<(), EtcdError> {
        self.check_ignore_flags(put)?;
        self.check_lease(put.lease)
    }
}

/// The branch of a txn that its comparisons selected.
struct SelectedBranch<'a> {
    succeeded: bool,
    ops: &'a [PbTxnRequestOp],
    /// The selected branches of the nested txns, in order.
    nested: Vec<SelectedBranch<'a>>,
}

impl SelectedBranch<'_> {
    fn each(
        &self,
        look: &mut impl FnMut(&PbTxnOpRequest) -> Result<(), EtcdError>,
    ) -> Result<(), EtcdError> {
        for op in self.ops.iter().filter_map(|op| op.request.as_ref()) {
            look(op)?;
        }
        self.nested.iter().try_for_each(|nested| nested.each(look))
    }
}

fn run(
    chosen: &SelectedBranch<'_>,
    one: &mut dyn FnMut(&PbTxnOpRequest) -> Result<PbTxnOpResponse, EtcdError>,
) -> Result<PbTxnResponse, EtcdError> {
    let mut nested = chosen.nested.iter().peekable();
    let mut responses = Vec::with_capacity(chosen.ops.len());
    for op in chosen.ops.iter().filter_map(|op| op.request.as_ref()) {
        let is_txn = matches!(op, PbTxnOpRequest::RequestTxn(_));
        let response = match nested.next_if(|_| is_txn) {
            Some(chosen) => {
                let mut response = run(chosen, one)?;
                response.header = Some(PbResponseHeader::default());
                PbTxnOpResponse::ResponseTxn(response)
            }
            None => one(op)?,
        };
        responses.push(PbResponseOp { response: Some(response) });
    }
    Ok(PbTxnResponse { header: None, succeeded: chosen.succeeded, responses })
}

/// Evaluates a comparison on one key-value. A missing or mismatched operand counts as 0 or empty;
/// an unknown operator yields true.
fn comparison_matches(compare: &PbCompare, kv: &PbKeyValue) -> bool {
    use PbCompareTarget as Target;
    use PbTargetUnion::{CreateRevision, Lease, ModRevision, Value, Version};
    let given = compare.target_union.as_ref();
    let order = match (Target::try_from(compare.target), given) {
        (Ok(Target::Version), Some(Version(given))) => kv.version.cmp(given),
        (Ok(Target::Create), Some(CreateRevision(given))) => kv.create_revision.cmp(given),
        (Ok(Target::Mod), Some(ModRevision(given))) => kv.mod_revision.cmp(given),
        (Ok(Target::Value), Some(Value(given))) => kv.value.cmp(given),
        (Ok(Target::Lease), Some(Lease(given))) => kv.lease.cmp(given),
        (Ok(Target::Version), _) => kv.version.cmp(&0),
        (Ok(Target::Create), _) => kv.create_revision.cmp(&0),
        (Ok(Target::Mod), _) => kv.mod_revision.cmp(&0),
        (Ok(Target::Value), _) => kv.value.len().cmp(&0),
        (Ok(Target::Lease), _) => kv.lease.cmp(&0),
        (Err(_), _) => Ordering::Equal,
    };
    match CompareOp::try_from(compare.result) {
        Ok(CompareOp::Equal) => order.is_eq(),
        Ok(CompareOp::Greater) => order.is_gt(),
        Ok(CompareOp::Less) => order.is_lt(),
        Ok(CompareOp::NotEqual) => order.is_ne(),
        Err(_) => true,
    }
}

/// Builds the header for an operation inside a txn, which holds only the revision.
fn op_header(revision: i64) -> Option<PbResponseHeader> {
    Some(PbResponseHeader { revision, ..Default::default() })
}

//! The `wipe`, `bit_flip` and `truncate` steps, which change the files of a stopped container.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::disk::FileDamage;
use squall_yaml::Either;

use super::{Fault, RawAction, StepAction};
use crate::file::values::{BoundedInteger, RawNames, non_default};

/// Bits to invert in one file.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawBitFlip {
    /// Stopped services, containers, pods or roles whose files are affected.
    target: RawNames,
    /// Pattern for the candidate files. `*` also matches `/`. Default: the container's data files.
    path: Option<String>,
    /// Number of bits to invert. Default: 1.
    count: Option<BoundedInteger<1, 100_000>>,
}

/// Bytes to remove from the end of one file.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawTruncate {
    /// Stopped services, containers, pods or roles whose files are affected.
    target: RawNames,
    /// Pattern for the candidate files. `*` also matches `/`. Default: the container's data files.
    path: Option<String>,
    /// Number of bytes to remove. Default: selected by the seed.
    bytes: Option<BoundedInteger<1, { u32::MAX }>>,
}

pub(super) fn bit_flip(raw: Either<RawNames, RawBitFlip>) -> StepAction {
    let (target, path, count) = match raw {
        Either::Left(target) => (target, None, None),
        Either::Right(RawBitFlip { target, path, count }) => (target, path, count),
    };
    let damage = FileDamage::BitFlip { path, count: count.map_or(1, |it| it.0) };
    StepAction::on_hosts(Fault::Damage(damage), target.0)
}

pub(super) fn truncate(raw: Either<RawNames, RawTruncate>) -> StepAction {
    let (target, path, bytes) = match raw {
        Either::Left(target) => (target, None, None),
        Either::Right(RawTruncate { target, path, bytes }) => (target, path, bytes),
    };
    let damage = FileDamage::Truncate { path, bytes: bytes.map(|it| it.0) };
    StepAction::on_hosts(Fault::Damage(damage), target.0)
}

pub(super) fn to_raw(target: RawNames, damage: &FileDamage) -> RawAction {
    match damage.clone() {
        FileDamage::Wipe => RawAction::Wipe(target),
        FileDamage::BitFlip { path: None, count: 1 } => RawAction::BitFlip(Either::Left(target)),
        FileDamage::BitFlip { path, count } => {
            let count = non_default(1, count, BoundedInteger);
            RawAction::BitFlip(Either::Right(RawBitFlip { target, path, count }))
        }
        FileDamage::Truncate { path: None, bytes: None } => {
            RawAction::Truncate(Either::Left(target))
        }
        FileDamage::Truncate { path, bytes } => {
            let bytes = bytes.map(BoundedInteger);
            RawAction::Truncate(Either::Right(RawTruncate { target, path, bytes }))
        }
    }
}

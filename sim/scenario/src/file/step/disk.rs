//! The `disk` step: disk faults on a host.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::HostFault;
use squall_fault::disk::{self, ByteFilling, DiskOperation};
use squall_yaml::{InvalidValue, MergedFields, scalar, suggestion};

use super::StepAction;
use crate::file::values::{BoundedInteger, NonEmptyList, RawNames, all, non_default};
use crate::units::{Share, Time};

/// Linux errno values by name (errno.h).
pub const ERRORS: [(&str, i32); 10] = [
    ("ENOENT", 2),
    ("EINTR", 4),
    ("EIO", 5),
    ("EAGAIN", 11),
    ("ENOMEM", 12),
    ("EACCES", 13),
    ("EMFILE", 24),
    ("ENOSPC", 28),
    ("EROFS", 30),
    ("EDQUOT", 122),
];

const ENOSPC: i32 = 28;

/// A disk fault and the operations that it affects.
pub(in crate::file) type RawDiskFault = MergedFields<DiskSelector, Effect>;

/// Selects the disk operations that a fault affects.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct DiskSelector {
    /// Percentage of matching operations that are affected. Default: 100%.
    percent: Option<Share>,
    /// Glob pattern for the affected files, with `*` and `**`. Default: all files.
    path: Option<String>,
    /// Affected operations. Default: all operations, or only `append` with `full`.
    operations: Option<NonEmptyList<DiskOperation>>,
    /// Services, containers, pods or roles whose disks are affected.
    target: RawNames,
}

// The effect of a disk fault. A doc comment would replace the description of the `disk` step in the
// key reference.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(in crate::file) enum Effect {
    /// Add this latency to each operation.
    Slow(Time),
    /// Fail operations with this Linux errno: a number, or a common name such as `EIO`.
    Errors(Errno),
    /// Fail operations with ENOSPC, as on a full disk. Must be `true`.
    Full(Yes),
    /// Corrupt some of the bytes that are read or appended.
    Corrupt(Corruption),
}

/// How data is corrupted.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct Corruption {
    /// The bytes that replace the data: `zero` or `random`. Default: `random`.
    filling: Option<ByteFilling>,
    /// Maximum number of corrupted ranges per operation. Default: 1.
    occurrences: Option<BoundedInteger<1, { u32::MAX }>>,
    /// Maximum length of each corrupted range, in bytes. Default: 1.
    length: Option<BoundedInteger<1, { u32::MAX }>>,
}

pub(in crate::file) struct Yes;

scalar!(
    Yes,
    "`true`, or leave it out",
    ["true"],
    |text| match text {
        "true" => Ok(Self),
        _ => Err(InvalidValue::default()),
    },
    |_yes| "true"
);

/// A Linux errno, by name or number.
pub(in crate::file) struct Errno(i32);

scalar!(
    Errno,
    "a Linux errno",
    ["EIO", "ENOSPC"],
    |text| {
        let known = ERRORS.iter().find(|(known, _)| *known == text);
        let number = known.map(|(_, number)| *number);
        let number = number.or_else(|| text.parse().ok());
        let number = number.filter(|number| (1..=133).contains(number));
        number.map(Self).ok_or_else(|| {
            let help = suggestion(text, &ERRORS.map(|(name, _)| name));
            InvalidValue::new(format!("`{text}` is not a Linux errno"), help)
        })
    },
    |errno| match ERRORS.iter().find(|(_, number)| *number == errno.0) {
        Some((name, _)) => (*name).to_owned(),
        None => errno.0.to_string(),
    }
);

pub(super) fn into_action(RawDiskFault { common, own }: RawDiskFault) -> StepAction {
    let mut operations = all(common.operations);
    if matches!(own, Effect::Full(_)) && operations.is_empty() {
        operations.push(DiskOperation::Append);
    }
    let rule = disk::DiskRule {
        path: common.path,
        operations,
        probability: common.percent.map_or(1.0, |share| share.0),
        effect: match own {
            Effect::Slow(time) => disk::DiskEffect::Delay(time.0),
            Effect::Errors(errno) => disk::DiskEffect::Errno(errno.0),
            Effect::Full(_) => disk::DiskEffect::Errno(ENOSPC),
            Effect::Corrupt(corruption) => disk::DiskEffect::Corrupt {
                filling: corruption.filling.unwrap_or(ByteFilling::Random),
                occurrences_max: corruption.occurrences.map_or(1, u32::from),
                length_max: corruption.length.map_or(1, u32::from),
            },
        },
        hit: Default::default(),
    };
    StepAction::on_hosts(HostFault::Disk(vec![rule]), common.target.0)
}

pub(super) fn to_raw(target: RawNames, rule: &disk::DiskRule) -> RawDiskFault {
    MergedFields {
        common: DiskSelector {
            percent: non_default(1.0, rule.probability, Share),
            path: rule.path.clone(),
            operations: NonEmptyList::new(rule.operations.clone()),
            target,
        },
        own: match rule.effect {
            disk::DiskEffect::Delay(time) => Effect::Slow(Time(time)),
            disk::DiskEffect::Errno(number) => Effect::Errors(Errno(number)),
            disk::DiskEffect::Corrupt { filling, occurrences_max, length_max } => {
                Effect::Corrupt(Corruption {
                    filling: Some(filling),
                    occurrences: non_default(1, occurrences_max, BoundedInteger),
                    length: non_default(1, length_max, BoundedInteger),
                })
            }
        },
    }
}

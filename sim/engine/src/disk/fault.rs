//! Applies the fault rules of [`squall_fault::disk`] to individual disk operations.

use bytes::Bytes;
use squall_fault::disk::{ByteFilling, DiskEffect, DiskOperation, DiskRule};
use squall_host::pattern;

use squall_fault::SeededRandom;

/// Combines the effects of two consecutive operations: delays add up, and the first failure takes
/// precedence.
pub(super) fn combine(first: Option<DiskEffect>, next: Option<DiskEffect>) -> Option<DiskEffect> {
    match (first, next) {
        (Some(DiskEffect::Delay(one)), Some(DiskEffect::Delay(other))) => {
            Some(DiskEffect::Delay(one.saturating_add(other)))
        }
        (Some(DiskEffect::Delay(_)), Some(failure)) => Some(failure),
        (first, next) => first.or(next),
    }
}

/// Returns the effect of the first rule that matches the operation and one of `paths`, and that
/// fires.
pub(super) fn choose_effect(
    rules: &[DiskRule],
    operation: DiskOperation,
    paths: &[&str],
    random: &mut SeededRandom,
) -> Option<DiskEffect> {
    let is_match = |rule: &&DiskRule| {
        let has_bytes = matches!(operation, DiskOperation::Read | DiskOperation::Append);
        (rule.operations.is_empty() || rule.operations.contains(&operation))
            && (has_bytes || !matches!(rule.effect, DiskEffect::Corrupt { .. }))
            && rule
                .path
                .as_deref()
                .is_none_or(|glob| paths.iter().any(|path| pattern::path(glob, path)))
    };
    let mut matching = rules.iter().filter(is_match).inspect(|rule| rule.hit.set());
    matching.find(|rule| random.chance(rule.probability)).map(|rule| rule.effect)
}

/// If `fault` is a corruption, overwrites 1 to `occurrences_max` ranges of `data`, each 1 to
/// `length_max` bytes long and truncated at the end of the data. Follows Chaos Mesh's toda
/// (`mistake_injector.rs`).
pub(super) fn corrupt(fault: Option<DiskEffect>, data: &mut Bytes, random: &mut SeededRandom) {
    let Some(DiskEffect::Corrupt {
        filling,
        occurrences_max: occurrences @ 1..,
        length_max: longest @ 1..,
    }) = fault
    else {
        return;
    };
    if data.is_empty() {
        return;
    }
    let mut corrupted = data.to_vec();
    for _ in 0..=random.below(occurrences.into()) {
        let start = random.below(corrupted.len() as u64) as usize;
        let length_limit = (corrupted.len() - start).min(longest as usize) as u64;
        for byte in &mut corrupted[start..=start + random.below(length_limit) as usize] {
            *byte = match filling {
                ByteFilling::Zero => 0,
                ByteFilling::Random => random.next() as u8,
            };
        }
    }
    *data = corrupted.into();
}

//! Validates and parses the arguments of a directive.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderName;
use squall_host::Diagnostic;
use squall_host::usage::{ArgumentError, ArgumentUsage};

use super::errors::{duplicate, invalid, wrong_count};
use super::units;
use crate::syntax::Directive;

/// Returns the directive's block, or an error if it has none.
pub(super) fn block(d: &Directive) -> Result<&[Directive], Diagnostic> {
    let missing = || d.error(format!("directive \"{}\" has no opening \"{{\"", d.name));
    d.block.as_deref().ok_or_else(missing)
}

/// Stores a directive's value in `place`. Fails if the directive already appeared in this block.
pub(super) fn once<T>(d: &Directive, place: &mut Option<T>, value: T) -> Result<(), Diagnostic> {
    match place.replace(value) {
        None => Ok(()),
        Some(_) => Err(duplicate(d)),
    }
}

pub(super) fn one(d: &Directive) -> Result<&str, Diagnostic> {
    match d.args.as_slice() {
        [word] => Ok(word),
        _ => Err(wrong_count(d)),
    }
}

pub(super) fn flag(d: &Directive) -> Result<bool, Diagnostic> {
    let word = one(d)?;
    match word.to_ascii_lowercase().as_str() {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err(invalid(d, word).help("it must be \"on\" or \"off\"")),
    }
}

pub(super) fn time(d: &Directive) -> Result<Duration, Diagnostic> {
    let word = one(d)?;
    units::time(word)
        .ok_or_else(|| invalid(d, word).help("write a time such as \"500ms\", \"10s\" or \"1m\""))
}

/// Parses a buffer size in bytes.
pub(super) fn size(d: &Directive) -> Result<usize, Diagnostic> {
    bytes(d, units::size_bytes)
}

/// Parses a body length in bytes.
pub(super) fn length(d: &Directive) -> Result<usize, Diagnostic> {
    bytes(d, units::length_bytes)
}

fn bytes(d: &Directive, unit: fn(&str) -> Option<u64>) -> Result<usize, Diagnostic> {
    let word = one(d)?;
    let bytes = unit(word).and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| invalid(d, word).help("write a size such as \"8k\" or \"1m\""))
}

pub(super) fn number(d: &Directive) -> Result<u32, Diagnostic> {
    let word = one(d)?;
    let number = units::number(word).and_then(|number| number.try_into().ok());
    number.ok_or_else(|| invalid(d, word).help("write a number"))
}

pub(super) fn word(d: &Directive) -> Result<Arc<str>, Diagnostic> {
    one(d).map(Into::into)
}

pub(super) fn header_name(d: &Directive, word: &str) -> Result<HeaderName, Diagnostic> {
    HeaderName::from_bytes(word.as_bytes())
        .map_err(|_| invalid(d, word).help("expected a valid header name"))
}

/// Validates a directive's arguments. This also catches a missing semicolon, which turns the next
/// directive into arguments.
pub(super) fn check_arguments(d: &Directive, usage: &str) -> Result<(), Diagnostic> {
    USAGE.check(usage, &d.args).map_err(|misfit| match misfit {
        ArgumentError::Count => wrong_count(d),
        ArgumentError::Word(word) => invalid(d, word).help(format!("expected {usage}")),
    })
}

const USAGE: ArgumentUsage = ArgumentUsage {
    ignores_case: true,
    is_valid: |kind, word| match kind {
        "number" => units::number(word).is_some(),
        "positive" => units::number(word).is_some_and(|number| number > 0),
        "status" => units::number(word).is_some_and(|code| (100..=599).contains(&code)),
        "size" => units::size_bytes(word).is_some(),
        "length" => units::length_bytes(word).is_some(),
        "time" => units::time(word).is_some(),
        "seconds" => units::seconds(word).is_some(),
        "mask" => word.bytes().all(|bit| matches!(bit, b'0' | b'1')),
        "zone" => word.rsplit_once(':').is_some_and(|(_, size)| is_zone_size(size)),
        "tuning" => ["loader_", "manager_", "purger"].iter().any(|start| word.starts_with(start)),
        _ => true,
    },
};

/// Returns true if `word` is a valid shared memory zone size: at least eight pages.
fn is_zone_size(word: &str) -> bool {
    units::size_bytes(word).is_some_and(|bytes| bytes >= 8 * 4096)
}

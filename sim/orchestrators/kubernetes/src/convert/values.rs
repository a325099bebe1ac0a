//! Converts numeric API fields, with the API server's validation.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_container::limits::REPLICAS_MAX;

use crate::api::IntOrString;
use crate::field_path::FieldPath;
use crate::plan::{CountOrPercent, TargetPort};
use crate::quantity::ResourceQuantity;

/// Converts a non-negative integer, or returns `default` if it is unset.
pub(super) fn count(value: Option<i32>, default: u32, field: &FieldPath<'_>) -> u32 {
    at_least(0, value, default, field)
}

/// Converts a number of pods that run at the same time. Default: 1.
pub(super) fn replicas(value: Option<i32>, field: &FieldPath<'_>) -> u32 {
    let replicas = count(value, 1, field);
    if replicas > REPLICAS_MAX {
        field.report_error(format!("{replicas} pods exceed the limit of {REPLICAS_MAX}"));
        return 1;
    }
    replicas
}

/// Converts an integer that must be at least `min`, or returns `default` if it is unset.
pub(super) fn at_least(min: u32, value: Option<i32>, default: u32, field: &FieldPath<'_>) -> u32 {
    let value = checked_min(min.into(), value.map(i64::from), field);
    value.and_then(|value| value.try_into().ok()).unwrap_or(default)
}

pub(super) fn seconds(value: Option<i64>, default_s: u64, field: &FieldPath<'_>) -> Duration {
    Duration::from_secs(checked_min(0, value, field).map_or(default_s, i64::unsigned_abs))
}

/// Reports a value below `min`, and returns `None` for it.
fn checked_min(min: i64, value: Option<i64>, field: &FieldPath<'_>) -> Option<i64> {
    let value = value?;
    if value < min {
        field.report_error(format!("invalid value {value}: must be at least {min}"));
    }
    (value >= min).then_some(value)
}

/// Converts a count or a percentage, such as `1` or `25%`.
pub(super) fn amount(
    value: Option<&IntOrString>,
    default: CountOrPercent,
    field: &FieldPath<'_>,
) -> CountOrPercent {
    let read = match value {
        None => return default,
        Some(IntOrString::Whole(count)) => u32::try_from(*count).ok().map(CountOrPercent::Count),
        Some(text) => text
            .to_string()
            .strip_suffix('%')
            .and_then(|percent| percent.parse().ok())
            .map(CountOrPercent::Percent),
    };
    read.unwrap_or_else(|| {
        field.report_error("expected an integer or a percentage such as 25%");
        default
    })
}

/// Returns the quantity of a resource, if set. The validation rules reject malformed values.
pub(super) fn quantity(
    amounts: &BTreeMap<String, IntOrString>,
    name: &str,
) -> Option<ResourceQuantity> {
    ResourceQuantity::parse(&amounts.get(name)?.to_string())
}

pub(super) fn port(value: i64, field: &FieldPath<'_>) -> Option<u16> {
    match u16::try_from(value) {
        Ok(port) if port > 0 => Some(port),
        _ => {
            field.report_error(format!("{value} is not a port: expected 1 to 65535"));
            None
        }
    }
}

pub(super) fn target(value: &IntOrString, field: &FieldPath<'_>) -> Option<TargetPort> {
    match value {
        IntOrString::Whole(number) => port(*number, field).map(TargetPort::Number),
        name => Some(TargetPort::Name(name.to_string())),
    }
}

/// Resolves a container port given by number or name.
pub(super) fn container_port(
    value: &IntOrString,
    ports: &[(Option<String>, u16)],
    field: &FieldPath<'_>,
) -> Option<u16> {
    match target(value, field)? {
        TargetPort::Number(number) => Some(number),
        TargetPort::Name(name) => {
            let found = ports.iter().find(|(n, _)| n.as_ref() == Some(&name));
            if found.is_none() {
                let message = format!("the container has no port named `{name}`");
                field.report_error_with(message, "declare it under `ports`");
            }
            found.map(|(_, number)| *number)
        }
    }
}

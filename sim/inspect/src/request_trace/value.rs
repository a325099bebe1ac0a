//! Traces lost and duplicated values by their bytes, without decoding any protocol.
//!
//! | module | contents |
//! |---|---|
//! | `needle` | the bytes that identify a value |
//! | `search` | finds them in socket payloads and file writes |
//! | `trail` | pairs the sends and receipts into hops |
//! | `cause` | the hop at which the value was lost or repeated, and the faults there |

mod cause;
mod needle;
mod search;
mod trail;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use squall_platform_simulated::ContainerExec;
use squall_platform_simulated::hooks::LoggedEvent;
use squall_record::untrusted::one_line;
use squall_record::{
    AnomalyKind, FaultEffects, Operation, Outcome, RequestTrace, RunRecord, ValueTrace,
};
use squall_runner::RunError;
use squall_scenario::ScenarioPlan;

use cause::TracedValue;
use needle::{Needle, plain};
use search::ValueSearch;
use trail::{NOT_UNIQUE, Trail};

/// Maximum length of a quoted value, in characters.
const VALUE_CHARS_MAX: usize = 60;

/// Replays a recorded run, and traces the values of [`RunRecord::anomalous_writes`].
pub fn trace_values(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    record: &RunRecord,
) -> Result<Vec<ValueTrace>, RunError> {
    let operation = |index: usize| record.requests.get(index)?.operation.as_deref();
    let writes = record.anomalous_writes().filter_map(|(kind, index)| {
        let write = operation(index)?;
        Some((kind, index, write, find_control(record, write)))
    });
    let writes = Vec::from_iter(writes);
    let indices = writes.iter().flat_map(|(_, index, _, control)| [Some(*index), *control]);
    let needles = indices.flatten().filter_map(|index| Some((index, Needle::new(record, index)?)));
    let needles = BTreeMap::from_iter(needles);
    let from_us = needles.keys().filter_map(|index| Some(operation(*index)?.invoked_us)).min();
    let search = Arc::new(ValueSearch::new(needles, from_us.unwrap_or_default()));
    if from_us.is_some() {
        let observed = search.clone();
        let observer = Box::new(move |event: &LoggedEvent<'_>| observed.record(event));
        super::replay(plan, exec, record, observer, Some(search.clone()))?;
    }
    let (effects, found) = (FaultEffects::new(record), search.finish());
    let trail = |index: usize| {
        let found = found.get(&index).zip(operation(index));
        let (found, write) = found.ok_or("it is not unique among the written values")?;
        Trail::new(found, write, &effects)
    };
    let traces = writes.iter().map(|&(kind, index, write, control)| {
        let explanation = trail(index).and_then(|trail_of_write| {
            let value = TracedValue { effects: &effects, write, trail: &trail_of_write };
            let (faults, trace) = if kind == AnomalyKind::Lost {
                value.explain_loss(control.and_then(|index| trail(index).ok()).as_ref())
            } else {
                value.explain_duplicate()
            };
            // A number also matches lengths and counters, so its hop needs a fault as evidence.
            if trail_of_write.is_number && faults.is_empty() {
                Err(NOT_UNIQUE)
            } else {
                Ok((faults, trace))
            }
        });
        let (faults, mut trace) = explanation.unwrap_or_else(|reason| {
            let why = format!("cannot be traced: {reason}");
            (Vec::new(), RequestTrace { why, ..RequestTrace::default() })
        });
        let value = one_line(&write.argument().to_string(), VALUE_CHARS_MAX);
        trace.why = format!("{value} {}", trace.why);
        plan.secrets.mask(&mut trace);
        ValueTrace { kind, write: index, faults, trace }
    });
    Ok(traces.collect())
}

/// Returns the index of a similar write whose value was read back: the next one, or else the
/// previous one. Its trail shows which hops are visible, and where a value normally goes.
fn find_control(record: &RunRecord, write: &Operation) -> Option<usize> {
    let all = record.requests.iter().enumerate();
    let all = all.filter_map(|(index, request)| Some((index, request.operation.as_deref()?)));
    let (writes, reads): (Vec<_>, Vec<_>) = all
        .filter(|(_, one)| one.outcome == Outcome::Ok && one.key == write.key)
        .partition(|(_, one)| one.f == write.f);
    let last_list = reads.iter().rev().find_map(|(_, read)| read.output.as_array());
    let singles = reads.iter().map(|(_, read)| &read.output).filter(|output| !output.is_array());
    let read = BTreeSet::from_iter(last_list.into_iter().flatten().chain(singles).map(plain));
    let (later, earlier): (Vec<_>, Vec<_>) = writes
        .into_iter()
        .filter(|(_, one)| one.invoke_index != write.invoke_index)
        .filter(|(_, one)| read.contains(&plain(one.argument())))
        .partition(|(_, one)| Some(one.invoke_index) > write.complete_index);
    later.first().or(earlier.last()).map(|(index, _)| *index)
}

//! Traces lost, duplicated and unfinished values by their bytes, without decoding any protocol.
//!
//! | module | contents |
//! |---|---|
//! | `needle` | the bytes that identify a value |
//! | `search` | finds them in socket payloads and file writes |
//! | `trail` | pairs the sends and receipts into hops |
//! | `related` | the other writes that explain it |
//! | `cause` | the hop at which the value was lost or repeated, and the faults there |

mod cause;
mod needle;
mod related;
mod search;
mod trail;

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_platform_simulated::ContainerExec;
use squall_platform_simulated::hooks::LoggedEvent;
use squall_record::untrusted::one_line;
use squall_record::{AnomalyKind, FaultEffects, RequestTrace, RunRecord, ValueTrace};
use squall_runner::RunError;
use squall_scenario::ScenarioPlan;

use cause::{Explanation, LossContext, TracedValue};
use needle::Needle;
use related::RelatedWrites;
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
    let writes = record.anomalous_writes().filter_map(|(anomaly, index)| {
        let write = operation(index)?;
        Some((anomaly.kind, index, write, RelatedWrites::new(record, anomaly, index, write)))
    });
    let writes = Vec::from_iter(writes);
    let indices = writes.iter().flat_map(|(_, index, _, related)| {
        [*index].into_iter().chain(related.control).chain(related.concurrent.iter().copied())
    });
    let needles = indices.filter_map(|index| Some((index, Needle::new(record, index)?)));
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
    let text = |index: usize| {
        one_line(
            &operation(index).map(|it| it.argument().to_string()).unwrap_or_default(),
            VALUE_CHARS_MAX,
        )
    };
    let traced = |index: usize| {
        let (request, write) = (&record.requests[index], operation(index).ok_or(NOT_UNIQUE)?);
        Ok(TracedValue {
            effects: &effects,
            request,
            write,
            text: text(index),
            trail: trail(index)?,
        })
    };
    let traces = writes.iter().map(|(kind, index, _, related)| {
        let explanation = traced(*index).and_then(|value| {
            let explanation = if *kind == AnomalyKind::Duplicated {
                value.explain_duplicate()
            } else {
                let control = related.control.and_then(|index| traced(index).ok());
                let concurrent = related.concurrent.iter().filter_map(|index| traced(*index).ok());
                let concurrent = &Vec::from_iter(concurrent);
                let (control, has_stopped) = (control.as_ref(), related.has_stopped);
                value.explain_loss(&LossContext { kind: *kind, control, concurrent, has_stopped })
            };
            // A number also matches lengths and counters, so its hop needs a fault as evidence.
            if value.trail.is_number && explanation.faults.is_empty() {
                Err(NOT_UNIQUE)
            } else {
                Ok(explanation)
            }
        });
        let Explanation { faults, stopped_host, mut trace } =
            explanation.unwrap_or_else(|reason| {
                let why = format!("the values cannot be traced\n{}: {reason}", text(*index));
                Explanation {
                    trace: RequestTrace { why, ..RequestTrace::default() },
                    ..Explanation::default()
                }
            });
        plan.secrets.mask(&mut trace);
        ValueTrace { kind: *kind, write: *index, faults, stopped_host, trace }
    });
    Ok(traces.collect())
}

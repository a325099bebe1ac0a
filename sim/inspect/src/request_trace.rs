//! Traces requests through the system and explains their outcomes.
//!
//! Runs are deterministic, so nothing is recorded in advance. Instead, the run is replayed with a
//! network observer that captures only the time spans of the selected requests.
//!
//! | module | contents |
//! |---|---|
//! | `capture` | the events that the observer retains |
//! | `summary` | protocol-aware message summaries |
//! | `exchange` | request-response exchanges and their causal tree |
//! | `diagram` | selects the messages to display |
//! | `explain` | finds the exchange that explains the outcome |
//! | `fault` | the faults that affected a request |
//! | `value` | traces lost and duplicated values |

mod capture;
mod diagram;
mod exchange;
mod explain;
mod fault;
mod summary;
mod value;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_host::Mutex;
use squall_platform_simulated::ContainerExec;
use squall_platform_simulated::hooks::{
    CallObserver, FileObserver, LoggedEvent, RunHooks, run_plan,
};
use squall_record::{RequestTrace, RunRecord};
use squall_runner::{RunError, RunOptions};
use squall_scenario::plan::ScenarioPlan;

use capture::ObservedTraffic;
pub use value::trace_values;

/// Replays a recorded run and traces the requests at these indices in its record. Indices that are
/// out of range are ignored.
pub fn trace_requests(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    record: &RunRecord,
    requests: impl IntoIterator<Item = usize>,
) -> Result<BTreeMap<usize, RequestTrace>, RunError> {
    let all_requests = &record.requests;
    let requests = requests.into_iter().filter(|index| *index < all_requests.len());
    let requests: Vec<usize> = requests.collect();
    if requests.is_empty() {
        return Ok(BTreeMap::new());
    }
    let spans = requests.iter().map(|index| exchange::capture_span(all_requests, *index));
    let traffic = Arc::new(Mutex::new(ObservedTraffic::during(spans.collect())));
    let observer = traffic.clone();
    let observer = Box::new(move |event: &LoggedEvent<'_>| observer.lock().record(event));
    replay(plan, exec, record, observer, None)?;
    let traffic = &*traffic.lock();
    let traces = requests.into_iter().map(|index| {
        let tree = exchange::build_tree(traffic, all_requests, index);
        let mut trace = diagram::build_trace(record, index, &tree);
        explain::explain_outcome(record, index, &tree, &mut trace);
        fault::add_stopped(record, index, &tree, &mut trace);
        plan.secrets.mask(&mut trace);
        (index, trace)
    });
    Ok(traces.collect())
}

/// Repeats a recorded run with an observer, and verifies that its trace hash is unchanged.
fn replay(
    plan: &ScenarioPlan,
    exec: ContainerExec,
    record: &RunRecord,
    observer: CallObserver,
    file_writes: Option<Arc<dyn FileObserver>>,
) -> Result<(), RunError> {
    let options = RunOptions { seed: record.summary.seed, ..RunOptions::default() };
    let hooks = RunHooks { observer: Some(observer), file_writes, ..RunHooks::default() };
    let replayed = run_plan(plan, exec, &options, Arc::new(()), hooks)?;
    if replayed.summary.trace_hash == record.summary.trace_hash {
        return Ok(());
    }
    Err(RunError::Simulator {
        host: "simulator".to_owned(),
        at: Duration::ZERO,
        what: "the replay diverged from the recorded run; use `--check-determinism` to find where"
            .to_owned(),
    })
}

//! Repeats a failed run in order to trace its values and requests.

use squall_host::launch::chain;
use squall_record::RunRecord;
use squall_testbed::PlannedRun;

use crate::Executor;

/// Adds the traces of the lost and duplicated values and of `requests` to the `record` of `run`. The verdict
/// is valid without them, so an error is only a warning.
pub fn add_traces(
    executor: &Executor,
    run: &PlannedRun,
    record: &mut RunRecord,
    requests: &[usize],
) {
    let has_values =
        record.anomalous_writes().next().is_some() || !record.suspect_transfers().is_empty();
    if requests.is_empty() && !has_values {
        return;
    }

    let mut pool = executor.pool(|(): &(), _| {
        squall_platform_simulated::become_root();
        let mut traced = record.clone();
        run.add_traces(&mut traced, requests.to_vec()).map_err(|error| chain(&error))?;
        Ok((traced.value_traces, traced.request_traces))
    });
    pool.status = Some((100, "replaying the failure to trace it".to_owned()));
    let ended = pool.first_of(&[()]).map_err(|stop| stop.to_string());
    drop(pool);

    match ended.and_then(|it| it.outcome.value()?) {
        Ok(traces) => (record.value_traces, record.request_traces) = traces,
        Err(error) => {
            let error = run.plan.secrets.masked(&error);
            executor.frontend.print(&format!("warning: the failure was not traced: {error}"));
        }
    }
}

//! Compares the failures of experiments with the saved findings, and saves the new ones.

use squall_finding::SavedRun;
use squall_record::sweep::{FailureCounts, FindingStatus, TrackedFinding};
use squall_record::{Replay, RunRecord, Selection, Verdict};

use super::ExperimentSettings;
use super::runs::PooledRuns;
use super::search::{Failure, Job, Run, Runs, Search};
use crate::{Executor, Stop, SweepScenario, add_traces, finding};

/// Returns the rows of the saved findings before any run.
pub(super) fn untried(source: &SweepScenario) -> Vec<TrackedFinding> {
    let rows = source.testbed.findings().iter().map(|file| match file.saved.accepted {
        Some(_) => finding::row(file, source, FindingStatus::Known),
        None => TrackedFinding {
            reason: Some("not tried".to_owned()),
            ..finding::row(file, source, FindingStatus::Unseen)
        },
    });
    rows.collect()
}

/// Runs each saved finding that has not occurred, and updates its row. A finding from an experiment uses
/// the current version of that experiment.
pub(super) fn try_saved(
    runs: &mut PooledRuns<'_>,
    search: &mut Search,
    rows: &mut [TrackedFinding],
) -> Result<(), Stop> {
    let source = runs.source;
    let settings = runs.settings;
    let selected = &source.selection.experiments;
    for (index, (file, row)) in source.testbed.findings().iter().zip(rows).enumerate() {
        let has_occurred = search.failures.iter().any(|it| file.is(&it.id, source.testbed.base()));
        let has_ended = !settings.keeps_going && !search.failures.is_empty();
        if has_occurred || has_ended || row.status == FindingStatus::Known {
            continue;
        }

        let seed = file.scenario.seed.unwrap_or(settings.seed);
        let names = file.experiments(source.testbed.base());
        let job = names.map_or(Job::File(index), |names| Job::Series(names, seed));
        let is_selected =
            |names: &[String]| selected.is_empty() || names.iter().all(|it| selected.contains(it));
        let is_tried = match &job {
            Job::Series(names, _) => is_selected(names),
            // The file has not passed the restrictions of a real platform, such as that of writes.
            Job::File(_) if settings.platform.is_some() => false,
            Job::File(_) => {
                let Selection { experiments, from, .. } = &source.selection;
                experiments.is_empty() && (from.is_none() || file.scenario.system.version.is_some())
            }
        };
        if !is_tried {
            continue;
        }
        if let Err(error) = job.plan(source) {
            row.reason = Some(format!("cannot run: {}", error.lines().next().unwrap_or_default()));
            continue;
        }

        let Some(run) = runs.get(&job, &[])? else { continue };
        let summary = &run.record.summary;
        (row.status, row.reason) = match (summary.verdict, &run.id) {
            (Verdict::Passed, _) if !summary.accepted.is_empty() => {
                (row.status, Some("has only a failure that another file accepts".to_owned()))
            }
            (Verdict::Passed, _)
                if matches!(job, Job::Series(..)) && source.source().change(file).is_some() =>
            {
                (
                    row.status,
                    Some("did not occur, but the scenario or the options have changed".to_owned()),
                )
            }
            (Verdict::Passed, _) if summary.faults_had_no_effect => {
                (row.status, Some("did not occur, but its faults had no effect".to_owned()))
            }
            (Verdict::Passed, _) => {
                (row.status, Some("no longer fails; `squall sweep` can verify the fix".to_owned()))
            }
            (_, Some(id)) if file.id.is_similar(id) => (FindingStatus::Ongoing, None),
            (_, Some(_)) => (row.status, Some("now fails in another way".to_owned())),
            (_, None) => (row.status, Some("is now inconclusive".to_owned())),
        };
        if let Some(id) = run.id.clone().filter(|_| !search.is_repeated(&run)) {
            search.failures.push(Failure { run, id, passed_attempts: 0 });
        }
    }
    Ok(())
}

/// Traces and saves a failure. Returns its record, the shortest command that repeats it, and its row.
pub(super) fn save(
    executor: &Executor,
    source: &SweepScenario,
    settings: ExperimentSettings<'_>,
    Failure { run: Run { job, mut record, .. }, id, passed_attempts }: Failure,
    is_complete: bool,
) -> (RunRecord, Replay, TrackedFinding) {
    let mut replay = job.replay(source, settings);
    let mut row =
        TrackedFinding::new(source.label(), id.signature, FailureCounts { failed: 1, runs: 1 });
    row.faults.extend(id.faults.iter().map(ToString::to_string));

    let base = &source.testbed.base().scenario;
    let prefix = if base.is_starter { "" } else { &base.name };
    let experiment = record.summary.experiments.last().map_or("startup", |it| &it.name);
    let name = format!("{prefix} {experiment}");
    let saved = job.plan(source).and_then(|run| {
        let is_simulated = settings.platform.is_none();
        if is_simulated {
            let requests = (settings.traced_requests)(&record);
            add_traces(executor, &run, &mut record, &requests);
        }
        if !settings.saves_findings {
            return Err("a scenario file cannot express the test".to_owned());
        }
        if !is_complete && record.summary.experiments.len() > 1 {
            return Err("the command ended before the failure was repeated".to_owned());
        }
        source.source().save_run(
            (&run.plan, &record),
            // A failure rate applies to the simulation, which verifies a fix.
            is_simulated.then_some(passed_attempts),
            (name, &replay.command("run")),
        )
    });

    match saved {
        Ok(SavedRun { path, is_new, has_same_run }) => {
            row.status = if is_new { FindingStatus::New } else { FindingStatus::Ongoing };
            row.file = Some(path.display().to_string());
            if has_same_run {
                replay = settings.replay(path, &Selection::default(), None);
            }
        }
        Err(why) => row.reason = Some(why),
    }
    (record, replay, row)
}

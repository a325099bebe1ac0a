//! Replay commands, and the details that reports add to a record.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_record::{BuildInfo, Replay, RunRecord};
use squall_report::page;
use squall_runner::{RunError, RunOptions};
use squall_testbed::{PlannedRun, Selection};

/// Runs a plan for an HTML report, adding the container implementations, the replay command,
/// headers and bodies, and traces of the notable requests.
pub(crate) fn simulate_with_traces(
    run: &PlannedRun,
    replay: Option<Replay>,
) -> Result<RunRecord, RunError> {
    let options = RunOptions { records_exchanges: true, ..run.options() };
    let mut record = run.simulate_with(&options, Arc::new(()), None)?;
    record.origin.replay = replay;
    record.origin.containers =
        squall_platform_simulated::with_versions(&run.plan.outline.containers);
    record.origin.build = Some(build_info());
    record.request_traces = run.trace_requests(&record, page::notable(&record))?;
    Ok(record)
}

/// Returns the Squall version and the current date.
pub(crate) fn build_info() -> BuildInfo {
    let date = chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now());
    BuildInfo {
        squall: crate::VERSION.to_owned(),
        date: date.format("%Y-%m-%d %H:%M UTC").to_string(),
    }
}

/// Converts a scenario name to a file stem: `web (kvstore)` becomes `web-kvstore`.
pub(crate) fn file_stem(name: &str, variant: Option<&str>) -> String {
    let stem = match variant {
        Some(variant) => name.replace(&format!(" ({variant})"), &format!("-{variant}")),
        None => name.to_owned(),
    };
    // The project chooses the name, so it must not select a directory.
    stem.replace('/', "-")
}

/// Returns the `squall` command line that runs the subcommand `what` with this file and run
/// selection.
pub(crate) fn command(what: &str, file: &Path, selection: &Selection, seed: Option<u64>) -> String {
    replay(file, selection, seed).command(what)
}

/// Returns the program and arguments that reproduce this run.
pub(crate) fn replay(file: &Path, selection: &Selection, seed: Option<u64>) -> Replay {
    let words = std::iter::once(file.display().to_string()).chain(options(selection, seed));
    // Use `argv[0]`, which is `squall` or the name of a custom binary.
    let path = std::env::args_os().next().map(PathBuf::from);
    let name = path.as_deref().and_then(Path::file_name);
    Replay {
        program: name.map_or("squall".into(), |name| name.to_string_lossy().into_owned()),
        arguments: words.map(quote).collect::<Vec<_>>().join(" "),
    }
}

/// Quotes a word for a POSIX shell, if necessary.
pub(crate) fn quote(word: String) -> String {
    if word.chars().all(|char| char.is_alphanumeric() || "%+,-./:=@_".contains(char)) {
        return word;
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Converts a run selection back to command-line options.
pub(crate) fn options(selection: &Selection, seed: Option<u64>) -> Vec<String> {
    let mut options = selection.to_args();
    if let Some(seed) = seed {
        options.extend(["--seed".to_owned(), seed.to_string()]);
    }
    options.extend(crate::permissions::options());
    options
}

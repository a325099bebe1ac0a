//! Reads a record written by `squall run --record`.

use std::fmt::Display;
use std::path::Path;

use squall_host::{Diagnostic, Origin};
use squall_record::untrusted::one_line;
use squall_record::{Invocation, RunRecord, shell_quote};
use squall_scenario::Secrets;
use squall_stored::ReadError;

use crate::exit::{CommandExit, bad_input, print_stderr};

/// Maximum length of the recorded options in a warning, in characters.
const OPTIONS_CHARS_MAX: usize = 500;

const WRITE_ONE: &str = "`squall run FILE --record run.json` writes one";

/// Reads a record, removes its control characters, and restricts its replay command to the
/// permissions of `reader`. Prints any error.
pub(crate) fn read(file: &Path, reader: &Invocation) -> Result<RunRecord, CommandExit> {
    let reject = |error: &dyn Display, help: &str| {
        bad_input(format_args!(
            "{}: cannot read the record: {error}\n  help: {help}",
            file.display()
        ))
    };
    let bytes = crate::input::read(file).map_err(|error| reject(&error, WRITE_ONE))?;
    let mut record = squall_stored::read_record(&bytes).map_err(|error| {
        let help = match &error {
            ReadError::Invalid(error) if error.is_eof() && is_single_run(file) => {
                "the file is truncated; record the run again"
            }
            _ => error.help().unwrap_or(WRITE_ONE),
        };
        reject(&error, help)
    })?;
    if !has_valid_times(&record) {
        return Err(reject(&"a time exceeds the limit of 100 years", WRITE_ONE));
    }
    Secrets::default().mask(&mut record);
    let omitted = record.origin.replay.as_mut().map(|replay| replay.restrict_to(reader));
    if let Some(options) = omitted.filter(|options| !options.is_empty()) {
        let options = Vec::from_iter(options.iter().map(|word| shell_quote(word))).join(" ");
        print_stderr(format_args!(
            "warning: {}: the replay command omits the recorded options `{}`\n  help: add them only if you trust the record",
            file.display(),
            one_line(&options, OPTIONS_CHARS_MAX)
        ));
    }
    Ok(record)
}

/// Returns true if a regular file starts like a record or like a sweep's results.
pub(crate) fn is_record(file: &Path) -> bool {
    let start = read_start(file);
    is_single_run(file) || start.starts_with(r#"{"scenario":"#) && start.contains(r#"","file":"#)
}

/// Returns true if a regular file starts like a record.
pub(crate) fn is_single_run(file: &Path) -> bool {
    read_start(file).starts_with(r#"{"summary":"#)
}

/// Returns an error if a record was given where a scenario is expected.
pub(crate) fn reject_as_scenario(file: &Path) -> Result<(), Diagnostic> {
    if !is_record(file) {
        return Ok(());
    }
    let origin = Origin::new(file.display().to_string(), 0);
    let help = "`run`, `why`, `shrink`, `inspect` and `report` accept a record";
    Err(Diagnostic::at(origin, "this is a recorded run, not a scenario").help(help))
}

/// Returns the start of a regular file without whitespace, or else an empty string.
fn read_start(file: &Path) -> String {
    // Reading from a pipe would consume its data.
    let start = file.is_file().then(|| squall_view::read_start(file, 512).ok()).flatten();
    String::from_utf8_lossy(&start.unwrap_or_default()).split_whitespace().collect()
}

/// Returns false for times that no run reaches. A report allocates memory in proportion to a run's duration.
fn has_valid_times(record: &RunRecord) -> bool {
    const TIME_MAX_MS: u64 = 100 * 365 * 24 * 3_600_000;
    let phases = record.summary.phases.iter().flat_map(|phase| [phase.from_ms, phase.to_ms]);
    let requests = record.requests.iter().map(|one| one.sent_us.saturating_add(one.latency_us));
    let mut times_ms = phases.chain(requests.map(|time_us| time_us / 1000));
    record.summary.virtual_ms <= TIME_MAX_MS && times_ms.all(|time_ms| time_ms <= TIME_MAX_MS)
}

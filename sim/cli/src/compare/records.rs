//! `squall compare A.json B.json`: compares two recorded runs.

use std::path::Path;

use squall_record::Invocation;
use squall_report::comparison::RunComparison;
use squall_report::metrics::MetricTolerance;
use squall_report::page::{self, NamedRun};

use super::args::CompareArgs;
use crate::exit::{CommandExit, CommandResult, check_stdout};
use crate::text_stdout::TextStdout;
use crate::{files, record};

/// Prints the differences between two records, and writes the HTML report if requested.
pub(super) fn compare(args: &CompareArgs, other: &Path, invocation: &Invocation) -> CommandResult {
    let files = [args.file.as_path(), other];
    let stems = files.map(|file| file.file_stem().unwrap_or_default().to_string_lossy());
    let run = |file: &Path, stem: &str| {
        let name = if stems[0] == stems[1] { file.display().to_string() } else { stem.to_owned() };
        Ok::<_, CommandExit>(NamedRun { name, record: record::read(file, invocation)? })
    };
    let runs = [run(files[0], &stems[0])?, run(files[1], &stems[1])?];
    let tolerance = MetricTolerance::default();
    let comparison = comparison(&runs, tolerance);
    check_stdout(
        comparison.write(&mut TextStdout::default(), runs.each_ref().map(|run| &*run.name)),
    )?;
    write_page(args, runs, tolerance)?;
    if comparison.is_empty() { Ok(CommandExit::Passed) } else { Ok(CommandExit::Failed) }
}

/// Writes the HTML comparison of two runs if `--html` is set.
pub(super) fn write_page(
    args: &CompareArgs,
    runs: [NamedRun; 2],
    tolerance: MetricTolerance,
) -> Result<(), CommandExit> {
    let Some(file) = &args.html else { return Ok(()) };
    let comparison = comparison(&runs, tolerance);
    files::write(file, |out| page::comparison::write(out, &runs, &comparison))
}

fn comparison(runs: &[NamedRun; 2], tolerance: MetricTolerance) -> RunComparison {
    RunComparison::new(runs.each_ref().map(|run| &run.record.summary), tolerance)
}

//! `squall report`, and the report options such as `--html` that it shares with `squall run`.

use std::fs::File;
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

use squall_record::{Invocation, RunRecord};
use squall_report::{junit, markdown, page, perfetto};
use squall_view::output::OutputFormat;

use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout};
use crate::history::{self, HistoryArgs};
use crate::output::OutputArgs;
use crate::{files, record};

/// The report files to write.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Reports")]
pub(crate) struct ReportOutputs {
    /// Write a self-contained HTML report with charts
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write the checks as JUnit XML, for CI
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write a Markdown summary, for a pull request
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
    /// Write all requests and faults as a trace, for <https://ui.perfetto.dev>
    #[arg(long, value_name = "FILE")]
    perfetto: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  squall report run.json --html run.html
  squall report run.json --history jsonl --client transfers --client accounts
  squall report run.json --history edn > history.edn
  squall report run.json --history text              show the first violation
  squall report run.json --history svg --around 12.5s > history.svg

Exit status: 0, or 2 if `--history` finds no requests";

/// Arguments of `squall report`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ReportArgs {
    /// A record written by `squall run --record`
    #[arg(value_name = "RECORD")]
    record: PathBuf,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    reports: ReportOutputs,
    #[command(flatten)]
    history: HistoryArgs,
}

/// Runs `squall report`. Without an output option, prints the text report.
pub(crate) fn report(args: &ReportArgs, invocation: &Invocation) -> CommandResult {
    args.reports.check(None)?;
    let record = record::read(&args.record, invocation)?;
    if let Some(format) = args.history.history {
        return history::print(&record, format, &args.history);
    }
    args.reports.write(&record, &[])?;
    if args.reports.all().next().is_none() {
        check_stdout(args.output.report().record(&record))?;
    }
    Ok(CommandExit::Passed)
}

type WriteReport = fn(&mut BufWriter<File>, &RunRecord, &[&RunRecord]) -> io::Result<()>;

impl ReportOutputs {
    fn all(&self) -> impl Iterator<Item = (&Path, OutputFormat, WriteReport)> {
        let all: [(_, _, WriteReport); 4] = [
            (&self.html, OutputFormat::HTML, page::write_runs),
            (&self.junit, OutputFormat::JUNIT, |out, record, _| junit::write(out, record)),
            (&self.markdown, OutputFormat::MARKDOWN, |out, record, _| markdown::write(out, record)),
            (&self.perfetto, OutputFormat::PERFETTO, |out, record, _| perfetto::write(out, record)),
        ];
        all.into_iter().filter_map(|(file, format, write)| Some((file.as_deref()?, format, write)))
    }

    /// Checks before the run that all output files can be written. Prints any error.
    pub(crate) fn check(&self, record: Option<&Path>) -> Result<(), CommandExit> {
        let reports = self.all().map(|(file, format, _)| (file, format));
        let mut paths: Vec<&Path> = Vec::new();
        for (file, format) in reports.chain(record.map(|file| (file, OutputFormat::RECORD))) {
            if paths.contains(&file) {
                let file = file.display();
                return Err(bad_input(format_args!(
                    "{file}: cannot write two reports to the same file"
                )));
            }
            paths.push(file);
            files::check(file, format)?;
        }
        Ok(())
    }

    /// Returns true if a report includes request traces, which requires a second run.
    pub(crate) fn need_traces(&self) -> bool {
        self.html.is_some()
    }

    /// Writes all requested reports. Prints any errors. `others` are the other runs of a set of experiments.
    pub(crate) fn write(
        &self,
        record: &RunRecord,
        others: &[&RunRecord],
    ) -> Result<(), CommandExit> {
        let results = self.all();
        let results =
            results.map(|(file, _, write)| files::write(file, |out| write(out, record, others)));
        // Continue with the other reports if one fails.
        results.fold(Ok(()), Result::and)
    }
}

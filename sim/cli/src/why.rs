//! `squall why`: explains a run's failure, or traces one request back to the fault that affected it.
//!
//! The scenario runs twice: once to select the values or the request, and once to trace them.

mod causality;

use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

use serde::Serialize;
use squall_record::{ActivityExcerpt, RequestTrace, RunRecord, Signature};
use squall_report::activity;
use squall_report::failure::{FailureExplanation, changes_before};
use squall_report::request_trace::{self, failure_request, first_failed, slowest};
use squall_runner::RunOptions;
use squall_sweep::add_traces;
use squall_view::output::OutputFormat;

use crate::args::{FailureArg, SelectedRun};
use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, inconclusive, simulator_error,
};
use crate::options::{ExecutionArgs, Format};
use crate::{files, output, replay};

/// Arguments of `squall why`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, mut_group("ExecutionArgs", |group| group.requires("causality")), mut_arg("file", |arg| arg.help("The scenario file, a record from `squall run --record`, or results from `squall sweep --output`")))]
pub(crate) struct WhyArgs {
    #[command(flatten)]
    pub(crate) run: SelectedRun,
    #[command(flatten)]
    failure: FailureArg,
    /// The request to trace: its 0-based number in send order, `first-failed` or `slowest`
    /// [default: explain the failed check, and trace its values or the most relevant request]
    #[arg(long = "trace-request", value_name = "WHICH", conflicts_with = "failure")]
    request: Option<RequestSelector>,
    /// Instead of tracing a request, find when the failure became inevitable, by reseeding the run
    /// at different times; takes at most 100 runs
    #[arg(long, conflicts_with_all = ["request", "svg"])]
    causality: bool,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    /// Write the trace to this file as a space-time diagram
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) execution: ExecutionArgs,
}

const EXAMPLES: &str = "\
Examples:
  squall why scenarios/postgres-compose/kill-backend.yaml
  squall why FILE --seed 7 --trace-request 812
  squall why run.json
  squall why run.json --failure test_refund
  squall why run.json --causality
  squall why FILE --trace-request slowest --svg why.svg

`squall run` prints this command after a failure.

Exit status: 0, 2 if there is nothing to explain or draw or no window is found, or 3 if a record is
not reproduced";

const REPORTED: &str = "\
error: cannot trace an operation that a program reported, only requests of the scenario's clients
  help: write a record with `squall run --record run.json`, then use `squall report run.json --history text`";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestSelector {
    Number(usize),
    FirstFailed,
    Slowest,
}

impl std::str::FromStr for RequestSelector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "first-failed" => Ok(Self::FirstFailed),
            "slowest" => Ok(Self::Slowest),
            _ => text
                .parse()
                .map(Self::Number)
                .map_err(|_| "expected a request number, `first-failed` or `slowest`".to_owned()),
        }
    }
}

/// Runs `squall why`.
pub(crate) fn why(args: &mut WhyArgs, context: &Context) -> CommandResult {
    if args.causality {
        return causality::run(args, context);
    }
    if let Some(file) = &args.svg {
        files::check(file, OutputFormat::REQUEST_TRACE)?;
    }

    let (_, run) = context.plan(&mut args.run)?;
    let options = RunOptions { records_guest_requests: true, ..run.options() };
    let mut record = run.simulate_with(&options, Arc::new(()), None).map_err(simulator_error)?;
    replay::check_recorded(&args.run, &run, &context.invocation, &record.summary)?;
    let selected = args.failure.select(&Signature::all(&record.summary))?;
    if args.request.is_none() {
        add_traces(&context.executor()?, &run, &mut record, &[]);
    }

    let explained = selected.as_ref().filter(|_| args.request.is_none());
    let failure = explained.and_then(|it| FailureExplanation::new(&record, it));
    let value = failure.as_ref().and_then(|failure| failure.value_traces.first());
    let request = match &failure {
        Some(failure) => failure.request(),
        None => Some(args.choose(&record, explained)?),
    };

    let traces = run.trace_requests(&record, request).map_err(simulator_error)?;
    let trace = traces.values().next();
    let activity = match &failure {
        Some(failure) => failure.activity(),
        None => trace.map(|trace| activity::for_request(&record, trace)).unwrap_or_default(),
    };
    let changes = request.filter(|_| failure.is_none()).map(|index| changes_before(&record, index));
    let changes = changes.unwrap_or_default();

    print(
        args.format,
        &Explanation { failure: failure.as_ref(), request, trace, changes, activity },
    )?;
    if let Some(file) = &args.svg {
        let trace = value.map(|value| &value.trace).or(trace);
        let trace =
            trace.ok_or_else(|| inconclusive("inconclusive: there is no request to draw"))?;
        files::write(file, |out| out.write_all(request_trace::svg(trace).as_bytes()))?;
    }
    Ok(CommandExit::Passed)
}

impl WhyArgs {
    /// Returns the index of the request to trace, or prints why there is none.
    fn choose(
        &self,
        record: &RunRecord,
        failure: Option<&Signature>,
    ) -> Result<usize, CommandExit> {
        let requests = &record.requests;
        let (request, none) = match self.request {
            Some(RequestSelector::Number(number))
                if requests.get(number).is_some_and(|one| one.is_reported()) =>
            {
                (None, REPORTED)
            }
            Some(RequestSelector::Number(number)) if number >= requests.len() => {
                let sent = requests.len();
                return Err(bad_input(format_args!(
                    "there is no request {number}: {sent} were sent, and the first is request 0"
                )));
            }
            Some(RequestSelector::Number(number)) => (Some(number), ""),
            _ if !requests.is_empty() && requests.iter().all(|one| one.is_reported()) => {
                (None, REPORTED)
            }
            Some(RequestSelector::FirstFailed) => (first_failed(requests), "no request failed"),
            Some(RequestSelector::Slowest) => (slowest(requests), "no request was sent"),
            None => (
                failure_request(record, failure).or_else(|| slowest(requests)),
                "no request was sent",
            ),
        };
        request.ok_or_else(|| inconclusive(none))
    }
}

#[derive(Serialize)]
struct Explanation<'a> {
    #[serde(flatten)]
    failure: Option<&'a FailureExplanation<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<usize>,
    #[serde(flatten)]
    trace: Option<&'a RequestTrace>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    activity: Vec<ActivityExcerpt>,
}

fn print(format: Format, explanation: &Explanation<'_>) -> Result<(), CommandExit> {
    check_stdout(match format {
        Format::Text => {
            let failure = explanation.failure.map(FailureExplanation::text);
            let trace = explanation.trace.map(request_trace::text);
            let rows = activity::text(&explanation.activity);
            let activity = (!rows.is_empty()).then(|| format!("Activity of the targets:\n{rows}"));
            let changes = explanation.changes.join("\n  ");
            let changes = (!changes.is_empty()).then(|| format!("What changed:\n  {changes}\n"));
            let parts = [failure, trace, changes, activity].into_iter().flatten();
            std::io::stdout().write_all(Vec::from_iter(parts).join("\n").as_bytes())
        }
        Format::Json => output::print_json(explanation),
    })
}

//! `squall compare`: compares two ways of running a scenario.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | `platforms` | runs a scenario in the simulation and on a real platform |
//! | `records` | compares two recorded runs, and writes the HTML comparison |
//! | `runs` | runs several plans with the same seeds |
//! | `versions` | opens a project with two versions of one of its files |
//! | `print` | output of `--configs` |
//!
//! Out of scope: finding the differences ([`squall_report::comparison`]).

pub(crate) mod args;
mod platforms;
mod print;
mod records;
mod runs;
mod versions;

use squall_report::comparison::VersionDifferences;
use squall_report::metrics::MetricTolerance;
use squall_report::page::NamedRun;
use squall_scenario::Scenario;
use squall_view::output::OutputFormat;

use crate::context::Context;
use crate::exit::{
    CommandExit, CommandResult, bad_input, check_stdout, reject_input, simulator_error,
};
use crate::text_stdout::TextStdout;
use crate::{files, origin, output};
use args::{CompareArgs, CompareFormat};
use versions::ScenarioVersion;

/// Runs `squall compare`.
pub(crate) fn compare(args: &CompareArgs, context: &Context) -> CommandResult {
    if let Some(page) = &args.html {
        files::check(page, OutputFormat::HTML)?;
    }
    if let Some(other) = &args.other {
        return records::compare(args, other, &context.invocation);
    }
    if args.selection.explore {
        return Err(bad_input(
            "a comparison needs the same faults on both sides, so it cannot use `--explore`\n  help: save the faults of one seed with `squall init FILE --explore --seed N`; real platforms need `except: [failpoint]` in `explore`",
        ));
    }

    let is_same = if args.configs.is_empty() {
        let comparison = platforms::run_both(args, context)?;
        check_stdout(match args.format {
            CompareFormat::Json => output::print_json(&serde_json::json!(comparison)),
            format => {
                comparison.write(&mut TextStdout::default(), format == CompareFormat::Markdown)
            }
        })?;
        comparison.is_match()
    } else {
        let request = context.request(&args.file, &args.selection).map_err(reject_input)?;
        let versions = versions::open(request, [&args.configs[0], &args.configs[1]]);
        let versions = versions.map_err(context.reject(&args.file))?;

        let plans = versions.each_ref();
        let plans = plans.map(|version| (&*version.name, &version.testbed));
        let mut runs = runs::run_all(args, context, &plans)?.into_iter();
        let runs = versions.each_ref().map(|_| runs.next().unwrap_or_default());
        let tolerance = tolerance(&versions[0].testbed.base().scenario);
        let differences = VersionDifferences::new(&runs, &tolerance);

        check_stdout(print::print(args, &versions, &runs, &differences))?;
        if args.html.is_some() {
            let runs = versions.each_ref().map(|version| first_run(args, version));
            let [old, new] = runs;
            records::write_page(args, [old?, new?], tolerance)?;
        }
        differences.is_empty()
    };

    if is_same { Ok(CommandExit::Passed) } else { Ok(CommandExit::Failed) }
}

/// Runs the first seed for the HTML report.
fn first_run(args: &CompareArgs, version: &ScenarioVersion) -> Result<NamedRun, CommandExit> {
    let run = version.testbed.plan(args.seeds.range().next()).map_err(reject_input)?;
    let record = origin::simulate_with_traces(&run, None).map_err(simulator_error)?;
    Ok(NamedRun { name: version.name.clone(), record })
}

fn tolerance(scenario: &Scenario) -> MetricTolerance {
    let configured = scenario.tolerance;
    MetricTolerance {
        relative: configured.relative.0,
        time_ms: configured.absolute.as_secs_f64() * 1e3,
    }
}

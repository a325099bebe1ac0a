//! `squall compare FILE`: compares the simulation with a real platform.

use std::sync::Arc;

use squall_record::PlatformKind;
use squall_report::comparison::PlatformComparison;
use squall_report::page::NamedRun;
use squall_runner::RunOptions;
use squall_scenario::PlannedSystem;
use squall_scenario::file::link::network;
use squall_testbed::{Project, Request, Source, Target, Testbed};

use super::args::CompareArgs;
use super::{records, runs};
use crate::context::Context;
use crate::exit::{CommandExit, print_stderr, reject_input, simulator_error};
use crate::{origin, platform};

/// Runs a scenario in the simulation and on Docker, or on a cluster if it uses Kubernetes
/// manifests.
pub(super) fn run_both(
    args: &CompareArgs,
    context: &Context,
) -> Result<PlatformComparison, CommandExit> {
    let reject = context.reject(&args.file);
    let real = context.open(&args.file, &args.selection, Target::Real).map_err(reject)?;
    // The scenario of a real platform may omit writes and faults.
    let mut request = Request { target: Target::Simulation, ..real.request() };

    // Docker has no latency between containers. That of a cluster is unknown.
    let mut notes = Vec::new();
    if let Source::Code(code) = &mut request.source
        && code.scenario.network != network()
    {
        if let PlannedSystem::Compose(_) = real.base().cluster {
            notes
                .push("`network` was ignored on both platforms, because Docker does not apply it.");
            code.scenario.network = network();
        } else {
            notes.push("`network` applied only to the simulation.");
        }
    }

    let testbed = Project::read(request).map_err(Into::into).and_then(Testbed::open);
    let testbed = testbed.map_err(reject)?;
    let simulated = testbed.plan(None).map_err(reject_input)?;
    let real = real.plan(None).map_err(reject_input)?;
    let seed = simulated.seed;

    // Start with the real runs, so that a missing prerequisite fails early.
    let mut runs = Vec::new();
    let mut first = None;
    for number in 1..=args.runs.get() {
        print_stderr(format_args!("real run {number} of {}", args.runs));
        let options =
            RunOptions { seed, records_exchanges: args.html.is_some(), ..RunOptions::default() };
        let kind = match &real.plan.cluster {
            PlannedSystem::Compose(_) => PlatformKind::Docker,
            PlannedSystem::Kubernetes(..) => PlatformKind::Kubernetes,
        };
        let (record, _) =
            platform::run(&real, (kind, args.context.as_deref()), &options, Arc::new(()))?;
        runs.push(record.summary.clone());
        first.get_or_insert(record);
    }

    let seeds = runs::run_all(args, context, &[("the simulation", &testbed)])?.concat();
    let name = &simulated.plan.scenario.name;
    let tolerance = super::tolerance(&simulated.plan.scenario);
    if let Some(mut real) = first.filter(|_| args.html.is_some()) {
        real.origin.build = Some(origin::build_info());
        let replay = context.invocation.replay(&args.file, &args.selection, Some(seed));
        let simulated =
            origin::simulate_with_traces(&simulated, Some(replay)).map_err(simulator_error)?;
        let runs = [simulated, real]
            .map(|record| NamedRun { name: record.summary.platform.to_string(), record });
        records::write_page(args, runs, tolerance)?;
    }

    let mut comparison = PlatformComparison::new(name, machine(), &seeds, &runs, tolerance);
    comparison.notes = notes;
    Ok(comparison)
}

/// Describes the local machine, on which real metrics depend: `2026-12-20, 2 cores, 24 GB`.
fn machine() -> String {
    let date = chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now());
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let mut lines = memory.lines();
    let total = lines.find_map(|line| line.strip_prefix("MemTotal:"));
    let total = total.and_then(|total| total.trim().strip_suffix("kB")?.trim().parse().ok());
    let gigabytes =
        total.map_or(String::new(), |kb: u64| format!(", {} GB", (kb + 500_000) / 1_000_000));
    format!("{}, {cores} cores{gigabytes}", date.format("%Y-%m-%d"))
}

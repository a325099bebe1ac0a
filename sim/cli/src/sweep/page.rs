//! `--html`: the HTML report of a sweep. Reruns some of the runs that did not pass, to trace their
//! requests.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use squall_explore::isolated::{ChildLimits, ChildOutcome};
use squall_record::RunRecord;
use squall_report::page::NamedRun;
use squall_report::page::sweep::{
    self, FailureCause, PropertyRow, ScenarioRow, SeedLink, SweepOverview,
};
use squall_sweep::{
    ExampleSeed, FindingKind, PropertyTally, SweepEnding, SweepOutcome, SweepScenario,
    SweepSummary, label,
};

use super::args::SweepArgs;
use super::properties;
use crate::exit::{CommandExit, print_stderr};
use crate::{files, origin, parallel, why};

/// Maximum number of runs included in the page. The others only get a replay command.
const RUNS_MAX: usize = 20;

/// A finding's scenario label, kind and name.
type Finding<'a> = (String, FindingKind, &'a str);

/// Writes the HTML report of a sweep from the outcomes that did not pass.
pub(super) fn write(
    file: &Path,
    args: &SweepArgs,
    scenarios: &[SweepScenario],
    summary: &SweepSummary,
    not_passed: &[SweepOutcome],
) -> Result<(), CommandExit> {
    let causes = causes(not_passed);
    let chosen = choose(&causes, not_passed);
    print_stderr(format_args!("repeating {} runs for {}", chosen.len(), file.display()));
    let limits = ChildLimits { real_time: 2 * args.run_timeout, ..args.limits() };
    let run_one = |place: &usize| -> Option<RunRecord> {
        let outcome = &not_passed[*place];
        let scenario = scenarios.iter().find(|scenario| scenario.has_run(outcome))?;
        let run = scenario.testbed.plan(Some(outcome.seed)).ok()?;
        let replay =
            origin::replay(Path::new(&outcome.file), &outcome.selection, Some(outcome.seed));
        origin::simulate_with_traces(&run, Some(replay)).ok()
    };
    let resolved =
        parallel::run_all(&chosen, parallel::jobs(args.jobs), limits, run_one, |_| false)?;
    let mut runs: Vec<NamedRun> = Vec::new();
    let mut places: BTreeMap<usize, usize> = BTreeMap::new();
    for (place, ended) in chosen.into_iter().zip(resolved) {
        if let ChildOutcome::Value(Some(record)) = ended {
            places.insert(place, runs.len());
            runs.push(NamedRun { name: format!("seed {}", not_passed[place].seed), record });
        }
    }
    let causes = causes.into_iter().map(|(of, findings)| {
        // Prefer an example run that has no other findings.
        let is_pure = |place: &&usize| not_passed[**place].findings.len() == findings.len();
        let pure = of.iter().find(is_pure);
        let example = &not_passed[*pure.unwrap_or(&of[0])];
        let (_, kind, name) = &findings[0];
        let mut seen = example.findings.iter();
        let seen = seen.find(|one| one.kind == *kind && one.name == *name);
        let run = pure.and_then(|place| runs.get(*places.get(place)?));
        let seeds = of.iter().map(|place| SeedLink {
            seed: not_passed[*place].seed,
            run: places.get(place).copied(),
            replay: squall_report::replay::checked(
                origin::command(
                    "run",
                    Path::new(&example.file),
                    &args.selection,
                    Some(not_passed[*place].seed),
                ),
                not_passed[*place].trace_hash.as_deref(),
            ),
        });
        FailureCause {
            scenario: label(&example.file, example.selection.variant.as_deref()),
            what: findings.iter().map(|(.., name)| (*name).to_owned()).collect(),
            message: seen.map(|one| one.text.clone()).unwrap_or_default(),
            why: run.and_then(|run| {
                let trace = run.record.request_traces.get(&why::suggested_request(&run.record)?)?;
                Some(format!("{}: {}", run.name, trace.why))
            }),
            seeds: seeds.collect(),
        }
    });
    let example = |property: &PropertyTally, example: &ExampleSeed| {
        let is_it = |one: &SweepOutcome| one.file == property.file && one.seed == example.seed;
        let run = not_passed.iter().position(is_it).and_then(|index| places.get(&index).copied());
        SeedLink { seed: example.seed, run, replay: properties::replay(property, example) }
    };
    let scenarios = summary.scenarios.iter().map(|(name, counts)| {
        let properties = summary.properties.iter().filter(|one| one.scenario() == *name);
        let properties = properties.map(|one| PropertyRow {
            name: one.name.clone(),
            kind: one.kind,
            location: one.location.clone(),
            counts: [one.passed, one.failed, one.inconclusive, one.unmet],
            is_never_satisfied: one.is_never_satisfied() && !summary.is_partial(),
            passing: one.passing.as_ref().map(|seed| example(one, seed)),
            failing: one.failing.as_ref().map(|seed| example(one, seed)),
        });
        ScenarioRow {
            name: name.clone(),
            runs: counts.runs,
            passed: counts.passed,
            no_effect: counts.no_effect,
            properties: properties.collect(),
        }
    });
    let is_interrupted = summary.ended == SweepEnding::Interrupted;
    let interrupted = is_interrupted.then(|| "the sweep was interrupted".to_owned());
    let has_diverged = !summary.replays.diverged.is_empty();
    let diverged = has_diverged.then(|| "a repeated run was not reproduced".to_owned());
    let overview = SweepOverview {
        build: origin::build_info(),
        seeds: match args.seeds_or_default() {
            seed if seed.count() == 1 => format!("seed {seed}"),
            seeds => format!("seeds {seeds}"),
        },
        scenarios: scenarios.collect(),
        inconclusive: diverged.or(summary.coverage_gap()).or(interrupted),
        warnings: super::replay::warnings(summary),
        causes: causes.collect(),
        replaced: summary.containers.clone(),
        has_failures: summary.counts.not_passed() > summary.counts.inconclusive,
    };
    files::write(file, |out| sweep::write(out, &overview, &runs))
}

/// Groups findings that occur in exactly the same runs, because they probably share a cause.
/// Returns each group's run indices and findings, largest group first.
fn causes(not_passed: &[SweepOutcome]) -> Vec<(Vec<usize>, Vec<Finding<'_>>)> {
    let mut runs: BTreeMap<Finding<'_>, BTreeSet<usize>> = BTreeMap::new();
    for (place, outcome) in not_passed.iter().enumerate() {
        for finding in &outcome.findings {
            let scenario = label(&outcome.file, outcome.selection.variant.as_deref());
            runs.entry((scenario, finding.kind, &finding.name)).or_default().insert(place);
        }
    }
    let mut causes: BTreeMap<BTreeSet<usize>, Vec<Finding<'_>>> = BTreeMap::new();
    for (finding, runs) in runs {
        causes.entry(runs).or_default().push(finding);
    }
    let causes = causes.into_iter().map(|(runs, findings)| (runs.into_iter().collect(), findings));
    let mut causes: Vec<(Vec<usize>, _)> = causes.collect();
    causes.sort_by_key(|(runs, _)| std::cmp::Reverse(runs.len()));
    causes
}

/// Selects the failed runs to rerun for the report, taking one from each group in `causes` in turn.
/// Skips simulator errors, which would only recur.
fn choose(causes: &[(Vec<usize>, Vec<Finding<'_>>)], not_passed: &[SweepOutcome]) -> Vec<usize> {
    let mut chosen = BTreeSet::new();
    let most = causes.iter().map(|(runs, _)| runs.len()).max().unwrap_or(0);
    for number in 0..most {
        for place in causes.iter().filter_map(|(runs, _)| runs.get(number)) {
            if chosen.len() < RUNS_MAX && !not_passed[*place].verdict.is_simulator_error() {
                chosen.insert(*place);
            }
        }
    }
    chosen.into_iter().collect()
}

//! Checks that Squall finds deliberately injected bugs, and records which scenario and seed detects
//! each (docs/src/injected-bugs.md).
//!
//! The fast test replays some known seeds. The slow tests repeat the search and print the table for
//! the book.

mod catalog;
mod shrunk;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use catalog::{BUGS, InjectedBug};
use shrunk::shrunk;
use squall_host::Diagnostics;
use squall_record::{RunRecord, Verdict};
use squall_scenario::{Scenario, ScenarioPlan};
use squall_tests::{plan_scenario, root, run_seed};

/// The seeds that the slow test tries when it searches for a run that detects each injected bug.
const SEEDS: Range<u64> = 0..200;

/// A run that detects an injected bug.
#[derive(Debug, PartialEq, Eq)]
struct Detection {
    seed: u64,
    /// The first failed invariant or, if there is none, the first failed phase expectation.
    caught_by: String,
}

fn directory() -> PathBuf {
    root().join("tests/injected-bugs")
}

/// Reads a scenario from `tests/injected-bugs`.
fn open(scenario: &str) -> Scenario {
    let path = directory().join(format!("{scenario}.yaml"));
    Scenario::open_as(&path, None, &squall_tests::invariants())
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// Returns a copy of `scenario` with the named bug enabled, or with no bug if the name is empty.
fn with_bug(scenario: &Scenario, bug: &str) -> Scenario {
    let mut scenario = scenario.clone();
    let environment = &mut scenario.system.environment;
    environment.insert("INJECTED_BUG".to_owned(), bug.to_owned());
    scenario
}

fn try_plan(scenario: &Scenario) -> Result<ScenarioPlan, Diagnostics> {
    plan_scenario(scenario.clone(), &directory())
}

/// Plans a scenario from `tests/injected-bugs` with the named bug enabled, or none if the name is
/// empty.
fn plan(scenario: &str, bug: &str) -> ScenarioPlan {
    try_plan(&with_bug(&open(scenario), bug)).unwrap_or_else(|problems| panic!("{problems}"))
}

/// Returns the first of `seeds` for which a check fails.
fn find(plan: &ScenarioPlan, seeds: Range<u64>) -> Option<Detection> {
    seeds.into_iter().find_map(|seed| {
        let record = run_seed(plan, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let caught_by = failed_checks(&record).into_iter().next()?;
        Some(Detection { seed, caught_by })
    })
}

/// Returns the names of all failed checks, invariants first.
fn failed_checks(record: &RunRecord) -> Vec<String> {
    let invariants = record.summary.invariants.iter();
    let broken = invariants.filter(|invariant| invariant.passed == Some(false));
    let mut all: Vec<String> = broken.map(|broken| format!("`{}`", broken.name)).collect();
    for phase in &record.summary.phases {
        let expectations = phase.expectations.iter();
        let broken = expectations.filter(|expectation| expectation.passed == Some(false));
        all.extend(broken.map(|broken| format!("{} in \"{}\"", broken.what, phase.name)));
    }
    all
}

fn replay(scenario: &str, bug: &str, seed: u64) -> String {
    format!(
        "replay: set `INJECTED_BUG: {bug}` in `system.environment` of tests/injected-bugs/{scenario}.yaml, then \
         cargo run -- run tests/injected-bugs/{scenario}.yaml --seed {seed}"
    )
}

/// Asserts that the scenario passes for all `seeds` when no bug is enabled.
fn assert_passes_without_bugs(scenario: &str, seeds: impl IntoIterator<Item = u64>) {
    let plan = plan(scenario, "");
    for seed in seeds {
        let record = run_seed(&plan, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert!(
            record.summary.verdict == Verdict::Passed,
            "false positive in {scenario} at seed {seed}: {:?}\n{}",
            failed_checks(&record),
            replay(scenario, "''", seed)
        );
    }
}

/// Replays one bug of each short scenario. The slow search covers all bugs.
#[test]
fn recorded_seed_fails_with_the_injected_bug_and_passes_without() {
    let detected = BUGS.iter().filter_map(|bug| Some((bug.scenario, (bug.name, bug.found?))));
    let mut sample = BTreeMap::from_iter(detected);
    sample.retain(|scenario, _| ["blips", "flicker", "turns"].contains(scenario));
    for (scenario, (bug, (seed, caught_by, _))) in sample {
        assert_eq!(
            find(&plan(scenario, bug), seed..seed + 1),
            Some(Detection { seed, caught_by: caught_by.to_owned() }),
            "run the slow test `searching_all_seeds_finds_each_injected_bug_at_its_recorded_seed`; {}",
            replay(scenario, bug, seed)
        );
        assert_passes_without_bugs(scenario, [seed]);
    }
}

/// Source of a test program that checks whether an injected bug is enabled, as a service does.
const PROGRAM: &str = r#"
    #[path = "MODULE_PATH"]
    mod injected_bugs;

    struct ProcessSpec { env: std::collections::BTreeMap<String, String> }

    fn main() {
        let spec = ProcessSpec { env: std::env::vars().collect() };
        if injected_bugs::InjectedBugs::from_spec(&spec).has("wanted") {
            println!("injected bug marker");
        }
    }
"#;

#[test]
fn release_build_contains_no_injected_bugs() {
    let file = root().join("services/lib/host/src/injected_bugs.rs");
    let program = PROGRAM.replace("MODULE_PATH", file.to_str().unwrap());
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let source = directory.join("injected_bugs.rs");
    std::fs::write(&source, program).unwrap();
    // `rustc -O` disables debug assertions, as cargo's release profile does by default.
    let contains_bug = |debug_assertions: &str| {
        let built = directory.join(format!("injected-bugs-{debug_assertions}"));
        let flag = format!("-Cdebug-assertions={debug_assertions}");
        let mut rustc = Command::new("rustc");
        rustc.args(["--edition=2024", "-O", "--cap-lints=allow", &flag, "-o"]);
        assert!(rustc.args([&built, &source]).status().unwrap().success());
        let program = std::fs::read(built).unwrap();
        String::from_utf8_lossy(&program).contains("injected bug marker")
    };
    assert!(contains_bug("yes"), "a debug build must contain the bug");
    assert!(!contains_bug("no"));
    let workspace = std::fs::read_to_string(root().join("Cargo.toml")).unwrap();
    assert!(
        !workspace.contains("debug-assertions"),
        "a profile with debug assertions would contain the injected bugs"
    );
}

#[test]
fn injected_bugs_in_source_code_match_the_catalog() {
    let mut in_code = BTreeSet::new();
    let mut directories = vec![root().join("services")];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                in_code.extend(names_in(&path));
            }
        }
    }
    let listed: BTreeSet<String> = BUGS.iter().map(|d| d.name.to_owned()).collect();
    assert_eq!(in_code, listed);
    assert_eq!(listed.len(), BUGS.len(), "a bug is listed more than once");
}

/// Returns the bug names that a file passes to `InjectedBugs::has`, ignoring that type's own tests.
fn names_in(path: &PathBuf) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap();
    let pieces: Vec<&str> = text.split(".has(\"").collect();
    let calls = pieces.windows(2).filter(|pair| {
        // Other types also have a `has` method.
        pair[0].ends_with("bugs") || pair[0].ends_with("bugs()")
    });
    calls
        .filter(|_| !path.ends_with("services/lib/host/src/injected_bugs.rs"))
        .map(|pair| pair[1].split('"').next().unwrap_or_default().to_owned())
        .collect()
}

#[test]
fn documented_injected_bugs_match_the_catalog() {
    let docs =
        std::fs::read_to_string(Path::new(&root()).join("docs/src/injected-bugs.md")).unwrap();
    let rows: Vec<&str> = docs.lines().filter(|l| l.starts_with("| `")).collect();
    let listed: Vec<String> = BUGS.iter().map(|d| row(d, recorded_result(d))).collect();
    assert_eq!(
        rows, listed,
        "the table is out of date; `searching_all_seeds_finds_each_injected_bug_at_its_recorded_seed` prints its rows"
    );
}

fn recorded_result(bug: &InjectedBug) -> Option<(Detection, String)> {
    bug.found.map(|(seed, caught_by, size)| {
        let caught_by = caught_by.to_owned();
        (Detection { seed, caught_by }, size.to_owned())
    })
}

/// Formats a row of the table in the book. Seeds are tried in order from 0.
fn row(bug: &InjectedBug, found: Option<(Detection, String)>) -> String {
    let (caught_by, seeds, size) = match found {
        Some((found, size)) => (found.caught_by, (found.seed + 1).to_string(), size),
        None => {
            let seeds = "not found".to_owned();
            ("nothing".to_owned(), seeds, "-".to_owned())
        }
    };
    let InjectedBug { name, description, scenario, .. } = bug;
    format!("| `{name}` | {description} | {scenario} | {caught_by} | {seeds} | {size} |")
}

#[test]
#[ignore = "slow: runs 200 seeds per bug; SQUALL_BUG filters by name; use a release build"]
fn searching_all_seeds_finds_each_injected_bug_at_its_recorded_seed() {
    let mut differ = Vec::new();
    let wanted = std::env::var("SQUALL_BUG").unwrap_or_default();
    let is_wanted = |bug: &&InjectedBug| bug.name.contains(&wanted);
    for bug in BUGS.iter().filter(is_wanted) {
        let scenario = open(bug.scenario);
        let found = find(&plan(bug.scenario, bug.name), SEEDS).map(|found| {
            let size = shrunk(&scenario, bug.name, &found).to_string();
            (found, size)
        });
        if found != recorded_result(bug) {
            differ.push(bug.name);
        }
        println!("{}", row(bug, found));
    }
    assert!(differ.is_empty(), "results differ from the list for {differ:?}");
}

#[test]
#[ignore = "slow: runs 200 seeds per scenario; use a release build"]
fn all_seeds_pass_when_no_bug_is_injected() {
    let scenarios: BTreeSet<&str> = BUGS.iter().map(|bug| bug.scenario).collect();
    for scenario in scenarios {
        assert_passes_without_bugs(scenario, SEEDS);
    }
}

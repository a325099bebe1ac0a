//! Checks that Squall finds deliberately injected bugs (docs/src/injected-bugs.md).

mod catalog;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use catalog::{BUGS, InjectedBug};
use squall_record::{RunRecord, Verdict};
use squall_scenario::{Scenario, ScenarioPlan};
use squall_tests::{plan_scenario, root, run_seed};

/// The seeds that are tried for each bug.
const SEEDS: Range<u64> = 0..100;

/// Plans a scenario from `tests/fixtures/injected-bugs` with the named bug enabled, or none if the name is
/// empty.
fn plan(scenario: &str, bug: &str) -> ScenarioPlan {
    let directory = root().join("tests/fixtures/injected-bugs");
    let path = directory.join(format!("{scenario}.yaml"));
    let mut scenario = Scenario::open_as(&path, None, &squall_tests::invariants())
        .unwrap_or_else(|problems| panic!("{problems}"));
    scenario.system.environment.insert("INJECTED_BUG".to_owned(), bug.to_owned());
    plan_scenario(scenario, &directory).unwrap_or_else(|problems| panic!("{problems}"))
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

/// Asserts that a seed fails the bug's check with the bug, and passes without it.
fn assert_detected(bug: &InjectedBug) {
    let InjectedBug { name, scenario, caught_by: Some(check), .. } = bug else { return };
    let run = |plan: &ScenarioPlan, seed| {
        run_seed(plan, seed).unwrap_or_else(|error| panic!("{name}, seed {seed}: {error}"))
    };
    let faulty = plan(scenario, name);
    // Few seeds of `turns` kill the backend while it holds the lock. Start with one that does.
    let first = if *scenario == "turns" { 10 } else { SEEDS.start };
    let mut seeds = (first..SEEDS.end).chain(SEEDS.start..first);
    let seed = seeds.find(|seed| failed_checks(&run(&faulty, *seed)).iter().any(|it| it == check));
    let seed = seed.unwrap_or_else(|| panic!("{check} does not detect {name} in seeds {SEEDS:?}"));
    let correct = run(&plan(scenario, ""), seed);
    assert!(
        correct.summary.verdict == Verdict::Passed,
        "{:?} failed without a bug\nreplay: cargo squall run tests/fixtures/injected-bugs/{scenario}.yaml --seed {seed}",
        failed_checks(&correct)
    );
}

/// Returns true if the bug's scenario is short enough for the regular tests.
fn is_quick(bug: &&InjectedBug) -> bool {
    ["blips", "flicker", "turns"].contains(&bug.scenario)
}

#[test]
fn injected_bugs_with_short_scenarios_are_detected() {
    BUGS.iter().filter(is_quick).for_each(assert_detected);
}

#[test]
#[ignore = "takes minutes"]
fn injected_bugs_with_long_scenarios_are_detected() {
    BUGS.iter().filter(|bug| !is_quick(bug)).for_each(assert_detected);
}

/// Source of a test program that checks whether an injected bug is enabled, as a service does.
const PROGRAM: &str = r#"
    #[path = "MODULE_PATH"]
    mod injected_bugs;

    struct ProcessSpec { env: std::collections::BTreeMap<String, String> }

    fn main() {
        let spec = ProcessSpec { env: std::hint::black_box(Default::default()) };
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
    // Optimisation disables debug assertions, as cargo's release profile does by default.
    let contains_bug = |opt_level: u8| {
        let built = directory.join(format!("injected-bugs-{opt_level}.o"));
        let flag = format!("-Copt-level={opt_level}");
        let mut rustc = Command::new("rustc");
        rustc.args(["--edition=2024", "--emit=obj", "--cap-lints=allow", &flag, "-o"]);
        assert!(rustc.args([&built, &source]).status().unwrap().success());
        let object = std::fs::read(built).unwrap();
        String::from_utf8_lossy(&object).contains("injected bug marker")
    };
    assert!(contains_bug(0), "a debug build must contain the bug");
    assert!(!contains_bug(3));
    let workspace = std::fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let mut sections = workspace.split("\n[").filter(|section| !section.starts_with("profile.dev"));
    assert!(
        !sections.any(|section| section.contains("debug-assertions")),
        "a release profile with debug assertions would contain the injected bugs"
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

/// Returns the rows of the book's table.
pub(crate) fn table_rows() -> Vec<String> {
    let row = |InjectedBug { name, description, scenario, caught_by }: &InjectedBug| {
        format!("| `{name}` | {description} | {scenario} | {} |", caught_by.unwrap_or("nothing"))
    };
    BUGS.iter().map(row).collect()
}

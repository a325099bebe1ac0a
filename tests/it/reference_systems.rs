//! Checks that each scenario in `scenarios/` and each of its variants has its `expected` result at
//! the default seed of `squall run`. The regular tests run a few scenarios per reference system;
//! the slow test runs all of them, with variants and more seeds.

use std::path::{Path, PathBuf};

use squall_record::RunRecord;
use squall_scenario::{ScenarioPlan, file};
use squall_tests::{plan_variant, root, run_seed, scenarios};

/// Formats the verdict, the checks that did not pass, and the replay command of a run.
fn describe_run(path: &Path, variant: Option<&str>, seed: u64, record: &RunRecord) -> String {
    let expectations = record.summary.phases.iter().flat_map(|phase| {
        let broken =
            phase.expectations.iter().filter(|expectation| expectation.passed != Some(true));
        broken.map(move |broken| {
            format!("  {} in \"{}\": {}", broken.what, phase.name, broken.actual)
        })
    });
    let invariants =
        record.summary.invariants.iter().filter(|invariant| invariant.passed != Some(true));
    let lines: Vec<String> = expectations
        .chain(invariants.map(|broken| format!("  {}: {}", broken.name, broken.detail)))
        .collect();
    let shown = path.strip_prefix(root()).unwrap().display();
    let variant = variant.map(|name| format!(" --variant {name}"));
    let variant = variant.unwrap_or_default();
    format!(
        "{:?}\n{}\nreplay: cargo run --release -- run {shown}{variant} --seed {seed}",
        record.summary.verdict,
        lines.join("\n")
    )
}

#[test]
fn postgres_on_compose_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("postgres-compose", &["kill-follower"]);
}

#[test]
fn postgres_on_kubernetes_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("postgres-k8s", &["node-loss"]);
}

#[test]
fn money_transfer_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("splitdim", &["answers-lost kvstore", "store-power-loss"]);
}

#[test]
fn etcd_counter_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("ha-counter", &["counter-killed", "counter-killed lock-early-release"]);
}

#[test]
fn patroni_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("weather-patroni", &["stop-agent"]);
}

#[test]
fn short_outage_examples_fail_as_declared_and_pass_once_fixed() {
    let quick = ["keep-alive-hangs-up-first", "nginx-resolves-once", "readiness-asks-the-database"];
    let differ = quick.map(|name| {
        check_variants(&outages().join(name).join("scenario.yaml"), own_seed_or(&[1]))
            .collect::<Vec<_>>()
    });
    let differ = differ.concat();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

#[test]
fn docs_list_all_outage_examples() {
    let page = std::fs::read_to_string(root().join("docs/src/outages.md")).unwrap();
    for directory in std::fs::read_dir(outages()).unwrap() {
        let name = directory.unwrap().file_name().into_string().unwrap();
        if name != "README.md" {
            assert!(page.contains(&format!("[{name}]")), "{name} is missing");
            let picture = root().join(format!("docs/src/outages/{name}.png"));
            assert!(picture.exists(), "{name} has no picture: docs/gallery.sh {name}");
        }
    }
}

#[test]
#[ignore = "slow, and needs the real programs that the outages use; run `cargo xtask nightly outage`"]
fn every_outage_example_fails_as_declared_and_passes_once_fixed() {
    let mut directories: Vec<_> =
        std::fs::read_dir(outages()).unwrap().map(|it| it.unwrap().path()).collect();
    directories.retain(|directory| directory.is_dir());
    directories.sort();
    let of = |directory: &PathBuf| {
        let path = directory.join("scenario.yaml");
        check_variants(&path, own_seed_or(&[1, 2, 3, 4, 5])).collect::<Vec<_>>()
    };
    let differ: Vec<String> = directories.iter().flat_map(of).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

fn outages() -> PathBuf {
    root().join("examples/outages")
}

#[test]
#[ignore = "an hour in a debug build: cargo test --release -p squall-tests --test it reference_systems -- --ignored"]
fn every_scenario_passes_or_fails_as_its_file_declares_for_several_seeds() {
    let all = scenarios();
    let differ: Vec<String> =
        all.iter().flat_map(|path| check_variants(path, own_seed_or(&[1, 2, 3]))).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

/// Searches for seeds that give a scenario its expected result. Some scenarios pin a seed that
/// triggers a rare sequence of events, and need a new one when the simulator's random streams
/// change.
#[test]
#[ignore = "searches seeds for the scenarios in SQUALL_SCENARIOS, such as `splitdim/loss ha-counter/repeated-by-nginx`"]
fn print_first_seed_that_gives_each_scenario_its_declared_result() {
    let wanted = std::env::var("SQUALL_SCENARIOS").unwrap_or_default();
    for name in wanted.split_whitespace() {
        let path = root().join("scenarios").join(format!("{name}.yaml"));
        let found = (0..500).find(|seed| check_variants(&path, |_| vec![*seed]).next().is_none());
        println!("{name}: {found:?}");
    }
}

/// Asserts that scenarios of a reference system have their expected results. Each name is
/// `scenario` or `scenario variant`.
fn assert_expected_results(system: &str, names: &[&str]) {
    let directory = root().join("scenarios").join(system);
    let of = |name: &&str| {
        let mut words = name.split(' ');
        let path = directory.join(format!("{}.yaml", words.next().unwrap()));
        let variant = words.next();
        let plan = plan_variant(&path, variant).unwrap_or_else(|problems| panic!("{problems}"));
        check_seeds(&path, variant, &plan, &own_seed_or(&[1]))
    };
    let differ: Vec<String> = names.iter().flat_map(of).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

/// Runs a scenario and each of its variants, and returns a message for each unexpected result.
fn check_variants<'a>(
    path: &'a Path,
    seeds: impl Fn(Option<u64>) -> Vec<u64> + 'a,
) -> impl Iterator<Item = String> + 'a {
    let text = std::fs::read_to_string(path).unwrap();
    let title = file::title(&path.display().to_string().into(), &text).unwrap();
    let variants = [None].into_iter().chain(title.variants.into_iter().map(Some));
    let mut base = None;
    variants.flat_map(move |variant| {
        let variant = variant.as_deref();
        let plan = plan_variant(path, variant).unwrap_or_else(|problems| panic!("{problems}"));
        // Skip a variant that differs from the base scenario only by name.
        let mut unnamed = (*plan.scenario).clone();
        unnamed.name.clear();
        if base.as_ref() == Some(&unnamed) {
            return Vec::new();
        }
        base.get_or_insert(unnamed);
        check_seeds(path, variant, &plan, &seeds)
    })
}

/// Returns a function that selects the scenario's own seed if it has one, and `seeds` otherwise.
fn own_seed_or(seeds: &[u64]) -> impl Fn(Option<u64>) -> Vec<u64> {
    move |own| own.map_or_else(|| seeds.to_vec(), |seed| vec![seed])
}

fn check_seeds(
    path: &Path,
    variant: Option<&str>,
    plan: &ScenarioPlan,
    seeds: &impl Fn(Option<u64>) -> Vec<u64>,
) -> Vec<String> {
    let mut differ = Vec::new();
    for seed in seeds(plan.scenario.seed) {
        let record =
            run_seed(plan, seed).unwrap_or_else(|broken| panic!("{}: {broken}", path.display()));
        if let Some(contradiction) = plan.scenario.expected_mismatch(&record.summary) {
            let details = describe_run(path, variant, seed, &record);
            differ.push(format!("{contradiction}\n{details}"));
        }
    }
    differ
}

//! Checks that a few scenarios of each reference system, and a few outages, have their `expected`
//! results. The `scenarios` and `outages` checks of the nightly tier run all of them, with their
//! full load.

use std::path::{Path, PathBuf};

use squall_record::RunRecord;
use squall_scenario::{ScenarioPlan, file};
use squall_tests::{plan_variant, root, run_seed};

/// Formats the verdict of a run and the checks that did not pass.
fn describe_run(record: &RunRecord) -> String {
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
    format!("{:?}\n{}", record.summary.verdict, lines.join("\n"))
}

/// Saves the planned scenario, which may differ from the file at `path`, and returns the command
/// that runs it.
fn save_for_replay(path: &Path, plan: &ScenarioPlan, seed: u64) -> String {
    let mut scenario = (*plan.scenario).clone();
    let saved = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.yaml", scenario.name));
    file::relocate::relocate(&mut scenario, path, &saved);
    std::fs::write(&saved, file::write::write(&scenario, "")).unwrap();
    format!("cargo squall run {saved:?} --allow-path {:?} --seed {seed}", root())
}

#[test]
fn postgres_on_compose_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("postgres-compose", &["kill-follower"], 5);
}

#[test]
fn postgres_on_kubernetes_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("postgres-k8s", &["node-loss"], 5);
}

#[test]
fn money_transfer_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("splitdim", &["answers-lost kvstore", "store-power-loss"], 5);
}

#[test]
fn etcd_counter_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results(
        "ha-counter",
        &["counter-killed", "counter-killed lock-early-release"],
        6,
    );
}

#[test]
fn patroni_scenarios_pass_or_fail_as_their_files_declare() {
    assert_expected_results("weather-patroni", &["stop-agent"], 10);
}

#[test]
fn short_outage_examples_fail_as_declared_and_pass_once_fixed() {
    let quick = ["keep-alive-hangs-up-first", "nginx-resolves-once", "readiness-asks-the-database"];
    let differ = quick.map(|name| check_variants(&outages().join(name).join("scenario.yaml")));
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
        }
    }
}

fn outages() -> PathBuf {
    root().join("examples/outages")
}

/// Asserts that scenarios in a directory of `scenarios/` have their expected results under reduced
/// load (see [`plan_variant`]). Each name is `scenario` or `scenario variant`.
pub(crate) fn assert_expected_results(system: &str, names: &[&str], load_divisor: u32) {
    let directory = root().join("scenarios").join(system);
    let of = |name: &&str| {
        let mut words = name.split(' ');
        let path = directory.join(format!("{}.yaml", words.next().unwrap()));
        let plan = plan_variant(&path, words.next(), load_divisor);
        check_plan(&path, &plan.unwrap_or_else(|problems| panic!("{problems}")))
    };
    let differ: Vec<String> = names.iter().filter_map(of).collect();
    assert!(differ.is_empty(), "{}", differ.join("\n\n"));
}

/// Runs a scenario and each of its variants, and returns a message for each unexpected result.
fn check_variants(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap();
    let title = file::title(&path.display().to_string().into(), &text).unwrap();
    let variants = [None].into_iter().chain(title.variants.into_iter().map(Some));
    let mut base = None;
    let check = |variant: Option<String>| {
        let variant = variant.as_deref();
        let plan = plan_variant(path, variant, 1).unwrap_or_else(|problems| panic!("{problems}"));
        // Skip a variant that differs from the base scenario only by name.
        let mut unnamed = (*plan.scenario).clone();
        unnamed.name.clear();
        if base.as_ref() == Some(&unnamed) {
            return None;
        }
        base.get_or_insert(unnamed);
        check_plan(path, &plan)
    };
    variants.filter_map(check).collect()
}

/// Runs a plan with its own seed or seed 1, and describes the result if it is unexpected.
fn check_plan(path: &Path, plan: &ScenarioPlan) -> Option<String> {
    let seed = plan.scenario.seed.unwrap_or(1);
    let problem = match run_seed(plan, seed) {
        Ok(record) => {
            let mismatch = plan.scenario.expected_mismatch(&record.summary)?;
            format!("{mismatch}\n{}", describe_run(&record))
        }
        Err(error) => error.to_string(),
    };
    Some(format!("{}: {problem}\nreplay: {}", path.display(), save_for_replay(path, plan, seed)))
}

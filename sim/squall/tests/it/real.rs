//! Tests that a test for a real platform has the command's guards. It needs no such platform.

use std::sync::Arc;

use squall::Test;
use squall_explore::RunGenerator;
use squall_record::Selection;
use squall_scenario::file::explore::ExploreFault;
use squall_scenario::{ProgramRegistry, ScenarioPlan};
use squall_testbed::{Frontend, Project, Testbed};

const SCENARIO: &str = "tests/files/nodes.yaml";

struct Silent;

impl Frontend for Silent {
    fn print(&self, _: &str) {}
}

fn read(file: &str) -> Project {
    let programs = ProgramRegistry::for_real_platform();
    Project::read(file.as_ref(), &Selection::default(), &programs, Arc::new(Silent)).unwrap()
}

fn has_drain(plan: &ScenarioPlan) -> bool {
    plan.scenario.budgets().any(|budget| budget.kinds().contains(&ExploreFault::Drain))
}

#[test]
fn guarded_testbed_generates_no_faults_of_nodes() {
    assert!(has_drain(Testbed::open(read(SCENARIO)).unwrap().base()));
    assert!(!has_drain(Testbed::open_guarded(read(SCENARIO)).unwrap().base()));
}

#[test]
fn budget_of_a_test_harness_has_no_faults_of_nodes() {
    let project = read("tests/files/nodes.k8s.yaml");
    let mut harness = project.harness().clone();
    harness.uses_sdk = true;
    let mut generator = RunGenerator::new(project.base().clone(), harness).unwrap();
    assert!(has_drain(generator.base()));
    generator.exclude_implicit_node_faults();
    assert!(!has_drain(generator.base()));
}

#[test]
#[ignore = "fails without a cluster, for the test below"]
fn fixture_that_explores_a_cluster() {
    Test::from_file(SCENARIO).program("web", crate::library::shop).run();
}

#[test]
fn test_on_a_cluster_has_the_guards_of_the_command() {
    let output = squall_testing::command(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", "real::fixture_that_explores_a_cluster"])
        // Without `kubectl`, the test ends after its faults are generated.
        .envs([("SQUALL_ON", "kubernetes"), ("SQUALL_CONTEXT", "none"), ("PATH", "")])
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("`drain` and `power_off` are generated on a cluster only if"), "{text}");
    assert!(text.contains("cannot run kubectl"), "{text}");
}

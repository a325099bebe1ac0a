//! Tests that a test for a real platform has the command's guards. It needs no such platform.

use std::sync::Arc;

use squall::Test;
use squall_record::Selection;
use squall_scenario::file::explore::ExploreFault;
use squall_scenario::{ProgramRegistry, Scenario};
use squall_testbed::{Code, Frontend, Project, Request, Source, Target, Testbed};

const SCENARIO: &str = "tests/files/nodes.yaml";

struct Silent;

impl Frontend for Silent {
    fn print(&self, _: &str) {}
}

fn has_drain(scenario: Scenario, target: Target) -> bool {
    let directory = "tests/files".into();
    let code = Code { scenario, directory, services: None, workloads: Vec::new() };
    let programs = ProgramRegistry::for_real_platform();
    let source = Source::Code(Box::new(code));
    let request = Request::new(source, Selection::default(), programs, Arc::new(Silent));

    let testbed = Testbed::open(Project::read(Request { target, ..request }).unwrap()).unwrap();
    testbed.base().scenario.budgets().any(|budget| budget.kinds().contains(&ExploreFault::Drain))
}

fn open(file: &str) -> Scenario {
    Scenario::open_as(file.as_ref(), None, &Default::default()).unwrap()
}

#[test]
fn real_platform_gets_no_generated_faults_of_nodes() {
    for file in [SCENARIO, "tests/files/nodes.k8s.yaml"] {
        assert!(has_drain(open(file), Target::Simulation), "{file}");
        assert!(!has_drain(open(file), Target::Real), "{file}");
    }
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

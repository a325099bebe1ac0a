//! Tests that load their system from a Compose file or a scenario file.

use squall::fault::kill;
use squall::invariant::NoFailedRequest;
use squall::{Test, secs};

use crate::library::{assert_contains, fails, shop, web};

#[test]
fn test_runs_from_compose_file_without_scenario_file() {
    let mut test = Test::compose("tests/files/docker-compose.yml");
    test.program("example/shop", shop);
    test.client("load", "http://localhost:8080/").rate(20);
    test.invariant(NoFailedRequest);
    test.seeds(0..2).run();
    test.fault(kill("shop").at(secs(3)).lasting(secs(2)));
    assert_contains(&fails(&test), &["FAIL   no-failed-request"]);
    let missing = fails(&Test::compose("docker-compose.yml"));
    assert_contains(
        &missing,
        &[
            "tests/it/files.rs:",
            "cannot find the Compose file `docker-compose.yml`",
            "help: the path is relative to the package directory",
        ],
    );
    assert!(!missing.contains("no service"), "{missing}");
}

#[test]
fn explore_generates_faults_for_each_seed() {
    let mut test = Test::from_file("tests/files/explore.yaml");
    let text = fails(test.program("shop", shop).seeds(0..3));
    assert_contains(&text, &["FAIL   success in \"faults\"", "\n  faults:\n    test.fault("]);
}

#[test]
fn expected_failure_applies_only_to_its_seed_and_variant() {
    let file = "tests/files/kept.yaml";
    Test::from_file(file).program("shop", shop).run();
    let mut fixed = Test::from_variant(file, "fixed");
    let record = fixed.program("shop", shop).try_run();
    assert_eq!(record.expect("nothing happens").summary.seed, 7);
    // The expected failure applies only to the file's seed.
    let mut other = Test::from_file(file);
    fails(other.program("shop", shop).seeds(8));
}

#[test]
fn scenario_file_runs_with_a_user_program() {
    let mut test = Test::from_file("tests/files/kill.yaml");
    test.program("example/shop", shop).seeds(0..3).run();
    // A program can also be registered by service name, and the test can add faults to the file's.
    let mut test = Test::from_file("tests/files/kill.yaml");
    test.program("shop", shop);
    test.fault(kill("shop").at(secs(9)).lasting(secs(3)));
    let text = fails(&test);
    assert_contains(&text, &["FAIL   success in \"killed and back\"   expected 70%..77%: "]);
    assert_contains(&text, &["test.fault(kill(\"shop\").at(secs(9)).lasting(secs(3)));"]);
}

#[test]
fn compose_file_runs_its_default_scenario_and_rejects_additions() {
    let mut test = Test::from_file("tests/files/docker-compose.yml");
    let record = test.program("example/shop", shop).seeds(1).try_run().unwrap();
    assert!(!record.requests.is_empty());
    assert_contains(&fails(test.invariant(NoFailedRequest)), &["to a default scenario"]);
}

#[test]
fn file_errors_report_their_location() {
    let missing = fails(&Test::from_file("tests/files/none.yaml"));
    assert_contains(&missing, &["tests/files/none.yaml: cannot read the scenario"]);
    assert!(!missing.contains("no service"), "{missing}");
    let unknown = fails(&Test::from_file("tests/files/kill.yaml"));
    assert_contains(&unknown, &["tests/files/docker-compose.yml:2: shop: "]);
    let mut mixed = Test::from_file("tests/files/kill.yaml");
    mixed.program("shop", shop);
    mixed.service("other", |host, shutdown| web(host, shutdown, String::new()));
    assert_contains(
        &fails(&mixed),
        &["cannot add the service `other` to a test that has a Compose file"],
    );
    let mut condition = Test::from_file("tests/files/kill.yaml");
    condition.program("shop", shop);
    condition.phase("and then", secs(1)).success("most");
    assert_contains(&fails(&condition), &["tests/it/files.rs:"]);
}

#[test]
fn paths_outside_the_project_need_allow_path() {
    let directory = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("allow-path");
    std::fs::create_dir_all(directory.join("shop/.git")).unwrap();
    std::fs::write(directory.join("private.env"), "GREETING=hello").unwrap();
    let compose = "services: {shop: {image: example/shop, env_file: ../private.env}}";
    std::fs::write(directory.join("shop/compose.yaml"), compose).unwrap();
    let mut test = Test::compose(directory.join("shop/compose.yaml"));
    test.program("shop", shop).duration(secs(1)).seeds(0).check("ran", |_| ());
    assert_contains(&fails(&test), &["the path is outside the project"]);
    test.allow_path(directory.join("private.env")).run();
}

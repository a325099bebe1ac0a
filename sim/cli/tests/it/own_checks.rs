//! Tests that the default experiments find the bug of each project in `examples/own-checks`. The
//! `own-checks` check of the nightly tier runs all experiments on the fixed variants.

use std::fs;
use std::path::Path;

use crate::common::{assert_contains, directory, run_unwrapped};

/// Asserts that `property` fails in `experiment`, which passes with the variant `fixed`.
fn assert_found_and_fixed(example: &str, experiment: &str, property: &str) {
    // A failed run saves a finding in its project, so the test uses a copy.
    let project = directory(&format!("own-checks-{example}"));
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/own-checks");
    for entry in fs::read_dir(examples.join(example)).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            fs::copy(&path, project.join(path.file_name().unwrap())).unwrap();
        }
    }

    let run = format!("run scenario.yaml --experiment '{experiment}'");
    let text = run_unwrapped(&project, &run, 1);
    assert_contains(&text, &[&format!("FAIL {experiment} "), &format!("{property} failed")]);

    run_unwrapped(&project, &format!("{run} --variant fixed"), 0);
}

#[test]
#[needs(GUESTS, GRPCIO)]
#[ignore = "takes half a minute"]
fn grpc_service_loses_uncommitted_orders_when_it_is_killed() {
    assert_found_and_fixed("grpc", "kill orders", "no acknowledged order is lost");
}

#[test]
#[needs(GUESTS, REDIS)]
#[ignore = "takes half a minute"]
fn queue_worker_loses_its_job_when_it_is_killed() {
    assert_found_and_fixed("queue", "kill worker", "every accepted job is finished");
}

#[test]
#[needs(GUESTS, REDIS)]
#[ignore = "takes half a minute"]
fn redis_primary_without_persistence_wipes_its_replica() {
    let property = "both servers have every replicated write";
    assert_found_and_fixed("redis-replica", "kill primary", property);
}

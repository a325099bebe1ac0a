//! Tests of `system.start_time` and its default.

use crate::common::{
    assert_contains, directory_with, edit, err, expect_error, expect_status, isolated, run,
};

#[test]
#[needs(GUESTS, OPENSSL)]
fn new_certificate_is_valid_unless_the_scenario_starts_earlier() {
    let compose = "services: {a: {image: a, command: [sleep, infinity], volumes: ['.:/app']}}";
    let scenario = "scenario: x\nsystem: {compose: compose.yaml, use: {a: installed}}
workload: {service: a, command: openssl verify -CAfile /app/a.pem /app/a.pem}";
    let project = directory_with("certificate", &[("compose.yaml", compose), ("x.yaml", scenario)]);
    let args = "req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout a.key -out a.pem";
    assert!(isolated("openssl", &project).args(args.split(' ')).output().unwrap().status.success());
    run(&project, "run x.yaml", 0);
    assert_contains(&run(&project, "init x.yaml --seed 1", 0), &["start_time: "]);
    edit(&project, "x.yaml", "use:", "start_time: 2025-01-01, use:");
    assert_contains(&run(&project, "run x.yaml", 1), &["not yet valid"]);
    edit(&project, "x.yaml", "2025-01-01", "today");
    expect_error(&project, "run x.yaml", &["x.yaml:2", "`today` is not a time"]);
}

#[test]
#[needs(GUESTS)]
fn cron_job_follows_the_start_time() {
    let job = "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: a}
spec:
  schedule: 0 9 1 3 *
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a, command: [date, -uIminutes]}]}}}}";
    let scenario = "scenario: x\nphases: [{phase: all, for: 30s}]
system: {kubernetes: job.yaml, use: {a: installed}, start_time: 2027-03-01T09:59:50+01:00}
properties: [{sometimes: on time, log: '2027-03-01T09:00'}]";
    let project = directory_with("cron-start", &[("job.yaml", job), ("x.yaml", scenario)]);
    assert_contains(&err(&expect_status(&project, "run x.yaml --logs", 0)), &["2027-03-01T09:00"]);
}

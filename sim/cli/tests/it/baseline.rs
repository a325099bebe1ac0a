//! Tests the caches of discovery and of the run without faults.

use std::fs;
use std::os::unix::fs::MetadataExt;

use crate::common::{command, directory, err, out, run, write};
use crate::images::save;

const COMPOSE: &str = "services:
  web:
    image: acme/web:1
    entrypoint: [sh, /app/main.sh]
    healthcheck: {disable: true}
    volumes: ['./app:/app']
";

const SCENARIO: &str = "scenario: x
system: {compose: compose.yaml, images: [web.tar]}
phases: [{phase: a, for: 9s, explore: {faults: [failpoint]}}]
properties: [{unreachable: the first word, log: first}]
";

#[test]
#[needs(GUESTS, BUSYBOX)]
fn baseline_is_reused_with_the_same_result_until_an_input_changes() {
    let project = &directory("baseline");
    let cache = directory("baseline-cache");
    save(&project.join("web.tar"));
    write(project, "compose.yaml", COMPOSE);
    write(project, "x.yaml", SCENARIO);
    fs::create_dir_all(project.join("app/node_modules")).unwrap();
    let script = "while true; do echo $(cat /app/word /app/node_modules/word); sleep 1; done";
    write(project, "app/main.sh", script);
    write(project, "app/word", "first");
    write(project, "app/node_modules/word", "one");
    let generate = || {
        let mut init = command(project, &["init", "x.yaml", "--explore"]);
        init.env("XDG_CACHE_HOME", &cache).output().unwrap()
    };
    // A repeated run would replace its entry with a new file.
    let entries = || {
        let entries = fs::read_dir(cache.join("squall/baselines")).unwrap();
        Vec::from_iter(entries.map(|entry| entry.unwrap().metadata().unwrap().ino()))
    };
    let uncached = generate();
    let written = entries();
    let cached = generate();
    assert!(written.len() == 1 && written == entries());
    assert_eq!(out(&cached), out(&uncached));
    // The first command also unpacks the image.
    assert!(err(&uncached).ends_with(&err(&cached)), "{}", err(&uncached));
    assert!(out(&cached).contains("firstone"), "{}", out(&cached));
    assert!(err(&cached).contains("fails even without generated faults"), "{}", err(&cached));

    write(project, "app/word", "other");
    assert!(out(&generate()).contains("otherone"));
    // The fingerprint does not cover the contents of this directory.
    write(project, "app/node_modules/word", "two");
    assert!(out(&generate()).contains("othertwo"));
}

#[test]
fn discovery_is_reused_with_the_same_result_until_an_input_changes() {
    let project = &crate::common::nginx_directory("discovery-cached", &[]);
    let cache = directory("discovery-cache");
    let generate = |options: &[&str]| {
        let mut init =
            command(project, &[&["init", "--expand", "--output", "-"], options].concat());
        let text = out(&init.env("XDG_CACHE_HOME", &cache).output().unwrap());
        let entries = fs::read_dir(cache.join("squall/discovery")).unwrap();
        (text, Vec::from_iter(entries.map(|entry| entry.unwrap().metadata().unwrap().ino())))
    };
    let uncached = generate(&[]);
    assert_eq!((uncached.1.len(), &generate(&[])), (1, &uncached));

    assert_eq!(generate(&["--request", "curl localhost:8080/a"]).1.len(), 2);
    assert_eq!(generate(&["--request", "curl -u me:hunter2x7 localhost:8080/a"]).1.len(), 2);
    crate::common::edit(project, "nginx.conf", "location", "location /b { return 200; } location");
    assert_eq!(generate(&[]).1.len(), 3);
}

#[test]
#[needs(GUESTS, PYTHON, REDIS)]
fn generated_failpoints_fire_at_the_calls_of_a_guest() {
    let project = crate::why::orders("baseline", "none", &["api"]);
    let scenario = "scenario: x
system: {compose: compose.yaml}
clients: [{name: load, get: 'http://localhost:8000/orders', rate: 1/s}]
phases: [{phase: a, for: 30s, explore: {faults: [failpoint, power_off], services: [api]}}]";
    write(&project, "x.yaml", scenario);

    let generate = |seed| run(&project, &format!("init x.yaml --explore --seed {seed}"), 0);
    let is_at_call = |text: String| text.lines().any(|line| line.contains("call: LRANGE orders"));
    assert!((0..10).map(generate).any(is_at_call));
}

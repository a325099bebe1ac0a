//! Tests for valid scenario files, and for the line, message and help of each error.

use std::time::Duration;

use squall_check::{
    BalancedAfterRecovery, BankInvariant, EveryRequestAnswered, FinishesInvariant, Invariant,
    QueueInvariant, Recovers,
};
use squall_fault::LinkFault;
use squall_kubernetes::ClusterParameters;
use squall_scenario::file::client::BodyTemplate;
use squall_scenario::file::{
    ExpectedQuantity, Fault, FaultTargets, LoadChange, ProcessAction, Recovery, RequestPace,
    ResponseExtractor, Scenario, StepAction, SystemManifests, is_scenario,
};
use squall_scenario::units::Share;

const GOOD: &str = r#"# A comment first.
scenario: kill-follower
description: >
  One of two databases dies and comes back.
system:
  compose: docker-compose.yml
  environment: {PORT: 8080}
  use: {backend1: users-api, "my/image:*": users-api}
  startup_timeout: 1m
network: {latency: 500us, jitter: 100us}
cpu: {poll: 20us, cores: 4}
clients:
  - name: load
    get: http://localhost:8080/data
    rate: 50/s
    timeout: 20s
    backend: $.backend_id
    database: $.postgres_ip
  - name: script
    post: http://localhost:8080/data
    headers: {content-type: text/plain}
    body: hello
    think_time: 500ms
    users: 2
    keep_alive: true
    backend: {header: X-Upstream-Addr}
phases:
  - phase: both
    for: 20s
    load: {script: off}
    expect:
      success: 100%
      status: [200]
      backends: {backend1: 40%..60%}
      only_databases: [postgres-slave1, postgres-slave2]
      max_latency: < 1s
      latency: {p99: < 100ms}
  - phase: one
    for: 30s
    steps:
      - kill: postgres-slave2
      - at: 5s
        partition: {between: haproxy, and: [postgres-slave1, postgres-slave2]}
        for: 3s
      - {at: 9s, loss: {percent: 25%, to: postgres-slave1}}
      - {at: 10s, latency: {delay: 50ms, jitter: 5ms, target: nginx}}
      - {at: 11s, heal: }
      - {at: 12s, reset: haproxy}
      - {at: 13s, isolate: backend1, for: 1s}
      - {at: 14s, power_off: [backend2], for: 2s}
      - {at: 15s, load: 100/s}
      - {at: 16s, load: {script: off}}
      - {at: 17s, scale: {backend1: 3}}
      - {at: 20s, start: postgres-slave2}
invariants:
  - every-request-answered
  - recovers: {within: 5s}
  - balanced-after-recovery: {tolerance: 20%}
  - finishes: {id: job, field: state, value: sent, within: 7s}
  - keeps-fields: {id: name, fields: {price: 25}}
  - queue: {ordered: true}
  - bank: {non_negative: true}
recovery: {quiet: 3s, within: 9s}
"#;

#[test]
fn valid_scenario_file_is_parsed_into_the_values_it_specifies() {
    assert!(is_scenario(GOOD));
    let scenario = Scenario::read("x.yaml".into(), GOOD).unwrap();
    assert_eq!(scenario.name, "kill-follower");
    assert_eq!(scenario.description.as_deref(), Some("One of two databases dies and comes back."));
    assert_eq!(scenario.system.environment["PORT"], "8080");
    assert_eq!(scenario.system.implementations["backend1"].name.value, "users-api");
    assert_eq!(scenario.system.startup_timeout, Duration::from_secs(60));
    assert_eq!(scenario.network.latency, Duration::from_micros(500));
    assert_eq!((scenario.cpu.poll, scenario.cpu.cores), (Duration::from_micros(20), 4));

    let [load, script] = &scenario.clients[..] else { panic!("{:?}", scenario.clients) };
    assert_eq!(load.pace, RequestPace::Open { period: Duration::from_millis(20) });
    assert_eq!(load.backend, Some(ResponseExtractor::Json(vec!["backend_id".to_owned()])));
    assert!(!load.keep_alive && script.keep_alive);
    assert_eq!(script.pace, RequestPace::Closed { pause: Duration::from_millis(500) });
    let body = &script.requests().next().unwrap().body;
    assert_eq!((script.users, body), (2, &BodyTemplate::Text("hello".to_owned())));
    assert!(matches!(script.backend, Some(ResponseExtractor::Header(_))));

    let [both, one] = &scenario.phases[..] else { panic!("{:?}", scenario.phases) };
    assert_eq!(both.load, [("script".to_owned(), LoadChange::Off)]);
    assert_eq!(both.expect.len(), 6);
    assert!(matches!(both.expect[0].quantity, ExpectedQuantity::Success(_)));
    assert_eq!(both.expect[0].line, 32);

    assert_eq!(one.steps.len(), 12);
    assert_eq!((one.steps[0].line, one.steps[0].at), (41, Duration::ZERO));
    let StepAction::Fault(Fault::Process(ProcessAction::Kill), FaultTargets::Hosts(services)) =
        &one.steps[0].action
    else {
        panic!("{:?}", one.steps[0])
    };
    assert_eq!((services[0].value.as_str(), services[0].line), ("postgres-slave2", 41));

    let Some((links, LinkFault::Cut)) = one.steps[1].action.link_fault() else {
        panic!("{:?}", one.steps[1])
    };
    assert!(links.both_ways);
    assert_eq!(links.to.as_ref().unwrap().len(), 2);
    assert_eq!(one.steps[1].duration, Some(Duration::from_secs(3)));

    let Some((links, LinkFault::Loss(loss))) = one.steps[2].action.link_fault() else {
        panic!("{:?}", one.steps[2])
    };
    assert!(links.from.is_none() && !links.both_ways);
    assert_eq!(loss.probability, 0.25);

    assert_eq!(
        scenario.invariants,
        [
            Invariant::from(EveryRequestAnswered),
            Recovers { within: Duration::from_secs(5).into() }.into(),
            BalancedAfterRecovery { tolerance: Share(0.2), ..BalancedAfterRecovery::default() }
                .into(),
            FinishesInvariant {
                id: "job".to_owned(),
                field: "state".to_owned(),
                value: "sent".to_owned(),
                within: Duration::from_secs(7).into(),
                ..FinishesInvariant::default()
            }
            .into(),
            squall_check::KeepsFieldsInvariant {
                id: "name".to_owned(),
                fields: [("price".to_owned(), "25".to_owned())].into(),
                ..Default::default()
            }
            .into(),
            QueueInvariant { ordered: true, ..QueueInvariant::default() }.into(),
            BankInvariant { non_negative: true, ..BankInvariant::default() }.into(),
        ]
    );
    let [quiet, within] = [3, 9].map(|seconds| Duration::from_secs(seconds).into());
    assert_eq!(scenario.recovery, Some(Recovery { quiet: Some(quiet), within }));
}

/// Returns a valid scenario prefix followed by `more`, which starts at line 6.
fn with(more: &str) -> String {
    format!(
        "scenario: x\nsystem: {{compose: c.yml}}\nclients:\n  - {{name: load, get: 'http://x/', rate: 1/s}}\n\n{more}"
    )
}

fn kubernetes(paths: &str, more: &str) -> String {
    format!(
        "scenario: x\nsystem: {{kubernetes: {paths}, {more}}}\nphases: [{{phase: p, for: 1s}}]\n"
    )
}

fn phase(more: &str) -> String {
    with(&format!("phases:\n  - phase: p\n    for: 10s\n    {more}\n"))
}

fn client(fields: &str) -> String {
    format!(
        "scenario: x\nsystem: {{compose: c.yml}}\nclients:\n  - name: load\n    {fields}\nphases: [{{phase: p, for: 1s}}]\n"
    )
}

fn parse_errors(text: &str) -> Vec<String> {
    crate::parse_errors(text, None)
}

#[test]
fn invalid_scenarios_are_reported_with_a_line_number_and_a_hint() {
    let cases: &[(String, &[&str])] = &[
        (
            client("post: http://x/\n    rate: 1/s\n    body: u${a}"),
            &[
                "7: `${a}` is not defined in `generate` or by an earlier `capture` / define it: `generate: {a: 1..100}`",
            ],
        ),
        (
            client(
                "post: 'http://x/${usr}'\n    rate: 1/s\n    headers: {x: '${b}'}\n    body: u${a\n    generate: {user: 1..2}",
            ),
            &[
                "5: `${usr}` is not defined in `generate` or by an earlier `capture` / did you mean `user`?",
                "7: `${b}` is not defined in `generate` or by an earlier `capture`",
                "8: `${a` is not a valid placeholder / write `${NAME}`",
                "9: the variable `user` is generated but not used in the request / write `${user}` in the body",
            ],
        ),
        (
            client(
                "post: http://x/\n    rate: 1/s\n    body: ${a} ${b} ${c}\n    generate:\n      a: 2..1\n      b: []\n      c: 1.5..2\n      d-e: 1..2",
            ),
            &[
                "9: clients[0].generate.a: `2..1` is not a valid range / write an ascending integer range such as 1..20, or a list of strings",
                "10: clients[0].generate.b: the list of values is empty",
                "11: clients[0].generate.c: `1.5..2` is not a valid range / write an ascending integer range such as 1..20, or a list of strings",
            ],
        ),
        (
            client(
                "get: 'http://x/${t}'\n    rate: 1/s\n    headers: {x: '${t}'}\n    generate: {t: ['a b', \"c\\nd\"]}",
            ),
            &[
                "5: generated value `a b` for `${t}` is not valid in a URL path / encode it",
                "7: generated value `c\nd` for `${t}` is not valid in a header",
            ],
        ),
        (
            client(
                "post: http://x/\n    rate: 1/s\n    body: ${a}${b}${c}\n    generate: {a: 1..2, b: ['1', '2'], c: 2..2}\n    distinct: [a, b, c]",
            ),
            &["9: cannot generate distinct values for `a`, `b`, `c` / allow more values"],
        ),
        (
            client(
                "post: http://x/\n    rate: 1/s\n    body: ${a}${b}\n    generate: {a: 1..2, b: 1..2}\n    distinct: [a, d]",
            ),
            &["9: the variable `d` is in `distinct` but not in `generate` / "],
        ),
        (
            client(
                "post: http://x/\n    rate: 1/s\n    body: ${a}${b}\n    generate: {a: 1..2, b: 1..2}\n    distinct: a",
            ),
            &["9: invalid number of variables in `distinct`: 1 / name from 2 to 8"],
        ),
        (
            client("get: http://x/\n    rate: 1/s\n    value: {metric: 'a{b=\"c\"}'}"),
            &["7: clients[0].value: `a{b=\"c\"}` is not a valid metric name"],
        ),
        (
            client("get: http://x/\n    rate: 1/s\n    backend: {metric: a}"),
            &[
                "4: `metric` is only valid in `value` / write `backend: $.KEY`, or `backend: {header: NAME}`",
            ],
        ),
        ("scenario: x\nphases: []\n".to_owned(), &["1: `system` is missing"]),
        (
            "system: {compose: c}\nscenario: x\nphases: [{phase: p, for: 1s}]".to_owned(),
            &["1: a scenario file must begin with `scenario:`"],
        ),
        ("- a\n".to_owned(), &["1: expected a mapping, found a list"]),
        ("scenario: [x\n".to_owned(), &["invalid YAML"]),
        ("scenario: x\nscenario: y\n".to_owned(), &["2: invalid YAML: "]),
        (
            with("phases:\n  - {phase: p, for: 10s}\ncleints: []\n"),
            &["8: cleints: unknown key / did you mean `clients`?"],
        ),
        (
            with(
                "roles:\n  a: {among: x}\n  b: {among: x, last_logged: y, not: a}\n  c: {among: x, not: d}\n  e: {last_logged: y}\n",
            ),
            &[
                "7: roles.a: one of `last_logged`, `inferred_from` and `not` is missing",
                "8: roles.b.not: `not` cannot be combined with `last_logged`",
                "10: roles.e: `among` is missing",
            ],
        ),
        (
            with("phases:\n  - {phase: p, fro: 10s}\n"),
            &["7: phases[0].fro: unknown key / did you mean `for`?"],
        ),
        (
            with("phases:\n  - {phase: p, for: 10}\n"),
            &[
                "7: phases[0].for: `10` is not a duration: the unit is missing / write a number with its unit, as in 200us, 500ms, 1.5s, 2m or 1m30s",
            ],
        ),
        (
            with("phases:\n  - {phase: p, for: 1s, requests: 3}\n"),
            &[
                "7: a phase can have only one of `for`, `requests`, `wait` and `workload` / remove the others",
            ],
        ),
        (
            with("phases:\n  - {phase: p, requests: 3}\n"),
            &[
                "7: a phase with `requests` needs closed-loop clients, but `load` has a `rate` / give it a pause",
            ],
        ),
        (
            with("phases:\n  - {phase: p, requests: 3, load: off}\n"),
            &["7: the phase has `requests`, but no client is active"],
        ),
        (
            with("phases:\n  - {phase: p, requests: 0, load: 1s}\n"),
            &["7: phases[0].requests: 0 is out of range / write a whole number from 1 to 100000"],
        ),
        (
            with(
                "phases:\n  - {phase: p, requests: 3, load: 1s, steps: [{at: 1s, load: off}], explore: {}}\n",
            ),
            &[
                "7: `explore` requires a phase with a fixed duration or a workload / write `for: 20s`",
            ],
        ),
        (
            with("phases:\n  - {phase: p, wait: {rollout: a}}\n"),
            &["7: phases[0].wait: `within` is missing"],
        ),
        (
            with(
                "phases:\n  - {phase: p, wait: {rollout: a, within: 1s}, steps: [{at: 1s, kill: a}]}\n",
            ),
            &["7: the step starts at 1s, but the phase ends at 1s"],
        ),
        (with("phases:\n  - {phase: p, for: 0s}\n"), &["7: a phase must last at least 1 ms"]),
        (
            with("phases:\n  - {phase: p, for: 1s}\ninvariants: [no-failed-requests]\n"),
            &[
                "8: invariants[0]: unknown invariant `no-failed-requests` / did you mean `no-failed-request`?",
            ],
        ),
        (
            with("phases:\n  - {phase: p, for: 1s}\ninvariants: [{recovers: {within: 5}}]\n"),
            &["8: invariants[0].recovers.within: `5` is not a duration"],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s}\ninvariants: [{no-server-error: {within: 5s}}]\n",
            ),
            &["8: invariants[0].no-server-error.within: unknown key"],
        ),
        (
            with("phases:\n  - {phase: p, for: 1s}\ninvariants: [no-lost-write]\n"),
            &[
                "8: invariants[0]: unknown invariant `no-lost-write` / for example `set` or `counter`",
            ],
        ),
        (
            with("phases:\n  - {phase: p, for: 1s}\ninvariants: [monotonic-reads]\n"),
            &[
                "8: `monotonic-reads` needs a client `reads`, but the scenario does not define that client / write `- monotonic-reads: {reads: CLIENT}`",
            ],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s}\ninvariants: [{monotonic-reads: {reads: lode}}]\n",
            ),
            &["8: the scenario has no client `lode` / did you mean `load`?"],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s}\ninvariants: [{monotonic-reads: {reads: load}}]\n",
            ),
            &[
                "8: the client `load` has no `value` key, so it reads no number from its responses / specify where the number is",
            ],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s, steps: [{exec: {target: a, command: []}}, {exec: {command: [x], target: a, status: ok}}]}\n",
            ),
            &[
                "7: phases[0].steps[0].exec.command: the command is empty / write the program name",
                "7: phases[0].steps[1].exec.status: expected an exit status such as `1` or `any`, found \"ok\"",
            ],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s}\ninvariants: [{bounded-retries: {requests: load}}]\n",
            ),
            &[
                "8: `bounded-retries` needs clients that read call counters, but there are none / add one client per instance",
            ],
        ),
        (
            with(
                "phases:\n  - {phase: p, for: 1s}\ninvariants: [{answered-within: {client: load, deadline: 5s, at_most: 5}}]\n",
            ),
            &["8: invariants[0].answered-within.at_most: unknown key"],
        ),
        (
            phase("steps: [{drain: a, for: 1s}, {delete_pod: a, for: 1s}, {set_image: {}}]"),
            &[
                "9: this step cannot be undone, so it does not accept `for` / remove `for`",
                "9: no image is set / write `set_image: {backend: registry/backend:2}`",
            ],
        ),
        (
            kubernetes("k8s", "profiles: [a], environment: {A: b}"),
            &[
                "2: `environment`, `profiles`, `override` and `start` require `compose` / remove them",
            ],
        ),
        (
            kubernetes("k8s", "compose: c.yml"),
            &["2: a system needs either `compose` or `kubernetes`, found both"],
        ),
        (
            with("").replace("compose: c.yml", "compose: c.yml, forward: {1: a}")
                + "phases: [{phase: p, for: 1s}]",
            &[
                "2: system.forward.1: expected a target with its port such as `svc/nginx:80` or `deploy/haproxy:8404`, found \"a\"",
            ],
        ),
        (
            "scenario: x\nsystem: {startup_timeout: 1s}\nphases: [{phase: p, for: 1s}]".to_owned(),
            &["2: a system needs either `compose` or `kubernetes`, found neither"],
        ),
        (
            kubernetes("k8s", "forward: {8081: nginx, x: 'a:1', 1: 'a:0', 2: ':80'}"),
            &[
                "2: system.forward.8081: expected a target with its port such as `svc/nginx:80` or `deploy/haproxy:8404`, found \"nginx\"",
                "2: system.forward.x: expected a whole number, 0 or more, found \"x\"",
                "2: system.forward.1: expected a target with its port such as `svc/nginx:80` or `deploy/haproxy:8404`, found \"a:0\"",
                "2: system.forward.2: expected a target with its port such as `svc/nginx:80` or `deploy/haproxy:8404`, found \":80\"",
            ],
        ),
        (
            kubernetes(
                "k8s",
                "cluster: {nodes: 0, dns_ttl: 500ms, dns_cache: maybe, evicton: 1s, cleanup: 1}",
            ),
            &[
                "2: system.cluster.evicton: unknown key / did you mean `eviction`?",
                "2: system.cluster.nodes: 0 is out of range / write a whole number from 1 to 1000",
                "2: system.cluster.dns_cache: expected `true` or `false`, found \"maybe\"",
                "2: system.cluster.cleanup: `1` is not a duration: the unit is missing / write a number with its unit, as in 200us, 500ms, 1.5s, 2m or 1m30s",
            ],
        ),
        (kubernetes("k8s", "cluster: {nodes: []}"), &["2: the cluster has no nodes"]),
        (kubernetes("k8s", "cluster: {nodes: [a, b, a]}"), &["2: duplicate node `a`"]),
        (
            client(
                "get: http://x\n    rate: 1/s\n    database: {log: a, matches: '('}\n    backend: {log: a}",
            ),
            &[
                "7: clients[0].database: `(` is not a regular expression with a capture group: error: unclosed group",
                "8: clients[0].backend: expected exactly one key that selects where in the response the value is read",
            ],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    database: {log: a}"),
            &[
                "7: clients[0].database: expected exactly one key that selects where in the response the value is read",
            ],
        ),
        (
            phase("expect: {sequence: []}"),
            &["9: phases[0].expect.sequence: the list is empty / write at least one"],
        ),
        (
            phase("expect: {sequence: [{status: 200, latncy: 1s}]}"),
            &[
                "9: phases[0].expect.sequence[0].latncy: unknown key / did you mean `latency`?",
                "9: phases[0].expect.sequence[0]: `requests` is missing",
            ],
        ),
        (
            phase("steps: [{at: 1s, kil: a}]"),
            &["9: phases[0].steps[0].kil: unknown key / did you mean `kill`?"],
        ),
        (
            phase("steps: [{at: 1s}]"),
            &[
                "9: phases[0].steps[0]: one of `kill`, `stop`, `start`, `restart`, `recreate`, `pause`, `unpause`, `signal`, `scale`, `exec`, `delete_pod`, `",
            ],
        ),
        (
            phase("steps: [{kill: a, start: b}]"),
            &["9: phases[0].steps[0].start: `start` cannot be combined with `kill`"],
        ),
        (
            phase("steps: [{at: 10s, kill: a}]"),
            &["9: the step starts at 10s, but the phase ends at 10s"],
        ),
        (
            phase("steps: [{at: 5s, kill: a, for: 6s}]"),
            &["9: the step lasts 6s, which extends past the end of the scenario at 10s"],
        ),
        (
            phase("steps: [{heal: all, for: 1s}]"),
            &["9: this step cannot be undone, so it does not accept `for` / remove `for`"],
        ),
        (
            phase("steps: [{heal: wounds}]"),
            &["9: phases[0].steps[0].heal: `wounds` is not a fault that can be healed"],
        ),
        (
            phase("steps: [{kill: }]"),
            &["9: phases[0].steps[0].kill: expected a string, found nothing"],
        ),
        (
            phase("steps: [{loss: a}]"),
            &["9: phases[0].steps[0].loss: expected a mapping, found \"a\""],
        ),
        (
            phase("steps: [{loss: {percent: 250%, target: a}}]"),
            &[
                "9: phases[0].steps[0].loss.percent: `250%` is not a percentage: it exceeds 100% / write a percentage from 0% to 100%, as in 25%",
            ],
        ),
        (
            phase("steps: [{loss: {percent: 25%}}]"),
            &[
                "9: the keys that select the network links are missing or conflict / write `target: A`, `to: A`, `from: A`, or `between: A` with `and: B`",
            ],
        ),
        (
            phase("steps: [{latency: {target: a}}]"),
            &["9: phases[0].steps[0].latency: `delay` is missing"],
        ),
        (
            phase("steps: [{partition: {between: a}}]"),
            &[
                "9: the keys that select the network links are missing or conflict / write `target: A`, `to: A`, `from: A`, or `between: A` with `and: B`",
            ],
        ),
        (
            phase("steps: [{partition: {between: a, adn: b}}]"),
            &["9: phases[0].steps[0].partition.adn: unknown key / did you mean `and`?"],
        ),
        (
            phase("steps: [{rate: {rate: 10mbps, target: a}}]"),
            &[
                "9: phases[0].steps[0].rate.rate: `10mbps` is not a bandwidth: the unit is missing or unknown",
            ],
        ),
        (
            phase("steps: [{stress: {cpu: many, target: a}}]"),
            &[
                "9: phases[0].steps[0].stress.cpu: invalid busy loop count `many` / write a whole number from 1 to 1000",
            ],
        ),
        (
            phase("steps: [{stress: {cpu: 1}}]"),
            &["9: phases[0].steps[0].stress: `target` is missing"],
        ),
        (
            phase("steps: [{disk: {slow: 1ms, errors: EIO, target: a}}]"),
            &["9: phases[0].steps[0].disk.errors: `errors` cannot be combined with `slow`"],
        ),
        (
            phase("steps: [{disk: {errors: EOI, target: a}}]"),
            &[
                "9: phases[0].steps[0].disk.errors: `EOI` is not a Linux errno / did you mean `EIO`?",
            ],
        ),
        (phase("steps: [{clock: {target: a}}]"), &["9: `clock` needs `offset` or `drift`"]),
        (phase("steps: [{http: {port: 80, target: a}}]"), &["9: the `http` fault has no effect"]),
        (
            phase("steps: [{http: {port: 80, status: 200, delay: 1s, target: a}}]"),
            &["9: `status` and `response_headers` only match responses"],
        ),
        (
            phase("steps: [{http: {port: 80, side: response, respond: 503, target: a}}]"),
            &[
                "9: `respond`, `replace.path`, `replace.method` and `queries` only apply to requests",
            ],
        ),
        (
            client("get: http://x/\n    rate: 1/s\n    backend: {all_matches: '(a)'}"),
            &["4: `all_matches` is only valid in `operation`"],
        ),
        (
            phase("steps: [{http: {port: 80, replace: {status: 503}, target: a}}]"),
            &["9: `replace.status` only applies to responses"],
        ),
        (
            phase("steps: [{http: {port: 80, patch: {path: /a}, target: a}}]"),
            &["9: `patch` cannot change `path`, `method` or `status`"],
        ),
        (
            phase("steps: [{dns: {respond: nothing, target: a}}]"),
            &[
                "9: phases[0].steps[0].dns.respond: `nothing` is not a valid value / write one of `error`, `random` and `unresponsive`",
            ],
        ),
        (
            phase("steps: [{loss: {bursts: {to_bad: 1%}, target: a}}]"),
            &["9: phases[0].steps[0].loss.bursts: `to_good` is missing"],
        ),
        (
            phase("steps: [{latency: {delay: 1ms, distribution: parteo, target: a}}]"),
            &[
                "9: phases[0].steps[0].latency.distribution: `parteo` is not a valid value / did you mean `pareto`?",
            ],
        ),
        (
            phase(
                "steps: [{chaos: {apiVersion: chaos-mesh.org/v1alpha1, kind: PodChaos, metadata: {name: n}, spec: {action: pod-kill, mode: all, selector: {}}}}]",
            ),
            &["9: the selector is empty"],
        ),
        (
            phase(
                "steps: [{chaos: {apiVersion: chaos-mesh.org/v1alpha1, kind: PodChaos, metadata: {name: n}, duration: 1s, spec: {action: pod-kill, mode: all, selector: {namespaces: [a]}}}}]",
            ),
            &["9: duration: unknown field / expected one of: spec"],
        ),
        (
            with("links: [{between: a, and: b, mtu: 10}]\nphases:\n  - {phase: p, for: 1s}\n"),
            &["6: links[0].mtu: 10 is out of range / write a whole number from 68 to 65535"],
        ),
        (
            phase("steps: [{scale: {a: many}}]"),
            &["9: phases[0].steps[0].scale.a: expected a whole number, 0 or more, found \"many\""],
        ),
        (
            phase("steps: [{load: {laod: off}}]"),
            &["9: unknown client `laod` / did you mean `load`?"],
        ),
        (
            phase("steps: [{load: 10}]"),
            &[
                "9: phases[0].steps[0].load: invalid client load `10` / write `off`, `on`, a rate such as 100/s, or a pause such as 500ms",
            ],
        ),
        (
            phase("steps: [{load: {other: off}}]"),
            &["9: unknown client `other` / expected one of: load"],
        ),
        (
            phase("expect: {sucess: 100%}"),
            &["9: phases[0].expect.sucess: unknown key / did you mean `success`?"],
        ),
        (
            phase("expect: {success: 100}"),
            &[
                "9: phases[0].expect.success: `100` is not a percentage: the % is missing / write a percentage from 0% to 100%, as in 25%",
            ],
        ),
        (
            phase("expect: {max_latency: 60s..40s}"),
            &[
                "9: phases[0].expect.max_latency: invalid range `60s..40s`: the range is empty / write the smaller one first",
            ],
        ),
        (
            phase("expect: {status: [2000]}"),
            &[
                "9: phases[0].expect.status[0]: 2000 is out of range / write a whole number from 100 to 599",
            ],
        ),
        (
            phase("expect: {backends: [a]}"),
            &["9: phases[0].expect.backends: expected a mapping, found a list"],
        ),
        (
            client("get: ftp://x/\n    rate: 1/s"),
            &[
                "5: clients[0].get: `ftp://x/` is not a valid client URL: only http and https are supported, not ftp",
            ],
        ),
        (
            client("rate: 1/s"),
            &[
                "4: a client needs exactly one method key, found 0 / write for example `get: http://localhost:8080/data`",
            ],
        ),
        (
            client("get: http://x\n    post: http://x\n    rate: 1/s"),
            &[
                "4: a client needs exactly one method key, found 2 / write for example `get: http://localhost:8080/data`",
            ],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    think_time: 1s"),
            &["4: a client needs either `rate` or `think_time`, found both"],
        ),
        (client("get: http://x"), &["either `rate` or `think_time`, found neither"]),
        (
            client("get: http://x\n    think_time: 0s"),
            &[
                "4: think time is too short: a client whose requests fail immediately would stop virtual time / write at least `think_time: 1ms`",
            ],
        ),
        (
            client("get: http://x\n    rate: fast"),
            &[
                "6: clients[0].rate: `fast` is not a rate: the / is missing / write requests per unit of time, as in 50/s or 600/m",
            ],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    timeout: 0s"),
            &[
                "7: `timeout` must be greater than 0 and at most 1h / write for example `timeout: 30s`",
            ],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    users: 3"),
            &["7: `users` requires `think_time`"],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    keep_alive: perhaps"),
            &["7: clients[0].keep_alive: expected `true` or `false`, found \"perhaps\""],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    backend: backend_id"),
            &[
                "7: clients[0].backend: `backend_id` is not a valid JSON path / write `$.backend_id` for a key in a JSON body, or `{header: X-Upstream-Addr}`",
            ],
        ),
        (
            client("get: http://x\n    rate: 1/s\n    headers: {'a b': c}"),
            &["7: `a b` is not a valid header name / use letters, digits and `-`"],
        ),
    ];

    let mut mismatches = String::new();
    for (text, expected) in cases {
        let found = parse_errors(text);
        let is_reported = |wanted: &&str| found.iter().any(|one| one.contains(wanted));
        if found.len() != expected.len() || !expected.iter().all(is_reported) {
            mismatches.push_str(&format!("{text}\nwanted: {expected:#?}\nfound: {found:#?}\n\n"));
        }
    }
    assert!(mismatches.is_empty(), "{mismatches}");
}

#[test]
fn every_fault_kind_parses_as_a_step() {
    let text = phase(
        "steps:
      - {duplicate: {percent: 1%, correlation: 5%, target: a}}
      - {corrupt: {percent: 2%, target: a}}
      - {reorder: {percent: 3%, gap: 5, target: a}}
      - {rate: {rate: 8mbit, target: a}}
      - {bandwidth: {rate: 8mbit, target: a}}
      - {loss: {percent: 9%, correlation: 50%, target: a}}
      - {loss: {bursts: {to_bad: 1%, to_good: 10%}, target: a}}
      - {stress: {cpu: 2, load: 90%, target: a}}
      - {disk: {slow: 20ms, path: '/data/**', operations: [sync], target: a}}
      - {disk: {full: true, target: a}}
      - {clock: {drift: -20ppm, target: [a, b]}}
      - {http: {port: 80, side: response, abort: true, percent: 5%, target: a}}
      - {dns: {respond: random, target: a}}
      - {chaos: chaos/file.yaml}",
    );

    let scenario = Scenario::read("x.yaml".into(), &text).unwrap();
    let actions: Vec<String> = scenario.phases[0]
        .steps
        .iter()
        .map(|step| match &step.action {
            StepAction::Fault(fault, FaultTargets::Links(_)) => fault.to_string(),
            StepAction::Fault(fault, FaultTargets::Hosts(names)) => {
                format!("{} {fault}", names.len())
            }
            StepAction::Chaos(applied) => format!("{:?}", applied.documents),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(
        actions,
        [
            "1% duplicates",
            "2% corruption",
            "3% out of order",
            "1000000 bytes per second",
            "1000000 bytes per second",
            "9% loss",
            "loss in bursts of 100%, 9.090909% of the time",
            "1 stress 2 x 90%",
            "1 disk 20ms slower",
            "1 disk fails with error 28",
            "2 clock drifts -20 ppm",
            "1 http on port 80: aborted (5%)",
            "1 dns returns random addresses",
            "None",
        ]
    );

    // `bandwidth` is an alias of `rate`.
    let steps = &scenario.phases[0].steps;
    let StepAction::Fault(fault, FaultTargets::Links(mut links)) = steps[4].action.clone() else {
        panic!("{:?}", steps[4]);
    };
    links.to.as_mut().unwrap()[0].line -= 1;
    assert_eq!(steps[3].action, StepAction::on_links(fault, links));
}

#[test]
fn duplicate_client_error_names_both_lines() {
    let one = "{name: load, get: 'http://x/', rate: 1/s}";
    let text = format!(
        "scenario: x\nsystem: {{compose: c}}\nclients:\n  - {one}\n  - {one}\nphases: [{{phase: p, for: 1s}}]"
    );
    assert_eq!(
        parse_errors(&text),
        ["5: duplicate client `load`; first defined on line 4 / give each client a unique name"]
    );
}

#[test]
fn scenario_is_recognized_by_its_first_key_or_its_system() {
    assert!(is_scenario("senario: x\nsystem: {kubernetes: k8s}\n"));
    assert!(!is_scenario("system: {kubernetes: {version: 1}}\n"));
    assert!(!is_scenario("system: {debug: true}\nphases: {}\n"));
    assert!(is_scenario("\n# x\n---\nscenario : x\n"));
    assert!(!is_scenario("services: {}\nscenario: x\n"));
    assert!(!is_scenario("scenarios: x\n"));
    assert!(!is_scenario(""));
}

proptest::proptest! {
    #[test]
    fn parser_does_not_panic_on_arbitrary_text(text in "\\PC{0,200}") {
        let _ = Scenario::read("x.yaml".into(), &text);
    }

    #[test]
    fn parser_does_not_panic_on_arbitrary_values(key in "[a-z_]{1,12}", value in "[-a-z0-9 {}\\[\\]:,%./<>=\"']{0,30}") {
        let _ = Scenario::read("x.yaml".into(), &phase(&format!("{key}: {value}")));
        let _ = Scenario::read("x.yaml".into(), &phase(&format!("steps: [{{{key}: {value}}}]")));
        let _ = Scenario::read("x.yaml".into(), &client(&format!("{key}: {value}")));
    }
}

#[test]
fn reference_example_in_the_docs_parses() {
    let book = include_str!("../../../../docs/src/scenarios.md");
    let lines = book.lines().skip_while(|line| *line != "```yaml");
    let lines = lines.skip(1).take_while(|line| *line != "```");
    let text: Vec<&str> = lines.collect();
    assert!(text.len() > 40);
    let scenario = Scenario::read("scenarios.md".into(), &text.join("\n")).unwrap();
    assert_eq!(scenario.phases[0].steps.len(), 25);
    assert_eq!(scenario.phases[0].expect.len(), 15);
    // Parse the Kubernetes version of the same example.
    let compose_keys = ["  compose:", "  override:", "  environment:", "  profiles:", "  start:"];
    let text = text
        .iter()
        .filter(|line| !compose_keys.iter().any(|key| line.starts_with(key)))
        .filter(|line| !line.starts_with("  # In place"));
    let text: Vec<String> = text
        .map(|line| {
            line.strip_prefix("  # ").map_or((*line).to_owned(), |rest| format!("  {rest}"))
        })
        .collect();
    let scenario = Scenario::read("scenarios.md".into(), &text.join("\n")).unwrap();
    let SystemManifests::Kubernetes(kubernetes) = &scenario.system.manifests else {
        panic!("{:?}", scenario.system)
    };
    // The documented values are the defaults.
    assert_eq!(kubernetes.parameters, ClusterParameters::default());
    assert_eq!(kubernetes.forward.len(), 1);
}

#[test]
fn top_level_explore_is_the_budget_of_the_default_phases() {
    let head = "scenario: x\nsystem: {compose: c.yml}\nexplore: ";
    let kinds = |budget: &str| {
        let scenario = Scenario::read("x.yaml".into(), &format!("{head}{budget}")).unwrap();
        let kinds = scenario.phases[1].explore.as_ref().unwrap().kinds();
        Vec::from_iter(kinds.iter().map(|kind| kind.name())).join(" ")
    };
    assert_eq!(kinds("{model: power_loss}"), "power_off pause stress disk disk_stall failpoint");
    assert_eq!(
        kinds("{model: [disk_errors], faults: [kill, {disk: 1s}], except: [stress, failpoint]}"),
        "disk_error disk_full pause disk_stall kill disk"
    );
    assert_eq!(kinds("{faults: [kill, pause]}"), "kill pause");
    assert_eq!(kinds("{}"), kinds("{model: [crash, network, power_loss, clock_skew]}"));
    let found = parse_errors(&format!("{head}{{}}\nphases: [{{phase: a, for: 1s}}]"));
    assert!(found[0].contains("3: a top-level `explore` applies only to"), "{found:?}");
}

#[test]
fn invalid_explore_settings_are_rejected() {
    for (budget, wanted) in [
        (
            "faults: [kil]",
            "9: phases[0].explore.faults[0]: `kil` is not a fault kind that `explore` can generate / did you mean `kill`?",
        ),
        ("model: [crashes]", "did you mean `crash`?"),
        ("model: [delay]", "9: phases[0].explore.model[0]: "),
        ("faults: kill, except: kill", "9: `except` removes every fault kind"),
        ("faults: []", "9: phases[0].explore.faults: the list is empty"),
        ("faults: [{kill: 5s}]", "9: phases[0].explore.faults[0].kill: unknown key"),
        (
            "faults: [{loss: 50%..5%}]",
            "9: phases[0].explore.faults[0].loss: invalid range `50%..5%`: the range is empty",
        ),
        ("faults: [{loss: 5}]", "9: phases[0].explore.faults[0].loss: `5` is not a percentage"),
        (
            "faults: [{stress: 0..5}]",
            "9: phases[0].explore.faults[0].stress: invalid busy loop count `0`",
        ),
        ("faults: [{disk: 5}]", "9: phases[0].explore.faults[0].disk: `5` is not a duration"),
        ("duration: 0..5s", "9: the minimum fault `duration` must be greater than 0"),
        ("max_concurrent: 0", "9: phases[0].explore.max_concurrent: 0 is out of range"),
        ("min_healthy: {a: some}", "9: phases[0].explore.min_healthy.a: expected a whole number"),
        ("lasts: 5s", "9: phases[0].explore.lasts: unknown key"),
    ] {
        let text = phase(&format!("explore: {{{budget}}}"));
        let found = parse_errors(&text);
        assert_eq!(found.len(), 1, "{found:#?}");
        assert!(found[0].contains(wanted), "{wanted}\nis not {}", found[0]);
    }

    for (more, wanted) in [
        ("seed: many", "6: seed: expected a whole number"),
        ("workload: {generate: set, client: c}", "6: workload: `service` is missing"),
        (
            "workload: {generate: queue, client: c, service: a, maintenance: [drain]}",
            "6: `drain` in `maintenance` is a function of the protocol",
        ),
        (
            "expected: {verdict: fail}",
            "6: expected.verdict: `fail` is not a valid value / did you mean `failed`?",
        ),
    ] {
        let text = with(&format!("{more}\nphases: [{{phase: p, for: 1s}}]\n"));
        let found = parse_errors(&text);
        assert!(found.len() == 1 && found[0].contains(wanted), "{found:#?}");
    }
}

#[test]
fn kubernetes_cluster_settings_parse() {
    let text = kubernetes(
        "[k8s/base, k8s/fixed]",
        "namespace: highload-dns, forward: {8081: svc/nginx:80, 8404: 'deploy/haproxy:8404'}, \
         cluster: {nodes: 2, dns_ttl: 30s, dns_cache: false, proxy_sync: 1s, cleanup: 0, \
         endpoints_batch: 2s, node_grace: 50s, node_boot: 1m, node_cores: 4, node_memory_gib: 8}, \
         scale: {backend: 3}, exclude: [haproxy]",
    );
    let scenario = Scenario::read("x.yaml".into(), &text).unwrap();
    let SystemManifests::Kubernetes(kubernetes) = &scenario.system.manifests else {
        panic!("{:?}", scenario.system)
    };
    let paths = kubernetes.paths.iter().map(|path| path.value.as_str());
    assert!(paths.eq(["k8s/base", "k8s/fixed"]));
    let forward = kubernetes.forward.iter();
    let forward: Vec<_> =
        forward.map(|one| (one.port, one.to.value.as_str(), one.to_port)).collect();
    assert_eq!(forward, [(8081, "svc/nginx", 80), (8404, "deploy/haproxy", 8404)]);
    assert_eq!(
        kubernetes.parameters,
        ClusterParameters {
            nodes: vec!["server-0".to_owned(), "agent-0".to_owned()],
            dns_ttl_s: 30,
            dns_cache: false,
            proxy_sync: Duration::from_secs(1),
            cleanup: Duration::ZERO,
            endpoints_batch: Duration::from_secs(2),
            node_grace: Duration::from_secs(50),
            node_boot: Duration::from_secs(60),
            node_cores: 4,
            node_memory_gib: 8,
            ..ClusterParameters::default()
        }
    );
    assert_eq!(scenario.system.scale["backend"].value, 3);
}

/// A finding stores a hash of this text.
#[test]
fn network_is_written_in_a_stable_form() {
    for network in ["loss: 5%, rate: 10mbit", "loss: {percent: 5%}, rate: {rate: 10mbit}"] {
        let text = format!(
            "scenario: s\nsystem: {{compose: c.yml}}\nnetwork: {{{network}}}\nphases: [{{phase: p, for: 1s}}]"
        );
        let scenario = Scenario::read("s.yaml".into(), &text).unwrap();
        let text = squall_scenario::file::write::write(&scenario, "");
        assert!(text.contains("\nnetwork:\n  loss: {percent: 5%}\n  rate: 10mbit\n"), "{text}");
    }
}

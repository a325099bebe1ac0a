//! Plants a bug against each rule for the effects of writes.

use std::path::PathBuf;

use crate::common::{assert_contains, directory_with, read, run, run_unwrapped, write};

const SCENARIO: &str = "scenario: shop
system: {compose: compose.yaml, use: {'*': installed}}
clients:
  - name: buyer
    base_url: http://localhost:8000
    effects: {lag: 4s}
    flow:
      - post: {url: /products, json: {name: lamp, stock: 9}, capture: {json: $.id, as: product}}
      - put: {url: '/products/${product}', json: {name: desk}}
      - post: {url: /orders, json: {product: '${product}'}}
      - get: /products/${product}
      - get: /orders
phases:
  - {phase: warm-up, for: 1s}
  - {experiment: update, write: 'PUT /products/{id}'}
  - {experiment: order, write: POST /orders}
  - {experiment: kill, for: 7s, steps: [{kill: api, for: 6s}]}
";

fn project(test: &str, bug: &str) -> PathBuf {
    let service = |name: &str, volume: &str, keys: &str| {
        format!(
            "  {name}: {{image: example/{name}, restart: always, command: /usr/bin/python3 -S /app.py {name}, \
             volumes: ['./app.py:/app.py:ro'{volume}]{keys}}}\n"
        )
    };
    let api = service("api", "", &format!(", ports: ['8000:8000'], environment: {{BUG: {bug}}}"));
    let store = service("store", ", 'data:/data'", "");
    let compose = format!("services:\n{api}{store}volumes: {{data: {{}}}}\n");
    let app = include_str!("effects/app.py");
    let files = [("compose.yaml", &*compose), ("app.py", app), ("shop.yaml", SCENARIO)];
    directory_with(&format!("effects-{test}-{bug}"), &files)
}

#[test]
#[needs(GUESTS, PYTHON)]
fn each_rule_fails_for_its_bug() {
    for (bug, experiment, parts) in [
        (
            "stale",
            "update",
            ["returns an old value after PUT", r#"name still "lamp", expected "desk""#],
        ),
        ("volatile", "kill", ["returns other data after the fault", r#"set to "lamp""#]),
        ("half", "order", ["returned 500, and part of its effect remains", "stock -1 as expected"]),
    ] {
        let command = format!("run shop.yaml --experiment {experiment}");
        assert_contains(&run_unwrapped(&project("rules", bug), &command, 1), &parts);
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn recorded_failure_and_expiry_are_not_violations() {
    let text = run_unwrapped(&project("correct", "saga"), "run shop.yaml --experiment order", 0);
    assert_contains(
        &text,
        &[r#"has status "failed" added"#, "the effects of POST /orders were checked"],
    );
    run(&project("correct", "expiry"), "run shop.yaml --experiment kill", 0);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn kept_item_is_read_by_its_generated_key_and_an_unread_write_is_not_checked() {
    let flow = "    flow:
      - put: {url: '/products/k${id}', json: {name: desk}}
      - put: {url: /products/unread, json: {name: desk}}
      - get: /products/k${id}
phases: [{phase: kill, for: 2s, steps: [{kill: api, for: 1s}]}]";
    for (bug, status, part) in [
        ("volatile", 1, "the resource removed"),
        ("none", 0, "that PUT /products/unread is durable: no read of a kept item"),
    ] {
        let project = project("key", bug);
        write(
            &project,
            "shop.yaml",
            &(SCENARIO.split("    flow:").next().unwrap().to_owned() + flow),
        );
        assert_contains(&run_unwrapped(&project, "run shop.yaml", status), &[part]);
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "takes half a minute"]
fn race_is_found_from_examples_and_can_be_accepted() {
    let project = project("examples", "race");
    let examples = r#"curl localhost:8000/products --json '{"name": "lamp", "stock": 9}'
curl localhost:8000/orders --json '{"product": "<id>"}'
curl localhost:8000/products/:id
curl -X DELETE localhost:8000/users/1
"#;
    write(&project, "example.curl", examples);
    let command = "run compose.yaml --use '*=installed' --request example.curl --keep-going \
                   --experiment 'check POST /orders' --html report.html";
    let parts =
        ["another effect concurrently", "expected -4", "DELETE /users/1: it changes an item"];
    assert_contains(&run_unwrapped(&project, command, 1), &parts);
    assert_contains(&read(&project, "report.html"), &["<h2>Writes</h2>", "isolated"]);

    let file = "squall/findings/check-POST-orders.yaml";
    write(&project, file, &(read(&project, file) + "accepted: rare\n"));
    assert_contains(&run_unwrapped(&project, command, 0), &["known", "POST /orders is isolated"]);
}

#[test]
fn splitdim_needs_only_examples() {
    let examples = r#"curl localhost:8080/api/transfer --json '{"sender": "a", "receiver": "b", "amount": 5}'
curl localhost:8080/api/accounts
"#;
    let compose = include_str!("../../../../scenarios/splitdim/docker-compose.yml")
        .replace("context: ../..", "context: .");
    let files = [
        ("compose.yaml", &*compose),
        ("nginx/two.conf", include_str!("../../../../scenarios/splitdim/nginx/two.conf")),
        ("example.curl", examples),
    ];
    let project = directory_with("effects-splitdim", &files);
    let command = "run compose.yaml --use squall/kvstore=kvstore --use squall/splitdim=splitdim \
                   --use '*=emulator' --request example.curl --experiment 'check POST /api/transfer'";
    let text = run_unwrapped(&project, command, 0);
    assert!(!text.contains("not checked"), "{text}");

    write(&project, ".env", "KVSTORE_MODE=kvstore\n");
    assert_contains(&run_unwrapped(&project, command, 1), &["a.balance +10, expected +5"]);
}

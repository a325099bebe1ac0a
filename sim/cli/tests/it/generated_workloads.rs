//! Tests generated workloads with the clients in `examples`. `squall-runner` tests the generators.

use std::path::PathBuf;

use crate::common::{assert_contains, directory_with, run, run_unwrapped, write};

const SQLITE_CLIENT: &str = include_str!("../../../../examples/databases/clients/sqlite.py");

/// Returns a project whose only container runs SQLite, and loses power once.
fn sqlite(name: &str, client: &str, pragmas: &str) -> PathBuf {
    let compose = format!(
        "services:
  store:
    image: example/python
    environment: {{PRAGMAS: '{pragmas}'}}
    volumes: ['./client.py:/client.py:ro', 'data:/data']
volumes: {{data: {{}}}}"
    );
    let scenario = format!(
        "scenario: x
system: {{compose: compose.yaml, use: {{store: installed}}, discard_unsynced: all}}
workload: {{generate: set, client: {client}, service: store}}
phases: [{{phase: all, for: 2s, steps: [{{at: 1s, power_off: store, for: 200ms}}]}}]"
    );
    let files = [("compose.yaml", &*compose), ("x.yaml", &scenario), ("client.py", SQLITE_CLIENT)];
    directory_with(name, &files)
}

#[test]
#[needs(GUESTS, PYTHON)]
fn embedded_store_is_reopened_after_a_power_loss_and_loses_only_unsynced_commits() {
    let client = "/usr/bin/python3 -S /client.py";
    let synced = sqlite("generated-synced", client, "");
    let text = run_unwrapped(&synced, "run x.yaml --check-determinism", 0);
    assert_contains(&text, &["acknowledged elements were read", "deterministic"]);
    let unsynced = sqlite("generated-unsynced", client, "pragma synchronous = normal");
    assert_contains(&run(&unsynced, "run x.yaml", 1), &["FAIL"]);
}

#[test]
#[needs(GUESTS)]
fn client_that_cannot_start_is_inconclusive() {
    let project = sqlite("generated-missing", "no-such-client", "");
    let text = run_unwrapped(&project, "run x.yaml", 2);
    assert_contains(&text, &["setup-completes", "cannot run the client in store"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
fn lost_write_of_an_embedded_store_is_traced_to_its_file() {
    let project = sqlite("generated-traced", "/usr/bin/python3 -S /client.py", "");
    let client = r#"
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    with open("/data/journal", "a+") as file:
        if request["f"] == "add":
            print(request["value"], file=file)
        file.seek(0)
        print(json.dumps({"type": "ok", "value": [int(it) for it in file]}), flush=True)
"#;
    write(&project, "client.py", client);
    let parts =
        ["a power loss discarded unsynced changes to a file of store", "wrote it to /data/journal"];
    assert_contains(&run_unwrapped(&project, "run x.yaml", 1), &parts);
}

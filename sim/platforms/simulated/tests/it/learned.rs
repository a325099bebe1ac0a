//! Workloads that are derived from example requests. Each is run against an empty application that
//! is killed once, which ends all sessions.

mod fake_app;

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue};
use squall_learn::{DerivedWorkload, ExampleRequest, ExampleResponse, derive_from_examples};
use squall_scenario::Scenario;
use squall_scenario::file::write::write;

use crate::common::{serialized_plan, simulate};
use fake_app::FakeApp;

const PASSWORD: &str = "hunter2hunter2";

fn curl(line: &str, headers: &[(&str, &str)], body: &str) -> ExampleRequest {
    let (method, path) = line.split_once(' ').unwrap();
    let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    ExampleRequest {
        method: method.parse().unwrap(),
        path: path.to_owned(),
        headers: headers.collect(),
        body: body.to_owned(),
        response: None,
    }
}

fn account(name: &str) -> String {
    format!(r#"{{"username": "{name}", "password": "{PASSWORD}"}}"#)
}

/// Records requests to another instance of the application.
struct Recording {
    app: FakeApp,
    examples: Vec<ExampleRequest>,
}

impl Recording {
    fn new(mode: &str) -> Self {
        Self { app: FakeApp::new(mode, 1), examples: Vec::new() }
    }

    /// Returns the last token in the response.
    fn send(&mut self, line: &str, headers: &[(&str, &str)], body: &str) -> String {
        let example = curl(line, headers, body);
        let headers = HeaderMap::from_iter(headers.iter().map(|(name, value)| {
            (HeaderName::try_from(*name).unwrap(), HeaderValue::try_from(*value).unwrap())
        }));
        let uri = example.path.parse().unwrap();
        let (head, body) = self.app.handle(&example.method, &uri, &headers, body).into_parts();
        let headers = head.headers.iter();
        let headers =
            headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().to_owned()));
        let response =
            ExampleResponse { status: head.status.as_u16(), headers: headers.collect(), body };
        let text = format!("{response:?}");
        self.examples.push(ExampleRequest { response: Some(response), ..example });
        text.rfind("Tok").map_or(String::new(), |start| text[start..start + 19].to_owned())
    }

    /// Requests a page and submits its last form.
    fn submit(&mut self, page: &str, action: &str, cookie: &str, fields: &str) -> String {
        let token = self.send(&format!("GET {page}"), &[("cookie", cookie)], "");
        let body = format!("{}={token}&{fields}", self.app.token_name());
        let referer = format!("https://example.com{page}");
        self.send(&format!("POST {action}"), &[("cookie", cookie), ("referer", &referer)], &body)
    }
}

fn derive(mode: &str, examples: &[ExampleRequest]) -> DerivedWorkload {
    let variables = BTreeMap::from([("ADMIN_PASSWORD".to_owned(), PASSWORD.to_owned())]);
    let mut app = FakeApp::new(mode, 2);
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    let origin = "http://localhost:8080";
    let workload =
        runtime.block_on(derive_from_examples(origin, examples, (&[], &[]), &variables, &mut app));
    let text = format!("{workload:?}");
    assert!(!text.contains(PASSWORD) && !text.contains("Tok"), "{text}");
    // Discovery returns the workload from a child process, as JSON.
    let copy: DerivedWorkload =
        serde_json::from_str(&serde_json::to_string(&workload).unwrap()).unwrap();
    assert_eq!(scenario_text(&copy), scenario_text(&workload));
    workload
}

/// Returns the file of a scenario that runs `workload`.
fn scenario_text(workload: &DerivedWorkload) -> String {
    let text = "scenario: x
system: {compose: compose.yaml, use: {test/app: app}}
phases:
  - {phase: before, for: 3s}
  - {phase: crash, for: 5s, steps: [{kill: app, for: 1s}]}";
    let base = Scenario::read("x.yaml".into(), text).unwrap();
    write(&workload.apply_to(base).unwrap(), "")
}

/// Asserts that `set` has the result `passed` for each writer, and that no other check fails.
#[track_caller]
fn assert_run(mode: &str, workload: &DerivedWorkload, passed: bool) {
    let DerivedWorkload { writers, notes, .. } = workload;
    assert!(!writers.is_empty(), "{mode}: {notes:#?}");
    let directory = tempfile::tempdir().unwrap();
    let compose = format!(
        "services: {{app: {{image: test/app, ports: ['8080:80'], environment: {{MODE: {mode}}}}}}}"
    );
    std::fs::write(directory.path().join("compose.yaml"), compose).unwrap();
    std::fs::write(directory.path().join(".env"), format!("ADMIN_PASSWORD={PASSWORD}")).unwrap();
    let text = scenario_text(workload);
    let plan = serialized_plan(directory.path(), &text, &[("app", fake_app::load)]);
    let record = simulate(&plan.unwrap_or_else(|error| panic!("{error}\n{text}")), 1);
    let (sets, others): (Vec<_>, Vec<_>) =
        record.summary.invariants.iter().partition(|one| one.name == "set");
    assert!(others.iter().all(|one| one.passed != Some(false)), "{mode}: {others:?}\n{text}");
    let results = Vec::from_iter(sets.iter().map(|one| one.passed));
    assert_eq!(results, vec![Some(passed); writers.len()], "{mode}: {sets:?}\n{text}");
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?}\n{text}");
}

#[test]
fn one_curl_command_finds_a_lost_write() {
    let workload = derive("plain", &[curl("POST /orders", &[], r#"{"name":"x"}"#)]);
    assert_contains(
        &scenario_text(&workload),
        &[r#"json: {name: "squall${id}"}"#, "urlencoded", "$[*].name"],
    );
    assert_run("plain", &workload, true);
    assert_run("lossy", &workload, false);
}

#[test]
fn stale_or_unknown_token_is_captured_from_the_login() {
    let [stale, unknown] = ["Bearer Tok0123456789abcdef", "Bearer ${TOKEN}"].map(|token| {
        let examples = [
            curl("POST /signup", &[], &account("ann")),
            curl("POST /login", &[], &account("ann")),
            curl("POST /orders", &[("authorization", token)], r#"{"name": "x", "state": "open"}"#),
        ];
        derive("bearer pages", &examples)
    });
    for workload in [&stale, &unknown] {
        let parts = ["$.access_token", "${ADMIN_PASSWORD}", "state: open", "paginate: {page: page"];
        assert_contains(&scenario_text(workload), &parts);
    }
    assert_run("bearer pages", &stale, true);
}

#[test]
fn sign_up_without_a_login_uses_a_new_name_each_time() {
    let examples = [
        curl("POST /signup", &[], &account("ann")),
        curl("POST /orders", &[("authorization", "Bearer <token>")], r#"{"name": "x"}"#),
    ];
    let workload = derive("bearer shared", &examples);
    assert_contains(&scenario_text(&workload), &[r#"username: "sq${id}""#]);
    assert_run("bearer shared", &workload, true);
}

#[test]
fn forms_with_csrf_tokens_are_derived_and_their_rejections_are_not_lost_writes() {
    for (mode, lossy) in [("django pages", "django pages lossy"), ("rails", "rails lossy")] {
        let mut recording = Recording::new(mode);
        let user = format!("username=ann&password={PASSWORD}");
        recording.submit("/signup", "/signup", "theme=dark", &user);
        let cookie =
            format!("session={}", recording.submit("/login", "/login", "theme=dark", &user));
        recording.submit("/notes/new", "/notes", &cookie, "title=Hello");
        let mut examples = recording.examples;
        let recorded = derive(mode, &examples);
        assert_run(lossy, &recorded, false);

        examples.retain(|example| !example.body.is_empty());
        examples.iter_mut().for_each(|example| example.response = None);
        let copied = derive(mode, &examples);
        let text = scenario_text(&copied);
        assert_contains(
            &text,
            &["all_matches", "confirmed_by", "url: http://localhost:8080/notes/new\n"],
        );
        assert!(!text.contains("theme"), "{text}");
        assert_run(&format!("{mode} flaky"), &copied, true);
    }
}

#[test]
fn test_suite_with_several_users_failures_updates_and_deletes_yields_its_collections() {
    let mut suite = Recording::new("bearer");
    let [ann, _] = ["ann", "bob"].map(|name| {
        suite.send("POST /signup", &[], &account(name));
        format!("Bearer {}", suite.send("POST /login", &[], &account(name)))
    });
    let ann = [("authorization", ann.as_str())];
    suite.send("POST /orders", &[], r#"{"name": "anonymous"}"#);
    suite.send("POST /orders", &ann, r#"{"name": "x", "state": "invalid"}"#);
    suite.send("POST /orders", &ann, r#"{"name": "book"}"#);
    suite.send("PUT /orders/1", &ann, r#"{"name": "pen"}"#);
    suite.send("GET /orders", &ann, "");
    suite.send("DELETE /orders/1", &ann, "");
    let list = suite.send("POST /lists", &ann, r#"{"name": "shopping"}"#);
    suite.send(&format!("POST /lists/{list}/items"), &ann, r#"{"name": "milk"}"#);
    let workload = derive("bearer", &suite.examples);
    assert_eq!(
        workload.writers,
        ["write-orders", "write-lists", "write-lists-items"],
        "{workload:#?}"
    );
    let text = scenario_text(&workload);
    assert!(!text.contains("bob"), "{text}");
    assert_contains(&workload.notes.join("\n"), &["first sends POST /signup, POST /login"]);
    let unchecked = Vec::from_iter(workload.unchecked.iter().map(ToString::to_string));
    assert_contains(
        &unchecked.join("\n"),
        &["POST /login is not checked: it only prepares other writes"],
    );
    assert_contains(&workload.flow_writes.join(", "), &["PUT /orders/{id}", "DELETE /orders/{id}"]);
    assert_run("bearer", &workload, true);
}

#[test]
fn items_are_read_by_id_or_by_their_marked_key() {
    let multipart = [("content-type", "multipart/form-data; boundary=b")];
    let body = "--b\r\nContent-Disposition: form-data; name=\"name\"\r\n\r\nx\r\n--b--\r\n";
    for example in [curl("POST /orders", &multipart, body), curl("PUT /kv/colour", &[], "red")] {
        let workload = derive("by-id", &[example]);
        assert_contains(&scenario_text(&workload), &["paginate: {each: item_0}"]);
        assert_run("by-id", &workload, true);
    }
}

#[test]
fn writes_that_cannot_be_checked_are_explained() {
    for (mode, line, note) in [
        ("plain", "PUT /profile", "overwrites one item"),
        ("blind", "POST /orders", "add the request that lists the items"),
        ("bearer", "POST /orders", "POST /orders got status 401"),
    ] {
        let workload = derive(mode, &[curl(line, &[], r#"{"name": "x"}"#)]);
        assert!(workload.writers.is_empty() && workload.anomalies.is_empty(), "{workload:?}");
        assert_contains(&workload.unchecked[0].reason, &[note]);
    }
}

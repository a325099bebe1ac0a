//! Tests of the conversion of derived clients to those of a scenario.

use http::Method;
use serde_json::json;
use squall_host::Diagnostics;
use squall_scenario::Scenario;
use squall_scenario::file::write::write;

use super::*;
use crate::DerivedWorkload;
use crate::json::ValuePath;

/// Returns the scenario of a reader whose write was modified by `change`.
fn scenario(change: impl FnOnce(&mut MarkedWrite)) -> Result<Scenario, Diagnostics> {
    let step = RequestStep::post("/items".to_owned(), json!({"name": "x${id}"}), false);
    let mut add =
        MarkedWrite { step, marker: "x${id}".to_owned(), confirmation: None, collected: None };
    change(&mut add);
    let role = ClientRole::Reader {
        add,
        pause: Duration::from_secs(1),
        read: Box::new(RequestStep::get("/items".to_owned())),
        paging: Paging::Cursor("after".to_owned(), ValuePath(vec!["next".to_owned()])),
        path: MarkerPath::Json(ValuePath(vec!["*".to_owned(), "name".to_owned()])),
    };
    let client = DerivedClient {
        name: "read-items".to_owned(),
        origin: "http://localhost:8080".to_owned(),
        is_strict: true,
        ignored_statuses: vec![(400, 499)],
        login: Vec::new(),
        role,
    };
    let workload = DerivedWorkload { write_clients: vec![client], ..DerivedWorkload::default() };
    workload.apply_to(Scenario::read("x.yaml".into(), "scenario: x\nsystem: {compose: c.yaml}")?)
}

#[test]
fn digits_are_generated_and_repeated_headers_keep_their_last_value() {
    let scenario = scenario(|add| {
        add.step.body = json!({"code": "${digits3}"});
        add.step.headers = ["1", "2"].map(|value| ("x-a".to_owned(), value.to_owned())).into();
        add.step = add.step.with_unique_headers();
    });
    let text = write(&scenario.unwrap(), "");
    let client = &Scenario::read("x.yaml".into(), &text).unwrap().clients[0];
    let values = VariableValues::Range(100, 999);
    assert_eq!(client.generated.variables, [GeneratedVariable { name: "digits3".into(), values }]);
    assert_eq!(client.requests().next().unwrap().headers, [client::header("x-a", "2").unwrap()]);
}

#[test]
fn saved_scenario_sends_the_same_numbers() {
    let scenario = scenario(|add| add.step.body = json!({"a": [1.0, 0.5, 1e21, -3]})).unwrap();
    let saved = Scenario::read("x.yaml".into(), &write(&scenario, "")).unwrap();
    let body = |scenario: &Scenario| scenario.clients[0].requests().next().unwrap().body.clone();
    assert_eq!(body(&scenario), body(&saved));
}

#[test]
fn requests_that_a_scenario_file_cannot_express_are_errors() {
    fn set(add: &mut MarkedWrite, variable: &str, source: CaptureSource) {
        add.step.captures.push((variable.to_owned(), source));
    }
    type Change = fn(&mut MarkedWrite);
    let cases: [(Change, &str); _] = [
        (|add| add.step.url = "/a b".into(), "not a valid client URL"),
        (|add| add.step.method = Method::OPTIONS, "cannot send the method OPTIONS"),
        (|add| add.step.headers.push(("a b".into(), "x".into())), "not a valid header name"),
        (|add| add.step.headers.push(("a".into(), "\n".into())), "invalid value for header"),
        (|add| add.step.body = json!(["${other}"]), "`${other}` is not defined"),
        (|add| add.step.body = json!(["${a b}"]), "not a valid placeholder"),
        (|add| add.step = RequestStep::post("/".into(), json!([]), true), "no named fields"),
        (|add| add.step.statuses = Some((200, 600)), "from 100 to 599"),
        (|add| add.step.final_url = Some("home".into()), "must start with `/`"),
        (|add| add.marker = "$5 ${id}".into(), "would be read as a JSON path"),
        (|add| set(add, "1", CaptureSource::Cookie("a".into())), "not a valid variable name"),
        (|add| set(add, "a", CaptureSource::Body("x".into())), "with a capture group"),
        (|add| set(add, "a", CaptureSource::Json(ValuePath(vec![String::new()]))), "JSON path"),
    ];
    for (change, message) in cases {
        let error = scenario(change).expect_err(message).to_string();
        assert!(error.contains(message), "{message}: {error}");
    }
}

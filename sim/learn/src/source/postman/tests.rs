//! Compares the requests of Postman collections with those of the equivalent curl commands.

use super::*;
use crate::source::parse_curl;

const SCHEMA: &str = "https://schema.getpostman.com/json/collection/v2.1.0/collection.json";

fn collection(items: Value) -> Value {
    json!({
        "info": {"name": "shop", "schema": SCHEMA},
        "variable": [
            {"key": "base", "value": "http://{{host}}:8000"},
            {"id": "host", "value": "localhost"},
            {"key": "price", "value": 2},
            {"key": "token", "value": ""},
            {"key": "old", "value": "x", "disabled": true},
            {"key": "loop", "value": "a{{loop}}"},
        ],
        "item": items,
    })
}

fn parse(collection: &Value) -> Result<PostmanRequests, String> {
    parse_postman(&collection.to_string()).unwrap()
}

fn parse_request(request: &Value) -> Result<PostmanRequests, String> {
    parse(&collection(json!([{"name": "add", "request": request}])))
}

fn curl(script: &str) -> Vec<SourceRequest> {
    parse_curl(script, &mut |_| Ok(String::new())).unwrap()
}

#[test]
fn urls_and_headers_equal_those_of_curl() {
    let parts = json!({
        "raw": "{{base}}/a/:id/:other?q=old",
        "variable": [{"key": "id", "value": "{{price}}"}, {"key": "other", "value": ""}],
        "query": [{"key": "q", "value": "a&b c"}, {"key": "no", "value": "1", "disabled": true}],
    });
    let headers = json!([
        {"key": "X-A", "value": "{{old}} {{API_KEY}} {{$randomInt}}"},
        {"key": "X-B", "value": "b", "disabled": true},
    ]);
    for (request, command) in [
        (json!("{{base}}/a"), "localhost:8000/a"),
        (json!({"url": parts}), "'localhost:8000/a/2/:other?q=a%26b%20c'"),
        (json!({"url": {"host": ["a", "b"], "port": "81", "path": ["c", "d"]}}), "a.b:81/c/d"),
        (json!({"url": {"host": ["{{base}}"], "path": ["c"]}}), "localhost:8000/c"),
        (json!({"url": "{{url}}a/{{id}}", "method": "delete"}), "-X DELETE '<url>/a/<id>'"),
        (json!({"url": "{{scheme}}://a/b", "header": "X-A: 1\r\n"}), "a/b -H 'X-A: 1'"),
        (json!({"url": "a", "header": headers}), "a -H \"X-A: <old> $API_KEY 7\""),
        (json!({"url": "a", "body": {"mode": "raw", "raw": "unsent"}}), "a"),
    ] {
        assert_eq!(parse_request(&request).unwrap().0, curl(&format!("curl {command}")));
    }
}

#[test]
fn bodies_of_each_mode_are_encoded() {
    let fields = json!([
        {"key": "a", "value": "b&{{price}}"},
        {"key": "no", "value": "1", "disabled": true},
    ]);
    let raw = "{\"a\":{\"url\":\"//{{host}}\"}, // comment\n\"b\":{{price}},\"c\":{{id}}}";
    let graphql = json!({"query": "{a{b}}", "variables": "{\"n\": {{price}}}"});
    let part = "Content-Disposition: form-data; name=\"a\"\r\n\r\nb&2";
    let form = format!("--{BOUNDARY}\r\n{part}\r\n--{BOUNDARY}--\r\n");
    let json = "application/json";
    for (mode, content, media_type, expected) in [
        ("raw", json!(raw), json, "{\"a\":{\"url\":\"//localhost\"}, \n\"b\":2,\"c\":\"<id>\"}"),
        ("raw", json!("a // b"), "text/plain", "a // b"),
        ("urlencoded", fields.clone(), FORM_TYPE, "a=b%262"),
        ("formdata", fields, "multipart/form-data", &form),
        ("graphql", graphql, json, r#"{"query":"{a{b}}","variables":{"n":2}}"#),
    ] {
        let request = json!({"method": "POST", "url": "a", "body": {"mode": mode, mode: content}});
        let request = parse_request(&request).unwrap().0.remove(0).request;
        assert_eq!(request.body, expected);
        assert!(header(&request.headers, "content-type").unwrap().starts_with(media_type));
    }
}

#[test]
fn item_groups_pass_on_authentication_and_variables() {
    let key = |place: &str| json!({"type": "apikey", "apikey": {"key": "Key", "value": "k", "in": place}});
    let mut root = collection(json!([
        {"request": "a/1"},
        {"request": {"url": "a/2", "auth": {"type": "noauth"}}},
        {
            "auth": {"type": "basic", "basic": {"username": "{{host}}", "password": "p"}},
            "variable": [{"key": "host", "value": "u"}],
            "item": [{"item": [{"request": {"url": "a/3", "auth": null}}]}],
        },
        {"disabled": true, "request": "a/no"},
        {"request": {"url": "a/4", "auth": key("header")}},
        {"request": {"url": "a/5?b", "auth": key("query")}},
        {"name": "signed", "request": {"url": "a/6", "auth": {"type": "awsv4"}}},
    ]));
    root["auth"] = json!({"type": "bearer", "bearer": [{"key": "token", "value": "{{token}}"}]});

    let (requests, omitted) = parse(&root).unwrap();
    let script = "curl a/1 -H 'Authorization: Bearer <token>'; curl a/2; curl a/3 -u u:p
        curl a/4 -H 'Key: k'; curl 'a/5?b&Key=k'";
    assert_eq!(requests, curl(script));
    let reason = "`awsv4` authentication is not supported";
    assert_eq!(omitted, [UncheckedRequest::new("the Postman request `signed`", reason)]);
}

#[test]
fn bom_crlf_and_the_api_wrapper_change_nothing() {
    let root = collection(json!([{"request": "{{base}}/a"}]));
    let windows = format!("\u{feff}{root:#}").replace('\n', "\r\n");
    assert_eq!(parse_postman(&windows).unwrap(), parse(&root));
    assert_eq!(parse(&json!({"collection": root})), parse(&root));
}

#[test]
fn errors_name_their_cause() {
    let post = |body: Value| json!({"method": "POST", "url": "a", "body": body});
    for (request, reason) in [
        (json!({"method": "POST"}), "it has no URL"),
        (json!("a/{{loop}}"), "the variable `loop` refers to itself"),
        (json!("ws://a"), "expected a URL such as http://localhost:8000/orders"),
        (post(json!({"mode": "new"})), "its body has the unknown mode `new`"),
        (
            post(json!({"mode": "graphql", "graphql": {"query": "{a}", "variables": "{"}})),
            "its GraphQL variables are not valid JSON",
        ),
    ] {
        let expected = format!("the Postman request `add`: {reason}");
        assert_eq!(parse_request(&request).unwrap_err(), expected);
    }

    for (text, part) in [
        (format!("{{\"info\": {{\"schema\": \"{SCHEMA}\"}},\n}}"), "trailing comma at line 2"),
        (json!({"info": {"schema": SCHEMA}}).to_string(), "has no list `item`"),
        (json!({"requests": [], "order": []}).to_string(), "version 1"),
        (json!({"_postman_variable_scope": "environment"}).to_string(), "environment"),
    ] {
        let error = parse_postman(&text).unwrap().unwrap_err();
        assert!(error.contains(part), "{error}");
    }
    for other in ["curl a -d _postman_id=1", "[]", r#"{"log": {"entries": []}}"#] {
        assert_eq!(parse_postman(other), None);
    }
}

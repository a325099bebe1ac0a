//! Tests of reading documents and generating bodies. `squall-discovery` tests whole workloads.

use std::collections::BTreeMap;

use http::{Request, Response};
use serde_json::{Value, json};

use super::body::{BodyStyle, generate};
use super::{credentials, schema};
use crate::{ApiDocument, ApiTransport, find};

fn required_body(root: &Value, schema: &Value) -> Value {
    generate("", &schema::convert(root, schema).unwrap(), BodyStyle::Required, &BTreeMap::new())
}

#[test]
fn values_satisfy_the_schemas_of_each_version() {
    let root = json!({"definitions": {
        "Color": {"type": "string", "enum": [null, "red"]},
        "Tree": {"type": "object", "required": ["name", "parent"], "properties": {
            "name": {"const": "${SECRET}"}, "parent": {"$ref": "#/definitions/Loop"}}},
        "Loop": {"allOf": [{"$ref": "#/definitions/Loop"}, {"$ref": "#/definitions/Loop"}]},
    }});
    for (schema, expected) in [
        (json!({"type": ["null", "string"], "maxLength": 8}), json!("sq${id}")),
        (json!({"type": "string", "minLength": 9, "maxLength": "x"}), json!("squallqq${id}")),
        (
            json!({"anyOf": [{"type": "null"}, {"format": "email"}]}),
            json!("squall${id}@example.com"),
        ),
        (json!({"allOf": [{"$ref": "#/definitions/Color"}]}), json!("red")),
        (json!({"pattern": "^[A-Z]+[0-9]*$"}), json!("SQUALL${id}")),
        (json!({"pattern": r"^[A-Z]{3}-\d{4}$"}), json!("AAA-1${digits3}")),
        (json!({"pattern": "^[a-z]{2}$", "examples": ["en"]}), json!("en")),
        (json!({"type": "integer", "exclusiveMinimum": 17}), json!(18)),
        (json!({"type": "integer", "minimum": 7.0, "multipleOf": 5}), json!(10)),
        (
            json!({"type": "number", "minimum": 0, "maximum": 1, "exclusiveMaximum": true}),
            json!(0.5),
        ),
        (json!({"items": {"type": "boolean"}, "minItems": 2}), json!([false, false])),
        (json!({"$ref": "#/definitions/Tree"}), json!({"name": null, "parent": "squall${id}"})),
        (
            json!({"allOf": [
                {"required": ["id", "sum"], "properties": {"id": {"type": "integer", "readOnly": true}}},
                {"properties": {"sum": {"type": "number"}, "ttl": {"type": "integer"}}},
            ]}),
            json!({"sum": "${id}"}),
        ),
    ] {
        assert_eq!(required_body(&root, &schema), expected, "{schema}");
    }
}

#[test]
fn invalid_and_unsafe_operations_are_skipped() {
    let text = "
openapi: 3.0.0
servers: [{url: 'https://api.example.com/{version}/', variables: {version: {default: v2}}}]
paths:
  /items: {get: {parameters: [7, {name: limit, in: query, schema: 3}, {$ref: '#/missing'}]}}
  /search: {get: {parameters: [{name: q, in: query, required: true}]}}
  /items/{id}: {get: {}}
  /auth/logOut: {get: {}}
  /${TOKEN}: {get: {}}
  /broken: 7
";
    let document = ApiDocument::parse("http://localhost:81", "api.yaml", text).unwrap();
    assert_eq!(document.read_urls(), ["http://localhost:81/v2/items"]);
    assert!(ApiDocument::parse("http://localhost", "x", "{\"paths\": {}}").is_err());
}

#[test]
fn credentials_of_other_systems_are_not_tried() {
    let names = "POSTGRES_USER POSTGRES_PASSWORD SMTP_PASSWORD FIRST_SUPERUSER FIRST_SUPERUSER_PASSWORD \
        APP_PASS STRIPE_API_KEY SECRET_KEY SHOP_API_KEY";
    let environment = names.split(' ').map(|name| (name.to_owned(), "x".to_owned())).collect();
    let users = [("${FIRST_SUPERUSER}", "${FIRST_SUPERUSER_PASSWORD}"), ("admin", "${APP_PASS}")];
    assert_eq!(
        credentials::users(&environment),
        users.map(|(user, password)| (user.into(), password.into()))
    );
    assert_eq!(credentials::keys(&environment), ["${SHOP_API_KEY}"]);
}

/// Serves a body for each URL.
struct StaticServer(&'static [(&'static str, &'static str)]);

impl ApiTransport for StaticServer {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        assert_eq!(request.uri().host(), Some("localhost"));
        let found = self.0.iter().find(|(path, _)| *path == request.uri().path());
        let response = Response::builder().status(if found.is_some() { 200 } else { 404 });
        Ok(response.body(found.map_or("", |(_, body)| body).into()).unwrap())
    }
}

#[test]
#[tokio::main(flavor = "current_thread")]
async fn document_is_found_through_a_documentation_page_and_behind_a_prefix() {
    const DOCUMENT: &str = r#"{"swagger": "2.0", "paths": {"/items": {"get": {}}}}"#;
    const SCRIPT: &str = r#"var o = {"swaggerDoc": {"openapi": "3.0.0", "paths": {"/items": {"get": {}}}}, "x": 1};"#;
    let cases: [(&[_], _); 3] = [
        (
            &[
                ("/docs", "url: 'https://other.example/x/spec.json'"),
                ("/x/spec.json", DOCUMENT),
                ("/x/items", "[]"),
            ],
            "/x/items",
        ),
        (
            &[
                ("/v1/docs", r#"<script src="./docs/swagger-ui-init.js">"#),
                ("/v1/docs/swagger-ui-init.js", SCRIPT),
            ],
            "/items",
        ),
        (
            &[
                ("/openapi.json", "<html>"),
                ("/items", "<html>"),
                ("/swagger.json", DOCUMENT),
                ("/api/items", "[]"),
            ],
            "/api/items",
        ),
    ];
    for (files, path) in cases {
        let document = find("http://localhost", &mut StaticServer(files)).await.unwrap();
        assert_eq!(document.read_urls(), [format!("http://localhost{path}")]);
    }
    assert!(find("http://localhost", &mut StaticServer(&[("/", "hello")])).await.is_none());
}

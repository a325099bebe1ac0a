use http::{Request, Response};
use serde_json::json;

use super::*;
use crate::source::parse_curl;

/// Stores the marker of each write, and has one read for each kind of write.
struct Server(Vec<String>);

impl ApiTransport for Server {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let text = format!("{request:?} {}", String::from_utf8_lossy(request.body()));
        let marker = regex::Regex::new("squall[a-z]?[0-9]+").unwrap();
        let marker = marker.find(&text).map_or("", |it| it.as_str());
        let segments = Vec::from_iter(request.uri().path().split('/').skip(1));
        let (status, body) = match (request.method().as_str(), &segments[..]) {
            ("POST", ["users"]) if marker.is_empty() && !self.0.is_empty() => (400, json!({})),
            ("GET", ["push", _]) | ("POST", ["app", "notes"] | ["users"]) => {
                self.0.push(marker.to_owned());
                (200, json!({"key": "k".repeat(self.0.len())}))
            }
            ("POST", ["tokens"]) => (200, json!({"token": "Live0123456789"})),
            ("GET", ["range"]) => (200, json!(self.0)),
            ("GET", ["users"]) if text.contains("Bearer Live") => (200, json!(self.0)),
            ("GET", ["show", key]) if text.contains("pass=horse-7") && key.starts_with('k') => {
                (200, json!({"text": self.0[key.len() - 1]}))
            }
            ("GET", ["app", ..]) => (200, json!({})),
            _ => (404, json!({})),
        };
        let response = Response::builder().status(status).header("set-cookie", "app=Id0123456789");
        Ok(response.body(body.to_string().into_bytes()).unwrap())
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn get_writes_letter_keys_path_prefixes_and_sign_ups_are_derived() {
    let sign_up = "curl a/users -d 'name=ann&password=x'; curl -u ann:x -X POST a/tokens
        curl -H 'Authorization: Bearer Stale0123456789' a/users/1";
    for (script, part) in [
        ("curl a/range; curl a/push/x", r#"write_paths: ["/push/x"]"#),
        ("curl a/range; curl a/app/x", "write_clients: []"),
        // The prefix is also the name of a cookie, and the password resembles an id.
        ("curl a/app/notes -d 'pass=horse-7&t=x'; curl a/show/z?pass=horse-7", "/show/${item_0}?"),
        (sign_up, "Bearer ${token"),
    ] {
        let workload = derive(script, &mut Server(Vec::new())).await;
        assert!(format!("{workload:?}").contains(part), "{script}\n{workload:#?}");
    }
}

/// Derives the workload of a curl script.
async fn derive(script: &str, server: &mut impl ApiTransport) -> DerivedWorkload {
    let examples = parse_curl(script, &mut |_| Ok(String::new())).unwrap();
    let examples = Vec::from_iter(examples.into_iter().map(|one| one.request));
    derive_from_examples("http://a", &examples, (&[], &[]), &BTreeMap::new(), server).await
}

/// A GraphQL API of users, which reports its errors with status 200.
struct GraphqlServer(Vec<String>);

impl ApiTransport for GraphqlServer {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let body: serde_json::Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let document = body["query"].as_str().unwrap_or_default();
        let find = |pattern: &str| {
            Some(regex::Regex::new(pattern).unwrap().captures(document)?[1].to_owned())
        };
        let name = body["variables"]["name"].as_str().map(str::to_owned);
        let data = if let Some(name) = name.or(find(r#"addUser\(name: "(.+?)", role: "admin"\)"#)) {
            self.0.push(name);
            json!({"addUser": {"key": self.0.len()}})
        } else if let Some(key) = find(r"user\(key: (\d+)\)") {
            json!({"user": {"name": self.0.get(key.parse::<usize>().unwrap() - 1)}})
        } else if document.contains("users") {
            json!({"users": Vec::from_iter(self.0.iter().map(|name| json!({"name": name})))})
        } else {
            let body = json!({"data": {"addUser": null}, "errors": [{"message": "invalid"}]});
            return Ok(Response::new(body.to_string().into_bytes()));
        };
        Ok(Response::new(json!({"data": data}).to_string().into_bytes()))
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn graphql_mutation_is_marked_in_its_literals_or_variables_and_read_by_a_query() {
    let literal = json!({"query": r#"mutation { addUser(name: "ann", role: "admin") { key } }"#});
    let variables = json!({
        "query": "mutation Add($name: String!) { addUser(name: $name) { key } }",
        "operationName": "Add",
        "variables": {"name": "ann"},
    });
    for (write, read, names) in [
        (&literal, "{ users { name } }", ("mutation addUser", "query users")),
        (&literal, "{ user(key: 1) { name } }", ("mutation addUser", "query user")),
        (&variables, "query All { users { name } }", ("mutation Add", "query All")),
    ] {
        let read = json!({"query": read});
        let script = format!("curl a/graphql --json '{write}'; curl a/graphql --json '{read}'");
        let workload = derive(&script, &mut GraphqlServer(Vec::new())).await;
        assert_eq!(workload.collections, [(names.0.into(), names.1.into())], "{workload:#?}");
        let confirmation = format!("{:?}", Some(r#""data":{"addUser":{"#));
        assert!(format!("{workload:?}").contains(&confirmation), "{workload:#?}");
    }
}

#[test]
fn graphql_literals_are_fields_and_do_not_change_the_route() {
    let query = r#"mutation Rename { rename(id: 7, to: {name: "a \"b\""}) { id } }"#;
    let body = json!({"query": query, "operationName": "Rename"});
    let step = crate::step::RequestStep::post("/graphql".to_owned(), body, false);
    let changed = fields::rewrite(&step, |field| match (&*field.name, &*field.value) {
        ("id", "7") => Some("${id1}".to_owned()),
        ("name", "a \"b\"") => Some("\"${id}".to_owned()),
        _ => None,
    });
    let expected = r#"mutation Rename { rename(id: ${id1}, to: {name: "\"${id}"}) { id } }"#;
    assert_eq!(changed.body["query"], expected);
    assert_eq!(fields::fields(&changed).len(), 3);
    assert!(!changed.is_read());

    let route = |step| Exchange::new(step, ProbeResponse::default()).route;
    assert_eq!(route(step), route(changed));
}

/// Stores the bodies of writes. `rejects` returns the status of a request that fails.
struct RejectingServer<F> {
    items: Vec<serde_json::Value>,
    rejects: F,
}

impl<F: FnMut(&Request<Vec<u8>>) -> Option<u16> + Send> ApiTransport for RejectingServer<F> {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        if let Some(status) = (self.rejects)(&request) {
            return Ok(Response::builder().status(status).body(Vec::new()).unwrap());
        }
        self.items.extend(serde_json::from_slice(request.body()).ok());
        let items = if request.method() == Method::GET { json!(self.items) } else { json!({}) };
        Ok(Response::new(items.to_string().into_bytes()))
    }
}

/// Returns why a write is not checked.
async fn reason(rejects: impl FnMut(&Request<Vec<u8>>) -> Option<u16> + Send) -> String {
    let script = r#"curl a/tokens --json '{"name": "x"}'; curl a/tokens"#;
    let workload = derive(script, &mut RejectingServer { items: Vec::new(), rejects }).await;
    workload.unchecked[0].reason.clone()
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn intermittent_failure_is_reported_with_its_status() {
    for (period, offset) in [(2, 0), (2, 1), (3, 0), (4, 3)] {
        let mut count = 0;
        let reason = reason(|_| {
            count += 1;
            (count % period == offset).then_some(401)
        });
        let expected = format!(
            "it works only sometimes without faults: POST /tokens got status 401 in {} of 12 attempts",
            12 / period
        );
        assert_eq!(reason.await, expected);
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn rejected_marker_is_reported_with_its_status() {
    let has_marker = |it: &Request<Vec<u8>>| String::from_utf8_lossy(it.body()).contains("squall");
    assert_eq!(
        reason(|it| (has_marker(it) || it.method() == Method::GET).then_some(422)).await,
        "it works as given, but with unique values POST /tokens got status 422"
    );
}

/// Stores any object that is posted to a path, under a new id from 50. Records the updates and deletes.
#[derive(Default)]
struct RestServer {
    items: BTreeMap<String, serde_json::Value>,
    count: usize,
    changed: Vec<String>,
}

impl ApiTransport for RestServer {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let mut item: serde_json::Value =
            serde_json::from_slice(request.body()).unwrap_or_default();
        let path = request.uri().path().to_owned();
        let is_taken =
            self.items.values().any(|it| it["sku"].is_string() && it["sku"] == item["sku"]);
        let found = match request.method().as_str() {
            "POST" if is_taken => None,
            "POST" if path.matches('/').count() == 1 => {
                self.count += 1;
                (item["id"], item["author"]) = (json!(49 + self.count), json!({"id": 3}));
                let item =
                    self.items.entry(format!("{path}/{}", item["id"])).or_insert(item).clone();
                Some(match path.as_str() {
                    "/todos" => json!([{"id": 1}, item]),
                    "/guests" => json!({"id": item["id"], "token": "Live0123456789"}),
                    _ => item,
                })
            }
            "GET" => self.items.get(&path).cloned(),
            method => {
                self.changed.push(format!("{method} {path}"));
                self.items.contains_key(&path).then(|| json!({}))
            }
        };
        let response = Response::builder().status(if found.is_some() { 200 } else { 404 });
        Ok(response.body(found.unwrap_or_default().to_string().into_bytes()).unwrap())
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn flow_changes_only_the_items_that_it_creates() {
    let script = r#"curl a/products --json '{"sku": "lamp"}'
        curl -X DELETE a/products/1
        curl -X PUT a/products/1 --json '{"price": 2}'
        curl a/orders --json '{"product_id": 1, "product_count": 1}'
        curl a/products/1
        curl -X DELETE a/products/1/reviews/7
        curl -X DELETE a/users/1
        curl -X PUT a/carts/5 --json '{"product_id": 1}'
        curl -X POST a/payments/5/cancel"#;
    let mut server = RestServer::default();
    let workload = derive(script, &mut server).await;

    let expected =
        ["POST /products", "PUT /products/{id}", "POST /orders", "DELETE /products/{id}"];
    assert_eq!(workload.flow_writes, expected, "{workload:#?}");
    let client = format!("{:?}", workload.write_clients.last().unwrap());
    for part in
        [r#""sku": String("sq${id}")"#, r#""product_id": String("${id"#, "count\": Number(1)"]
    {
        assert!(client.contains(part), "{part}\n{client}");
    }

    let omitted = workload.unchecked.iter().filter(|it| it.reason == effects::NOT_OWN);
    let omitted = Vec::from_iter(omitted.map(|it| &it.request));
    let expected = [
        "DELETE /products/1/reviews/7",
        "DELETE /users/1",
        "PUT /carts/5",
        "POST /payments/5/cancel",
    ];
    assert_eq!(omitted, expected);
    let mut deleted = server.changed.iter().filter(|it| it.starts_with("DELETE"));
    assert!(
        deleted.all(|it| it["DELETE /products/".len()..].parse().is_ok_and(|id: u32| id >= 50))
    );
}

/// Keeps a set of names. URLs have the number of an item, and not its id.
#[derive(Default)]
struct IssueServer(BTreeSet<String>);

impl ApiTransport for IssueServer {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let sent: serde_json::Value = serde_json::from_slice(request.body()).unwrap_or_default();
        self.0.extend(sent["name"].as_str().map(str::to_owned));
        let number = self.0.len();
        let body = match request.method().as_str() {
            "GET" => json!(self.0),
            _ => json!({"id": number + 500, "number": number, "url": format!("/issues/{number}")}),
        };
        Ok(Response::new(body.to_string().into_bytes()))
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn flow_adds_unique_values_to_a_set_and_uses_the_linked_number() {
    let script =
        r#"curl a/issues --json '{"name": "x"}'; curl a/issues; curl -X DELETE a/issues/1"#;
    let workload = derive(script, &mut IssueServer::default()).await;

    assert_eq!(workload.flow_writes, ["POST /issues", "DELETE /issues/{id}"], "{workload:#?}");
    let client = format!("{:?}", workload.write_clients.last().unwrap());
    assert!(client.contains("sq${id}") && client.contains("/issues/${number"), "{client}");
}

/// Has a user who exists before the run. Records the mutations for that user.
struct SeededServer(Vec<String>);

impl ApiTransport for SeededServer {
    async fn send(&mut self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, String> {
        let text = String::from_utf8_lossy(request.body());
        let user = json!({"id": "seeded0123456789abcdef"});
        let body = if !text.contains("mutation") {
            json!({"data": {"users": [user]}})
        } else if text.contains("seeded") {
            self.0.push(text.into_owned());
            json!({"data": {"user": user}})
        } else {
            json!({"errors": [{"message": "not found"}]})
        };
        Ok(Response::new(body.to_string().into_bytes()))
    }
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn mutation_does_not_delete_a_listed_item() {
    let delete = r#"mutation { deleteUser(id: "stale0123456789abcdefg") { id } }"#;
    let script = ["{ users { id } }", delete]
        .map(|it| format!("curl a/graphql --json '{}'", json!({"query": it})));
    let mut server = SeededServer(Vec::new());
    derive(&script.join("\n"), &mut server).await;
    assert_eq!(server.0, [""; 0]);
}

#[test]
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn no_request_changes_an_older_item_or_the_login() {
    let products = "curl a/products --json '{\"name\": \"lamp\"}'; curl a/products/1";
    for script in [
        "curl a/todos --json '{}'; curl -X DELETE a/todos/1",
        "curl a/guests --json '{}'; curl -X DELETE a/guests/1 -H 'Authorization: Bearer TOKEN'",
        "curl -X PUT a/shelves/1 --json '{}'",
        "curl a/deleteUser/ --json '{\"id\": 1}'",
    ] {
        let mut server = RestServer::default();
        let workload = derive(&format!("{script}; {products}"), &mut server).await;
        assert_eq!(server.changed, [""; 0], "{script}");
        assert!(workload.flow_writes.contains(&"POST /products".to_owned()), "{workload:#?}");
    }

    let mut server = RestServer::default();
    derive(
        &format!("{products}; curl -X PATCH a/user --json '{{\"product_id\": 1}}'"),
        &mut server,
    )
    .await;
    assert_eq!(server.changed, [""; 0]);
}

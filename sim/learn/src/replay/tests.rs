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
        let examples = parse_curl(script, &mut |_| Ok(String::new())).unwrap();
        let examples = Vec::from_iter(examples.into_iter().map(|one| one.request));
        let variables = BTreeMap::new();
        let server = &mut Server(Vec::new());
        let workload = derive_from_examples("http://a", &examples, &[], &variables, server).await;
        assert!(format!("{workload:?}").contains(part), "{script}\n{workload:#?}");
    }
}

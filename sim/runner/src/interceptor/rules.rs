//! Pure functions that apply the rules of [`squall_fault::http`] to one message.
//!
//! The semantics follow Chaos Mesh (website, `simulate-http-chaos-on-kubernetes.md`): all
//! conditions of a rule must match; *replace* overwrites a part; *patch* adds to it, which for a
//! body is a JSON merge patch (RFC 7396).
//!
//! Out of scope: randomness, time, sockets.

use http::header::{CONTENT_LENGTH, HeaderName, HeaderValue, TRANSFER_ENCODING};
use http::uri::PathAndQuery;
use http::{HeaderMap, Method, StatusCode, Uri, request, response};
use serde_json::Value;
use squall_fault::http::{HttpMatch, HttpRule, MessageParts, RequestPart, TextMatch};
use squall_host::pattern;
use squall_scenario::file::client::encode_form_value;

/// The parts of a request that fault rules are matched against, for both the request and its
/// response.
#[derive(Clone, Debug)]
pub(super) struct InterceptedRequest {
    path: String,
    method: Method,
    headers: HeaderMap,
}

impl InterceptedRequest {
    pub(super) fn from_parts(request: &request::Parts) -> Self {
        Self {
            path: request.uri.path().to_owned(),
            method: request.method.clone(),
            headers: request.headers.clone(),
        }
    }

    /// Returns true if a request rule applies to this request.
    pub(super) fn matches_rule(&self, by: &HttpRule) -> bool {
        self.matches_request(&by.matches)
            && !by.unless.iter().any(|earlier| self.matches_request(earlier))
    }

    fn matches_request(&self, by: &HttpMatch) -> bool {
        let expected = by.path.as_deref();
        expected.is_none_or(|expected| pattern::text(expected, &self.path))
            && by
                .method
                .as_deref()
                .is_none_or(|method| method.eq_ignore_ascii_case(self.method.as_str()))
            && has_all(&self.headers, &by.request_headers)
            && by.parts.iter().all(|(part, expected)| self.has(part, expected))
    }

    fn has(&self, part: &RequestPart, expected: &TextMatch) -> bool {
        match part {
            RequestPart::Path => expected.matches(&self.path),
            RequestPart::Method => expected.matches(self.method.as_str()),
            RequestPart::Header(name) => {
                let mut values = self.headers.get_all(name.as_str()).iter();
                values.any(|value| expected.matches(&String::from_utf8_lossy(value.as_bytes())))
            }
        }
    }

    /// Returns true if a response rule matches this request and its `response`.
    pub(super) fn matches_response(&self, by: &HttpMatch, response: &response::Parts) -> bool {
        self.matches_request(by)
            && by.status.is_none_or(|status| response.status == status)
            && has_all(&response.headers, &by.response_headers)
    }
}

fn has_all(headers: &HeaderMap, expected: &[(String, String)]) -> bool {
    expected.iter().all(|(name, value)| {
        let mut values = headers.get_all(name.as_str()).iter();
        values.any(|actual| actual.as_bytes() == value.as_bytes())
    })
}

/// Replaces parts of a request, except its body.
pub(super) fn replace_in_request(request: &mut request::Parts, by: &MessageParts) {
    let method = by.method.as_deref().unwrap_or_default();
    if let Ok(method) = Method::from_bytes(method.as_bytes()) {
        request.method = method;
    }
    let path = by.path.as_deref();
    set_target(request, path, &by.queries, replace_query);
    replace_headers(&mut request.headers, by);
}

/// Adds query parameters and headers to a request.
pub(super) fn patch_request(request: &mut request::Parts, by: &MessageParts) {
    set_target(request, None, &by.queries, with_query);
    append_headers(&mut request.headers, by);
}

/// Replaces parts of a response, except its body.
pub(super) fn replace_in_response(response: &mut response::Parts, by: &MessageParts) {
    let status = by.status.and_then(|status| StatusCode::from_u16(status).ok());
    response.status = status.unwrap_or(response.status);
    replace_headers(&mut response.headers, by);
}

/// Returns a body after applying a rule's replacement and patch, or `None` if a JSON merge is
/// needed and the body or the patch is not valid JSON.
pub(super) fn changed_body(
    body: &[u8],
    replace: &MessageParts,
    patch: &MessageParts,
) -> Option<Vec<u8>> {
    let body = replace.body.as_deref().unwrap_or(body);
    let Some(patch) = &patch.body else {
        return Some(body.to_vec());
    };
    let mut value: Value = serde_json::from_slice(body).ok()?;
    merge(&mut value, serde_json::from_slice(patch).ok()?);
    serde_json::to_vec(&value).ok()
}

/// Updates the headers for a body of known length.
pub(super) fn set_length(headers: &mut HeaderMap, length: usize) {
    headers.remove(TRANSFER_ENCODING);
    headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
}

/// Implements `MergePatch` of RFC 7396. The JSON parser limits the recursion depth.
fn merge(target: &mut Value, patch: Value) {
    let Value::Object(patch) = patch else {
        *target = patch;
        return;
    };
    if !target.is_object() {
        *target = Value::Object(serde_json::Map::new());
    }
    let Some(target) = target.as_object_mut() else {
        return;
    };
    for (name, value) in patch {
        match value {
            Value::Null => drop(target.shift_remove(&name)),
            value => merge(target.entry(name).or_insert(Value::Null), value),
        }
    }
}

/// Replaces a request's path, if one is given, and applies `change` to its query for each pair.
fn set_target(
    request: &mut request::Parts,
    path: Option<&str>,
    queries: &[(String, String)],
    change: fn(&str, &str, &str) -> String,
) {
    let query = request.uri.query().unwrap_or_default().to_owned();
    let query = queries.iter().fold(query, |query, (name, value)| change(&query, name, value));
    let path = path.unwrap_or(request.uri.path());
    let target = match query.as_str() {
        "" => path.to_owned(),
        query => format!("{path}?{query}"),
    };
    let mut uri = request.uri.clone().into_parts();
    // An invalid path leaves the request unchanged.
    if let Ok(target) = PathAndQuery::try_from(target) {
        uri.path_and_query = Some(target);
        request.uri = Uri::from_parts(uri).unwrap_or_else(|_| request.uri.clone());
    }
}

fn replace_query(query: &str, name: &str, value: &str) -> String {
    let key = encode_form_value(name);
    let others = query
        .split('&')
        .filter(|pair| !pair.is_empty() && pair.split('=').next() != Some(key.as_str()));
    with_query(&Vec::from_iter(others).join("&"), name, value)
}

fn with_query(query: &str, name: &str, value: &str) -> String {
    let pair = format!("{}={}", encode_form_value(name), encode_form_value(value));
    match query {
        "" => pair,
        query => format!("{query}&{pair}"),
    }
}

fn replace_headers(headers: &mut HeaderMap, by: &MessageParts) {
    for (name, value) in valid(by) {
        headers.insert(name, value);
    }
}

pub(super) fn append_headers(headers: &mut HeaderMap, by: &MessageParts) {
    for (name, value) in valid(by) {
        headers.append(name, value);
    }
}

/// Returns a rule's headers as typed names and values. Skips invalid headers, which the rule parser
/// has already rejected.
fn valid(by: &MessageParts) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
    by.headers.iter().filter_map(|(name, value)| {
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        Some((name, HeaderValue::from_str(value).ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{Request, Response};

    fn request(target: &str) -> request::Parts {
        let request = Request::post(target).header("x-user", "ann").header("x-user", "bob");
        request.body(()).unwrap().into_parts().0
    }

    fn response(status: u16) -> response::Parts {
        let response = Response::builder().status(status).header("etag", "7");
        response.body(()).unwrap().into_parts().0
    }

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        pairs.iter().map(owned).collect()
    }

    #[test]
    fn all_conditions_of_a_rule_must_match() {
        let intercepted = InterceptedRequest::from_parts(&request("/api/users/1?q=2"));
        let is_matched = |change: fn(&mut HttpMatch)| {
            let mut matches = HttpMatch::default();
            change(&mut matches);
            intercepted.matches_request(&matches)
        };
        assert!(is_matched(|_| ()));
        assert!(is_matched(|m| m.path = Some("/api/*".to_owned())));
        assert!(!is_matched(|m| m.path = Some("/api".to_owned())));
        assert!(is_matched(|m| m.method = Some("post".to_owned())));
        assert!(!is_matched(|m| m.method = Some("GET".to_owned())));
        assert!(is_matched(|m| m.request_headers = pairs(&[("X-User", "bob")])));
        assert!(!is_matched(|m| m.request_headers = pairs(&[("X-User", "bo")])));
        assert!(!is_matched(|m| {
            m.path = Some("/api/*".to_owned());
            m.method = Some("GET".to_owned());
        }));
        let status = |status| HttpMatch { status: Some(status), ..HttpMatch::default() };
        assert!(intercepted.matches_response(&status(404), &response(404)));
        assert!(!intercepted.matches_response(&status(404), &response(200)));
        let headers = |value| HttpMatch {
            response_headers: pairs(&[("etag", value)]),
            ..HttpMatch::default()
        };
        assert!(intercepted.matches_response(&headers("7"), &response(200)));
        assert!(!intercepted.matches_response(&headers("8"), &response(200)));
    }

    #[test]
    fn http_fault_rule_replaces_and_patches_request() {
        let mut parts = request("/a?x=1&y=2&x=3");
        let replace = MessageParts { path: Some("/b c".to_owned()), ..MessageParts::default() };
        replace_in_request(&mut parts, &replace);
        assert_eq!(parts.uri, "/a?x=1&y=2&x=3", "an invalid path is ignored");
        let replace = MessageParts {
            path: Some("/b".to_owned()),
            method: Some("PUT".to_owned()),
            queries: pairs(&[("x", "a b"), ("z", "ü")]),
            headers: pairs(&[("x-user", "eve")]),
            ..MessageParts::default()
        };
        replace_in_request(&mut parts, &replace);
        assert_eq!(parts.uri, "/b?y=2&x=a%20b&z=%C3%BC");
        assert_eq!(parts.method, Method::PUT);
        assert_eq!(parts.headers.get_all("x-user").iter().count(), 1);
        let patch = MessageParts {
            queries: pairs(&[("x", "4")]),
            headers: pairs(&[("x-user", "dan"), ("bad\nname", "1")]),
            ..MessageParts::default()
        };
        patch_request(&mut parts, &patch);
        assert_eq!(parts.uri, "/b?y=2&x=a%20b&z=%C3%BC&x=4");
        assert_eq!(parts.headers.get_all("x-user").iter().count(), 2);
        assert_eq!(parts.headers.len(), 2);
    }

    #[test]
    fn http_fault_rule_replaces_and_patches_response() {
        let mut parts = response(200);
        let replace = MessageParts {
            status: Some(503),
            headers: pairs(&[("etag", "8")]),
            ..MessageParts::default()
        };
        replace_in_response(&mut parts, &replace);
        assert_eq!(
            (parts.status.as_u16(), &parts.headers["etag"]),
            (503, &HeaderValue::from_static("8"))
        );
        let patch = MessageParts { headers: pairs(&[("etag", "9")]), ..MessageParts::default() };
        append_headers(&mut parts.headers, &patch);
        assert_eq!(parts.headers.get_all("etag").iter().count(), 2);
    }

    #[test]
    fn http_fault_rule_replaces_and_merges_bodies() {
        let parts =
            |body: &str| MessageParts { body: Some(body.into()), ..MessageParts::default() };
        let none = MessageParts::default();
        let changed = |body: &str, replace: &MessageParts, patch: &MessageParts| {
            changed_body(body.as_bytes(), replace, patch)
                .map(|body| String::from_utf8(body).unwrap())
        };
        assert_eq!(changed("text", &none, &none).unwrap(), "text");
        assert_eq!(changed("text", &parts("new"), &none).unwrap(), "new");
        assert_eq!(changed("text", &none, &parts("{}")), None);
        assert_eq!(changed("{}", &none, &parts("no JSON")), None);
        // The examples of RFC 7396, appendix A.
        for (target, patch, result) in [
            (r#"{"a":"b"}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":"b"}"#, r#"{"b":"c"}"#, r#"{"a":"b","b":"c"}"#),
            (r#"{"a":"b"}"#, r#"{"a":null}"#, "{}"),
            (r#"{"a":"b","b":"c"}"#, r#"{"a":null}"#, r#"{"b":"c"}"#),
            (r#"{"a":["b"]}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":"c"}"#, r#"{"a":["b"]}"#, r#"{"a":["b"]}"#),
            (r#"{"a":{"b":"c"}}"#, r#"{"a":{"b":"d","c":null}}"#, r#"{"a":{"b":"d"}}"#),
            (r#"{"a":[{"b":"c"}]}"#, r#"{"a":[1]}"#, r#"{"a":[1]}"#),
            (r#"["a","b"]"#, r#"["c","d"]"#, r#"["c","d"]"#),
            (r#"{"a":"b"}"#, r#"["c"]"#, r#"["c"]"#),
            (r#"{"a":"foo"}"#, "null", "null"),
            (r#"{"e":null}"#, r#"{"a":1}"#, r#"{"e":null,"a":1}"#),
            ("[1,2]", r#"{"a":"b","c":null}"#, r#"{"a":"b"}"#),
            ("{}", r#"{"a":{"bb":{"ccc":null}}}"#, r#"{"a":{"bb":{}}}"#),
        ] {
            assert_eq!(changed(target, &none, &parts(patch)).unwrap(), result, "{target} {patch}");
        }
    }
}

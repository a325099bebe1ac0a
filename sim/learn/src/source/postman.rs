//! Reads a Postman collection (v2.0 or v2.1). It runs no scripts, and reads no other file.

#[cfg(test)]
mod tests;
mod variables;

use regex::{Captures, Regex};
use serde_json::{Value, json};
use squall_record::UncheckedRequest;
use squall_record::untrusted::one_line;

use super::{SourceRequest, basic_auth, header};
use crate::json::to_text;
use crate::step::{BOUNDARY, FORM_TYPE};
use crate::url::encode;
use variables::Variables;

const NAME_CHARS_MAX: usize = 60;

/// The requests of a collection in order, and those that cannot be sent.
pub type PostmanRequests = (Vec<SourceRequest>, Vec<UncheckedRequest>);

/// Returns the requests of a collection, or `None` if Postman did not write `text`.
///
/// # Errors
///
/// Fails for another export than a valid collection. Errors quote no values, which may be credentials.
pub fn parse_postman(text: &str) -> Option<Result<PostmanRequests, String>> {
    let text = text.trim_start_matches('\u{feff}');
    let root: Value = match serde_json::from_str(text) {
        Ok(root) => root,
        Err(error) => {
            let has_mark = ["postman.com/json", "_postman_id"].iter().any(|it| text.contains(it));
            let is_collection = has_mark && text.trim_start().starts_with('{');
            return is_collection
                .then(|| Err(format!("the Postman collection is not valid JSON: {error}")));
        }
    };

    // Postman's API wraps a collection in an object.
    let root = root.get("collection").unwrap_or(&root);
    let schema = root["info"]["schema"].as_str().unwrap_or_default();
    let error = if root["item"].is_array() {
        let mut all = PostmanRequests::default();
        return Some(read_item(root, &Scope::default(), &mut all).map(|()| all));
    } else if root["_postman_variable_scope"].is_string() {
        "it is a Postman environment; export the collection instead"
    } else if root["requests"].is_array() && root["order"].is_array() {
        "it is a Postman collection of version 1; export it as version 2.1"
    } else if schema.contains("postman.com") {
        "the Postman collection has no list `item`"
    } else {
        return None;
    };
    Some(Err(error.to_owned()))
}

/// What an item inherits from its item groups and from the collection.
#[derive(Clone, Default)]
struct Scope<'a> {
    variables: Variables,
    auth: Option<&'a Value>,
}

impl<'a> Scope<'a> {
    fn enter(&self, item: &'a Value) -> Self {
        let mut scope = self.clone();
        scope.variables.define(pairs(&item["variable"]));
        if item["auth"]["type"].as_str().is_some_and(|kind| kind != "inherit") {
            scope.auth = Some(&item["auth"]);
        }
        scope
    }
}

enum RequestError {
    Invalid(String),
    /// The request is valid, so the rest of the collection can be used without it.
    Unsupported(String),
}

impl From<String> for RequestError {
    fn from(reason: String) -> Self {
        Self::Invalid(reason)
    }
}

/// Appends the requests of a collection, an item group or a single item.
fn read_item(item: &Value, outer: &Scope<'_>, all: &mut PostmanRequests) -> Result<(), String> {
    let scope = outer.enter(item);
    if item["item"].is_array() {
        return enabled(&item["item"]).try_for_each(|child| read_item(child, &scope, all));
    }

    let name = one_line(item["name"].as_str().unwrap_or("unnamed"), NAME_CHARS_MAX);
    let name = format!("the Postman request `{name}`");
    let request = &item["request"];
    match read_request(request, &scope.enter(request)) {
        Ok(request) => all.0.push(request),
        Err(RequestError::Unsupported(reason)) => all.1.push(UncheckedRequest::new(name, reason)),
        Err(RequestError::Invalid(reason)) => return Err(format!("{name}: {reason}")),
    }
    Ok(())
}

fn read_request(request: &Value, scope: &Scope<'_>) -> Result<SourceRequest, RequestError> {
    let variables = &scope.variables;
    let method = request["method"].as_str().unwrap_or("GET").to_ascii_uppercase();
    let mut url = read_url(if request.is_string() { request } else { &request["url"] }, variables)?;

    let mut headers = pairs(&request["header"]);
    let lines = request["header"].as_str().unwrap_or_default().lines();
    headers.extend(lines.filter_map(|it| it.split_once(':')).map(|(a, b)| (a.into(), b.into())));
    let mut headers = variables.expand_pairs(headers)?;
    for (name, value) in &mut headers {
        (*name, *value) = (name.trim().to_ascii_lowercase(), value.trim().to_owned());
    }

    match read_auth(scope.auth.unwrap_or(&Value::Null), variables)? {
        Credential::Header((name, value)) if header(&headers, &name).is_none() => {
            headers.push((name, value));
        }
        Credential::Query(pair) => {
            url = format!("{url}{}{pair}", if url.contains('?') { '&' } else { '?' });
        }
        Credential::Header(_) | Credential::None => {}
    }

    // Postman keeps the body of a request whose method was changed to GET, and does not send it.
    let body = &request["body"];
    let has_body = !["GET", "HEAD"].contains(&method.as_str()) && body["disabled"] != true;
    let (media_type, body) = read_body(if has_body { body } else { &Value::Null }, variables)?;
    let has_boundary = media_type.starts_with("multipart/");
    headers.retain(|(name, _)| !(has_boundary && name == "content-type"));
    if !body.is_empty() && header(&headers, "content-type").is_none() {
        headers.push(("content-type".to_owned(), media_type));
    }
    Ok(SourceRequest::new(&method, &url, headers, body)?)
}

fn read_url(url: &Value, variables: &Variables) -> Result<String, String> {
    let join = |parts: &Value, separator: &str| match parts {
        Value::Array(all) => Vec::from_iter(all.iter().map(text)).join(separator),
        other => text(other),
    };
    let raw = match url.as_str().or(url["raw"].as_str()) {
        Some(raw) => raw.to_owned(),
        None if url["host"].is_null() => String::new(),
        None => {
            let scheme = url["protocol"].as_str().unwrap_or("http");
            let host = variables.expand(&join(&url["host"], "."))?;
            let host = if host.contains("://") { host } else { format!("{scheme}://{host}") };
            let colon = if url["port"].is_null() { "" } else { ":" };
            let path = join(&url["path"], "/");
            format!("{host}{colon}{}/{}", text(&url["port"]), path.trim_start_matches('/'))
        }
    };
    if raw.trim().is_empty() {
        return Err("it has no URL".to_owned());
    }

    // An environment, which is not part of the collection, commonly defines the scheme or the origin.
    let raw = variables.expand(raw.trim())?;
    let unknown = Regex::new(r"^(?:<[^>]*>|\$\{\w+\})(://|[A-Za-z])").expect("a valid pattern");
    let raw = unknown.replace(&raw, |found: &Captures<'_>| match &found[1] {
        "://" => "http://".to_owned(),
        letter => format!("{}/{letter}", &found[0][..found[0].len() - 1]),
    });
    let (address, raw_query) = raw.split_once('?').unwrap_or((&raw, ""));

    let values = variables.expand_pairs(pairs(&url["variable"]))?;
    let segments = address.split('/').map(|segment| {
        let mut defined = values.iter().filter(|(_, value)| !value.is_empty());
        let value = defined.find(|(name, _)| segment.strip_prefix(':') == Some(name));
        value.map_or(segment, |(_, value)| value)
    });
    let address = Vec::from_iter(segments).join("/");

    // Only the list shows which parameters are disabled. Its values may already be encoded.
    let mut query = raw_query.to_owned();
    if url["query"].is_array() {
        let escape = |text: &str| text.replace('&', "%26").replace('#', "%23");
        let all = variables.expand_pairs(pairs(&url["query"]))?;
        let all = all.iter().map(|(name, value)| format!("{}={}", escape(name), escape(value)));
        query = Vec::from_iter(all).join("&");
    }
    Ok(if query.is_empty() { address } else { format!("{address}?{query}") })
}

enum Credential {
    None,
    Header((String, String)),
    /// An encoded `NAME=VALUE`.
    Query(String),
}

fn read_auth(auth: &Value, variables: &Variables) -> Result<Credential, RequestError> {
    let kind = auth["type"].as_str().unwrap_or("noauth");
    // The attributes are a list in version 2.1, and an object in version 2.0.
    let listed = pairs(&auth[kind]);
    let attribute = |name: &str, default: &str| {
        let found = listed.iter().find(|(key, _)| key == name);
        let value = found.map_or_else(|| text(&auth[kind][name]), |(_, value)| value.clone());
        variables.expand(if value.is_empty() { default } else { &value })
    };

    Ok(match kind {
        "noauth" => Credential::None,
        "bearer" | "oauth2" => {
            let token =
                attribute(if kind == "bearer" { "token" } else { "accessToken" }, "<token>")?;
            Credential::Header(("authorization".to_owned(), format!("Bearer {token}")))
        }
        "basic" => {
            let user = format!("{}:{}", attribute("username", "")?, attribute("password", "")?);
            Credential::Header(basic_auth(&user))
        }
        "apikey" => {
            let name = attribute("key", "x-api-key")?;
            let value = attribute("value", "<key>")?;
            if attribute("in", "header")? == "query" {
                Credential::Query(encode_pair(&name, &value))
            } else {
                Credential::Header((name.to_ascii_lowercase(), value))
            }
        }
        _ => {
            let kind = one_line(kind, NAME_CHARS_MAX);
            return Err(RequestError::Unsupported(format!(
                "`{kind}` authentication is not supported"
            )));
        }
    })
}

/// Returns the default media type, and the body.
fn read_body(body: &Value, variables: &Variables) -> Result<(String, String), RequestError> {
    const JSON_TYPE: &str = "application/json";

    let mode = body["mode"].as_str().unwrap_or("raw");
    let content = &body[mode];
    let (media_type, body) = match mode {
        "raw" => {
            let raw = variables.expand(&text(content))?;
            match to_json(&raw) {
                Some(json) => (JSON_TYPE, json),
                None if body["options"]["raw"]["language"] == "xml" => ("application/xml", raw),
                None if body["options"]["raw"]["language"] == "json" => (JSON_TYPE, raw),
                None => ("text/plain", raw),
            }
        }
        "urlencoded" => {
            let fields = variables.expand_pairs(pairs(content))?;
            let fields = fields.iter().map(|(name, value)| encode_pair(name, value));
            (FORM_TYPE, Vec::from_iter(fields).join("&"))
        }
        "formdata" => {
            let media_type = format!("multipart/form-data; boundary={BOUNDARY}");
            return Ok((media_type, multipart(content, variables)?));
        }
        "graphql" => {
            let mut request = json!({"query": variables.expand(&text(&content["query"]))?});
            let values = variables.expand(&text(&content["variables"]))?;
            if !values.trim().is_empty() {
                let values = to_json(&values).and_then(|it| serde_json::from_str(&it).ok());
                request["variables"] =
                    values.ok_or_else(|| "its GraphQL variables are not valid JSON".to_owned())?;
            }
            if let Some(name) = content["operationName"].as_str() {
                request["operationName"] = name.into();
            }
            (JSON_TYPE, request.to_string())
        }
        "file" => return Err(RequestError::Unsupported("its body is a file".to_owned())),
        _ => {
            let mode = one_line(mode, NAME_CHARS_MAX);
            return Err(format!("its body has the unknown mode `{mode}`").into());
        }
    };
    Ok((media_type.to_owned(), body))
}

/// Encodes the fields of a form. A file is empty, because a collection has only its path.
fn multipart(fields: &Value, variables: &Variables) -> Result<String, String> {
    let mut body = String::new();
    for field in enabled(fields) {
        let name = variables.expand(&text(&field["key"]))?;
        let value = variables.expand(&text(&field["value"]))?;
        let file = if field["type"] == "file" { "; filename=\"file\"" } else { "" };
        body += &format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"{file}");
        body += &format!("\r\n\r\n{value}\r\n");
    }
    Ok(if body.is_empty() { body } else { format!("{body}--{BOUNDARY}--\r\n") })
}

/// Removes the comments that Postman allows, and quotes the placeholders outside strings. Returns
/// `None` unless the result is a JSON object or array.
fn to_json(text: &str) -> Option<String> {
    let token = Regex::new(r#"(?s)"(?:[^"\\]|\\.)*"|//[^\n]*|/\*.*?\*/|<[^<>"]+>|\$\{\w+\}"#);
    let json =
        token.expect("a valid pattern").replace_all(text, |found: &Captures<'_>| match &found[0] {
            string if string.starts_with('"') => string.to_owned(),
            comment if comment.starts_with('/') => String::new(),
            placeholder => format!("\"{placeholder}\""),
        });
    let parsed: Value = serde_json::from_str(&json).ok()?;
    (parsed.is_object() || parsed.is_array()).then(|| json.into_owned())
}

fn encode_pair(name: &str, value: &str) -> String {
    let is_variable = value.starts_with("${") && value.find('}') == Some(value.len() - 1);
    format!("{}={}", encode(name), if is_variable { value.to_owned() } else { encode(value) })
}

fn enabled(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten().filter(|entry| entry["disabled"] != true)
}

/// Returns the keys and values of the enabled entries of a list. A variable may have only an `id`.
fn pairs(list: &Value) -> Vec<(String, String)> {
    let pair = |it: &Value| (text(it.get("key").unwrap_or(&it["id"])), text(&it["value"]));
    enabled(list).map(pair).filter(|(key, _)| !key.is_empty()).collect()
}

fn text(value: &Value) -> String {
    if value.is_null() { String::new() } else { to_text(value) }
}

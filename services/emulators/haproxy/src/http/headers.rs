//! Rewrites the headers of proxied requests and responses.

use std::net::IpAddr;

use http::header::{CONNECTION, COOKIE, HeaderName, HeaderValue, SET_COOKIE};
use http::{HeaderMap, Version};
use squall_http1::has_token;

use crate::config::ProxyConfig;
use crate::config::http::{ConnectionMode, CookieConfig, ForwardedFor, HeaderAction, HeaderRule};
use crate::log::SessionLogRecord;

/// Hop-by-hop headers other than `Connection`.
const HOP_BY_HOP_HEADERS: [&str; 2] = ["keep-alive", "proxy-connection"];

/// Rewrites request headers for the server: applies the frontend's rules, then the backend's.
pub(super) fn rewrite_request(
    headers: &mut HeaderMap,
    version: Version,
    record: &SessionLogRecord<'_>,
    backend: &ProxyConfig,
) {
    let upgrades = has_token(headers, CONNECTION, "upgrade");
    strip(headers);
    let frontend = &record.frontend.http;
    apply(&frontend.request_rules, record, headers);
    if record.frontend.id != backend.id {
        apply(&backend.http.request_rules, record, headers);
    }
    if let Some(option) = frontend.forwarded_for.as_ref().or(backend.http.forwarded_for.as_ref()) {
        forward(option, record.peer.address.ip(), headers);
    }
    let closes = closes_servers(record.frontend, backend);
    let connection = match (upgrades, closes, version) {
        (true, ..) => "upgrade",
        (_, true, _) => "close",
        (_, _, Version::HTTP_10) => "keep-alive",
        _ => return,
    };
    headers.insert(CONNECTION, HeaderValue::from_static(connection));
}

/// Returns true if server connections are closed after each response.
pub(super) fn closes_servers(frontend: &ProxyConfig, backend: &ProxyConfig) -> bool {
    frontend.http.connections.max(backend.http.connections) != ConnectionMode::KeepAlive
}

/// Rewrites response headers for the client.
pub(super) fn rewrite_response(
    headers: &mut HeaderMap,
    record: &SessionLogRecord<'_>,
    backend: &ProxyConfig,
) {
    strip(headers);
    apply(&backend.http.response_rules, record, headers);
    if record.frontend.id != backend.id {
        apply(&record.frontend.http.response_rules, record, headers);
    }
}

fn strip(headers: &mut HeaderMap) {
    headers.remove(CONNECTION);
    for name in HOP_BY_HOP_HEADERS {
        headers.remove(name);
    }
}

fn apply(rules: &[HeaderRule], record: &SessionLogRecord<'_>, headers: &mut HeaderMap) {
    for HeaderRule { name, action } in rules {
        let value = match action {
            HeaderAction::Delete => {
                headers.remove(name);
                continue;
            }
            HeaderAction::Set(value) => {
                headers.remove(name);
                value
            }
            HeaderAction::Add(value) => value,
        };
        append(headers, name, &record.render(value));
    }
}

fn forward(option: &ForwardedFor, client: IpAddr, headers: &mut HeaderMap) {
    let is_excepted = option.except.is_some_and(|network| network.contains(client));
    let is_known = option.if_none && headers.contains_key(&option.header);
    if !is_excepted && !is_known {
        append(headers, &option.header, &client.to_string());
    }
}

fn append(headers: &mut HeaderMap, name: &HeaderName, value: &str) {
    // Drop invalid values, so that client input cannot inject a line break.
    if let Ok(value) = HeaderValue::from_str(value) {
        headers.append(name, value);
    }
}

/// Returns the value of the persistence cookie. With `indirect`, also removes it from the request.
pub(super) fn take_cookie(config: &CookieConfig, headers: &mut HeaderMap) -> Option<String> {
    let all = headers.get(COOKIE)?.to_str().ok()?.to_owned();
    let name = |pair: &str| pair.split('=').next().unwrap_or_default().trim() == config.name;
    let (own, others): (Vec<&str>, Vec<&str>) = all.split(';').partition(|pair| name(pair));
    let value = own.first()?.split_once('=')?.1.trim().to_owned();
    if config.indirect {
        headers.remove(COOKIE);
        if !others.is_empty() {
            append(headers, &COOKIE, others.join(";").trim());
        }
    }
    Some(value)
}

/// Adds the `Set-Cookie` header that binds the client to a server.
pub(super) fn set_cookie(config: &CookieConfig, value: &str, headers: &mut HeaderMap) {
    let CookieConfig { name, attributes, .. } = config;
    append(headers, &SET_COOKIE, &format!("{name}={value}; {attributes}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn persistence_cookie_is_extracted_from_other_cookies() {
        let mut config =
            CookieConfig { name: "SRV".to_owned(), indirect: true, attributes: String::new() };
        let mut headers = HeaderMap::new();
        headers.insert(COOKIE, HeaderValue::from_static("a=b; SRV=s1; c=d"));
        assert_eq!(take_cookie(&config, &mut headers).as_deref(), Some("s1"));
        assert_eq!(headers[COOKIE], "a=b; c=d");
        assert_eq!(take_cookie(&config, &mut headers), None);
        config.indirect = false;
        headers.insert(COOKIE, HeaderValue::from_static("SRV=s2"));
        assert_eq!(take_cookie(&config, &mut headers).as_deref(), Some("s2"));
        assert_eq!(headers[COOKIE], "SRV=s2");
    }
}

//! HTTP redirects (RFC 9110, 15.4): builds the request that follows one.

use bytes::Bytes;
use http::{Method, Response, header};
use squall_scenario::file::HttpUrl;
use squall_scenario::file::client::encode_url;

use crate::client::template::RequestDraft;

/// Maximum number of redirects that one request follows.
pub(super) const REDIRECTS_MAX: u32 = 10;

/// Returns the URL that a response to a request for `from` redirects to, if it is a valid redirect.
pub fn location(from: &HttpUrl, response: &Response<Bytes>) -> Option<HttpUrl> {
    if !matches!(response.status().as_u16(), 301..=303 | 307 | 308) {
        return None;
    }
    resolve(from, &String::from_utf8_lossy(response.headers().get(header::LOCATION)?.as_bytes()))
}

/// Changes `draft` to the request that a browser sends after a redirect with this status.
pub(super) fn follow(draft: &mut RequestDraft, status: u16, to: HttpUrl) {
    let becomes_get = match status {
        301 | 302 => draft.method == Method::POST,
        303 => draft.method != Method::HEAD,
        _ => false,
    };
    if becomes_get {
        (draft.method, draft.body) = (Method::GET, Bytes::new());
        draft.headers.retain(|(name, _)| !name.as_str().starts_with("content-"));
    }
    if !is_same_server(&draft.url, &to) {
        let private = [header::AUTHORIZATION, header::COOKIE, header::HOST];
        draft.headers.retain(|(name, _)| !private.contains(name));
    }
    draft.url = to;
}

/// Returns true if two requests differ at most in a trailing slash and an upgrade to HTTPS.
pub(super) fn is_same_resource(first: &RequestDraft, last: &RequestDraft) -> bool {
    fn parts(url: &HttpUrl) -> (&str, &str) {
        (url.path_only().trim_end_matches('/'), &url.path[url.path_only().len()..])
    }
    first.method == last.method
        && is_same_server(&first.url, &last.url)
        && parts(&first.url) == parts(&last.url)
}

fn is_same_server(from: &HttpUrl, to: &HttpUrl) -> bool {
    let is_upgrade = !from.is_https && to.is_https;
    from.host.eq_ignore_ascii_case(&to.host) && (from.port == to.port || is_upgrade)
}

/// Resolves a URI reference against a base URL (RFC 3986, 5.2).
pub(super) fn resolve(base: &HttpUrl, reference: &str) -> Option<HttpUrl> {
    let reference = encode_url(reference.split('#').next()?.trim());
    let origin = base.origin();
    let path = base.path_only();
    let absolute = if reference.split(['/', '?']).next()?.contains(':') {
        reference
    } else if reference.starts_with("//") {
        format!("{}:{reference}", origin.split(':').next()?)
    } else if reference.starts_with('/') {
        format!("{origin}{reference}")
    } else if reference.is_empty() {
        base.to_string()
    } else if reference.starts_with('?') {
        format!("{origin}{path}{reference}")
    } else {
        format!("{origin}{}/{reference}", path.rsplit_once('/')?.0)
    };
    let url = HttpUrl::parse(&absolute).ok()?;
    let (path, query) = url.path.split_at(url.path_only().len());
    let mut segments = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        segments.push("");
    }
    Some(HttpUrl { path: format!("/{}{query}", segments.join("/")), ..url.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_redirect_urls_resolve_as_in_rfc_3986() {
        let base = HttpUrl::parse("http://a:81/b/c/d?q").unwrap();
        for (reference, expected) in [
            ("g", "http://a:81/b/c/g"),
            ("/g?next=http://x/../y#s", "http://a:81/g?next=http://x/../y"),
            ("//g", "http://g/"),
            ("?y", "http://a:81/b/c/d?y"),
            ("", "http://a:81/b/c/d?q"),
            ("..", "http://a:81/b/"),
            ("../../../g h", "http://a:81/g%20h"),
            ("https://g?x", "https://g/?x"),
        ] {
            assert_eq!(resolve(&base, reference).unwrap().to_string(), expected, "{reference}");
        }
        assert_eq!(resolve(&base, "mailto:a"), None);
    }
}

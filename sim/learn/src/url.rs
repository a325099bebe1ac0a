//! Splits, resolves and encodes URLs, which may contain placeholders.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Returns a URL without its query.
pub(crate) fn path_only(url: &str) -> &str {
    url.split('?').next().unwrap_or_default()
}

/// Returns a path without its last segment. A trailing slash remains.
pub(crate) fn parent(path: &str) -> String {
    let (parent, _) = path.trim_end_matches('/').rsplit_once('/').unwrap_or_default();
    format!("{parent}{}", if parent.is_empty() || path.ends_with('/') { "/" } else { "" })
}

/// Percent-encodes everything except unreserved characters (RFC 3986, 2.3).
pub(crate) fn encode(text: &str) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Splits a URL into its origin, which is empty for a relative URL, and the rest.
pub(crate) fn split_url(url: &str) -> (&str, &str) {
    let Some((scheme, rest)) =
        url.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?']))
    else {
        return ("", url);
    };
    url.split_at(scheme.len() + "://".len() + rest.find('/').unwrap_or(rest.len()))
}

/// Returns the path that `link` refers to on the page at `path`. The link's host is ignored.
pub(crate) fn resolve(path: &str, link: &str) -> String {
    let (origin, link) = split_url(link.split('#').next().unwrap_or_default());
    let path = path_only(path);
    if link.starts_with('/') || !origin.is_empty() {
        return format!("/{}", link.trim_start_matches('/'));
    } else if link.starts_with('?') {
        return format!("{path}{link}");
    }
    let mut directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
    let mut link = link.trim_start_matches("./");
    while let Some(rest) = link.strip_prefix("../") {
        (directory, link) = (directory.rsplit_once('/').map_or("", |(parent, _)| parent), rest);
    }
    format!("{directory}/{link}")
}

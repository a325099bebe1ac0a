//! Copies a request and its response for the run record, truncated to a fixed size.

use http::HeaderMap;
use squall_record::{HttpContent, HttpExchange};

use crate::client::call::{Exchange, request_headers};
use crate::client::cookies::CookieJar;
use crate::client::template::RequestDraft;

const BODY_BYTES_MAX: usize = 4096;

/// Maximum length of a URL, an error, or the name or value of a header.
const FIELD_BYTES_MAX: usize = 1024;

const HEADERS_MAX: usize = 64;

/// Returns the exchange of a request that has no response yet.
pub(super) fn request(draft: &RequestDraft, cookies: &CookieJar) -> HttpExchange {
    HttpExchange {
        method: field(draft.method.as_str()),
        url: field(&draft.url.to_string()),
        request: content(&request_headers(draft, cookies), &draft.body),
        ..HttpExchange::default()
    }
}

pub(super) fn add_response(captured: &mut HttpExchange, exchange: &Exchange) {
    let Exchange { last, response, redirects } = exchange;
    captured.redirected_to = (*redirects > 0).then(|| field(&last.url.to_string()));
    captured.response =
        Some((response.status().as_u16(), content(response.headers(), response.body())));
}

pub(super) fn field(text: &str) -> String {
    truncate(text, FIELD_BYTES_MAX)
}

fn content(headers: &HeaderMap, body: &[u8]) -> HttpContent {
    let mut fields = Vec::from_iter(headers.iter().take(HEADERS_MAX).map(|(name, value)| {
        (field(name.as_str()), field(&String::from_utf8_lossy(value.as_bytes())))
    }));
    if headers.len() > HEADERS_MAX {
        fields.push(("…".to_owned(), format!("{} more", headers.len() - HEADERS_MAX)));
    }
    // A character has at most 4 bytes, so the valid prefix of longer text exceeds the limit.
    let start = &body[..body.len().min(BODY_BYTES_MAX + 4)];
    let valid = start.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let is_text = valid.len() == body.len() || valid.len() > BODY_BYTES_MAX;
    HttpContent {
        headers: fields,
        body: if is_text { truncate(valid, BODY_BYTES_MAX) } else { String::new() },
        body_bytes: body.len() as u64,
    }
}

/// An ellipsis marks the cut, so that a secret that it splits is masked.
fn truncate(text: &str, bytes_max: usize) -> String {
    let (start, rest) = text.split_at(text.floor_char_boundary(bytes_max));
    [start, if rest.is_empty() { "" } else { "…" }].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_content_is_truncated_and_binary_bodies_are_omitted() {
        let mut headers = HeaderMap::new();
        for _ in 0..100 {
            headers.append("x-long", "v".repeat(2000).try_into().unwrap());
        }
        let long = content(&headers, "€".repeat(2000).as_bytes());
        assert_eq!((long.body, long.body_bytes), ("€".repeat(1365) + "…", 6000));
        assert_eq!(long.headers[0].1, "v".repeat(FIELD_BYTES_MAX) + "…");
        assert_eq!(long.headers[HEADERS_MAX..], [("…".to_owned(), "36 more".to_owned())]);
        let binary = content(&HeaderMap::new(), b"\x1f\x8b\x08");
        assert_eq!((binary.body.as_str(), binary.body_bytes), ("", 3));
    }
}

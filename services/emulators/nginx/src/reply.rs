//! Response types, phase outcomes and nginx's built-in error pages.

use bytes::Bytes;
use http::HeaderMap;
use http::header::{CONTENT_TYPE, HeaderValue, LOCATION};

use crate::relay::RelayedResponse;

pub(crate) enum PhaseOutcome {
    Reply(HttpReply),
    /// An error status, handled by `error_page` or a built-in page.
    Error(u16),
    /// Close the connection without a response and log this status.
    Close(u16),
}

/// A response before the standard headers are added.
pub(crate) struct HttpReply {
    pub(crate) status: u16,
    /// The upstream's reason phrase. If `None`, nginx's own is used.
    pub(crate) reason: Option<String>,
    pub(crate) headers: HeaderMap,
    pub(crate) content: ReplyContent,
}

pub(crate) enum ReplyContent {
    Whole(Bytes),
    Relayed(Box<RelayedResponse>),
}

pub(crate) enum PhaseStep {
    Respond(PhaseOutcome),
    /// An internal redirect to a path with an optional query string, or to an `@name` location.
    InternalRedirect(String),
}

impl HttpReply {
    pub(crate) fn new(status: u16, content_type: &str, body: impl Into<Bytes>) -> Self {
        let mut headers = HeaderMap::new();
        if let Ok(value) = HeaderValue::from_str(content_type) {
            headers.insert(CONTENT_TYPE, value);
        }
        Self { status, reason: None, headers, content: ReplyContent::Whole(body.into()) }
    }

    pub(crate) fn page(status: u16) -> Self {
        match page(status) {
            Some((status, body)) => Self::new(status, "text/html", body),
            None => Self {
                status,
                reason: None,
                headers: HeaderMap::new(),
                content: ReplyContent::Whole(Bytes::new()),
            },
        }
    }

    pub(crate) fn redirect(status: u16, location: &str) -> Self {
        let mut reply = Self::page(status);
        match HeaderValue::from_str(location) {
            Ok(value) => {
                reply.headers.insert(LOCATION, value);
                reply
            }
            // A variable contained a line break. Real nginx would send it.
            Err(_) => Self::page(500),
        }
    }
}

pub(crate) fn title(status: u16) -> Option<&'static str> {
    Some(match status {
        200 => "OK",
        201 => "Created",
        202 => "Accepted",
        204 => "No Content",
        206 => "Partial Content",
        301 => "Moved Permanently",
        302 => "Moved Temporarily",
        303 => "See Other",
        304 => "Not Modified",
        307 => "Temporary Redirect",
        308 => "Permanent Redirect",
        400 => "Bad Request",
        401 => "Authorization Required",
        402 => "Payment Required",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Not Allowed",
        406 => "Not Acceptable",
        408 => "Request Time-out",
        409 => "Conflict",
        410 => "Gone",
        411 => "Length Required",
        412 => "Precondition Failed",
        413 => "Request Entity Too Large",
        414 => "Request-URI Too Large",
        415 => "Unsupported Media Type",
        416 => "Requested Range Not Satisfiable",
        421 => "Misdirected Request",
        429 => "Too Many Requests",
        500 => "Internal Server Error",
        501 => "Not Implemented",
        502 => "Bad Gateway",
        503 => "Service Temporarily Unavailable",
        504 => "Gateway Time-out",
        505 => "HTTP Version Not Supported",
        507 => "Insufficient Storage",
        _ => return None,
    })
}

/// nginx's internal status for oversized request headers, sent as 400 with its own page.
pub(crate) const HEADERS_TOO_LARGE: u16 = 494;

/// Returns the status to send and the built-in page for `status`.
fn page(status: u16) -> Option<(u16, String)> {
    let (sent, head, detail) = match status {
        HEADERS_TOO_LARGE => {
            let detail = "<center>Request Header Or Cookie Too Large</center>\r\n";
            (400, "400 Request Header Or Cookie Too Large".to_owned(), detail)
        }
        200..=299 | 304 => return None,
        // In nginx, too, the page title differs from the status line.
        302 => (302, "302 Found".to_owned(), ""),
        status => (status, format!("{status} {}", title(status)?), ""),
    };
    let line = match status {
        HEADERS_TOO_LARGE => format!("{sent} {}", title(sent)?),
        _ => head.clone(),
    };
    let body = format!(
        "<html>\r\n<head><title>{head}</title></head>\r\n<body>\r\n\
         <center><h1>{line}</h1></center>\r\n{detail}\
         <hr><center>squall-nginx</center>\r\n</body>\r\n</html>\r\n"
    );
    Some((sent, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_error_pages_match_nginx() {
        let (status, body) = page(502).unwrap();
        assert_eq!(status, 502);
        assert_eq!(
            body,
            "<html>\r\n<head><title>502 Bad Gateway</title></head>\r\n<body>\r\n\
             <center><h1>502 Bad Gateway</h1></center>\r\n\
             <hr><center>squall-nginx</center>\r\n</body>\r\n</html>\r\n"
        );
        let (status, body) = page(HEADERS_TOO_LARGE).unwrap();
        assert_eq!(status, 400);
        assert!(body.contains("<title>400 Request Header Or Cookie Too Large</title>"));
        assert!(page(204).is_none() && page(418).is_none());
    }
}

//! Serves the web page at `GET /` from three files embedded in the binary.
//!
//! Out of scope: server-side rendering. The page uses the same API as other clients.

use axum::Router;
use axum::http::HeaderValue;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::response::{IntoResponse, Response};
use axum::routing::get;

/// The Content Security Policy: allows only same-origin files and API calls, and the `data:` icon.
/// Forbids inline scripts, inline styles and framing.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; \
                      form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

/// Returns the HTML page for `GET /`.
pub(crate) fn page() -> Response {
    let mut response = file("text/html; charset=utf-8", include_str!("../page/index.html"));
    let policy = HeaderValue::from_static(POLICY);
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    response
}

/// Returns the routes for the page's script and stylesheet.
pub(crate) fn files<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let script =
        async || file("text/javascript; charset=utf-8", include_str!("../page/splitdim.js"));
    let style = async || file("text/css; charset=utf-8", include_str!("../page/splitdim.css"));
    Router::new().route("/splitdim.js", get(script)).route("/splitdim.css", get(style))
}

/// Returns a static file with `no-cache`, so browsers load matching versions of all files after a
/// rolling update.
fn file(content_type: &'static str, text: &'static str) -> Response {
    let headers = [
        (CONTENT_TYPE, content_type),
        (CACHE_CONTROL, "no-cache"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
    ];
    (headers, text).into_response()
}

//! Client for other members' REST APIs, with one connection per request.
//!
//! Used by the HA loop before the leader race, by the API before a switchover, and by patronictl
//! for anything not stored in etcd.
//!
//! Out of scope: connection reuse, redirects, TLS.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use serde_json::Value;
use squall_clients::http::{self as client, call};
use squall_host::net::Net;

/// Maximum response size in bytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}: invalid REST API URL: expected http://HOST:PORT/patroni")]
    Url(String),
    /// The connection failed or timed out. The request may or may not have been processed.
    #[error("{0}: {1}")]
    NoResponse(String, client::Error),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerResponse {
    pub status: StatusCode,
    pub body: Bytes,
}

impl PeerResponse {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn json(&self) -> Option<Value> {
        serde_json::from_slice(&self.body).ok()
    }
}

#[derive(Clone)]
pub struct PeerRequest {
    pub method: Method,
    /// The full URL, `http://HOST:PORT/…`. See [`PeerRequest::new`].
    pub url: String,
    pub body: Option<Value>,
    /// User name and password for Basic authentication, if required.
    pub login: Option<(String, String)>,
}

impl PeerRequest {
    /// Creates a `GET` request for a member's `api_url` (`http://HOST:PORT/patroni`).
    pub fn get(api_url: &str) -> Self {
        Self { method: Method::GET, url: api_url.to_owned(), body: None, login: None }
    }

    /// Creates a request for `path` on the member with this `api_url`.
    pub fn new(method: Method, api_url: &str, path: &str, body: Option<Value>) -> Self {
        let base = api_url.trim_end_matches('/');
        // Find the end of the authority, skipping the 7 bytes of `http://`.
        let end = base.get(7..).and_then(|rest| rest.find('/'));
        let base = end.map_or(base, |end| &base[..7 + end]);
        Self { method, url: format!("{base}/{}", path.trim_start_matches('/')), body, login: None }
    }

    /// Sends the request. `timeout` covers name resolution, connecting and the response. Cancel
    /// safe: dropping the future closes the connection.
    pub async fn send(self, net: &Net, timeout: Duration) -> Result<PeerResponse, Error> {
        let Self { method, url, body, login } = self;
        let mut request = Request::builder().method(method).uri(&url);
        if let Some((user, password)) = login {
            let key = STANDARD.encode(format!("{user}:{password}"));
            request = request.header(header::AUTHORIZATION, format!("Basic {key}"));
        }
        if body.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let body = body.map(|body| Bytes::from(body.to_string()));
        let Ok(request) = request.body(body.unwrap_or_default()) else {
            return Err(Error::Url(url));
        };
        match call(net, request, RESPONSE_BYTES_MAX, timeout).await {
            Ok(answer) => Ok(PeerResponse { status: answer.status(), body: answer.into_body() }),
            Err(client::Error::Address(_)) => Err(Error::Url(url)),
            Err(source) => Err(Error::NoResponse(url, source)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_url_combines_api_url_host_with_request_path() {
        for (api_url, path, url) in [
            ("http://pg0:8008/patroni", "switchover", "http://pg0:8008/switchover"),
            ("http://[::1]:8008/patroni", "/config", "http://[::1]:8008/config"),
            ("http://pg0:8008", "reload", "http://pg0:8008/reload"),
        ] {
            assert_eq!(PeerRequest::new(Method::POST, api_url, path, None).url, url);
        }
    }
}

//! Reads example requests from curl commands, Postman collections, HAR files and recorded HTTP/1 traffic.
//!
//! | module | purpose |
//! |---|---|
//! | `shell`, `curl` | split a script into words, and interpret the options of curl |
//! | `postman` | reads a Postman collection |
//! | `har` | reads the export of a browser's network panel |
//! | `wire` | parses the bytes of a request and its response |

mod curl;
mod har;
mod postman;
mod shell;
#[cfg(test)]
mod tests;
mod wire;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

pub use curl::parse_curl;
pub use har::parse_har;
pub use postman::{PostmanRequests, parse_postman};
pub use wire::parse_exchange;

use crate::ExampleRequest;
use crate::names::is_in;
use crate::url::decode;

/// The name that replaces every address of the local machine.
pub const LOCALHOST: &str = "localhost";

/// Headers that depend on the connection, the encoding or the client's cache.
const OMITTED_HEADERS: &str = "accept-encoding connection content-encoding content-length expect \
    host if-modified-since if-none-match keep-alive priority proxy-connection te transfer-encoding \
    upgrade";

/// Parts of the media types of static assets and of endless responses.
const ASSET_TYPES: [&str; 8] =
    ["image/", "font", "audio/", "video/", "text/css", "javascript", "wasm", "event-stream"];

const NOT_IN_PATH: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

/// An example, and the server that it was written for.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceRequest {
    pub origin: ExampleOrigin,
    pub request: ExampleRequest,
}

/// The address in an example's URL. It need not exist in the system under test.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExampleOrigin {
    /// In lower case. See also [`LOCALHOST`].
    pub host: String,
    /// 0 if the port is a variable.
    pub port: u16,
    /// The `Host` header, if it differs from the URL's.
    pub virtual_host: Option<String>,
    /// The name in the URL, if [`LOCALHOST`] replaces it. A server may accept only that one.
    pub loopback_name: Option<String>,
}

impl SourceRequest {
    /// Creates an example without a response. The URL's scheme is optional, and the names of the
    /// headers must be in lower case.
    pub fn new(
        method: &str,
        url: &str,
        mut headers: Vec<(String, String)>,
        body: String,
    ) -> Result<Self, String> {
        let method = method.parse().map_err(|_| format!("`{method}` is not an HTTP method"))?;
        let with_scheme = url.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?']));
        let (scheme, rest) = with_scheme.unwrap_or(("http", url));
        let rest = rest.split('#').next().unwrap_or(rest);
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (user, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        if address.is_empty() || !["http", "https"].contains(&scheme) {
            return Err("expected a URL such as http://localhost:8000/orders".to_owned());
        }
        if !user.is_empty() && header(&headers, "authorization").is_none() {
            headers.push(basic_auth(&decode(user)));
        }
        let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
            Some((host, port)) => (host, port.parse().unwrap_or(0)),
            None => (address, if scheme == "https" { 443 } else { 80 }),
        };
        let is_local = ["127.0.0.1", "0.0.0.0", "[::1]", "host.docker.internal"].contains(&host);
        let loopback_name = is_local.then(|| host.to_owned());
        let host = if is_local { LOCALHOST.to_owned() } else { host.to_ascii_lowercase() };
        let virtual_host = header(&headers, "host").filter(|it| *it != address).map(str::to_owned);
        let slash = if path.starts_with('/') { "" } else { "/" };
        let path = format!("{slash}{}", utf8_percent_encode(path, NOT_IN_PATH));
        let request =
            ExampleRequest { method, path, headers: portable(headers), body, response: None };
        Ok(Self { origin: ExampleOrigin { host, port, virtual_host, loopback_name }, request })
    }

    /// Returns true if the request may change the server's state. A GET request is known to do so
    /// only after a replay: see [`crate::DerivedWorkload::write_paths`].
    pub fn is_write(&self) -> bool {
        !self.request.is_read()
    }
}

/// Reduces a recording to the requests to one origin, without preflights and static assets. That
/// origin has the most writes, among the preferred hosts if any of them has one.
pub fn main_requests(
    mut requests: Vec<SourceRequest>,
    is_preferred: impl Fn(&str) -> bool,
) -> Vec<SourceRequest> {
    requests.retain(|one| {
        let Some(response) = &one.request.response else { return false };
        let media_type = header(&response.headers, "content-type").unwrap_or_default();
        let is_asset = !one.is_write() && ASSET_TYPES.iter().any(|it| media_type.contains(it));
        response.status >= 200 && one.request.method != http::Method::OPTIONS && !is_asset
    });
    let mut counts = BTreeMap::<ExampleOrigin, (usize, usize)>::new();
    for one in &requests {
        let (writes, total) = counts.entry(one.origin.clone()).or_default();
        (*writes, *total) = (*writes + usize::from(one.is_write()), *total + 1);
    }
    let main = counts.into_iter().max_by_key(|(origin, (writes, total))| {
        (*writes > 0, is_preferred(&origin.host), *writes, *total)
    });
    requests.retain(|one| main.as_ref().is_some_and(|(origin, _)| *origin == one.origin));
    requests
}

fn header<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
}

fn basic_auth(user: &str) -> (String, String) {
    let colon = if user.contains(':') { "" } else { ":" };
    ("authorization".to_owned(), format!("Basic {}", STANDARD.encode(format!("{user}{colon}"))))
}

/// Removes the headers that another client must not repeat, and joins the cookies, which HTTP/2
/// sends separately.
fn portable(headers: Vec<(String, String)>) -> Vec<(String, String)> {
    let (cookies, mut headers): (Vec<_>, Vec<_>) =
        headers.into_iter().partition(|(name, _)| name == "cookie");
    headers.retain(|(name, _)| {
        !is_in(OMITTED_HEADERS, name) && !name.starts_with(':') && !name.starts_with("sec-")
    });
    let cookies = Vec::from_iter(cookies.into_iter().map(|(_, value)| value)).join("; ");
    headers.extend((!cookies.is_empty()).then(|| ("cookie".to_owned(), cookies)));
    headers
}

//! Probes for servers that the stub has no full client for: connect, send a minimal request and
//! wait for any response. Connecting alone is not enough, because a frozen server still accepts
//! connections.
//!
//! Out of scope: authentication (except for Redis), and anything after it.

use std::io;
use std::time::Duration;

use http::Uri;
use percent_encoding::percent_decode_str;
use squall_host::net::Net;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

/// Default probe timeout.
const TIMEOUT: Duration = Duration::from_secs(10);

struct Protocol {
    /// URL schemes, the most common first.
    schemes: &'static [&'static str],
    /// Default port.
    port: u16,
    /// The request to send. If `None`, the probe only connects.
    probe_request: Option<&'static [u8]>,
    /// Returns true if a response means that the server is not serving clients.
    is_error: fn(&[u8]) -> bool,
}

const fn row(
    schemes: &'static [&'static str],
    port: u16,
    first_word: Option<&'static [u8]>,
    refuses: fn(&[u8]) -> bool,
) -> Protocol {
    Protocol { schemes, port, probe_request: first_word, is_error: refuses }
}

const REDIS: u16 = 6_379;

const PROTOCOLS: &[Protocol] = &[
    row(&["postgres"], 5_432, Some(SSL_REQUEST), never),
    row(&["redis", "valkey"], REDIS, Some(b"GET squall\r\n"), is_redis_error),
    // The server sends first. 255 instead of the protocol version marks an error such as "Too many
    // connections".
    row(&["mysql", "mariadb"], 3_306, Some(b""), |answer| answer.get(4) == Some(&255)),
    row(&["memcached"], 11_211, Some(b"version\r\n"), never),
    row(&["mongodb"], 27_017, Some(MONGODB_HELLO), never),
    row(&["amqp"], 5_672, Some(b"AMQP\0\0\x09\x01"), never),
    row(&["nats"], 4_222, Some(b""), never),
    row(&["kafka"], 9_092, Some(KAFKA_VERSIONS), never),
    row(&["elasticsearch"], 9_200, Some(HTTP), is_http_error),
    row(&["etcd"], 2_379, Some(HTTP), is_http_error),
    row(&["clickhouse"], 8_123, Some(HTTP), is_http_error),
    row(&["cassandra"], 9_042, None, never),
    row(&["mqtt"], 1_883, None, never),
    row(&["sqlserver", "mssql"], 1_433, None, never),
    row(&["oracle"], 1_521, None, never),
    row(&["zookeeper"], 2_181, None, never),
    row(&["neo4j", "bolt"], 7_687, None, never),
    row(&["pulsar"], 6_650, None, never),
    row(&["rediss"], 6_379, Some(TLS_HELLO), is_not_tls),
    row(&["amqps"], 5_671, Some(TLS_HELLO), is_not_tls),
    row(&["https"], 443, None, never),
];

/// PostgreSQL's `SSLRequest` message ("Message Formats" in its manual).
const SSL_REQUEST: &[u8] = &[0, 0, 0, 8, 4, 210, 22, 47];

/// `{hello: 1, $db: "admin"}` as an `OP_MSG`.
const MONGODB_HELLO: &[u8] = b"\x34\0\0\0\x01\0\0\0\0\0\0\0\xdd\x07\0\0\0\0\0\0\0\
    \x1f\0\0\0\x10hello\0\x01\0\0\0\x02$db\0\x06\0\0\0admin\0\0";

/// An `ApiVersions` request, version 0, without a client id.
const KAFKA_VERSIONS: &[u8] = &[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255];

/// A TLS 1.2 `ClientHello` (RFC 5246, 7.4.1.2) with one cipher suite. Its random field contains
/// line breaks so that a plaintext server also responds.
const TLS_HELLO: &[u8] = b"\x16\x03\x01\0\x2d\x01\0\0\x29\x03\x03\
    \r\n\r\n............................\0\0\x02\xc0\x2f\x01\0";

/// Returns true if the response is neither a TLS handshake nor an alert.
fn is_not_tls(answer: &[u8]) -> bool {
    !matches!(answer.first(), Some(21 | 22))
}

const HTTP: &[u8] = b"GET / HTTP/1.0\r\n\r\n";

const fn never(_: &[u8]) -> bool {
    false
}

/// Returns true for Redis errors such as loading, too many clients or unassigned cluster slots.
/// Ignores errors that an authenticated or cluster-aware client would not get, and the
/// unknown-command error from sentinels.
fn is_redis_error(answer: &[u8]) -> bool {
    const FINE: [&[u8]; 5] = [b"-ASK", b"-ERR unknown command", b"-MOVED", b"-NOAUTH", b"-NOPERM"];
    answer.starts_with(b"-") && !FINE.iter().any(|start| answer.starts_with(start))
}

/// Returns true for a 5xx status line.
fn is_http_error(answer: &[u8]) -> bool {
    answer.get(9) == Some(&b'5')
}

fn named(scheme: &str) -> Option<&'static Protocol> {
    let mut all = PROTOCOLS.iter();
    all.find(|protocol| protocol.schemes.contains(&scheme))
}

/// Returns the default port for a URL scheme.
pub(crate) fn default_port(scheme: &str) -> Option<u16> {
    if scheme == "http" {
        return Some(80);
    }
    named(scheme).map(|protocol| protocol.port)
}

/// Returns the scheme of the software named in a variable such as `REDIS_HOST`.
pub(crate) fn scheme_in_variable(variable: &str) -> Option<&'static str> {
    let variable = variable.to_ascii_lowercase();
    let mut schemes = PROTOCOLS.iter().flat_map(|protocol| protocol.schemes);
    schemes.find(|scheme| **scheme != "https" && variable.contains(**scheme)).copied()
}

/// Returns the URL scheme for a well-known port.
pub(crate) fn scheme_for_port(port: u16) -> Option<&'static str> {
    let mut all = PROTOCOLS.iter().filter(|protocol| protocol.port != 443);
    let protocol = all.find(|protocol| protocol.port == port)?;
    protocol.schemes.first().copied()
}

/// Returns true if the probe for this scheme authenticates. Other probes use unauthenticated
/// requests.
pub(crate) fn logs_in(scheme: &str) -> bool {
    named(scheme).is_some_and(|protocol| protocol.port == REDIS)
}

/// Returns true if the server may require authentication that the probe does not perform.
pub(crate) fn skips_login(address: &Uri) -> bool {
    let scheme = address.scheme_str().unwrap_or_default();
    let has_login = address.authority().is_some_and(|authority| authority.as_str().contains('@'));
    let is_open = ["http", "tcp", "memcached", "zookeeper", "kafka", "nats", "etcd", "mqtt"];
    !(is_open.contains(&scheme) || logs_in(scheme) && has_login)
}

/// Connects to a server, sends the probe and waits for a response.
pub(crate) async fn probe(net: &Net, address: &Uri, limit: Option<Duration>) -> Result<(), String> {
    let limit = limit.unwrap_or(TIMEOUT);
    match timeout(limit, send_probe(net, address)).await {
        Ok(answered) => answered.map_err(|error| error.to_string()),
        Err(_) => Err(format!("the server did not respond within {limit:?}")),
    }
}

async fn send_probe(net: &Net, address: &Uri) -> io::Result<()> {
    let scheme = address.scheme_str().unwrap_or_default();
    let port = address.port_u16().or_else(|| default_port(scheme));
    let host = address.host().unwrap_or_default();
    let mut stream = net.connect_name(host, port.unwrap_or_default()).await?;
    let Some((protocol, first_word)) =
        named(scheme).and_then(|protocol| Some((protocol, protocol.probe_request?)))
    else {
        return Ok(());
    };
    let mut answer = [0; 128];
    if let Some(login) = login(address).filter(|_| logs_in(scheme)) {
        stream.write_all(&login).await?;
        let length = stream.read(&mut answer).await?;
        if !answer[..length].starts_with(b"+") {
            return Err(refusal(&answer[..length]));
        }
    }
    stream.write_all(first_word).await?;
    let length = stream.read(&mut answer).await?;
    let answer = &answer[..length];
    if answer.is_empty() {
        return Err(io::Error::other("the server closed the connection"));
    }
    if (protocol.is_error)(answer) {
        return Err(refusal(answer));
    }
    Ok(())
}

fn refusal(answer: &[u8]) -> io::Error {
    let output = String::from_utf8_lossy(answer);
    let output = output.lines().next().unwrap_or_default();
    let printable: String = output.chars().filter(|c| !c.is_control()).collect();
    io::Error::other(format!("the server responded with `{printable}`"))
}

/// Builds a Redis `AUTH` command from the URL's userinfo.
fn login(address: &Uri) -> Option<Vec<u8>> {
    let (login, _server) = address.authority()?.as_str().rsplit_once('@')?;
    let (user, password) = login.split_once(':').unwrap_or(("", login));
    let words = ["AUTH", user, password].into_iter().filter(|word| !word.is_empty());
    let words: Vec<Vec<u8>> = words.map(|word| percent_decode_str(word).collect()).collect();
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        command.extend(format!("${}\r\n", word.len()).into_bytes());
        command.extend(word);
        command.extend(b"\r\n");
    }
    Some(command)
}

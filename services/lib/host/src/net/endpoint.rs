//! Server addresses of the form `HOST:PORT`.

use std::fmt;
use std::net::Ipv6Addr;

/// A host and a port, written as `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    /// A host name or IP address. IPv6 addresses have no brackets.
    pub host: String,
    /// The port number.
    pub port: u16,
}

impl HostPort {
    /// Parses `HOST:PORT`, or just `HOST` if `default_port` is given. Returns `None` for invalid
    /// input.
    pub fn parse(text: &str, default_port: Option<u16>) -> Option<Self> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !port.contains(']') => (host, port.parse().ok()?),
            _ => (text, default_port?),
        };
        let bare = host.strip_prefix('[').and_then(|h| h.strip_suffix(']'));
        let may_be_in_a_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        let is_good = match bare {
            Some(address) => address.parse::<Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.chars().all(may_be_in_a_name),
        };
        (is_good && port != 0).then(|| Self { host: bare.unwrap_or(host).to_owned(), port })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_port_round_trips_and_rejects_invalid_input() {
        for (text, shown) in [
            ("kvstore.default:8081", "kvstore.default:8081"),
            ("10.0.0.1", "10.0.0.1:80"),
            ("[::1]:8081", "[::1]:8081"),
            ("[::1]", "[::1]:80"),
        ] {
            let endpoint = HostPort::parse(text, Some(80));
            assert_eq!(endpoint.map(|e| e.to_string()).as_deref(), Some(shown));
        }
        for text in ["", ":1", "a:b", "a:0", "a:70000", "::1:80", "a b:1", "http://a:1", "a:1/x"] {
            assert_eq!(HostPort::parse(text, Some(80)), None, "{text}");
        }
        assert_eq!(HostPort::parse("kvstore", None), None);
    }
}

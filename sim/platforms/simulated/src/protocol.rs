//! Parses the start line of an HTTP message, and the header and question of a DNS message.

use std::str::from_utf8;

pub const DNS_PORT: u16 = 53;

/// The first line of an HTTP message.
pub enum StartLine<'a> {
    /// The method and the target: `GET /data`.
    Request(&'a str),
    Status(u16),
    Http2Preface,
}

/// A DNS query or response (RFC 1035, 4.1).
pub struct DnsMessage {
    pub name: String,
    /// The response code, such as 3 for NXDOMAIN.
    pub code: u8,
    is_for_ipv4: bool,
}

impl<'a> StartLine<'a> {
    pub fn parse(data: &'a [u8]) -> Option<Self> {
        let line = data.split(|byte| *byte == b'\r').next()?;
        let line = from_utf8(line).ok()?;
        if let Some(response) = line.strip_prefix("HTTP/1.") {
            return response.split(' ').nth(1)?.parse().ok().map(Self::Status);
        }
        Some(match line.rsplit_once(" HTTP/")? {
            ("PRI *", _) => Self::Http2Preface,
            (request, _) => Self::Request(request),
        })
    }
}

impl DnsMessage {
    /// Parses a message. The fields that a truncated one lacks are empty or zero.
    pub fn parse(data: &[u8]) -> Self {
        let mut labels = Vec::new();
        let mut rest = data.get(12..).unwrap_or_default();
        while let Some((&length @ 1..=63, after)) = rest.split_first()
            && let Some((label, after)) = after.split_at_checked(length.into())
        {
            labels.push(String::from_utf8_lossy(label));
            rest = after;
        }
        let code = data.get(3).map_or(0, |flags| flags & 15);
        // The record type follows the empty root label.
        Self { name: labels.join("."), code, is_for_ipv4: rest.starts_with(&[0, 0, 1]) }
    }

    /// Returns the queried name, if this is an NXDOMAIN response for an IPv4 address.
    pub(crate) fn unknown_address(self) -> Option<String> {
        (self.code == 3 && self.is_for_ipv4).then_some(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nxdomain_for_an_ipv4_address_is_an_unknown_address() {
        for (code, record_type, expected) in [(3, 1, Some("db")), (0, 1, None), (3, 28, None)] {
            let mut data = *b"\0\x01\x01\0\0\x01\0\0\0\0\0\0\x02db\0\0\0\0\x01";
            (data[3], data[17]) = (code, record_type);
            assert_eq!(DnsMessage::parse(&data).unknown_address().as_deref(), expected);
        }
    }
}

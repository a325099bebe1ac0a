//! CIDR ranges for client access rules.

use std::net::IpAddr;

/// A single IP address or a CIDR range such as `10.0.0.0/8`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpNetwork {
    ip: IpAddr,
    bits: u8,
}

impl IpNetwork {
    /// Parses `ADDRESS` or `ADDRESS/BITS`.
    pub fn parse(text: &str) -> Option<Self> {
        let (ip, bits) = match text.split_once('/') {
            Some((ip, bits)) => (ip, Some(bits)),
            None => (text, None),
        };
        let ip: IpAddr = ip.parse().ok()?;
        let widest = if ip.is_ipv4() { 32 } else { 128 };
        let bits = bits.map_or(Some(widest), |bits| bits.parse().ok());
        let bits = bits.filter(|bits| *bits <= widest)?;
        Some(Self { ip, bits })
    }

    /// Returns true if the range contains `ip`.
    pub fn contains(&self, ip: IpAddr) -> bool {
        let (differing, width) = match (self.ip, ip) {
            (IpAddr::V4(own), IpAddr::V4(ip)) => ((own.to_bits() ^ ip.to_bits()).into(), 32),
            (IpAddr::V6(own), IpAddr::V6(ip)) => (own.to_bits() ^ ip.to_bits(), 128),
            _ => return false,
        };
        let counting = u128::checked_shr(differing, width - u32::from(self.bits));
        counting.is_none_or(|counting| counting == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cidr_range_contains_matching_addresses() {
        for (address, network, expected) in [
            ("10.1.2.3", "10.0.0.0/8", true),
            ("11.1.2.3", "10.0.0.0/8", false),
            ("11.1.2.3", "0.0.0.0/0", true),
            ("10.1.2.3", "10.1.2.3", true),
            ("10.1.2.4", "10.1.2.3", false),
            ("fd00::1", "fd00::/8", true),
            ("::1", "::2/128", false),
            ("::1", "fd00::/0", true),
            ("10.1.2.3", "::/0", false),
        ] {
            let network = IpNetwork::parse(network).unwrap();
            assert_eq!(network.contains(address.parse().unwrap()), expected, "{address}");
        }
        for wrong in ["", "a", "10.0.0.0/", "10.0.0.0/33", "::/129", "10.0.0.0/x"] {
            assert_eq!(IpNetwork::parse(wrong), None, "{wrong}");
        }
    }
}

//! Recognizes the values that a workload has written, in any protocol that leaves them unencoded.

use std::collections::BTreeSet;

use memchr::memmem;

/// A shorter value could occur randomly in encrypted or compressed data.
const VALUE_BYTES_MIN: usize = 6;

/// The values that were sent so far. Each consists of a known prefix, any letters, and a number.
#[derive(Default)]
pub(crate) struct WrittenValues {
    prefixes: BTreeSet<String>,
    sent: BTreeSet<Vec<u8>>,
}

impl WrittenValues {
    pub(crate) fn new<'a>(prefixes: impl IntoIterator<Item = &'a str>) -> Self {
        let prefixes = prefixes.into_iter().filter(|prefix| !prefix.is_empty());
        Self { prefixes: prefixes.map(str::to_owned).collect(), sent: BTreeSet::new() }
    }

    /// Adds the values in data that the workload sends.
    pub(crate) fn add(&mut self, data: &[u8]) {
        let values = self.prefixes.iter().flat_map(|prefix| candidates(prefix, data));
        self.sent.extend(values.map(<[u8]>::to_vec));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.sent.is_empty()
    }

    pub(crate) fn occur_in(&self, data: &[u8]) -> bool {
        let mut values = self.prefixes.iter().flat_map(|prefix| candidates(prefix, data));
        values.any(|value| self.sent.contains(value))
    }
}

fn candidates<'a>(prefix: &'a str, data: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
    memmem::find_iter(data, prefix).filter_map(move |start| {
        let rest = &data[start + prefix.len()..];
        let letters = rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count();
        let digits = rest[letters..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        let length = prefix.len() + letters + digits;
        (digits > 0 && length >= VALUE_BYTES_MIN).then(|| &data[start..start + length])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_that_were_sent_are_recognized() {
        let mut values = WrittenValues::new(["order", "o", ""]);
        values.add(br#"POST /orders {"name":"order12","code":"o3"}"#);
        assert!(values.occur_in(b"$7\r\norder12\r\n"));
        for other in ["order1", "order123", "orders", "o3", "12"] {
            assert!(!values.occur_in(other.as_bytes()), "{other}");
        }
    }
}

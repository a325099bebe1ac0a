//! On-disk serialization, which `borsh` derives from the types. This module adds SQLite values and
//! checksummed files.

use std::io::{self, Read, Write};

use borsh::{BorshDeserialize, BorshSerialize};
use crc::{CRC_32_ISCSI, Crc};
use rusqlite::types::Value;

pub(crate) const CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);

/// A serializable SQLite value.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredValue(pub Value);

impl BorshSerialize for StoredValue {
    fn serialize<W: Write>(&self, out: &mut W) -> io::Result<()> {
        match &self.0 {
            Value::Null => 0u8.serialize(out),
            Value::Integer(number) => (1u8, number).serialize(out),
            Value::Real(number) => (2u8, number).serialize(out),
            Value::Text(text) => (3u8, text).serialize(out),
            Value::Blob(bytes) => (4u8, bytes).serialize(out),
        }
    }
}

impl BorshDeserialize for StoredValue {
    fn deserialize_reader<R: Read>(from: &mut R) -> io::Result<Self> {
        Ok(Self(match u8::deserialize_reader(from)? {
            0 => Value::Null,
            1 => Value::Integer(i64::deserialize_reader(from)?),
            2 => Value::Real(f64::deserialize_reader(from)?),
            3 => Value::Text(String::deserialize_reader(from)?),
            4 => Value::Blob(Vec::deserialize_reader(from)?),
            _ => return Err(io::ErrorKind::InvalidData.into()),
        }))
    }
}

/// Serializes `content` and appends it to `out`.
pub(crate) fn put(out: &mut Vec<u8>, content: &impl BorshSerialize) {
    content.serialize(out).expect("writing to a Vec cannot fail, and SQLite has no NaN");
}

/// Encodes a file: the magic bytes `kind`, the serialized content, and a checksum.
pub fn seal(kind: &[u8], content: &impl BorshSerialize) -> Vec<u8> {
    let mut out = kind.to_vec();
    put(&mut out, content);
    let crc = CRC.checksum(&out);
    put(&mut out, &crc);
    out
}

/// Decodes the output of [`seal`]. Returns `None` if the bytes are corrupt or of another kind.
pub fn unseal<T: BorshDeserialize>(kind: &[u8], bytes: &[u8]) -> Option<T> {
    let (body, crc) = bytes.split_at_checked(bytes.len().checked_sub(4)?)?;
    let content = body.strip_prefix(kind)?;
    let whole = crc == CRC.checksum(body).to_le_bytes();
    whole.then(|| borsh::from_slice(content).ok()).flatten()
}

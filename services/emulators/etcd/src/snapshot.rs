//! The snapshot file that `Maintenance.Snapshot` sends, `etcdctl snapshot save` writes, and a
//! member can be restored from.
//!
//! It holds a length (8 bytes, big-endian), the store, and zero padding to a multiple of 512 bytes,
//! which etcdctl uses to detect a trailing checksum. Out of scope: bbolt's format, so the real
//! `etcdctl snapshot status` and `restore` cannot read the file.

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::store::EtcdStore;

const LENGTH_BYTES: usize = 8;
const PAGE_BYTES: usize = 512;
/// Size of the SHA-256 digest at the end of a file written by etcdctl.
const DIGEST_BYTES: usize = 32;

/// Encodes the store as a snapshot file, without a digest.
pub fn file(store: &EtcdStore) -> Bytes {
    let content = store.snapshot();
    let mut file = Vec::with_capacity(content.len() + PAGE_BYTES);
    file.extend((content.len() as u64).to_be_bytes());
    file.extend_from_slice(&content);
    file.resize(file.len().next_multiple_of(PAGE_BYTES), 0);
    file.into()
}

/// Decodes a snapshot file, with or without a digest. The error describes what is invalid.
pub fn read(file: &[u8]) -> Result<EtcdStore, String> {
    let file = match file.len() % PAGE_BYTES {
        0 => file,
        DIGEST_BYTES => {
            let (content, digest) = file.split_at(file.len() - DIGEST_BYTES);
            if Sha256::digest(content).as_slice() != digest {
                return Err("the SHA-256 digest does not match the content".to_owned());
            }
            content
        }
        _ => {
            return Err(format!(
                "the file is truncated: it has only {size} bytes",
                size = file.len()
            ));
        }
    };
    let (length, rest) = file.split_first_chunk::<LENGTH_BYTES>().ok_or("the file is empty")?;
    let length = usize::try_from(u64::from_be_bytes(*length)).ok();
    let content = length
        .and_then(|length| rest.get(..length))
        .ok_or("the length field exceeds the file size")?;
    EtcdStore::restore(content)
}

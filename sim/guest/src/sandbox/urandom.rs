//! The FIFO that serves as `/dev/random` and `/dev/urandom`.

use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;

use squall_fault::SeededRandom;
use squall_fault::random::reseed_key;

pub(crate) struct Urandom {
    file: File,
    /// The real device and inode number.
    pub(crate) id: (u64, u64),
    /// The bytes to write next.
    bytes: Vec<u8>,
    /// The [`reseed_key`] with which the buffered bytes were generated.
    key: u64,
}

impl Urandom {
    pub(crate) fn new(file: File, random: &mut SeededRandom) -> Self {
        let id = file.metadata().map(|it| (it.dev(), it.ino())).unwrap_or_default();
        Self { file, id, bytes: generate_random_bytes(random), key: reseed_key() }
    }

    /// Replaces the buffered bytes if the run has been reseeded since they were generated.
    pub(crate) fn follow_reseed(&mut self, random: &mut SeededRandom) {
        if std::mem::replace(&mut self.key, reseed_key()) != reseed_key() {
            while self.file.read(&mut self.bytes).is_ok_and(|count| count > 0) {}
            self.bytes = generate_random_bytes(random);
            self.fill(random);
        }
    }

    pub(crate) fn fill(&mut self, random: &mut SeededRandom) {
        while self.file.write(&self.bytes).is_ok() {
            self.bytes = generate_random_bytes(random);
        }
    }
}

/// Returns `PIPE_BUF` random bytes, the largest atomic pipe write.
fn generate_random_bytes(random: &mut SeededRandom) -> Vec<u8> {
    Vec::from_iter((0..512).map(|_| random.next().to_le_bytes())).into_flattened()
}

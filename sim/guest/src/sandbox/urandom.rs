//! The FIFO that serves as `/dev/random` and `/dev/urandom`.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::MetadataExt;

use squall_fault::SeededRandom;

pub(crate) struct Urandom {
    file: File,
    /// The real device and inode number.
    pub(crate) id: (u64, u64),
    /// The bytes to write next.
    bytes: Vec<u8>,
}

impl Urandom {
    pub(crate) fn new(file: File, random: &mut SeededRandom) -> Self {
        let id = file.metadata().map(|it| (it.dev(), it.ino())).unwrap_or_default();
        Self { file, id, bytes: generate_random_bytes(random) }
    }

    pub(crate) fn fill(&mut self, random: &mut SeededRandom) {
        while self.file.write(&self.bytes).is_ok() {
            self.bytes = generate_random_bytes(random);
        }
    }
}

/// Returns `PIPE_BUF` random bytes, the largest atomic pipe write.
fn generate_random_bytes(random: &mut SeededRandom) -> Vec<u8> {
    (0..512).flat_map(|_| random.next().to_le_bytes()).collect()
}

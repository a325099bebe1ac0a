//! Limits on an image's unpacked size and file count. A few kilobytes of archive can expand to fill
//! any disk.

use std::cell::Cell;
use std::io;

use crate::error::invalid_data;

pub(crate) struct Budget {
    bytes_max: u64,
    bytes: Cell<u64>,
    files_max: u64,
    files: Cell<u64>,
}

impl Budget {
    pub(crate) fn new(bytes_max: u64, files_max: u64) -> Self {
        Self { bytes_max, bytes: Cell::new(0), files_max, files: Cell::new(0) }
    }

    pub(crate) fn take_bytes(&self, bytes: u64) -> io::Result<()> {
        self.bytes.set(self.bytes.get().saturating_add(bytes));
        if self.bytes.get() > self.bytes_max {
            return Err(invalid_data(format!(
                "the image is larger than {} MB",
                self.bytes_max / 1_000_000
            )));
        }
        Ok(())
    }

    pub(crate) fn take_file(&self) -> io::Result<()> {
        self.files.set(self.files.get() + 1);
        if self.files.get() > self.files_max {
            return Err(invalid_data(format!("the image has more than {} files", self.files_max)));
        }
        Ok(())
    }

    pub(crate) fn taken_bytes(&self) -> u64 {
        self.bytes.get()
    }
}

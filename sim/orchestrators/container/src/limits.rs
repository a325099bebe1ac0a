//! Limits on the size of a system, and on what its files may expand to.
//!
//! A depth limit alone does not bound includes or variables: 16 levels with four references each
//! expand to 4^16 copies. Readers therefore charge what they copy to an [`ExpansionBudget`].

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use squall_view::FILE_MAX_BYTES;
use squall_yaml::{YamlNode, YamlValue};

/// Maximum number of replicas of one service or workload.
pub const REPLICAS_MAX: u32 = 1_000;

/// Maximum number of containers or pods that a system starts with.
pub const CONTAINERS_MAX: u64 = 2_000;

/// The default budget. It is far above the size of real configurations.
const DEFAULT_BYTES: usize = 32 << 20;

/// The charge for opening a file, in addition to its contents.
const FILE_BYTES: usize = 8 << 10;

/// The charge for a YAML node, in addition to its text.
const NODE_BYTES: usize = 64;

/// Reads a text file that the user named on the command line, up to the size limit of project
/// files. It must be a regular file, or an inherited pipe such as `/dev/stdin`.
///
/// # Errors
///
/// Also fails if the file is not UTF-8.
pub fn read_named_file(path: &Path) -> io::Result<String> {
    let kind = fs::metadata(path)?.file_type();
    let is_inherited = path.starts_with("/dev") || path.starts_with("/proc");
    if !(kind.is_file() || kind.is_dir() || (kind.is_fifo() && is_inherited)) {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    if File::open(path)?.take(FILE_MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 > FILE_MAX_BYTES {
        return Err(io::Error::other(format!("it exceeds the limit of {FILE_MAX_BYTES} bytes")));
    }
    squall_host::launch::text(bytes)
}

/// Returns the ASCII characters of a file other than NUL. The keys of a YAML file remain in any common
/// encoding, so a search can tell whether a file that it cannot decode is relevant.
pub fn ascii_only(bytes: &[u8]) -> String {
    bytes.iter().filter(|byte| (1..0x80).contains(*byte)).map(|byte| char::from(*byte)).collect()
}

/// The number of bytes that a reader may still produce. Once a charge fails, all later ones fail.
#[derive(Debug)]
pub struct ExpansionBudget {
    limit_bytes: usize,
    used_bytes: Cell<usize>,
}

impl Default for ExpansionBudget {
    fn default() -> Self {
        Self::new(DEFAULT_BYTES)
    }
}

impl ExpansionBudget {
    pub fn new(limit_bytes: usize) -> Self {
        Self { limit_bytes, used_bytes: Cell::new(0) }
    }

    pub fn is_exceeded(&self) -> bool {
        self.used_bytes.get() > self.limit_bytes
    }

    /// Charges `bytes`.
    ///
    /// # Errors
    ///
    /// Returns a message without a location if the budget is exceeded.
    pub fn charge(&self, bytes: usize) -> Result<(), String> {
        self.used_bytes.set(self.used_bytes.get().saturating_add(bytes));
        if self.is_exceeded() {
            let limit_mib = self.limit_bytes >> 20;
            return Err(format!(
                "the expanded input exceeds the limit of {limit_mib} MiB; remove repeated references to files or variables"
            ));
        }
        Ok(())
    }

    /// Charges one read of a file with these contents.
    pub fn charge_file(&self, text: &str) -> Result<(), String> {
        self.charge(FILE_BYTES + text.len())
    }

    /// Charges one copy of a YAML tree.
    pub fn charge_tree(&self, node: &YamlNode) -> Result<(), String> {
        self.charge(NODE_BYTES + node.text().map_or(0, str::len))?;
        match &node.value {
            YamlValue::List(items) => items.iter().try_for_each(|item| self.charge_tree(item)),
            YamlValue::Map(entries) => entries.iter().try_for_each(|(key, value)| {
                self.charge(key.text.len())?;
                self.charge_tree(value)
            }),
            _ => Ok(()),
        }
    }
}

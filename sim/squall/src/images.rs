//! Looks up the images of a test as the command line does.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use squall_container::ImageUnavailable;
use squall_host::Mutex;
use squall_record::untrusted::printable;
use squall_scenario::{ImageLookup, ProjectPermissions};
use squall_testbed::Frontend;
use squall_testbed::child::{self, ChildSettings};
use squall_testbed::images::{self, PullMode};

use crate::seeds;

/// The limits for building or pulling one image.
const OBTAIN: ChildSettings = ChildSettings {
    real_time: Duration::from_hours(1),
    memory_bytes: u64::MAX,
    captures_output: false,
};

pub(crate) fn lookup(permissions: ProjectPermissions) -> ImageLookup {
    let is_replay = std::env::var_os(seeds::TRACE).is_some();
    let mode = if is_replay { PullMode::MissingOnly } else { PullMode::Enabled };
    let obtain = images::lookup(permissions, mode, Arc::new(Stderr));
    let obtained = Mutex::new(BTreeMap::new());
    ImageLookup::new(move |archives, image| {
        // Unpacking preserves the owners of files only in a user namespace, which a multi-threaded
        // process cannot enter.
        let in_child = || {
            let work = |_| {
                squall_guest::become_root();
                obtain(archives, image)
            };
            child::run(OBTAIN, work, drop).map_err(ImageUnavailable::Broken)?
        };
        let locked = || {
            let found = in_child()?;
            // The lock of the child has ended with it. This one keeps other processes from removing the image.
            let lock = images::store().and_then(|store| store.get_by_root(&found.root));
            let lock = lock.map_err(|error| ImageUnavailable::Broken(error.to_string()))?;
            let removed = || format!("{} was removed from the cache; try again", image.reference);
            Ok((found, lock.ok_or_else(|| ImageUnavailable::Broken(removed()))?))
        };
        let mut obtained = obtained.lock();
        let entry = obtained.entry(format!("{archives:?} {image:?}")).or_insert_with(locked);
        entry.clone().map(|(found, _lock)| found)
    })
}

/// Bypasses the output capture of the test harness, whose buffer is lost with a child process.
pub(crate) struct Stderr;

impl Frontend for Stderr {
    fn print(&self, line: &str) {
        // A failure to write to stderr cannot be reported.
        drop(writeln!(std::io::stderr(), "{}", printable(line)));
    }
}

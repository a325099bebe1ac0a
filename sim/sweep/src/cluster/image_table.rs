//! Records the results of the client's image lookups, and repeats them on a worker. A worker therefore
//! uses the same images without a registry, credentials or a container engine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use squall_container::{ImageUnavailable, LocalImage, WantedImage};
use squall_host::Mutex;
use squall_scenario::{ImageLookup, ProgramRegistry};

/// The result of each lookup, by its `key`.
#[derive(Clone, Default)]
pub struct ImageTable(Arc<Mutex<BTreeMap<String, Lookup>>>);

type Lookup = Result<LocalImage, ImageUnavailable>;

impl ImageTable {
    /// Returns a copy of `programs` that records its lookups in this table.
    pub fn recording(&self, programs: &ProgramRegistry) -> ProgramRegistry {
        let mut programs = programs.clone();
        programs.images = programs.images.map(|lookup| {
            let table = self.clone();
            ImageLookup::new(move |archives, image| {
                let result = lookup.find(archives, image);
                table.0.lock().insert(key(archives, image), result.clone());
                result
            })
        });
        programs
    }

    /// Returns a copy of `programs` that looks up images only in this table.
    pub fn replaying(self, programs: &ProgramRegistry) -> ProgramRegistry {
        let mut programs = programs.clone();
        programs.images = Some(ImageLookup::new(move |archives, image| {
            let entry = self.0.lock().get(&key(archives, image)).cloned();
            let missing =
                || format!("the image {} was not uploaded to the worker", image.reference);
            entry.unwrap_or_else(|| Err(ImageUnavailable::Broken(missing())))
        }));
        programs
    }

    /// Returns the root directories of the images that were found.
    pub(super) fn roots(&self) -> Vec<PathBuf> {
        self.0.lock().values().flatten().map(|image| image.root.clone()).collect()
    }

    pub(super) fn to_json(&self) -> io::Result<String> {
        Ok(serde_json::to_string(&*self.0.lock())?)
    }

    /// Reads the table of the client on a worker.
    ///
    /// # Errors
    ///
    /// Fails if the file is unreadable or invalid.
    pub fn read(path: &Path) -> io::Result<Self> {
        Ok(Self(Arc::new(Mutex::new(serde_json::from_slice(&fs::read(path)?)?))))
    }
}

fn key(archives: &[PathBuf], image: &WantedImage) -> String {
    format!("{archives:?} {image:?}")
}

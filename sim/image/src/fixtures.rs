//! Builds image archives for tests byte by byte, including malicious ones that no tool would
//! produce.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tar::{EntryType, Header};

use crate::catalogue::digest;
use crate::{ImageFinder, ImageStore};

#[derive(Default)]
pub(crate) struct LayerBuilder(Vec<u8>);

pub(crate) fn layer() -> LayerBuilder {
    LayerBuilder::default()
}

impl LayerBuilder {
    pub(crate) fn file(self, name: &str, content: &str) -> Self {
        self.entry(EntryType::Regular, name, "", 0o644, content.as_bytes())
    }

    pub(crate) fn directory(self, name: &str, mode: u32) -> Self {
        self.entry(EntryType::Directory, name, "", mode, b"")
    }

    pub(crate) fn link(self, name: &str, target: &str) -> Self {
        self.entry(EntryType::Symlink, name, target, 0o777, b"")
    }

    pub(crate) fn hard_link(self, name: &str, target: &str) -> Self {
        self.entry(EntryType::Link, name, target, 0o644, b"")
    }

    pub(crate) fn entry(
        self,
        kind: EntryType,
        name: &str,
        target: &str,
        mode: u32,
        content: &[u8],
    ) -> Self {
        self.header(content, |header| {
            header.set_entry_type(kind);
            header.set_mode(mode);
            // Bypass `set_path`, which rejects some of these names.
            let old = header.as_old_mut();
            old.name[..name.len()].copy_from_slice(name.as_bytes());
            old.linkname[..target.len()].copy_from_slice(target.as_bytes());
        })
    }

    /// Adds a GNU long name for the next entry. It may have any length and any bytes.
    pub(crate) fn long_name(self, name: &[u8]) -> Self {
        self.header(name, |header| {
            header.set_entry_type(EntryType::GNULongName);
            header.set_path("././@LongLink").unwrap();
        })
    }

    /// Adds a pax attribute for the next entry.
    pub(crate) fn pax(self, key: &str, value: &[u8]) -> Self {
        let mut line = [format!(" {key}=").as_bytes(), value, b"\n"].concat();
        let mut length = line.len() + 1;
        while length != line.len() + length.to_string().len() {
            length = line.len() + length.to_string().len();
        }
        line.splice(0..0, length.to_string().into_bytes());
        self.entry(EntryType::XHeader, "pax", "", 0o644, &line)
    }

    pub(crate) fn header(mut self, content: &[u8], fill: impl FnOnce(&mut Header)) -> Self {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(1_000_000_000);
        fill(&mut header);
        header.set_cksum();
        self.0.extend(header.as_bytes());
        self.0.extend(content);
        self.0.resize(self.0.len().next_multiple_of(512), 0);
        self
    }

    pub(crate) fn bytes(mut self) -> Vec<u8> {
        self.0.extend([0; 1024]);
        self.0
    }
}

/// The files of an archive, as (name, content).
pub(crate) type Files = Vec<(String, Vec<u8>)>;

pub(crate) fn config(layers: &[Vec<u8>], architecture: &str) -> Vec<u8> {
    let diff_ids: Vec<_> = layers.iter().map(|layer| digest(layer)).collect();
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "config": {"Cmd": ["run"], "User": "app"},
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
    });
    config.to_string().into_bytes()
}

/// Returns the files of a `docker save` archive with one image.
pub(crate) fn saved(name: &str, layers: Vec<Vec<u8>>) -> Files {
    let config = config(&layers, crate::ARCHITECTURE);
    let mut files = vec![("config.json".to_owned(), config)];
    let named = |index: usize| format!("{index}/layer.tar");
    let names: Vec<_> = (0..layers.len()).map(named).collect();
    files.extend(names.iter().cloned().zip(layers));
    let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": names}]);
    files.push(("manifest.json".to_owned(), manifest.to_string().into_bytes()));
    files
}

/// Builder for an OCI image layout.
#[derive(Default)]
pub(crate) struct Layout(pub(crate) Files);

impl Layout {
    /// Adds a blob and returns its descriptor.
    pub(crate) fn blob(&mut self, content: Vec<u8>) -> Value {
        let digest = digest(&content);
        let described = json!({"digest": digest, "size": content.len()});
        self.0.push((format!("blobs/{}", digest.replace(':', "/")), content));
        described
    }

    /// Adds a manifest with its config and layers. Each layer is given as (uncompressed, stored).
    pub(crate) fn image(&mut self, layers: Vec<(Vec<u8>, Vec<u8>)>, architecture: &str) -> Value {
        let (plain, packed): (Vec<_>, Vec<_>) = layers.into_iter().unzip();
        let config = self.blob(config(&plain, architecture));
        let layers: Vec<_> = packed.into_iter().map(|layer| self.blob(layer)).collect();
        self.json(&json!({"config": config, "layers": layers}))
    }

    pub(crate) fn json(&mut self, content: &Value) -> Value {
        self.blob(content.to_string().into_bytes())
    }

    pub(crate) fn index(mut self, manifests: Value) -> Files {
        let index = json!({"manifests": manifests}).to_string().into_bytes();
        self.0.push(("index.json".to_owned(), index));
        self.0
    }
}

pub(crate) fn tar(files: &Files) -> Vec<u8> {
    let add = |tar: LayerBuilder, (name, content): &(String, Vec<u8>)| {
        tar.entry(EntryType::Regular, name, "", 0o644, content)
    };
    files.iter().fold(LayerBuilder::default(), add).bytes()
}

pub(crate) const STORE_MAX_BYTES: u64 = 10_000_000;

/// A temporary directory for a test's store and archives.
pub(crate) struct TestDir(tempfile::TempDir);

impl TestDir {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, content).unwrap();
        path
    }

    pub(crate) fn store(&self) -> ImageStore {
        ImageStore::open(self.path().join("store"), STORE_MAX_BYTES).unwrap()
    }

    /// Returns an image finder that uses neither Docker nor Podman.
    pub(crate) fn finder(&self, sources: Vec<PathBuf>) -> ImageFinder {
        ImageFinder::new(self.store(), sources).with_engines(Vec::new())
    }
}

//! Lists the images in an archive, from `index.json` (OCI image layout) and from the
//! `manifest.json` of `docker save`. Newer archives have both.

use std::collections::BTreeMap;
use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

use crate::archive::Archive;
use crate::error::{ArchiveError, invalid_data};
use crate::name::{ImageName, is_digest};

/// Maximum number of manifests read per archive. Nested image indexes could otherwise cause an
/// unbounded number of reads.
const MANIFESTS_MAX: usize = 2000;

pub(crate) struct Catalogue {
    pub(crate) archive: Archive,
    images: Listed,
}

/// An image as listed in its archive, before its config is read.
#[derive(Default)]
pub(crate) struct ListedImage {
    names: Vec<ImageName>,
    /// Digests of the image's manifest and of the indexes that refer to it.
    pub(crate) digests: Vec<String>,
    config: String,
    pub(crate) layers: Vec<String>,
}

/// Images keyed by config path, because an image with two names can be listed twice.
type Listed = BTreeMap<String, ListedImage>;

/// The fields of an image config that Squall uses.
#[derive(Deserialize)]
pub(crate) struct ImageConfig {
    #[serde(default)]
    architecture: String,
    #[serde(default)]
    os: String,
    config: Option<Box<RawValue>>,
    rootfs: RootFs,
    #[serde(skip)]
    pub(crate) digest: String,
}

#[derive(Deserialize)]
struct RootFs {
    #[serde(default, deserialize_with = "or_empty")]
    diff_ids: Vec<String>,
}

/// An entry of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerManifestEntry {
    config: String,
    #[serde(default, deserialize_with = "or_empty")]
    repo_tags: Vec<String>,
    #[serde(default, deserialize_with = "or_empty")]
    layers: Vec<String>,
}

#[derive(Deserialize)]
struct IndexOrManifest {
    #[serde(default, deserialize_with = "or_empty")]
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    /// Set in a signature or another artifact, which is not an image.
    #[serde(rename = "artifactType")]
    artifact_type: Option<String>,
    #[serde(default, deserialize_with = "or_empty")]
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    #[serde(default, deserialize_with = "or_empty")]
    annotations: BTreeMap<String, String>,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
pub(crate) struct Platform {
    pub(crate) architecture: String,
    pub(crate) os: String,
    #[cfg_attr(not(feature = "registry"), allow(dead_code))]
    pub(crate) variant: Option<String>,
}

impl Platform {
    pub(crate) fn is_supported(&self) -> bool {
        self.os == "linux" && self.architecture == crate::ARCHITECTURE
    }
}

impl Catalogue {
    pub(crate) fn from_archive(archive: Archive) -> Result<Self, ArchiveError> {
        let index = optional(&archive, "index.json")?;
        let manifest = optional(&archive, "manifest.json")?;
        if index.is_none() && manifest.is_none() {
            let reason =
                "no index.json or manifest.json: expected an OCI layout or `docker save` output";
            return Err(ArchiveError::at("archive root")(invalid_data(reason)));
        }
        let mut images = Listed::new();
        if let Some(index) = index {
            read_index(&archive, &index, &mut images)?;
        }
        let saved: Vec<DockerManifestEntry> = match manifest {
            Some(manifest) => json(&manifest).map_err(ArchiveError::at("manifest.json"))?,
            None => Vec::new(),
        };
        for one in saved {
            let image = listed(&mut images, one.config);
            image.names.extend(names(&one.repo_tags));
            image.layers = one.layers; // Docker 25.0 omits them from the index
        }
        Ok(Self { archive, images })
    }

    /// Returns the images with this name, one per platform.
    pub(crate) fn named<'a>(
        &'a self,
        name: &'a ImageName,
    ) -> impl Iterator<Item = &'a ListedImage> {
        self.images.values().filter(move |image| match name.digest() {
            Some(digest) => image.digests.iter().any(|one| one == digest),
            None => image.names.contains(name),
        })
    }

    /// Returns the images whose config, manifest or index has this digest.
    pub(crate) fn with_id<'a>(&'a self, id: &'a str) -> impl Iterator<Item = &'a ListedImage> {
        self.images.values().filter(move |image| {
            let config = || self.archive.read_metadata_file(&image.config);
            image.digests.iter().any(|one| one == id) || config().is_ok_and(|it| digest(&it) == id)
        })
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ListedImage> {
        self.images.values()
    }

    pub(crate) fn config(&self, image: &ListedImage) -> Result<ImageConfig, ArchiveError> {
        let location = || format!("{:?}", image.config);
        let text =
            self.archive.read_metadata_file(&image.config).map_err(ArchiveError::at(location()))?;
        let mut config: ImageConfig = json(&text).map_err(ArchiveError::at(location()))?;
        config.digest = digest(&text);
        let in_manifest = image.layers.len();
        let in_config = config.rootfs.diff_ids.len();
        if in_manifest != in_config {
            let reason = format!(
                "the image config lists {in_config} layers, but the manifest lists {in_manifest}"
            );
            return Err(ArchiveError::at(location())(invalid_data(reason)));
        }
        Ok(config)
    }
}

impl ListedImage {
    /// Returns the total size of the image's layers as stored in the archive.
    pub(crate) fn size_bytes(&self, archive: &Archive) -> u64 {
        let sizes = self.layers.iter().map(|layer| archive.file(layer).map_or(0, |it| it.length()));
        sizes.sum()
    }
}

impl ImageConfig {
    pub(crate) fn platform(&self) -> String {
        format!("{}/{}", self.os, self.architecture)
    }

    /// Returns the `config` object (entrypoint, environment and so on) as JSON.
    pub(crate) fn runtime_config(&self) -> &str {
        self.config.as_ref().map_or("{}", |config| config.get())
    }

    /// Returns the digest of each uncompressed layer (`diff_ids`).
    pub(crate) fn layers(&self) -> &[String] {
        &self.rootfs.diff_ids
    }
}

pub(crate) fn digest(text: &[u8]) -> String {
    format_digest(&Sha256::digest(text))
}

pub(crate) fn format_digest(hash: &[u8]) -> String {
    let hex: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{hex}")
}

fn read_index(archive: &Archive, index: &[u8], images: &mut Listed) -> Result<(), ArchiveError> {
    let index: IndexOrManifest = json(index).map_err(ArchiveError::at("index.json"))?;
    let top = |one| (one, Vec::new(), Vec::new());
    let mut pending: Vec<_> = index.manifests.into_iter().map(top).collect();
    pending.reverse();

    let mut count = 0;
    while let Some((one, mut image_names, mut digests)) = pending.pop() {
        // This also skips `unknown/unknown` entries, which are build attestations.
        if !one.platform.as_ref().is_none_or(Platform::is_supported) {
            continue;
        }
        count += 1;
        if count > MANIFESTS_MAX {
            let reason =
                invalid_data(format!("the index refers to more than {MANIFESTS_MAX} manifests"));
            return Err(ArchiveError::at("index.json")(reason));
        }

        let location = blob(&one.digest).map_err(ArchiveError::at("index.json"))?;
        // Docker lists the manifests of all platforms but saves only those it has.
        let Some(text) = optional(archive, &location)? else {
            continue;
        };
        if digest(&text) != one.digest {
            return Err(ArchiveError::at(location)(invalid_data(
                "corrupt manifest: digest mismatch",
            )));
        }

        // The second annotation is often a bare tag, so prefer the first.
        let keys = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];
        if image_names.is_empty() {
            image_names = names(keys.iter().find_map(|key| one.annotations.get(*key)));
        }
        digests.push(one.digest);

        let node: IndexOrManifest = json(&text).map_err(ArchiveError::at(&location))?;
        for inner in node.manifests.into_iter().rev() {
            pending.push((inner, image_names.clone(), digests.clone()));
        }
        if let Some(config) = node.config.filter(|_| node.artifact_type.is_none()) {
            let layers = node.layers.iter().map(|layer| blob(&layer.digest));
            let layers = layers.collect::<io::Result<_>>().map_err(ArchiveError::at(&location))?;
            let config = blob(&config.digest).map_err(ArchiveError::at(location))?;
            let image = listed(images, config);
            image.names.extend(image_names);
            image.digests.extend(digests);
            image.layers = layers;
        }
    }
    Ok(())
}

fn listed(images: &mut Listed, config: String) -> &mut ListedImage {
    let new = || ListedImage { config: config.clone(), ..ListedImage::default() };
    images.entry(config.clone()).or_insert_with(new)
}

fn names<'a>(texts: impl IntoIterator<Item = &'a String>) -> Vec<ImageName> {
    texts.into_iter().filter_map(|text| ImageName::parse(text).ok()).collect()
}

fn blob(digest: &str) -> io::Result<String> {
    if !is_digest(digest) {
        return Err(invalid_data(format!("{digest:?} is not a SHA-256 digest")));
    }
    Ok(format!("blobs/{}", digest.replace(':', "/")))
}

fn optional(archive: &Archive, name: &str) -> Result<Option<Vec<u8>>, ArchiveError> {
    match archive.read_metadata_file(name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        text => text.map(Some).map_err(ArchiveError::at(name)),
    }
}

/// Deserializes `null` as the default value, because Go encodes an empty list that way.
fn or_empty<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    value: D,
) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}

fn json<T: DeserializeOwned>(text: &[u8]) -> io::Result<T> {
    serde_json::from_slice(text).map_err(|error| invalid_data(error.to_string()))
}

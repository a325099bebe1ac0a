//! Collects what the build of a service needs from the merged and interpolated Compose files.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use squall_container::ImageBuild;
use squall_container::images::BuildSecret;
use squall_host::Diagnostic;
use squall_yaml::YamlNode;

use super::ComposeService;
use super::paths::is_inherited;

/// The keys of `build` that have fields of their own.
const PARSED: [&str; 5] =
    ["additional_contexts", "args", "context", "dockerfile", "dockerfile_inline"];

/// The keys of `build` that are for publishing an image. A run must neither move a tag nor write a
/// cache, and needs only the local platform.
const PUBLISHING: [&str; 5] = ["cache_to", "platforms", "provenance", "sbom", "tags"];

/// The `build` section of a service.
#[derive(Clone, Debug)]
pub struct ServiceBuild {
    pub(crate) service: String,
    /// The service's `image`.
    pub(crate) image: Option<String>,
    /// The further names that Compose gives the image.
    pub(crate) tags: Vec<String>,
    /// False if none of the service's profiles is active.
    pub(crate) is_active: bool,
    pub(crate) settings: ImageBuild,
    pub(crate) inline_dockerfile: Option<String>,
    pub(crate) additional_contexts: BTreeMap<String, String>,
    pub(crate) platform: Option<String>,
    /// The keys that the builder gets as they are.
    pub(crate) keys: Map<String, Value>,
    pub(crate) secrets: BTreeMap<String, BuildSecret>,
    /// An error for each path outside the project.
    pub(crate) outside_paths: Vec<Diagnostic>,
}

impl ServiceBuild {
    /// Returns `None` if the service has no `build`. `root` is the merged file.
    pub(super) fn new(
        service: &ComposeService,
        is_active: bool,
        root: &YamlNode,
        variables: &BTreeMap<String, String>,
    ) -> Option<Self> {
        let settings = service.build.clone()?.value;
        let section = &service.config["build"];
        let mut keys = section.as_object().cloned().unwrap_or_default();
        keys.retain(|key, _| {
            !PARSED.contains(&&**key) && !PUBLISHING.contains(&&**key) && !key.starts_with("x-")
        });

        // Compose takes an argument without a value from its environment, which has the proxies.
        let args = entries(&section["args"]).into_keys().map(|name| {
            let value =
                settings.args.get(&name).filter(|it| !it.is_empty() || !is_inherited(&name));
            (name, Value::from(value.cloned()))
        });
        keys.insert("args".to_owned(), args.collect());

        let used = section["secrets"].as_array().into_iter().flatten();
        let secrets = used.filter_map(|entry| {
            let name = entry.as_str().or(entry["source"].as_str())?;
            let text = |key| root.get("secrets")?.get(name)?.get(key)?.text();
            let secret = match text("file") {
                Some(file) => BuildSecret::File(file.to_owned()),
                None => BuildSecret::Value(
                    variables.get(text("environment")?).cloned().unwrap_or_default(),
                ),
            };
            Some((name.to_owned(), secret))
        });

        Some(Self {
            service: service.name.clone(),
            image: service.image.as_ref().map(|image| image.value.clone()),
            tags: serde_json::from_value(section["tags"].clone()).unwrap_or_default(),
            is_active,
            inline_dockerfile: service.inline_dockerfile.clone(),
            additional_contexts: entries(&section["additional_contexts"]),
            platform: service.config["platform"].as_str().map(str::to_owned),
            secrets: secrets.collect(),
            settings,
            keys,
            outside_paths: Vec::new(),
        })
    }
}

/// Reads a mapping, or a list of `NAME=VALUE`. A value that is not a string is empty.
fn entries(section: &Value) -> BTreeMap<String, String> {
    let mapped = section.as_object().into_iter().flatten();
    let mapped = mapped.map(|(name, value)| (&**name, value.as_str().unwrap_or_default()));
    let listed = section.as_array().into_iter().flatten().filter_map(Value::as_str);
    let listed = listed.map(|entry| entry.split_once('=').unwrap_or((entry, "")));
    mapped.chain(listed).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

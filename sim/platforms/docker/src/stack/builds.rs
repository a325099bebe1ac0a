//! Renames the images that a project builds, which would otherwise replace the user's images of the
//! same name. The new names are the same for all runs, so images do not accumulate.

use std::collections::BTreeMap;

use bollard::Docker;
use bollard::query_parameters::InspectImageOptions;
use serde_json::Value;

use super::{entries, image, retain};

/// The prefix of the names of the images that Squall builds.
pub(super) const BUILT: &str = "squall-built/";

/// Returns the original names of each renamed image.
pub(super) fn rename(root: &mut Value, project: &str) -> BTreeMap<String, Vec<String>> {
    let built_name = |service: &str| format!("{BUILT}{project}-{service}").to_lowercase();
    let mut originals = BTreeMap::new();
    let mut builders = BTreeMap::new();
    for (name, service) in entries(root, "services") {
        // Compose v1 joins the parts of a default name with `_`.
        let default = || ["-", "_"].map(|it| format!("{project}{it}{name}").to_lowercase()).into();
        let names: Vec<String> = image(service).map_or_else(default, |image| vec![image]);
        let Some(build) = service.get_mut("build") else { continue };
        // These would write to the user's tags, directories or registry.
        retain(Some(build), |key| !["tags", "cache_to"].contains(&key));
        for original in &names {
            builders.insert(normalize(original), build.clone());
        }
        service["image"] = built_name(name).into();
        originals.insert(built_name(name), names);
    }

    // Each service that runs such an image builds it too, because a scenario may exclude its builder.
    for (name, service) in entries(root, "services") {
        let Some(original) = image(service) else { continue };
        let Some(build) = builders.get(&normalize(&original)) else { continue };
        service["build"] = build.clone();
        service["image"] = built_name(name).into();
        originals.insert(built_name(name), vec![original]);
    }
    originals
}

/// Gives the services that must not be built the user's image if it exists. Otherwise they keep that of
/// an earlier run. Returns a note for each.
pub(super) async fn use_existing(
    docker: &Docker,
    root: &mut Value,
    originals: &BTreeMap<String, Vec<String>>,
) -> Vec<String> {
    let mut notes = Vec::new();
    for (name, service) in entries(root, "services") {
        let Some(built) = image(service) else { continue };
        let Some(names) = originals.get(&built) else { continue };
        let mut chosen = &built;
        for original in names {
            if docker.inspect_image(original, None::<InspectImageOptions>).await.is_ok() {
                chosen = original;
                break;
            }
        }
        notes.push(format!(
            "the image {chosen} of `{name}` was not rebuilt, because of `--no-build`"
        ));
        service["image"] = chosen.as_str().into();
    }
    notes
}

/// Removes the default registry and tag from a reference.
fn normalize(reference: &str) -> String {
    let name = reference.strip_prefix("docker.io/").unwrap_or(reference);
    let name = name.strip_prefix("library/").unwrap_or(name);
    name.strip_suffix(":latest").unwrap_or(name).to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::tests::parse;
    use super::*;

    #[test]
    fn every_user_of_a_built_image_builds_it_under_squalls_name() {
        let mut root = parse(
            "services:
  API: {build: {context: /api, tags: ['theirs:1'], cache_to: ['type=local,dest=cache']}}
  db: {image: store, build: {context: /db}}
  replica: {image: 'docker.io/library/store:latest'}
  worker: {image: shop-api}
  old: {image: 'store:1'}",
        );
        let originals = rename(&mut root, "shop");

        for (name, context) in
            [("API", "/api"), ("db", "/db"), ("replica", "/db"), ("worker", "/api")]
        {
            let image = format!("squall-built/shop-{}", name.to_lowercase());
            assert_eq!(
                root["services"][name],
                json!({"image": image, "build": {"context": context}})
            );
        }
        assert_eq!(root["services"]["old"], json!({"image": "store:1"}));
        assert_eq!(originals["squall-built/shop-api"], ["shop-api", "shop_api"]);
        assert_eq!(originals["squall-built/shop-db"], ["store"]);
    }
}

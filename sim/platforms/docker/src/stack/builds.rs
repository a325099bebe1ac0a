//! Gives services the images that were built for the plan, so that Compose builds nothing itself.

use serde_json::Value;
use squall_compose::plan::ComposePlan;
use squall_record::{ContainerInfo, Implementation};

use super::{StackError, entries, retain};

/// Replaces each `build` with an image for which `exists` is true. Unless `is_rebuilt`, that may be
/// the user's image. Returns the services whose image was not rebuilt.
pub(super) async fn use_images(
    root: &mut Value,
    plan: &ComposePlan,
    is_rebuilt: bool,
    is_replaced: impl Fn(&str) -> bool,
    exists: impl AsyncFn(&str) -> Result<bool, StackError>,
) -> Result<Vec<ContainerInfo>, StackError> {
    let mut not_rebuilt = Vec::new();
    for (name, service) in entries(root, "services") {
        retain(Some(service), |key| key != "build");
        let planned = plan.services.iter().find(|it| it.name == *name && !is_replaced(name));
        let Some(wanted) = planned.map(|it| &it.wanted_image) else { continue };
        let Some(build) = &wanted.build else { continue };

        let names =
            if is_rebuilt { vec![build.image.tag.clone()] } else { wanted.existing_names() };
        let mut found = None;
        for image in &names {
            if exists(image).await? {
                found = Some(image);
                break;
            }
        }
        // Compose would try to pull a missing image.
        let Some(image) = found else {
            let (service, image) = (name.clone(), names[0].clone());
            return Err(StackError::NoImage { service, image, is_rebuilt });
        };
        retain(Some(service), |key| key != "pull_policy");
        service["image"] = image.as_str().into();
        if !is_rebuilt {
            not_rebuilt.push(ContainerInfo {
                name: name.clone(),
                image: Some(image.clone()),
                implementation: Implementation::Image,
                program: image.clone(),
                version: None,
                assumed: Vec::new(),
                not_rebuilt: true,
            });
        }
    }
    Ok(not_rebuilt)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use serde_json::json;
    use squall_record::ReplacedContainers;

    use super::super::tests::{parse, plan};
    use super::*;

    const FILE: &str = "services:
  db: {image: store, build: {dockerfile_inline: FROM a}, pull_policy: always}
  replica: {image: 'docker.io/library/store:latest'}
  old: {image: 'store:1'}";

    /// Returns the services and the verdict's suffix if the daemon has the images with these prefixes.
    fn select(is_rebuilt: bool, existing: &[&str]) -> Result<(Value, String), StackError> {
        let (mut root, plan) = (parse(FILE), plan(FILE));
        let exists = async |image: &str| Ok(existing.iter().any(|it| image.starts_with(it)));
        let found = use_images(&mut root, &plan, is_rebuilt, |_| false, exists);
        let found = found.now_or_never().unwrap()?;
        Ok((root["services"].take(), ReplacedContainers::new(&found).verdict_suffix()))
    }

    #[test]
    fn every_user_of_a_built_image_gets_the_planned_tag() {
        let tag = plan(FILE).services[0].wanted_image.build.clone().unwrap().image.tag;
        let expected =
            json!({"db": {"image": tag}, "replica": {"image": tag}, "old": {"image": "store:1"}});
        assert_eq!(select(true, &[""]).unwrap(), (expected, String::new()));
    }

    #[test]
    fn existing_images_are_named_in_the_verdict() {
        let (services, suffix) = select(false, &[""]).unwrap();
        assert_eq!(services["db"], json!({"image": "store"}));
        assert!(suffix.contains("replica ran images that were not rebuilt"), "{suffix}");

        let (services, _) = select(false, &["squall-built/"]).unwrap();
        assert!(services["db"]["image"].as_str().unwrap().starts_with("squall-built/shop-db:"));
        let error = select(false, &[]).unwrap_err().to_string();
        assert!(error.contains("`--no-build`"), "{error}");
    }
}

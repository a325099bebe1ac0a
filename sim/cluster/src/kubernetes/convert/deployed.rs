//! A container of a pod whose very image lies on this machine.

use std::sync::Arc;

use squall_host::launch::ImageFiles;
use squall_yaml::YamlNode;

use super::template::PodContext;
use crate::images::LocalImage;
use crate::kubernetes::api;
use crate::kubernetes::place::FieldPath;
use crate::kubernetes::plan::{DeployedContainer, EnvValue};

/// What a container has of its image: its files, its whole command line and its variables.
pub(super) type OfImage = (DeployedContainer, Vec<String>, Vec<(String, EnvValue)>);

/// `None` after a complaint.
pub(super) fn container(
    container: &api::Container,
    local: &LocalImage,
    place: &FieldPath<'_>,
    seen: &PodContext<'_>,
) -> Option<OfImage> {
    let image = match local.read(&place.origin()) {
        Ok(image) => image,
        Err(why) => {
            place.key("image").complain(why);
            return None;
        }
    };
    let security = |name| seen.security(place, name).and_then(YamlNode::text);
    let [user, group] = ["runAsUser", "runAsGroup"].map(security);
    let user = user.map(str::to_owned);
    let user = user.or(image.user.map(|user| user.value)).map(|user| match group {
        Some(group) => format!("{}:{group}", user.split(':').next().unwrap_or_default()),
        None => user,
    });
    // `command` takes the place of the entry point, and with it of the image's command; `args` only that of the latter.
    let (command, args) = (&container.command, &container.args);
    let of_image = |words: Option<Vec<String>>| words.unwrap_or_default();
    let line = match (command.is_empty(), args.is_empty()) {
        (false, _) => [&command[..], args].concat(),
        (true, false) => [of_image(image.entrypoint), args.clone()].concat(),
        (true, true) => [of_image(image.entrypoint), of_image(image.cmd)].concat(),
    };
    let env = image.env.into_iter().map(|(name, value)| (name, EnvValue::Literal(value)));
    let working_dir = place.key("workingDir").node().and_then(YamlNode::text);
    let deployed = DeployedContainer {
        files: Arc::new(ImageFiles {
            root: local.root.clone(),
            user,
            is_read_only: security("readOnlyRootFilesystem") == Some("true"),
            ..ImageFiles::default()
        }),
        working_dir: working_dir.map_or(image.workdir, str::to_owned),
        stop_signal: image.stop_signal,
        volumes: image.volumes,
    };
    Some((deployed, line, env.collect()))
}

//! `apply` and `set_image`: steps that deploy another version of the system.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::Deployment;
use squall_yaml::{Either, InvalidValue, OrderedMap};

use super::{RawAction, StepAction};
use crate::file::Located;
use crate::file::values::{NonEmptyList, RawNames, VersionName, all, is_default, located};

/// How the deployed version differs from `system`. A string is the `version`, and `{}` is the version that started.
#[derive(Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "Apply")]
#[serde(default)]
pub(in crate::file) struct RawApply {
    /// Read the project's files from this directory or Git revision. `.` is the project itself. Default: `system.version`.
    version: Option<VersionName>,
    /// Compose files or Kubernetes manifests, instead of those in `system`. Aliases: `compose`, `kubernetes`. Default: the same.
    #[serde(alias = "compose", alias = "kubernetes")]
    files: Option<RawNames>,
    /// Values for `${VAR}` that are merged over `system.environment`. Compose only. Default: none.
    #[serde(skip_serializing_if = "is_default")]
    environment: BTreeMap<String, String>,
    /// Values that are merged over `system.helm`. Kubernetes only. Default: none.
    #[serde(skip_serializing_if = "is_default")]
    helm: RawValues,
    /// Deploy only these services or workloads, without their dependencies or hooks. Default: the whole system.
    services: Option<RawNames>,
    /// Then restart these workloads, as `kubectl rollout restart` does. Kubernetes only. Default: none.
    restart: Option<RawNames>,
}

/// Further values of the charts.
#[derive(Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "HelmValues")]
#[serde(default)]
struct RawValues {
    /// Values files, relative to the scenario file. Default: none.
    values: Option<RawNames>,
    /// Single values, as for `--set`: `{image.tag: v2}`. Default: none.
    #[serde(skip_serializing_if = "is_default")]
    set: BTreeMap<String, String>,
}

pub(super) fn apply(raw: Either<VersionName, RawApply>) -> StepAction {
    let raw = match raw {
        Either::Left(version) => RawApply { version: Some(version), ..RawApply::default() },
        Either::Right(raw) => raw,
    };
    let deployment = Deployment {
        version: raw.version.map(|it| it.0),
        files: raw.files.map(RawNames::texts).unwrap_or_default(),
        environment: raw.environment,
        values: raw.helm.values.map(RawNames::texts).unwrap_or_default(),
        set: raw.helm.set,
        restart: raw.restart.map(RawNames::texts).unwrap_or_default(),
        ..Deployment::default()
    };
    StepAction::on_hosts(deployment, all(raw.services))
}

/// Builds the actions of `set_image: {SERVICE: IMAGE}`.
pub(super) fn set_image(
    OrderedMap(images): OrderedMap<Located<String>, String>,
) -> Result<Vec<StepAction>, InvalidValue> {
    if images.is_empty() {
        let help = "write `set_image: {backend: registry/backend:2}`";
        return Err(InvalidValue::new("no image is set", help));
    }
    let action = |(name, image)| {
        StepAction::on_hosts(Deployment { image: Some(image), ..Deployment::default() }, vec![name])
    };
    Ok(images.into_iter().map(action).collect())
}

pub(super) fn to_raw(deployment: &Deployment, names: Vec<Located<String>>) -> RawAction {
    if let Some(image) = &deployment.image {
        return RawAction::SetImage(OrderedMap(
            names.into_iter().map(|name| (name, image.clone())).collect(),
        ));
    }

    let raw = RawApply {
        version: None,
        files: NonEmptyList::new(located(&deployment.files)),
        environment: deployment.environment.clone(),
        helm: RawValues {
            values: NonEmptyList::new(located(&deployment.values)),
            set: deployment.set.clone(),
        },
        services: NonEmptyList::new(names),
        restart: NonEmptyList::new(located(&deployment.restart)),
    };
    RawAction::Apply(match deployment.version.clone().map(VersionName) {
        Some(version) if is_default(&raw) => Either::Left(version),
        version => Either::Right(RawApply { version, ..raw }),
    })
}

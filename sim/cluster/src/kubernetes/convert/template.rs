//! The template of a workload's pods.

use std::collections::BTreeSet;

use squall_yaml::{YamlNode, YamlValue};

use super::volumes::PodVolumes;
use super::workloads::required;
use super::{ConversionContext, container, placement, references, sources, values};
use crate::images;
use crate::kubernetes::api::{self, LabelMap, PodSpec, PodTemplateSpec};
use crate::kubernetes::documents::ManifestObject;
use crate::kubernetes::names;
use crate::kubernetes::place::FieldPath;
use crate::kubernetes::plan::{PodRestartPolicy, PodTemplate, WorkloadKind};

/// Seconds between SIGTERM and SIGKILL when nothing is said (core/v1 PodSpec).
const GRACE_DEFAULT_S: u64 = 30;

/// The label by which `nodeSelector` names one node.
const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";

pub(super) struct PodManifest<'a> {
    pub(super) labels: &'a LabelMap,
    pub(super) annotations: &'a LabelMap,
    pub(super) spec: &'a Option<PodSpec>,
    /// Of the `spec`.
    pub(super) place: FieldPath<'a>,
}

impl<'a> PodManifest<'a> {
    /// `place` has the template under it.
    pub(super) fn of(template: &'a PodTemplateSpec, place: &FieldPath<'a>) -> Self {
        Self {
            labels: &template.metadata.labels,
            annotations: &template.metadata.annotations,
            spec: &template.spec,
            place: place.at("template.spec"),
        }
    }
}

/// What a container sees of its pod.
pub(super) struct PodContext<'a> {
    pub(super) namespace: &'a str,
    pub(super) workload: &'a str,
    pub(super) spec: &'a PodSpec,
    pub(super) around: &'a ConversionContext<'a>,
    /// `securityContext` of the pod.
    pub(super) security: FieldPath<'a>,
    /// The one that is looked at; `None` for the volumes of all.
    own: Option<&'a api::Container>,
}

impl<'a> PodContext<'a> {
    /// A field of the `securityContext` of the container at `place`, or else of its pod's.
    pub(super) fn security(&self, place: &FieldPath<'a>, name: &str) -> Option<&'a YamlNode> {
        let own = place.key("securityContext").key(name).node();
        own.or_else(|| self.security.key(name).node())
    }

    fn all(&self) -> impl Iterator<Item = &'a api::Container> {
        self.spec.initContainers.iter().chain(&self.spec.containers)
    }

    /// The container of this name, or the one that is looked at.
    pub(super) fn container(&self, name: &str) -> Option<&'a api::Container> {
        match name {
            "" => self.own,
            name => self.all().find(|container| container.name == name),
        }
    }

    /// The ConfigMap or Secret of this name; `None` after a complaint, or when it need not be there.
    pub(super) fn source<'s>(
        &'s self,
        kind: sources::ConfigSourceKind,
        name: &'s str,
        optional: bool,
        place: &FieldPath<'_>,
    ) -> Option<&'s sources::ConfigSource<'a>> {
        let sources = &self.around.sources;
        sources.find(kind, self.namespace, name, optional, place)
    }

    pub(super) fn service_account(&self) -> &'a str {
        let names = [&self.spec.serviceAccountName, &self.spec.serviceAccount];
        let given = names.into_iter().find(|name| !name.is_empty());
        given.map_or("default", String::as_str)
    }

    /// Whether a volume is one that the cluster provides for a claim.
    pub(super) fn is_claimed(&self, volume: &str) -> bool {
        // Those of a StatefulSet's `volumeClaimTemplates` are not among the pod's.
        let named = self.spec.volumes.iter().find(|own| own.name == volume);
        named.is_none_or(|own| own.persistentVolumeClaim.is_some())
    }

    /// Whether a volume is mounted elsewhere in the pod by another part of it.
    pub(super) fn shares(&self, volume: &str, part: &str) -> bool {
        self.all()
            .flat_map(|container| &container.volumeMounts)
            .any(|mount| mount.name == volume && mount.subPath.trim_matches('/') != part)
    }
}

/// The plan of a template, with this image in the place of the first container's.
pub(super) fn template<'a>(
    object: &'a ManifestObject,
    kind: &WorkloadKind,
    source: &'a PodManifest<'a>,
    image: Option<&str>,
    around: &'a ConversionContext<'a>,
) -> Option<PodTemplate> {
    let place = &source.place;
    let spec = required(source.spec, place)?;
    if spec.containers.is_empty() {
        place.key("containers").complain("a container is required");
        return None;
    }
    let mut seen = PodContext {
        namespace: &object.namespace,
        workload: &object.name,
        spec,
        around,
        security: place.key("securityContext"),
        own: None,
    };
    references::check(place, &seen);
    let volumes = PodVolumes::new(kind, place, &seen);
    let changed = image.map(|image| changed_by(&spec.containers, image));
    let mut names = BTreeSet::new();
    let lists = [("initContainers", &spec.initContainers), ("containers", &spec.containers)];
    let [init, containers] = lists.map(|(key, list)| {
        let is_init = key == "initContainers";
        let mut planned = Vec::new();
        for (index, (place, container)) in place.each(key, list).enumerate() {
            if !names.insert(&container.name) {
                let message = format!("the container `{}` is there twice", container.name);
                place.key("name").complain(message);
            }
            if !is_init && container.restartPolicy.is_some() {
                let message = "only an init container has one";
                place.key("restartPolicy").complain(message);
            }
            if is_init && container.restartPolicy.is_none() {
                for key in ["startupProbe", "readinessProbe", "livenessProbe", "lifecycle"] {
                    let place = place.key(key);
                    if place.node().is_some_and(|node| node.value != YamlValue::Null) {
                        place.complain("an init container has none: it runs to its end");
                    }
                }
            }
            seen.own = Some(container);
            let image = image.filter(|_| !is_init && changed == Some(index));
            planned.extend(container::container(container, image, &place, &volumes, &seen));
        }
        planned
    });
    for (key, name) in [("hostname", &spec.hostname), ("subdomain", &spec.subdomain)] {
        if let Some(name) = name {
            names::label(name, &place.key(key));
        }
    }
    let grace = place.key("terminationGracePeriodSeconds");
    let selected = spec.nodeSelector.get(HOSTNAME_LABEL);
    Some(PodTemplate {
        labels: source.labels.clone(),
        annotations: source.annotations.clone(),
        init,
        containers,
        restart: restart(spec, kind, &place.key("restartPolicy")),
        grace: values::seconds(spec.terminationGracePeriodSeconds, GRACE_DEFAULT_S, &grace),
        hostname: spec.hostname.clone(),
        subdomain: spec.subdomain.clone(),
        node: spec.nodeName.as_ref().or(selected).cloned(),
        placement: placement::placement(spec, &object.namespace, place),
        claims: volumes.claims,
    })
}

/// The container whose image a `set image` means: the one that has an image of the same name, or
/// the first.
fn changed_by(containers: &[api::Container], image: &str) -> usize {
    let same = |container: &api::Container| images::plain(&container.image) == images::plain(image);
    containers.iter().position(same).unwrap_or(0)
}

fn restart(spec: &PodSpec, kind: &WorkloadKind, place: &FieldPath<'_>) -> PodRestartPolicy {
    let policy = match spec.restartPolicy.as_str() {
        "" | "Always" => PodRestartPolicy::Always,
        "OnFailure" => PodRestartPolicy::OnFailure,
        "Never" => PodRestartPolicy::Never,
        other => {
            place.complain(format!("`{other}` is none of Always, OnFailure and Never"));
            return PodRestartPolicy::Always;
        }
    };
    let good: &[PodRestartPolicy] = match kind {
        WorkloadKind::Deployment(_) | WorkloadKind::StatefulSet(_) => &[PodRestartPolicy::Always],
        WorkloadKind::Job(_) => &[PodRestartPolicy::OnFailure, PodRestartPolicy::Never],
        WorkloadKind::Pod => return policy,
    };
    if !good.contains(&policy) {
        let shown = match spec.restartPolicy.as_str() {
            "" => "Always, when nothing is said,",
            written => written,
        };
        let message = format!("{shown} is not for this kind");
        place.complain_with(message, format!("{good:?} is"));
    }
    policy
}

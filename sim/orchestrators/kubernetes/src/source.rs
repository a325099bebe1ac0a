//! Unconverted manifest objects, for applying to a real cluster.

use std::sync::Arc;

use squall_host::Origin;
use squall_yaml::{YamlNode, YamlValue};

use super::documents::ParsedManifests;
use super::ingress;

/// An object from the user's manifests.
#[derive(Clone, Debug)]
pub struct SourceObject {
    /// The newest `apiVersion` of the kind. Older clusters may support only an older one.
    pub api_version: &'static str,
    pub kind: &'static str,
    /// The namespace: `default` if unspecified, empty for cluster-scoped kinds.
    pub namespace: String,
    pub name: String,
    pub file: Arc<str>,
    /// The object's YAML without `apiVersion` and `kind`.
    pub node: YamlNode,
}

impl SourceObject {
    pub fn is(&self, kind: &str, namespace: &str, name: &str) -> bool {
        self.kind == kind && self.namespace == namespace && self.name == name
    }

    /// Returns true if Helm waits for it to succeed, when it is a hook.
    pub fn runs_to_completion(&self) -> bool {
        matches!(self.kind, "Job" | "Pod")
    }

    /// Returns the location of a field, given a path in API server notation such as
    /// `spec.ports[0].name`. Falls back to the nearest existing ancestor.
    pub fn field_origin(&self, path: &str) -> Origin {
        let (mut node, mut line) = (&self.node, self.node.line);
        for key in path.split(['.', '[']) {
            let found = match &node.value {
                YamlValue::Map(entries) => {
                    let found = entries.iter().find(|(known, _)| known.text == key);
                    found.map(|(key, inner)| (key.line, inner))
                }
                YamlValue::List(items) => {
                    let index = key.trim_end_matches(']').parse::<usize>().ok();
                    index.and_then(|index| items.get(index)).map(|inner| (inner.line, inner))
                }
                _ => None,
            };
            let Some((at, inner)) = found else { break };
            (line, node) = (at, inner);
        }
        Origin::new(self.file.clone(), line)
    }
}

/// Returns the user's objects. Omits the generated ingress controller, since a real cluster has its
/// own.
pub(super) fn objects(manifests: &ParsedManifests) -> Vec<Arc<SourceObject>> {
    let objects = manifests.objects.iter().filter(|object| &*object.file != ingress::FILE);
    let source = objects.filter_map(|object| {
        // This field of a HorizontalPodAutoscaler exists only in the older version.
        let spec = object.node.get("spec");
        let is_older = spec.and_then(|spec| spec.get("targetCPUUtilizationPercentage")).is_some();
        Some(Arc::new(SourceObject {
            api_version: object.kind.api.split(", ").nth(is_older.into())?,
            kind: object.kind.name,
            namespace: object.namespace.clone(),
            name: object.name.clone(),
            file: object.file.clone(),
            node: object.node.clone(),
        }))
    });
    source.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_server_field_paths_resolve_to_source_locations() {
        let text = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec:\n  ports:\n    - port: 80\n    - name: b\n      port: 81\n";
        let manifests = crate::read_text("web.yaml", text).unwrap();
        let objects = objects(&manifests);
        let line = |path| objects[0].field_origin(path).line;
        assert_eq!((line("spec.ports[1].port"), line("spec.ports[0].name")), (8, 6));
        assert_eq!((line("spec"), line("status")), (4, 1));
    }
}

//! Adapts the manifests for a run and creates their objects, with Squall's label and in namespaces
//! that the run owns.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use itertools::Itertools;
use serde_json::{Value, json};
use squall_host::Diagnostic;
use squall_kubernetes::{KubePlan, SourceObject};
use squall_platform_common::{LABEL, RunOwner};
use squall_scenario::ImageReplacement;
use squall_subprocess::kubectl::Kubectl;

use crate::storage;

/// Kinds that are not namespaced.
const CLUSTER_WIDE: [&str; 7] = [
    "Namespace",
    "PersistentVolume",
    "StorageClass",
    "PriorityClass",
    "RuntimeClass",
    "ClusterRole",
    "ClusterRoleBinding",
];

/// JSON pointers to the pod spec in the kinds that have one.
pub(crate) const POD_SPECS: [&str; 3] =
    ["/spec/template/spec", "/spec/jobTemplate/spec/template/spec", "/spec"];

/// The flag that makes the API server validate objects without creating them.
pub(crate) const DRY_RUN: &str = "--dry-run=server";

/// Number of polls for a new namespace's default service account. Each takes about 100 ms.
const ACCOUNT_TRIES: u32 = 100;

/// Maps a manifest's namespace to the one used on the cluster. `default` is replaced, because it
/// may hold the user's own objects.
pub(crate) fn namespace(named: &str) -> &str {
    if named == "default" { "squall" } else { named }
}

/// Maps a cluster namespace back to its name in the scenario.
pub(crate) fn scenario_namespace(namespace: &str) -> &str {
    if namespace == "squall" { "default" } else { namespace }
}

/// The objects of a plan, ready to be created.
pub(crate) struct AppliedObjects<'a> {
    kubectl: &'a Kubectl,
    objects: Vec<(&'a Arc<SourceObject>, Value)>,
    pub(crate) namespaces: BTreeSet<String>,
    label: Value,
}

impl<'a> AppliedObjects<'a> {
    /// Prepares the objects for the API versions that the cluster supports. The error is a
    /// user-facing message.
    pub(crate) async fn prepare(
        plan: &'a KubePlan,
        kubectl: &'a Kubectl,
        owner: &RunOwner,
    ) -> Result<Self, String> {
        let versions = kubectl.run("api-versions").await?;
        let versions: BTreeSet<&str> = versions.lines().collect();
        let label = owner.to_string().into();
        let objects = plan
            .objects
            .iter()
            .filter_map(|object| Some((object, prepared(object, plan, &versions, &label)?)));
        let objects: Vec<_> = objects.collect();
        let namespaces = objects.iter().filter_map(|(object, value)| {
            let metadata = &value["metadata"];
            let is_namespace = object.kind == "Namespace";
            let name = if is_namespace { &metadata["name"] } else { &metadata["namespace"] };
            name.as_str().map(str::to_owned)
        });
        Ok(Self { kubectl, namespaces: namespaces.collect(), objects, label })
    }

    pub(crate) fn replace_image(&mut self, replacement: &ImageReplacement) {
        let all = self.objects.iter_mut().filter(|(object, _)| object.name == replacement.unit);
        for (_, value) in all {
            for_each_container(value, |container| {
                if container["name"] == replacement.container {
                    replace_image(container, replacement);
                }
            });
        }
    }

    /// Makes the containers run the images that were loaded into the nodes. `tags` has their tags by name.
    pub(crate) fn use_loaded_images(&mut self, tags: &BTreeMap<String, String>) {
        for (_, value) in &mut self.objects {
            use_loaded_images(value, tags);
        }
    }

    /// Returns the default StorageClass that the manifests define, if any.
    pub(crate) fn default_class(&self) -> Option<String> {
        storage::default_class(self.objects.iter().map(|(_, value)| value))
    }

    /// See [`storage::set_default_class`].
    pub(crate) fn set_default_class(&mut self, class: &str) {
        self.objects.iter_mut().for_each(|(_, value)| storage::set_default_class(value, class));
    }

    /// Returns a diagnostic for each use of [`storage::existing`] that is not `allowed`.
    pub(crate) fn existing_storage(
        &self,
        volumes: &[Value],
        default_class: &str,
        allowed: &[String],
    ) -> Vec<Diagnostic> {
        let mut errors = Vec::new();
        for (object, value) in &self.objects {
            for found in storage::existing(value, volumes, default_class) {
                if allowed.contains(&found.name) {
                    continue;
                }
                let message = format!(
                    "{} {}: {}, which the run could modify",
                    object.kind, object.name, found.description
                );
                let help = format!(
                    "use an emptyDir or a claim with a dynamically provisioned volume, or pass `--allow-external {}`",
                    found.name
                );
                errors.push(Diagnostic::at(object.field_origin(&found.field), message).help(help));
            }
        }
        errors
    }

    /// Returns the images of all containers.
    pub(crate) fn images(&self) -> BTreeSet<String> {
        let lists = self.objects.iter().flat_map(|(_, value)| {
            container_lists().filter_map(move |list| value.pointer(&list)?.as_array())
        });
        let containers = lists.flatten();
        containers.filter_map(|one| Some(one["image"].as_str()?.to_owned())).collect()
    }

    /// Creates the namespaces, using their manifests if they have any. The error is a user-facing
    /// message.
    pub(crate) async fn make_namespaces(&self) -> Result<(), String> {
        let bare = |name: &String| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {LABEL: self.label}}});
        let described = |name: &String| {
            let mut all = self.objects.iter().filter(|(object, _)| object.kind == "Namespace");
            let found = all.find(|(_, value)| value["metadata"]["name"] == **name);
            found.map(|(_, value)| value.clone())
        };
        let all = self.namespaces.iter().map(|name| described(name).unwrap_or_else(|| bare(name)));
        create(self.kubectl, all.collect(), "").await?;
        // Pods cannot be created until their service account exists.
        for name in &self.namespaces {
            let account = format!("get serviceaccount default --namespace {name}");
            let mut tries = 0;
            while let Err(why) = self.kubectl.run(&account).await {
                tries += 1;
                if tries == ACCOUNT_TRIES {
                    return Err(why);
                }
            }
        }
        Ok(())
    }

    /// Dry-runs the objects and returns a diagnostic for each one that the API server rejects.
    pub(crate) async fn rejected(&self) -> Vec<Diagnostic> {
        let all = self.all().into_iter().map(|(_, value)| value);
        if create(self.kubectl, all.collect(), DRY_RUN).await.is_ok() {
            return Vec::new();
        }
        let mut rejected = Vec::new();
        for (object, value) in self.objects.iter().filter(|(object, _)| object.kind != "Namespace")
        {
            if let Err(output) = create(self.kubectl, vec![value.clone()], DRY_RUN).await {
                rejected.push(rejection(object, &output));
            }
        }
        rejected
    }

    /// Returns all objects except the namespaces.
    pub(crate) fn all(&self) -> Vec<(Arc<SourceObject>, Value)> {
        let others = self.objects.iter().filter(|(object, _)| object.kind != "Namespace");
        others.map(|(object, value)| (Arc::clone(object), value.clone())).collect()
    }
}

/// Runs a `kubectl` command such as `create` on objects. The error is the API server's message.
///
/// `apply --server-side` is avoided, because on older servers it requires a `protocol` for each port.
pub(crate) async fn submit(
    kubectl: &Kubectl,
    command: &str,
    objects: Vec<Value>,
) -> Result<(), String> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
    kubectl.run_with_input(&format!("{command} --filename=-"), &list).await.map(drop)
}

/// Creates objects, with an option such as [`DRY_RUN`].
pub(crate) async fn create(
    kubectl: &Kubectl,
    objects: Vec<Value>,
    option: &str,
) -> Result<(), String> {
    submit(kubectl, &format!("create {option}"), objects).await
}

/// Returns an object adapted for this run, or `None` if the scenario excludes it.
fn prepared(
    object: &SourceObject,
    plan: &KubePlan,
    versions: &BTreeSet<&str>,
    label: &Value,
) -> Option<Value> {
    if object.kind == "GatewayClass" {
        return None; // it belongs to the cluster's own controller
    }

    let mut value = Value::from(&object.node);
    rename_references(object.kind, &mut value);
    value["apiVersion"] = version(object.api_version, versions).into();
    value["kind"] = object.kind.into();
    let metadata = &mut value["metadata"];
    metadata["name"] = object.name.as_str().into();
    metadata["labels"][LABEL] = label.clone();
    if !CLUSTER_WIDE.contains(&object.kind) {
        metadata["namespace"] = namespace(&object.namespace).into();
    }

    confine(&mut value, label);

    if ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod"].contains(&object.kind) {
        let mut all = plan.workloads.iter();
        let workload =
            all.find(|one| (&one.namespace, &one.name) == (&object.namespace, &object.name))?;
        if ["Deployment", "StatefulSet"].contains(&object.kind) {
            // Without the field, `kubectl apply` keeps the current count.
            if value["spec"]["replicas"].as_u64().unwrap_or(1) != u64::from(workload.replicas) {
                value["spec"]["replicas"] = workload.replicas.into();
            }
            if let Some([_, generated @ ..]) =
                workload.template.source.as_array().map(Vec::as_slice)
                && !generated.is_empty()
            {
                // This has the effect of the hash that kustomize appends to their names.
                let mut hasher = DefaultHasher::new();
                json!(generated).to_string().hash(&mut hasher);
                value["spec"]["template"]["metadata"]["annotations"]["squall.dev/generated"] =
                    hasher.finish().to_string().into();
            }
        }
    }

    for_each_container(&mut value, |container| {
        // By default, a `latest` image is pulled from a registry even if the node has it.
        if container.get("imagePullPolicy").is_none() {
            container["imagePullPolicy"] = "IfNotPresent".into();
        }
    });
    Some(value)
}

/// Returns the JSON pointers to the lists of containers that an object can have.
fn container_lists() -> impl Iterator<Item = String> {
    let lists = POD_SPECS.into_iter().cartesian_product(["initContainers", "containers"]);
    lists.map(|(path, key)| format!("{path}/{key}"))
}

fn for_each_container(object: &mut Value, mut change: impl FnMut(&mut Value)) {
    for list in container_lists() {
        let containers = object.pointer_mut(&list).and_then(Value::as_array_mut);
        containers.into_iter().flatten().for_each(&mut change);
    }
}

fn use_loaded_images(object: &mut Value, tags: &BTreeMap<String, String>) {
    // A pod's policy is immutable, and a step may give it an image that must be pulled.
    let policy = if object["kind"] == "Pod" { "IfNotPresent" } else { "Never" };
    for_each_container(object, |container| {
        if let Some(tag) = container["image"].as_str().and_then(|image| tags.get(image)) {
            container["image"] = tag.as_str().into();
            container["imagePullPolicy"] = policy.into();
        }
    });
}

/// Returns a strategic merge patch that gives the containers `names` their image in `object`. It
/// includes the pull policy, which depends on whether that image was loaded.
pub(crate) fn image_patch(object: &Value, names: &[&str]) -> Value {
    let mut patch = json!({});
    for list in container_lists() {
        let containers = object.pointer(&list).and_then(Value::as_array).into_iter().flatten();
        let named = containers.filter(|it| names.iter().any(|name| it["name"] == *name));
        let entries = Vec::from_iter(named.map(|it| {
            let mut entry = json!({"name": it["name"], "image": it["image"]});
            if object["kind"] != "Pod" {
                entry["imagePullPolicy"] = it["imagePullPolicy"].clone();
            }
            entry
        }));
        if !entries.is_empty() {
            *list.split('/').skip(1).fold(&mut patch, |parent, key| &mut parent[key]) =
                entries.into();
        }
    }
    patch
}

/// Limits the effects of an object to the run with this label.
fn confine(object: &mut Value, label: &Value) {
    // A drain selects pods by the label.
    for path in ["/spec/template", "/spec/jobTemplate/spec/template"] {
        if let Some(template) = object.pointer_mut(path) {
            template["metadata"]["labels"][LABEL] = label.clone();
        }
    }
    // The built-in classes preempt other pods, and a pod cannot override the policy of its class.
    for path in POD_SPECS {
        if let Some(Value::Object(pod)) = object.pointer_mut(path)
            && let Some(class) = pod.get("priorityClassName").and_then(Value::as_str)
            && ["system-cluster-critical", "system-node-critical"].contains(&class)
        {
            pod.retain(|key, _| !["priorityClassName", "priority"].contains(&key.as_str()));
        }
    }
    match object["kind"].as_str() {
        // With another policy, the cleanup would erase the storage.
        Some("PersistentVolume") => {
            object["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into()
        }
        Some("PriorityClass") => {
            object["globalDefault"] = false.into();
            object["preemptionPolicy"] = "Never".into();
        }
        _ => {}
    }
}

fn replace_image(container: &mut Value, replacement: &ImageReplacement) {
    container["image"] = replacement.image.as_str().into();
    container["imagePullPolicy"] = "Never".into();
    container["command"] = json!(replacement.command);
    container["args"] = json!([]);
    for hook in [
        "startupProbe",
        "livenessProbe",
        "readinessProbe",
        "lifecycle/postStart",
        "lifecycle/preStop",
    ] {
        if let Some(Value::Array(command)) = container.pointer_mut(&format!("/{hook}/exec/command"))
        {
            command.splice(..0, replacement.exec.iter().cloned().map(Value::from));
        }
    }
}

/// Applies [`namespace`] to an object's references and selectors.
fn rename_references(kind: &str, object: &mut Value) {
    let key = match kind {
        "NetworkPolicy" | "Gateway" | "HTTPRoute" | "ReferenceGrant" => "spec",
        "RoleBinding" | "ClusterRoleBinding" => "subjects",
        _ => return,
    };
    if let Some(value) = object.get_mut(key) {
        rename_namespaces(value, false);
    }
}

/// Applies [`namespace`] to the namespace names in `value`. `is_name` is true if all of its strings
/// are such names.
fn rename_namespaces(value: &mut Value, is_name: bool) {
    const NAME_LABEL: &str = "kubernetes.io/metadata.name";
    match value {
        Value::String(name) if is_name => *name = namespace(name).to_owned(),
        Value::Array(items) => items.iter_mut().for_each(|item| rename_namespaces(item, is_name)),
        Value::Object(fields) => {
            let selects_names = fields.get("key").is_some_and(|key| key == NAME_LABEL);
            for (key, field) in fields {
                let is_name = key == "namespace" || key == NAME_LABEL || selects_names;
                rename_namespaces(field, is_name);
            }
        }
        _ => {}
    }
}

/// Returns the API version that the cluster supports, falling back to beta versions, which have the
/// same fields.
fn version(newest: &str, known: &BTreeSet<&str>) -> String {
    let older = ["", "beta2", "beta1"].map(|stage| format!("{newest}{stage}"));
    let found = older.iter().find(|version| known.contains(version.as_str()));
    found.cloned().unwrap_or_else(|| newest.to_owned())
}

fn rejection(object: &SourceObject, output: &str) -> Diagnostic {
    // `spec.ports[0].port: Required value`, `ValidationError(Service.spec): unknown field "x"`
    let mut words = output.split([' ', '\n', '(', ')', ':']).map(|word| {
        word.strip_prefix(object.kind).and_then(|word| word.strip_prefix('.')).unwrap_or(word)
    });
    let is_path = |word: &&str| {
        let key = word.split(['.', '[']).next().unwrap_or_default();
        !key.is_empty() && object.node.get(key).is_some()
    };
    let origin = object.field_origin(words.find(is_path).unwrap_or_default());
    let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
    let message = format!(
        "{kind} {name}: rejected by the cluster: {output}",
        kind = object.kind,
        name = object.name
    );
    Diagnostic::at(origin, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_to_the_default_namespace_are_renamed() {
        let spec = |name| {
            json!({
                "parentRefs": [{"name": "default", "namespace": name}],
                "matchLabels": {"kubernetes.io/metadata.name": name, "tier": "default"},
                "matchExpressions": [{"key": "kubernetes.io/metadata.name", "values": [name, "a"]}],
            })
        };
        let mut value = spec("default");
        rename_namespaces(&mut value, false);
        assert_eq!(value, spec("squall"));
    }

    #[test]
    fn subjects_in_the_default_namespace_are_renamed() {
        let mut binding = json!({"subjects": [{"name": "default", "namespace": "default"}]});
        rename_references("RoleBinding", &mut binding);
        assert_eq!(binding["subjects"][0], json!({"name": "default", "namespace": "squall"}));
    }

    #[test]
    fn objects_affect_neither_other_pods_nor_existing_data() {
        let confined = |mut object| {
            confine(&mut object, &"run".into());
            object
        };
        let deployment = confined(json!({"spec": {"template": {}}}));
        assert_eq!(deployment["spec"]["template"]["metadata"]["labels"][LABEL], "run");
        let volume = confined(json!({"kind": "PersistentVolume", "spec": {}}));
        assert_eq!(volume["spec"]["persistentVolumeReclaimPolicy"], "Retain");
        let class = confined(json!({"kind": "PriorityClass", "globalDefault": true}));
        assert!(class["globalDefault"] == false && class["preemptionPolicy"] == "Never");

        let pod = |class| confined(json!({"spec": {"priorityClassName": class}}))["spec"].take();
        assert_eq!(pod("system-cluster-critical"), json!({}));
        assert_eq!(pod("system-node-critical"), json!({}));
        assert_eq!(pod("own"), json!({"priorityClassName": "own"}));
    }

    #[test]
    fn loaded_images_run_under_their_own_tags_and_are_never_pulled() {
        let container = |name: &str, image: &str, policy: &str| json!({"name": name, "image": image, "imagePullPolicy": policy});
        let deployment = |pod: Value| json!({"spec": {"template": {"spec": pod}}});
        let mut object = deployment(json!({
            "initContainers": [container("migrate", "web", "IfNotPresent")],
            "containers": [container("web", "web", "Always"), container("proxy", "nginx", "Always")],
        }));
        use_loaded_images(&mut object, &[("web".to_owned(), "own:1".to_owned())].into());
        let expected = deployment(json!({
            "initContainers": [container("migrate", "own:1", "Never")],
            "containers": [container("web", "own:1", "Never"), container("proxy", "nginx", "Always")],
        }));
        assert_eq!(object, expected);

        let patch = deployment(json!({"containers": [container("web", "own:1", "Never")]}));
        assert_eq!(image_patch(&object, &["web"]), patch);
    }

    #[test]
    fn api_version_falls_back_to_beta_on_older_clusters() {
        let known = BTreeSet::from(["policy/v1beta1", "apps/v1", "autoscaling/v2beta2"]);
        let wanted = [
            ("policy/v1", "policy/v1beta1"),
            ("apps/v1", "apps/v1"),
            ("autoscaling/v2", "autoscaling/v2beta2"),
            ("node.k8s.io/v1", "node.k8s.io/v1"),
        ];
        for (newest, expected) in wanted {
            assert_eq!(version(newest, &known), expected);
        }
    }
}

//! Keeps a run away from existing storage: node directories, file servers, disks, and the cluster's
//! PersistentVolumes. A substitute could not have the same persistence and sharing, so they are rejected
//! unless the user allows them by name.

use serde_json::Value;

use crate::objects::POD_SPECS;

/// The annotations that mark a default StorageClass.
const IS_DEFAULT: [&str; 2] = [
    "/metadata/annotations/storageclass.kubernetes.io~1is-default-class",
    "/metadata/annotations/storageclass.beta.kubernetes.io~1is-default-class",
];

/// The annotation of a claim or a volume that takes precedence over its `storageClassName`.
const CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// The `parameters` of a StorageClass that only describe a new disk, in lower case. Each provisioner has
/// its own names for a server, a share or a path, so any other parameter may be one.
const DISK_PARAMETERS: [&str; 12] = [
    "cachingmode",
    "csi.storage.k8s.io/fstype",
    "encrypted",
    "fstype",
    "iops",
    "iopspergb",
    "kind",
    "replication-type",
    "skuname",
    "storageaccounttype",
    "throughput",
    "type",
];

/// The keys of a pod's volume that refer to nothing outside its namespace.
const PRIVATE: [&str; 7] = [
    "name",
    "configMap",
    "secret",
    "downwardAPI",
    "projected",
    "emptyDir",
    "persistentVolumeClaim",
];

/// A use of storage that the run does not create.
#[derive(Debug)]
pub(crate) struct ExistingStorage {
    /// The field of the object, such as `spec.volumes[0]`.
    pub(crate) field: String,
    /// The name that `--allow-external` accepts.
    pub(crate) name: String,
    pub(crate) description: String,
}

/// Returns the existing storage that `object` could use. `volumes` are the cluster's PersistentVolumes,
/// and `default_class` is the class of the claims that name none.
pub(crate) fn existing(
    object: &Value,
    volumes: &[Value],
    default_class: &str,
) -> Vec<ExistingStorage> {
    let mut found = Vec::new();
    let mut add = |pointer: &str, name: &str, description| {
        let field = pointer[1..].replace('/', ".");
        found.push(ExistingStorage { field, name: name.to_owned(), description });
    };
    if object["kind"] == "PersistentVolume" {
        add("/spec", name(object), "it refers to existing storage".to_owned());
    }
    if object["kind"] == "StorageClass"
        && let Some(parameters) = object["parameters"].as_object()
        && let Some(key) =
            parameters.keys().find(|key| !DISK_PARAMETERS.contains(&&*key.to_lowercase()))
    {
        add(
            "/parameters",
            name(object),
            format!("its parameter `{key}` may select existing storage"),
        );
    }

    for (pointer, volume) in
        POD_SPECS.iter().flat_map(|pod| items(object, &format!("{pod}/volumes")))
    {
        let sources = volume.as_object().into_iter().flatten().filter(|(_, it)| !it.is_null());
        for (source, _) in sources.filter(|(key, _)| !PRIVATE.contains(&key.as_str())) {
            let name = volume["name"].as_str().unwrap_or_default();
            add(&pointer, name, format!("the `{source}` volume `{name}` is existing storage"));
        }
    }

    for pointer in claims(object) {
        let Some(claim) = object.pointer(&pointer) else { continue };
        for volume in volumes.iter().filter(|it| can_bind(object, claim, it, default_class)) {
            let name = name(volume);
            add(
                &format!("{pointer}/spec"),
                name,
                format!("its claim could bind the existing PersistentVolume `{name}`"),
            );
        }
    }
    found
}

/// Returns true if a claim of `object` may get `volume`. Sizes, modes and selectors are not compared.
fn can_bind(object: &Value, claim: &Value, volume: &Value, default_class: &str) -> bool {
    // A bound or released volume has the uid of another claim.
    let reserved = &volume["spec"]["claimRef"];
    if !reserved["uid"].is_null() {
        return false;
    }
    if !reserved.is_null() {
        return reserved["namespace"] == object["metadata"]["namespace"];
    }
    match claim["spec"]["volumeName"].as_str().filter(|it| !it.is_empty()) {
        Some(wanted) => wanted == name(volume),
        None => class_of(claim).unwrap_or(default_class) == class_of(volume).unwrap_or_default(),
    }
}

/// Returns the class that a claim or a volume names.
fn class_of(object: &Value) -> Option<&str> {
    object["metadata"]["annotations"][CLASS]
        .as_str()
        .or(object["spec"]["storageClassName"].as_str())
}

/// Returns the number of versions whose default StorageClass can apply: those up to the first that
/// needs one. A later one cannot, because the class of a claim is immutable.
pub(crate) fn versions_with_default(versions: &[Vec<Value>]) -> usize {
    let needs_default = |object: &Value| {
        claims(object).iter().filter_map(|it| object.pointer(it)).any(|it| class_of(it).is_none())
    };
    versions.iter().position(|objects| objects.iter().any(needs_default)).map_or(0, |it| it + 1)
}

/// Returns the name of the default StorageClass among `objects`. Of several, Kubernetes selects the newest.
pub(crate) fn default_class<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let is_default = |object: &&Value| {
        IS_DEFAULT.iter().any(|pointer| object.pointer(pointer).is_some_and(|it| it == "true"))
    };
    let classes = objects.into_iter().filter(is_default);
    let newest = classes.max_by_key(|it| it["metadata"]["creationTimestamp"].as_str());
    newest.map(|class| name(class).to_owned())
}

/// Makes `class` the default for the claims of `object`. A StorageClass stops being the default, because
/// it would also apply to the claims of others.
pub(crate) fn set_default_class(object: &mut Value, class: &str) {
    for pointer in IS_DEFAULT {
        if let Some(is_default) = object.pointer_mut(pointer) {
            *is_default = "false".into();
        }
    }
    for pointer in claims(object) {
        if let Some(claim) = object.pointer_mut(&pointer)
            && class_of(claim).is_none()
        {
            claim["spec"]["storageClassName"] = class.into();
        }
    }
}

/// Returns the JSON pointers to the claims in an object.
fn claims(object: &Value) -> Vec<String> {
    let mut claims = Vec::new();
    if object["kind"] == "PersistentVolumeClaim" {
        claims.push(String::new());
    }
    for (pointer, _) in items(object, "/spec/volumeClaimTemplates") {
        claims.push(pointer);
    }
    claims.retain(|pointer| object.pointer(pointer).is_some_and(|it| it["spec"].is_object()));
    claims
}

/// Returns the items of a list, each with its JSON pointer.
fn items<'a>(object: &'a Value, list: &str) -> Vec<(String, &'a Value)> {
    let items = object.pointer(list).and_then(Value::as_array).into_iter().flatten();
    items.enumerate().map(|(index, item)| (format!("{list}/{index}"), item)).collect()
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn names(object: &Value, volumes: &[Value]) -> Vec<String> {
        existing(object, volumes, "standard").into_iter().map(|it| it.name).collect()
    }

    #[test]
    fn node_directories_file_servers_and_disks_are_existing_storage() {
        let pod = json!({"volumes": [
            {"name": "settings", "configMap": {"name": "a"}},
            {"name": "scratch", "emptyDir": {}, "hostPath": null},
            {"name": "node", "hostPath": {"path": "/data"}},
            {"name": "server", "nfs": {"server": "files", "path": "/"}},
            {"name": "disk", "csi": {"driver": "a"}},
        ]});
        let template = json!({"template": {"spec": pod}});
        for spec in [&pod, &template, &json!({"jobTemplate": {"spec": template}})] {
            assert_eq!(names(&json!({"spec": spec}), &[]), ["node", "server", "disk"]);
        }
        let volume =
            json!({"kind": "PersistentVolume", "metadata": {"name": "a"}, "spec": {"local": {}}});
        assert_eq!(names(&volume, &[]), ["a"]);
    }

    #[test]
    fn claims_must_not_match_the_clusters_unbound_volumes() {
        let volume = |name, spec| json!({"metadata": {"name": name}, "spec": spec});
        let volumes = [
            volume("classless", json!({})),
            volume("free", json!({"storageClassName": "standard"})),
            volume("bound", json!({"storageClassName": "standard", "claimRef": {"uid": "1"}})),
            volume("reserved", json!({"claimRef": {"namespace": "shop", "name": "data"}})),
        ];
        for (namespace, spec, expected) in [
            ("squall", json!({}), &["free"][..]),
            ("squall", json!({"storageClassName": ""}), &["classless"]),
            ("squall", json!({"storageClassName": "fast"}), &[]),
            ("squall", json!({"volumeName": "classless"}), &["classless"]),
            ("shop", json!({"storageClassName": "fast"}), &["reserved"]),
        ] {
            let metadata = json!({"namespace": namespace});
            let claim =
                json!({"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec});
            let set =
                json!({"metadata": metadata, "spec": {"volumeClaimTemplates": [{"spec": spec}]}});
            assert_eq!(names(&claim, &volumes), expected, "{spec}");
            assert_eq!(names(&set, &volumes), expected, "{spec}");
        }
    }

    #[test]
    fn default_class_of_a_run_applies_only_to_its_own_claims() {
        let annotations = json!({"storageclass.kubernetes.io/is-default-class": "true"});
        let mut class = json!({"metadata": {"name": "own", "annotations": annotations}});
        assert_eq!(default_class([&class]).as_deref(), Some("own"));
        set_default_class(&mut class, "own");
        assert_eq!(default_class([&class]), None);

        let set = |first| json!({"spec": {"volumeClaimTemplates": [{"spec": first}, {"spec": {"storageClassName": ""}}]}});
        let mut object = set(json!({}));
        set_default_class(&mut object, "own");
        assert_eq!(object, set(json!({"storageClassName": "own"})));
    }

    #[test]
    fn class_annotation_takes_precedence() {
        let object = |kind: &str, annotation: Option<&str>, field: &str| {
            let metadata = json!({"name": "a", "annotations": {CLASS: annotation}});
            json!({"kind": kind, "metadata": metadata, "spec": {"storageClassName": field}})
        };
        let claim = |annotation, field| object("PersistentVolumeClaim", annotation, field);
        let volume = |annotation, field| [object("PersistentVolume", annotation, field)];
        assert_eq!(names(&claim(Some("slow"), "fast"), &volume(None, "slow")), ["a"]);
        assert_eq!(names(&claim(None, "slow"), &volume(Some("slow"), "fast")), ["a"]);
        assert!(names(&claim(Some("slow"), "fast"), &volume(None, "fast")).is_empty());
    }

    #[test]
    fn class_with_a_server_or_a_path_is_existing_storage() {
        let class = |parameters| json!({"kind": "StorageClass", "metadata": {"name": "a"}, "parameters": parameters});
        for key in ["server", "share", "nodePath", "fileSystemId"] {
            assert_eq!(names(&class(json!({"type": "a", key: "b"})), &[]), ["a"]);
        }
        assert!(names(&class(json!({"type": "gp3", "fsType": "ext4"})), &[]).is_empty());
    }

    #[test]
    fn default_class_of_a_later_version_does_not_apply_to_earlier_claims() {
        let claim = |spec| vec![json!({"kind": "PersistentVolumeClaim", "spec": spec})];
        let [default, named] = [json!({}), json!({"storageClassName": "a"})].map(claim);
        assert_eq!(versions_with_default(&[default.clone(), default.clone()]), 1);
        assert_eq!(versions_with_default(&[named, default.clone(), default]), 2);
    }
}

//! Keeps a run away from existing storage: node directories, file servers, disks, and the cluster's
//! PersistentVolumes. A substitute could not have the same persistence and sharing, so they are rejected
//! unless the user allows them by name.

use serde_json::Value;

use crate::objects::POD_SPECS;

/// The annotation that marks the default StorageClass.
const IS_DEFAULT: &str = "/metadata/annotations/storageclass.kubernetes.io~1is-default-class";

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
/// and `default_class` is its default StorageClass.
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
                &pointer,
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
    match claim["volumeName"].as_str().filter(|it| !it.is_empty()) {
        Some(wanted) => wanted == name(volume),
        None => {
            let class = claim["storageClassName"].as_str().unwrap_or(default_class);
            class == volume["spec"]["storageClassName"].as_str().unwrap_or_default()
        }
    }
}

/// Returns the name of the default StorageClass among `objects`.
pub(crate) fn default_class<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let is_default = |object: &&Value| object.pointer(IS_DEFAULT).is_some_and(|it| it == "true");
    objects.into_iter().find(is_default).map(|class| name(class).to_owned())
}

/// Makes `class` the default for the claims of `object`. A StorageClass stops being the default, because
/// it would also apply to the claims of others.
pub(crate) fn set_default_class(object: &mut Value, class: &str) {
    if let Some(is_default) = object.pointer_mut(IS_DEFAULT) {
        *is_default = "false".into();
    }
    for pointer in claims(object) {
        if let Some(claim) = object.pointer_mut(&pointer)
            && claim["storageClassName"].is_null()
        {
            claim["storageClassName"] = class.into();
        }
    }
}

/// Returns the JSON pointers to the claim specs in an object.
fn claims(object: &Value) -> Vec<String> {
    let mut claims = Vec::new();
    if object["kind"] == "PersistentVolumeClaim" {
        claims.push("/spec".to_owned());
    }
    for (pointer, _) in items(object, "/spec/volumeClaimTemplates") {
        claims.push(format!("{pointer}/spec"));
    }
    claims.retain(|pointer| object.pointer(pointer).is_some_and(Value::is_object));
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
}

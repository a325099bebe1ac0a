//! The stored objects, their resource versions, and the recent changes that watches replay.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::SystemTime;

use serde_json::{Map, Value};

use super::request::{CONFIG_MAPS, LEASES, RESOURCES, Resource, Support};
use super::{metadata, timestamp};
use crate::control::RandomStream;

/// The number of changes per resource from which a watch can resume.
const CHANGES_MAX: usize = 1_000;

/// The namespace and name of an object.
pub(super) type ObjectKey = (String, String);

pub(super) struct ObjectStore {
    /// The latest resource version. All resources share it, as in etcd.
    version: u64,
    collections: BTreeMap<&'static str, Collection>,
    random: RandomStream,
}

/// A creation, an update or a deletion.
pub(super) struct ObjectChange {
    pub(super) version: u64,
    pub(super) before: Option<Arc<Value>>,
    pub(super) after: Option<Arc<Value>>,
}

#[derive(Default)]
struct Collection {
    objects: BTreeMap<ObjectKey, Arc<Value>>,
    changes: VecDeque<ObjectChange>,
    /// The version of the latest change that was removed from `changes`.
    compacted: u64,
}

impl ObjectStore {
    pub(super) fn new(seed: u64) -> Self {
        let collections = RESOURCES.map(|resource| (resource.name, Collection::default())).into();
        // In a request, version 0 means any version.
        Self { version: 1, collections, random: RandomStream::new(seed, "API objects") }
    }

    pub(super) fn version(&self) -> u64 {
        self.version
    }

    pub(super) fn get(&self, resource: &Resource, key: &ObjectKey) -> Option<Arc<Value>> {
        self.collections[resource.name].objects.get(key).cloned()
    }

    pub(super) fn list(&self, resource: &Resource) -> impl Iterator<Item = &Value> + use<'_> {
        self.collections[resource.name].objects.values().map(|object| &**object)
    }

    /// Returns the changes after `version`, or `None` if some are no longer stored.
    pub(super) fn changes(
        &self,
        resource: &Resource,
        version: u64,
    ) -> Option<impl Iterator<Item = &ObjectChange> + use<'_>> {
        let Collection { changes, compacted, .. } = &self.collections[resource.name];
        let first = changes.partition_point(|change| change.version <= version);
        (version >= *compacted).then(|| changes.range(first..))
    }

    pub(super) fn generate_name(&mut self, prefix: &str) -> String {
        format!("{prefix}{}", self.random.suffix())
    }

    pub(super) fn create(&mut self, resource: &Resource, mut object: Value) -> Arc<Value> {
        object["metadata"]["uid"] = self.random.uid().into();
        object["metadata"]["creationTimestamp"] = timestamp(SystemTime::now()).into();
        self.put(resource, object)
    }

    /// Stores an object. It gets a new resource version unless it is unchanged.
    pub(super) fn put(&mut self, resource: &Resource, mut object: Value) -> Arc<Value> {
        let key = key(&object);
        if let Some(stored) = self.get(resource, &key) {
            object["metadata"]["resourceVersion"] = metadata(&stored, "resourceVersion").into();
            if object == *stored {
                return stored;
            }
        }
        object["metadata"]["resourceVersion"] = (self.version + 1).to_string().into();
        let object = Arc::new(object);
        self.record(resource, key, Some(object.clone()));
        object
    }

    pub(super) fn remove(&mut self, resource: &Resource, key: ObjectKey) {
        self.record(resource, key, None);
    }

    /// Makes `objects` the only objects of a resource.
    pub(super) fn replace_all(&mut self, resource: &Resource, objects: Vec<Value>) {
        let uids = BTreeSet::from_iter(objects.iter().map(|object| metadata(object, "uid")));
        let removed = self.list(resource).filter(|object| !uids.contains(metadata(object, "uid")));
        for key in Vec::from_iter(removed.map(key)) {
            self.remove(resource, key);
        }
        for object in objects {
            self.put(resource, object);
        }
    }

    /// Removes the objects whose owners have all been deleted, as the garbage collector does.
    pub(super) fn collect_garbage(&mut self) {
        for resource in [CONFIG_MAPS, LEASES] {
            let orphans = self.list(resource).filter(|object| {
                let owners = object["metadata"]["ownerReferences"].as_array();
                owners.is_some_and(|owners| owners.iter().all(|owner| self.is_deleted(owner)))
            });
            for key in Vec::from_iter(orphans.map(key)) {
                self.remove(resource, key);
            }
        }
    }

    /// Returns true if an owner reference has a stored kind, and no object has its uid.
    fn is_deleted(&self, owner: &Value) -> bool {
        let mut stored = RESOURCES.into_iter().filter(|it| it.support != Support::Discarded);
        stored.find(|resource| owner["kind"] == resource.kind).is_some_and(|resource| {
            self.list(resource).all(|object| object["metadata"]["uid"] != owner["uid"])
        })
    }

    fn record(&mut self, resource: &Resource, key: ObjectKey, after: Option<Arc<Value>>) {
        self.version += 1;
        let collection = self.collections.entry(resource.name).or_default();
        let before = match &after {
            Some(object) => collection.objects.insert(key, object.clone()),
            None => collection.objects.remove(&key),
        };
        collection.changes.push_back(ObjectChange { version: self.version, before, after });
        if collection.changes.len() > CHANGES_MAX
            && let Some(oldest) = collection.changes.pop_front()
        {
            collection.compacted = oldest.version;
        }
    }
}

pub(super) fn key(object: &Value) -> ObjectKey {
    (metadata(object, "namespace").to_owned(), metadata(object, "name").to_owned())
}

/// Returns an object with its `kind` and `apiVersion`, which stored objects and list items lack.
pub(super) fn with_type(resource: &Resource, object: &Value) -> Value {
    let mut fields = Map::new();
    fields.insert("kind".to_owned(), resource.kind.into());
    fields.insert("apiVersion".to_owned(), resource.api_version().into());
    fields.extend(object.as_object().cloned().unwrap_or_default());
    fields.into()
}

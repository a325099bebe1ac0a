//! Tests that commands leave a cluster's own objects as they are, with a mock `kubectl`.

use std::path::PathBuf;
use std::process::Output;

use serde_json::{Value, json};

use crate::common::{assert_contains, combined, command, directory, read, write, write_executable};

/// Logs its arguments. `get KIND` prints the file `KIND.json` or an empty list, and `create` fails.
const KUBECTL: &str = r#"#!/bin/sh
cd "${0%/*}"
echo "$*" >>calls
case "$*" in
  'config current-context') cat context ;;
  *' config view '*) echo '{"clusters": [{"cluster": {"server": "https://127.0.0.1:6443"}}]}' ;;
  *' get --output=json '*) cat "${4%%,*}$5.json" 2>/dev/null || echo '{"items": []}' ;;
  *' create '*) echo 'the mock creates nothing' >&2; exit 1 ;;
esac
"#;

/// Without a default class, a run on local nodes would create one.
const DEFAULT_CLASS: &str = r#"{"items": [{"metadata": {"name": "standard",
    "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}]}"#;

const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}], volumes: []}}";

struct Cluster(PathBuf);

impl Cluster {
    fn new(test: &str, context: &str) -> Self {
        let cluster = Self(directory(test));
        write_executable(&cluster.0, "bin/kubectl", KUBECTL);
        write(&cluster.0, "bin/context", context);
        write(&cluster.0, "tmp/.keep", "");
        let scenario =
            "scenario: s\nsystem: {kubernetes: pod.yaml}\nphases: [{phase: all, for: 1s}]";
        write(&cluster.0, "s.yaml", scenario);
        write(&cluster.0, "pod.yaml", POD);
        cluster
    }

    fn set_objects(&self, query: &str, items: &[&Value]) {
        write(&self.0, &format!("bin/{query}.json"), &json!({"items": items}).to_string());
    }

    fn squall(&self, args: &str) -> Output {
        command(&self.0, &Vec::from_iter(args.split(' ')))
            .env("PATH", format!("{}:/usr/bin:/bin", self.0.join("bin").display()))
            .env("TMPDIR", self.0.join("tmp"))
            .env("XDG_STATE_HOME", self.0.join("state"))
            .env("DOCKER_HOST", "unix:///nonexistent")
            .output()
            .unwrap()
    }
}

#[test]
fn context_named_after_squall_is_not_assumed_to_be_local() {
    let cluster = Cluster::new("cluster-context", "squall-production");
    let text = combined(&cluster.squall("run s.yaml --on kubernetes"));
    assert_contains(&text, &["pass `--context squall-production`"]);
    assert_contains(&combined(&cluster.squall("clean")), &["`--context squall-production`"]);
}

#[test]
fn existing_storage_of_a_cluster_needs_allow_external() {
    let cluster = Cluster::new("cluster-storage", "kind-test");
    let nfs = "{name: files, nfs: {server: files.invalid, path: /orders}}";
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "files"}, "spec": {
        "hostPath": {"path": cluster.0}, "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
    }});
    for manifests in [POD.replace("[]", &format!("[{nfs}]")), format!("{volume}\n---\n{POD}")] {
        write(&cluster.0, "pod.yaml", &manifests);
        write(&cluster.0, "bin/calls", "");
        write(&cluster.0, "bin/storageclasses.json", DEFAULT_CLASS);
        let output = cluster.squall("run s.yaml --on kubernetes");
        assert_eq!(output.status.code(), Some(254), "{}", combined(&output));
        assert_contains(&combined(&output), &["pod.yaml:1", "`--allow-external files`"]);
        assert!(!read(&cluster.0, "bin/calls").contains(" create "));

        let allowed = cluster.squall("run s.yaml --on kubernetes --allow-external files");
        assert_contains(&combined(&allowed), &["the mock creates nothing"]);
    }
}

#[test]
fn clean_keeps_the_users_cordons_and_directories() {
    let cluster = Cluster::new("cluster-clean", "kind-test");
    let node = |name, annotations| {
        let metadata = json!({"name": name, "labels": {"dev.squall.run": "results"}, "annotations": annotations});
        json!({"kind": "Node", "metadata": metadata, "spec": {"unschedulable": true}})
    };
    let users = node("users", json!({}));
    let drained = node("drained", json!({"dev.squall.run/cordoned": "results"}));
    cluster.set_objects("namespaces--selector=dev.squall.run", &[&users, &drained]);
    cluster.set_objects("nodes--field-selector=metadata.name=users", &[&users]);
    cluster.set_objects("nodes--field-selector=metadata.name=drained", &[&drained]);
    write(&cluster.0, "tmp/squall-run-results/notes.txt", "mine");

    let text = combined(&cluster.squall("clean"));
    assert_contains(&text, &["removed: faults on node/users"]);
    let calls = read(&cluster.0, "bin/calls");
    assert_contains(&calls, &["patch node drained", "label node users dev.squall.run-"]);
    assert!(!calls.contains("patch node users") && !calls.contains("uncordon"), "{calls}");
    assert_eq!(read(&cluster.0, "tmp/squall-run-results/notes.txt"), "mine");
}

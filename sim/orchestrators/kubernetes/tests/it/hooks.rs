//! The order of Helm hooks, in tokio's virtual time. `tests/real/cluster-rules` compares it with Helm.

use std::sync::Arc;

use squall_kubernetes::Kube;

use crate::common::hosts::Fake;
use crate::common::kube::{cluster, secs, strip_timestamps};
use crate::common::kubernetes::plan_text;

const WEB: &str = "
apiVersion: v1
kind: Pod
metadata: {name: web}
spec: {containers: [{name: web, image: nginx, envFrom: [configMapRef: {name: settings}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [port: 80]}
";

fn annotations(hook: &str, weight: i32, policy: &str) -> String {
    format!(
        "annotations: {{helm.sh/hook: {hook}, helm.sh/hook-weight: '{weight}', helm.sh/hook-delete-policy: '{policy}'}}"
    )
}

fn settings(annotations: &str) -> String {
    format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings, {annotations}}}\n")
}

/// Returns a Job whose container has the further `fields`.
fn job(name: &str, annotations: &str, fields: &str) -> String {
    let pod =
        format!("{{restartPolicy: Never, containers: [{{name: job, image: nginx, {fields}}}]}}");
    format!(
        "---\napiVersion: batch/v1\nkind: Job\nmetadata: {{name: job-{name}, {annotations}}}\n\
         spec: {{backoffLimit: 0, template: {{spec: {pod}}}}}\n"
    )
}

fn install(objects: &[String], job_status: i32) -> (Kube, Arc<Fake>) {
    let (kube, fake) = cluster(plan_text(&format!("{WEB}{}", objects.concat()), &[]).unwrap());
    fake.exit_after("job-*", 1000, job_status);
    (kube, fake)
}

#[tokio::test(start_paused = true)]
async fn hooks_run_one_at_a_time_by_event_weight_and_name() {
    let objects = [
        settings(""),
        job("a", &annotations("post-install", -9, ""), ""),
        job("b", &annotations("pre-install", 10, "hook-succeeded"), ""),
        job("d", &annotations("pre-install", 2, ""), ""),
        job("c", &annotations("pre-install", 2, ""), ""),
    ];
    let (kube, fake) = install(&objects, 0);
    kube.up(secs(60)).await.unwrap();

    let history = fake.history_matching(&["start "]);
    let started = strip_timestamps(&history).into_iter();
    let started = started.map(|it| it.rsplit_once('-').map_or(it, |(job, _)| job));
    let expected = ["start job-c", "start job-d", "start job-b", "start web", "start job-a"];
    assert_eq!(Vec::from_iter(started), expected);
    assert!(kube.pods().iter().all(|pod| !pod.name.starts_with("job-b")));
}

#[tokio::test(start_paused = true)]
async fn failed_hook_ends_the_installation_before_services_exist() {
    let (kube, fake) =
        install(&[settings(""), job("a", &annotations("pre-install", 0, ""), "")], 1);

    let error = kube.up(secs(60)).await.unwrap_err();
    assert!(error.starts_with("the pre-install hook job-a failed"), "{error}");
    assert!(fake.resolves("web.default.svc.cluster.local").is_empty());
}

#[tokio::test(start_paused = true)]
async fn pod_waits_for_the_objects_that_it_needs() {
    let hook =
        job("a", &annotations("pre-install", 0, ""), "envFrom: [configMapRef: {name: settings}]");
    let early = |policy| settings(&annotations("pre-install", -1, policy));
    for (config_maps, problem) in [
        (settings(""), Some("the ConfigMap settings, which Helm has not created yet")),
        (early(""), None),
        (early("hook-succeeded"), Some("the ConfigMap settings, which Helm has deleted")),
        (early("hook-succeeded") + &settings(""), None),
    ] {
        let (kube, _) = install(&[config_maps, hook.clone()], 0);
        match (kube.up(secs(60)).await, problem) {
            (Err(error), Some(problem)) => assert!(error.contains(problem), "{error}"),
            (result, _) => assert!(result.is_ok() && problem.is_none(), "{result:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn temporary_hook_with_both_events_is_created_for_each() {
    let config_map = settings(&annotations("'pre-install,post-install'", -1, "hook-succeeded"));
    let needs = "envFrom: [configMapRef: {name: settings}]";
    let objects = [config_map, job("a", &annotations("post-install", 0, ""), needs)];
    let (kube, _) = install(&objects, 0);

    kube.up(secs(60)).await.unwrap();
}

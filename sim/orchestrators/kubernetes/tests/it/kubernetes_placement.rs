//! How the scheduling constraints in manifests determine where pods run and which stay Pending.

use std::sync::Arc;

use squall_kubernetes::{ClusterParameters, Kube};

use crate::common::hosts::Fake;
use crate::common::kube::{cluster, exact_timing, pod_statuses, secs, sleep_ms, strip_timestamps};
use crate::common::kubernetes::plan_text;

/// Schedules four pods with `spec` on three nodes. Returns the number running and the startup
/// error, if any.
async fn schedule_pods(spec: &str, parameters: ClusterParameters) -> (usize, String) {
    let text = format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web}}\nspec:\n  replicas: 4\n  \
         selector: {{matchLabels: {{app: web}}}}\n  template:\n    metadata: {{labels: {{app: web}}}}\n    \
         spec:\n      containers: [{{name: c, image: nginx, resources: {{requests: {{cpu: 500m, memory: 1Gi}}}}}}]\n      {spec}\n"
    );
    let plan = plan_text(&text, &[]).unwrap_or_else(|bad| panic!("{bad}"));
    let kube = Kube::new(plan, Fake::new(), parameters, 1);
    let error = kube.up(secs(20)).await.err().unwrap_or_default();
    (pod_statuses(&kube).iter().filter(|line| line.ends_with("Running")).count(), error)
}

#[tokio::test(start_paused = true)]
async fn unschedulable_pod_stays_pending() {
    let apart = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: \
                 kubernetes.io/hostname, labelSelector: {matchExpressions: [{key: app, operator: In, values: [web]}]}}]}}";
    let (running, error) = schedule_pods(apart, exact_timing()).await;
    assert_eq!(running, 3);
    let reason = "Pending: 0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules";
    assert!(error.contains(reason), "{error}");

    let one_node = "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: \
                    [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [nobody]}]}]}}}";
    assert_eq!(schedule_pods(one_node, exact_timing()).await.0, 0);
    let no_node = "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{}]}}}";
    assert_eq!(schedule_pods(no_node, exact_timing()).await.0, 0);

    let small = ClusterParameters { node_cores: 1, ..exact_timing() };
    assert_eq!(schedule_pods("hostNetwork: false", small).await.0, 4, "two on a node");
    let small = ClusterParameters { node_memory_gib: 1, ..exact_timing() };
    let (running, error) = schedule_pods("hostNetwork: false", small).await;
    assert_eq!(running, 3);
    assert!(error.contains("3 Insufficient memory"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn topology_spread_and_pod_affinity_are_enforced() {
    let spread = "topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, \
                  whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]";
    assert_eq!(schedule_pods(spread, exact_timing()).await, (4, String::new()));
    let apart = "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: \
                 kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}";
    let small = ClusterParameters { node_cores: 1, ..exact_timing() };
    assert_eq!(
        schedule_pods(apart, small).await.0,
        2,
        "pod affinity requires the first pod's node"
    );
}

#[test]
fn required_zone_constraint_makes_runs_inconclusive() {
    let with = |rule: &str| {
        let text = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: p}}\nspec:\n  containers: [{{name: c, image: nginx}}]\n  \
             topologySpreadConstraints: [{{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, {rule}}}]\n"
        );
        plan_text(&text, &[]).unwrap().unsupported
    };
    assert_eq!(with("whenUnsatisfiable: ScheduleAnyway"), []);
    let error = with("whenUnsatisfiable: DoNotSchedule")[0].to_string();
    assert!(error.contains("unsupported topology key"), "{error}");
}

const SHARED: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      initContainers:
      - {name: fill, image: nginx, volumeMounts: [{name: site, mountPath: /work}]}
      containers:
      - {name: main, image: nginx, volumeMounts: [{name: site, mountPath: /html}]}
      - {name: side, image: nginx, volumeMounts: [{name: site, mountPath: /seen}, {name: data, mountPath: /data}]}
      volumes:
      - {name: site, emptyDir: {}}
      - {name: data, persistentVolumeClaim: {claimName: nobody}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
";

/// Starts [`SHARED`], whose init container exits after a second.
async fn start_shared() -> (Kube, Arc<Fake>) {
    let (kube, fake) = cluster(plan_text(SHARED, &[]).unwrap_or_else(|bad| panic!("{bad}")));
    fake.exit_after("db-0", 1000, 0);
    let up = kube.clone();
    tokio::spawn(async move { up.up(secs(20)).await });
    sleep_ms(1700).await;
    fake.clear_exit("db-0");
    kube.rollout_status("db").await.unwrap();
    (kube, fake)
}

/// A pod's containers share its volumes through bind mounts. A volume claim template overrides the
/// volume with the same name.
#[tokio::test(start_paused = true)]
async fn containers_of_a_pod_share_its_volumes() {
    let (_, fake) = start_shared().await;
    assert_eq!(
        strip_timestamps(&fake.history_matching(&["bind", "add"])),
        [
            "add db-0 10.42.0.2",
            "bind /work of db-0 to /html of db-0",
            "bind /data of db-0/side to /var/lib/kubelet/volumes/data of db-0",
            "bind /seen of db-0/side to /html of db-0",
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn kill_affects_only_one_container_of_multi_container_pod() {
    let (kube, fake) = start_shared().await;
    fake.history();
    kube.kill_containers("db-0", &["side".to_owned()]).await.unwrap();
    sleep_ms(2000).await;
    let history = fake.history_matching(&["Kill", "start"]);
    assert_eq!(strip_timestamps(&history), ["Kill db-0/side", "start db-0/side"]);
    assert_eq!(kube.pods()[0].restarts, 1);
}

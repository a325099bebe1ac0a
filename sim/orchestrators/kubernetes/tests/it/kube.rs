//! The Kubernetes control plane on fake hosts, in tokio's virtual time.

use std::time::Duration;

use squall_kubernetes::plan::ServiceAddress;

use crate::common::kube::{
    VIRTUAL, cluster, deployment, plan, pod_statuses, probed_template, ready, secs, service,
    sleep_ms, strip_timestamps, template, up, web_plan,
};

#[tokio::test(start_paused = true)]
async fn deployment_pods_get_names_and_addresses_and_become_service_endpoints() {
    let (kube, fake) = up(plan(
        vec![deployment("web", 2, template("web"))],
        vec![service("web", "web", VIRTUAL), service("webs", "web", ServiceAddress::Headless)],
    ))
    .await;
    sleep_ms(1000).await;
    let pods = kube.pods();
    assert_eq!(pods.len(), 2);
    for (pod, node) in pods.iter().zip(["server-0", "agent-0"]) {
        let parts: Vec<&str> = pod.name.split('-').collect();
        assert_eq!(parts[0], "web");
        assert_eq!(parts[1].len(), 10, "{}", pod.name);
        assert_eq!(parts[2].len(), 5, "{}", pod.name);
        assert_eq!((pod.status.as_str(), pod.ready), ("Running", true));
        assert_eq!(pod.node.as_deref(), Some(node));
        assert_eq!(pod.labels["pod-template-hash"], parts[1]);
        assert_eq!(kube.workload_at(pod.address.unwrap().into()), Some("web".to_owned()));
    }
    assert_eq!(fake.backends("10.43.0.10:80"), ["10.42.0.2:8000", "10.42.1.2:8000"]);
    assert_eq!(fake.resolves("web.demo.svc.cluster.local"), ["10.43.0.10"]);
    assert_eq!(fake.resolves("webs.demo.svc.cluster.local"), ["10.42.0.2", "10.42.1.2"]);
}

#[tokio::test(start_paused = true)]
async fn only_ready_pods_are_service_endpoints() {
    let (kube, fake) = cluster(web_plan(1, probed_template("web", 2)));
    fake.set_unhealthy("web*", true);
    let error = kube.up(secs(5)).await.unwrap_err();
    assert!(error.contains("(Running, not ready: its probe fails, `ready`)"), "{error}");
    assert_eq!(fake.backends("10.43.0.10:80"), [""; 0]);
    fake.set_unhealthy("web*", false);
    kube.rollout_status("web").await.unwrap();
    sleep_ms(200).await;
    assert_eq!(fake.backends("10.43.0.10:80"), ["10.42.0.2:8000"]);
    // Two consecutive failures remove the endpoint. The container keeps running.
    fake.set_unhealthy("web*", true);
    fake.history();
    sleep_ms(2500).await;
    assert_eq!(fake.backends("10.43.0.10:80"), [""; 0]);
    let history = fake.history_matching(&["start", "endpoints"]);
    assert_eq!(history.len(), 1, "{history:#?}");
    assert!(history[0].contains("endpoints web []"), "{history:#?}");
    let notes = fake.notes_matching(&["probe failed"]);
    let last = &notes[notes.len() - 2..];
    assert!(last[0].contains("Readiness probe failed (1 of 2)"), "{notes:#?}");
    assert!(last[1].contains("Readiness probe failed (2 of 2)"), "{notes:#?}");
}

#[tokio::test(start_paused = true)]
async fn deletions_of_one_step_use_the_same_pod_numbers() {
    let (kube, _) = up(web_plan(2, template("web"))).await;
    let old = ready(&kube);

    let deletions = ["web-1", "web-2"].map(|pod| kube.delete_pod(pod, None));
    for deletion in deletions {
        deletion.await.unwrap();
    }
    assert!(kube.pods().iter().all(|pod| !old.contains(&pod.name)), "{:?}", pod_statuses(&kube));
}

#[tokio::test(start_paused = true)]
async fn deleted_pod_is_replaced_immediately_with_new_name() {
    let (kube, fake) = up(web_plan(1, template("web"))).await;
    sleep_ms(1000).await;
    fake.exit_on_sigterm("*", 5000, 0);
    let old = ready(&kube).remove(0);
    fake.history();
    let begin = tokio::time::Instant::now();
    let deleting = kube.clone();
    let deletion = tokio::spawn(async move { deleting.delete_pod("web-1", None).await });
    sleep_ms(100).await;
    assert_eq!(kube.pods().len(), 2, "{:?}", pod_statuses(&kube));
    deletion.await.unwrap().unwrap();
    // 20 ms to notify the kubelet, 5 s for the process to exit, 50 ms for network teardown.
    assert_eq!(begin.elapsed(), Duration::from_millis(5070));
    let new = ready(&kube).remove(0);
    assert_ne!(old, new);
    assert_eq!(old[..14], new[..14]);
    let words = ["Terminate", "endpoints", "balance", "add ", "gone", "unplug"];
    let mut history = fake.history_matching(&words);
    history.sort();
    let after: Vec<String> =
        history.iter().map(|line| line.replace(&old, "OLD").replace(&new, "NEW")).collect();
    assert_eq!(
        strip_timestamps(&after),
        [
            // SIGTERM and endpoint removal are concurrent. With no other pod ready, new connections
            // still go to the terminating pod.
            "Terminate OLD",
            "endpoints web []",
            "add NEW 10.42.1.2",
            "endpoints web [10.42.1.2:8000]",
            "balance 10.43.0.10:80 Some([10.42.1.2:8000])",
            "gone OLD",
            "unplug OLD",
        ],
        "{history:#?}"
    );
}

#[tokio::test(start_paused = true)]
async fn scale_down_removes_unready_pods_first() {
    let (kube, fake) =
        up(plan(vec![deployment("web", 3, probed_template("web", 1))], vec![])).await;
    let names = ready(&kube);
    fake.set_unhealthy(&names[1], true);
    sleep_ms(2000).await;
    kube.scale("web", 2).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    sleep_ms(1000).await;
    assert_eq!(ready(&kube), [names[0].clone(), names[2].clone()]);
    kube.scale("web", 4).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    assert_eq!(ready(&kube).len(), 4);
    kube.scale("web", 0).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    sleep_ms(1000).await;
    assert_eq!(kube.pods(), []);
}

#[tokio::test(start_paused = true)]
async fn dns_records_and_port_forwards_point_only_to_ready_pods() {
    let mut pod = probed_template("web", 1);
    pod.hostname = Some("nginx".to_owned());
    pod.subdomain = Some("webs".to_owned());
    let mut all = service("all", "web", ServiceAddress::Headless);
    all.publish_not_ready = true;
    let (kube, fake) = cluster(plan(
        vec![deployment("web", 2, pod)],
        vec![service("webs", "web", ServiceAddress::Headless), all],
    ));
    fake.set_unhealthy("nginx", true);
    assert!(kube.up(secs(10)).await.is_err());
    kube.forward(8081, "web", 8000).unwrap();
    sleep_ms(100).await;
    let resolves = |name: &str| fake.resolves(&format!("{name}.demo.svc.cluster.local"));
    assert_eq!(resolves("webs"), [""; 0]);
    assert_eq!(resolves("nginx.webs"), [""; 0]);
    assert_eq!(resolves("all"), ["10.42.0.2", "10.42.1.2"]);
    assert_eq!(resolves("10-42-0-2.all"), ["10.42.0.2"]);
    assert_eq!(fake.history_matching(&["publish"]), [""; 0]);
    fake.set_unhealthy("nginx", false);
    sleep_ms(2000).await;
    assert_eq!(resolves("webs"), ["10.42.0.2", "10.42.1.2"]);
    assert_eq!(resolves("nginx.webs"), ["10.42.0.2", "10.42.1.2"]);
    assert_eq!(fake.history_matching(&["publish"]).len(), 1);
}

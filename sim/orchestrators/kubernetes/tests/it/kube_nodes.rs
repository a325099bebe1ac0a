//! Kubernetes node power loss, drains, disruption budgets, port forwarding and DNS, in tokio's
//! virtual time.

use std::collections::BTreeMap;

use squall_kubernetes::Kube;
use squall_kubernetes::plan::{
    CountOrPercent, DisruptionBudget, DisruptionLimit, JobCompletion, PodRestartPolicy,
    PodTemplate, ServiceAddress, WorkloadKind,
};

use crate::common::hosts::Fake;
use crate::common::kube::{
    VIRTUAL, cluster, deployment, job, plan, pod_statuses, ready, secs, service, sleep_ms,
    stateful, strip_timestamps, template, up, web_plan, workload,
};

fn power(kube: &Kube, fake: &Fake, node: &str, on: bool) {
    for host in kube.hosts(node).unwrap() {
        fake.power(host, on);
    }
    if on { kube.power_back(node).unwrap() } else { kube.power_lost(node).unwrap() }
}

#[tokio::test(start_paused = true)]
async fn lost_node_is_detected_has_its_pods_evicted_and_rejoins() {
    let (kube, fake) = up(web_plan(2, template("web"))).await;
    sleep_ms(1000).await;
    let both = ready(&kube);
    power(&kube, &fake, "agent-0", false);
    sleep_ms(39_000).await;
    // The failure is not detected yet, so connections still go to the lost node.
    assert_eq!(fake.backends("10.43.0.10:80").len(), 2);
    assert_eq!(ready(&kube), both);
    sleep_ms(1200).await;
    assert_eq!(fake.backends("10.43.0.10:80"), ["10.42.0.2:8000"]);
    assert_eq!(ready(&kube), both[..1]);
    sleep_ms(298_000).await;
    assert_eq!(kube.pods().len(), 2);
    sleep_ms(5000).await;
    let pods = kube.pods();
    assert_eq!(pods[1].status, "Terminating");
    assert_eq!((pods[2].status.as_str(), pods[2].ready), ("Running", true));
    assert_eq!(pods[2].node.as_deref(), Some("agent-1"));
    assert_eq!(fake.backends("10.43.0.10:80"), ["10.42.0.2:8000", "10.42.2.2:8000"]);
    power(&kube, &fake, "agent-0", true);
    sleep_ms(31_000).await;
    assert_eq!(kube.pods().len(), 2, "{:?}", pod_statuses(&kube));
}

#[tokio::test(start_paused = true)]
async fn node_recovering_before_eviction_restarts_its_pods_with_new_addresses() {
    let (kube, fake) = up(web_plan(2, template("web"))).await;
    let names = ready(&kube);
    fake.history();
    power(&kube, &fake, "agent-0", false);
    sleep_ms(60_000).await;
    power(&kube, &fake, "agent-0", true);
    sleep_ms(29_000).await;
    assert_eq!(ready(&kube), names[..1]);
    sleep_ms(2500).await;
    assert_eq!(ready(&kube), names);
    assert_eq!(fake.backends("10.43.0.10:80"), ["10.42.0.2:8000", "10.42.1.3:8000"]);
    let starts = fake.history_matching(&["start ", "add "]);
    assert_eq!(strip_timestamps(&starts), [format!("start {}", names[1])]);
    assert_eq!(kube.pods()[1].restarts, 1);
    sleep_ms(400_000).await;
    assert_eq!(ready(&kube), names);
    // New pods are scheduled on the recovered node.
    kube.scale("web", 6).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    assert_eq!(kube.hosts("agent-0").unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn stateful_pod_on_lost_node_requires_force_delete() {
    let set = workload(WorkloadKind::StatefulSet(stateful()), "db", 2, template("db"));
    let (kube, fake) = up(plan(vec![set], vec![])).await;
    power(&kube, &fake, "agent-0", false);
    sleep_ms(1_000_000).await;
    assert_eq!(pod_statuses(&kube), ["db-0 Running", "db-1 Terminating"]);
    kube.delete_pod("db-1", Some(secs(0))).await.unwrap();
    kube.rollout_status("db").await.unwrap();
    assert_eq!(kube.pods()[1].node.as_deref(), Some("agent-1"));
    fake.history();
    power(&kube, &fake, "agent-0", true);
    sleep_ms(60_000).await;
    // The force-deleted pod is not restarted.
    assert_eq!(fake.history_matching(&["start "]), [""; 0]);
}

fn budget(limit: DisruptionLimit) -> DisruptionBudget {
    DisruptionBudget {
        namespace: "demo".to_owned(),
        name: "web".to_owned(),
        selector: BTreeMap::from([("app".to_owned(), "web".to_owned())]),
        limit,
        always_evicts_unready: false,
    }
}

#[tokio::test(start_paused = true)]
async fn relative_budget_blocks_evictions_while_it_selects_a_pod_of_a_job() {
    let one = CountOrPercent::Count(1);
    for (limit, is_blocked) in
        [(DisruptionLimit::Unavailable(one), true), (DisruptionLimit::Available(one), false)]
    {
        let WorkloadKind::Job(completion) = job(1, 1, 0) else { unreachable!() };
        let kind = WorkloadKind::Job(JobCompletion { ttl: Some(secs(60)), ..completion });
        let pod = PodTemplate { restart: PodRestartPolicy::Never, ..template("web") };
        let mut both = plan(
            vec![deployment("web", 3, template("web")), workload(kind, "task", 1, pod)],
            vec![],
        );
        both.budgets = vec![budget(limit)];
        let (kube, fake) = cluster(both);
        fake.exit_after("task*", 100, 0);
        kube.up(secs(30)).await.unwrap();

        let error = kube.eviction_error("agent-0");
        assert_eq!(error.is_some_and(|it| it.contains("a pod of the Job task")), is_blocked);
        sleep_ms(61_000).await;
        assert_eq!((kube.eviction_error("agent-0"), kube.pods().len()), (None, 3));
    }
}

#[tokio::test(start_paused = true)]
async fn pod_with_two_budgets_cannot_be_evicted() {
    let mut three = plan(vec![deployment("web", 3, template("web"))], vec![]);
    three.budgets = vec![budget(DisruptionLimit::Available(CountOrPercent::Count(1))); 2];
    let (kube, _) = up(three).await;

    assert!(tokio::time::timeout(secs(100), kube.drain("agent-0")).await.is_err());
    assert!(kube.eviction_error("agent-0").unwrap().contains("more than one PodDisruptionBudget"));
}

#[tokio::test(start_paused = true)]
async fn disruption_budget_blocks_drain() {
    let mut pod = template("web");
    pod.node = Some("agent-0".to_owned());
    for (limit, passes) in [
        (DisruptionLimit::Available(CountOrPercent::Count(1)), true),
        (DisruptionLimit::Available(CountOrPercent::Percent(60)), false),
        (DisruptionLimit::Unavailable(CountOrPercent::Count(0)), false),
        (DisruptionLimit::Unavailable(CountOrPercent::Count(2)), true),
    ] {
        // The pods are pinned to the node and cannot be rescheduled.
        let mut both = plan(vec![deployment("web", 2, pod.clone())], vec![]);
        both.budgets = vec![budget(limit)];
        let (kube, fake) = up(both).await;
        let all = limit == DisruptionLimit::Unavailable(CountOrPercent::Count(2));
        let drained = tokio::time::timeout(secs(100), kube.drain("agent-0")).await;
        assert_eq!(drained.is_ok(), all, "{limit:?}");
        assert_eq!(ready(&kube).len(), if all { 0 } else { 1 + usize::from(!passes) });
        if !passes {
            let notes = fake.notes_matching(&["eviction blocked"]);
            assert!(notes.len() >= 20, "every 5 s: {notes:#?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn disruption_budget_without_pods_does_not_block_drain() {
    let mut one = plan(vec![deployment("api", 1, template("api"))], vec![]);
    one.budgets = vec![budget(DisruptionLimit::Available(CountOrPercent::Count(1)))];
    let (kube, _) = up(one).await;
    for node in ["agent-0", "server-0"] {
        kube.drain(node).await.unwrap();
        kube.uncordon(node).unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn drain_evicts_pods_sequentially() {
    let mut four = plan(vec![deployment("web", 4, template("web"))], vec![]);
    four.budgets = vec![budget(DisruptionLimit::Available(CountOrPercent::Count(3)))];
    let (kube, _) = up(four).await;
    // Two of the four pods run on this node.
    assert_eq!(kube.hosts("server-0").unwrap().len(), 2);
    let begin = tokio::time::Instant::now();
    kube.drain("server-0").await.unwrap();
    // The second eviction had to wait for the first pod's replacement.
    assert!(begin.elapsed() >= secs(5));
    assert_eq!(kube.hosts("server-0").unwrap(), []);
    kube.rollout_status("web").await.unwrap();
    kube.uncordon("server-0").unwrap();
    kube.scale("web", 6).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    assert_eq!(kube.hosts("server-0").unwrap().len(), 2);
    kube.cordon("server-0").unwrap();
    kube.scale("web", 10).await.unwrap();
    kube.rollout_status("web").await.unwrap();
    assert_eq!(
        kube.hosts("server-0").unwrap().len(),
        2,
        "a cordoned node keeps its pods and gets no new ones"
    );
    let error = kube.drain("mars").await.unwrap_err();
    assert_eq!(error, "no node `mars`; there are server-0, agent-0, agent-1");
}

#[tokio::test(start_paused = true)]
async fn port_forwards_and_external_names_reach_their_targets() {
    let mut exposed = service("web", "web", VIRTUAL);
    exposed.ports[0].node_port = Some(30_080);
    let alias = ServiceAddress::External("web.demo.svc.cluster.local".to_owned());
    let web = deployment("web", 1, template("web"));
    let (kube, fake) =
        up(plan(vec![web.clone()], vec![exposed, service("alias", "none", alias)])).await;
    sleep_ms(1000).await;
    assert_eq!(fake.resolves("alias.demo.svc.cluster.local"), ["10.43.0.10"]);
    kube.forward(8081, "svc/web", 80).unwrap();
    kube.forward(8082, "deploy/web", 9000).unwrap();
    sleep_ms(1).await;
    kube.delete_pod("web", None).await.unwrap();
    sleep_ms(2000).await;
    let history = fake.history_matching(&["publish"]);
    let mut words = strip_timestamps(&history);
    words.sort_unstable();
    words.dedup();
    assert_eq!(
        words,
        [
            "publish 0.0.0.0:30080 ",
            "publish 0.0.0.0:30080 10.42.0.2:8000",
            "publish 0.0.0.0:30080 10.42.1.2:8000",
            "publish 127.0.0.1:8081 10.42.0.2:8000",
            "publish 127.0.0.1:8081 10.42.1.2:8000",
            "publish 127.0.0.1:8082 10.42.0.2:9000",
            "publish 127.0.0.1:8082 10.42.1.2:9000",
            "unpublish 127.0.0.1:8081",
            "unpublish 127.0.0.1:8082",
        ]
    );
    for (to, port, message) in [
        ("svc/shop", 80, "no service `shop`; there are web, alias"),
        ("svc/web", 81, "service web has no port 81"),
    ] {
        assert_eq!(kube.forward(1, to, port).unwrap_err(), message);
    }

    let far = service("far", "none", ServiceAddress::External("example.org".to_owned()));
    let (kube, _) = cluster(plan(vec![web], vec![far]));
    let error = kube.up(secs(1)).await.unwrap_err();
    assert_eq!(
        error,
        "service far: its externalName `example.org` is not a name of a service in the cluster"
    );
}

//! The pod lifecycle (startup, restarts, probes, termination), in tokio's virtual time.

use std::time::Duration;

use squall_container::hosts::HostSignal;
use squall_kubernetes::plan::{LifecycleHook, PodRestartPolicy, PodTemplate, WorkloadKind};
use squall_kubernetes::{ClusterParameters, Kube};

use crate::common::hosts::Fake;
use crate::common::kube::{
    cluster, container, deployment, exact_timing, plan, pod_statuses, probe, probed_template,
    ready, secs, sleep_ms, strip_timestamps, template, timestamps, up, web_plan, workload,
};

/// Returns a plan with one pod and no controller.
fn single_pod_plan(pod: PodTemplate) -> squall_kubernetes::plan::KubePlan {
    plan(vec![workload(WorkloadKind::Pod, "one", 1, pod)], vec![])
}

#[tokio::test(start_paused = true)]
async fn restart_backoff_caps_at_five_minutes_and_resets() {
    let (kube, fake) = cluster(single_pod_plan(template("one")));
    fake.exit_after("one", 1000, 1);
    let _ = kube.up(secs(2000)).await;
    sleep_ms(1_200_000).await;
    let starts = timestamps(&fake.history_matching(&["start "]));
    let gaps: Vec<u64> = starts.windows(2).map(|two| two[1] - two[0]).collect();
    // Each gap is the backoff plus 1 s of run time and 0.5 s of startup.
    let waits: Vec<u64> = gaps.iter().map(|gap| gap - 1500).collect();
    assert_eq!(waits[..8], [0, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
    assert_eq!(pod_statuses(&kube), ["one CrashLoopBackOff"]);
    // The backoff resets after the container has run for ten minutes.
    fake.exit_after("one", 601_000, 1);
    sleep_ms(1_200_000).await;
    let starts = timestamps(&fake.history_matching(&["start "]));
    assert_eq!(starts[starts.len() - 1] - starts[starts.len() - 2], 601_500);
    let status = kube.pods().remove(0);
    assert_eq!(status.status, "Running");
    assert_eq!(status.address.unwrap().to_string(), "10.42.0.2");
}

#[tokio::test(start_paused = true)]
async fn init_containers_run_first_and_sidecars_keep_running() {
    let mut pod = template("one");
    pod.init = vec![container("wait"), container("proxy"), container("copy")];
    pod.init[1].sidecar = true;
    pod.containers.push(container("second"));
    let (kube, fake) = cluster(single_pod_plan(pod));
    // The pod's host runs two init containers, which exit, then the first app container, which
    // keeps running.
    fake.exit_after("one", 1000, 0);
    let kube_up = kube.clone();
    let task = tokio::spawn(async move { kube_up.up(secs(60)).await });
    sleep_ms(1600).await;
    assert_eq!(pod_statuses(&kube), ["one Init:0/3"]);
    sleep_ms(1900).await;
    fake.clear_exit("one");
    task.await.unwrap().unwrap();
    let history = fake.history_matching(&["start", "joins", "Terminate"]);
    assert_eq!(
        history,
        [
            "1050 start one",
            "2550 one/proxy joins one",
            "2550 start one/proxy",
            "3050 start one",
            "4550 start one",
            "4550 one/second joins one",
            "4550 start one/second",
        ]
    );
    kube.delete_pod("one", None).await.unwrap();
    let history = fake.history_matching(&["Terminate", "unplug"]);
    assert_eq!(
        strip_timestamps(&history),
        ["Terminate one", "Terminate one/second", "Terminate one/proxy", "unplug one"]
    );
}

#[tokio::test(start_paused = true)]
async fn failed_init_container_is_retried_or_fails_pod() {
    let mut pod = template("one");
    pod.init = vec![container("wait")];
    let (kube, fake) = cluster(single_pod_plan(pod.clone()));
    fake.exit_after("one", 1000, 1);
    fake.set_last_output("one", "no database");
    let error = kube.up(secs(6)).await.unwrap_err();
    let expected = "the workloads are not ready after 6s: one (Init:CrashLoopBackOff: no database)";
    assert_eq!(error, expected);
    assert_eq!(fake.history_matching(&["start "]).len(), 2);

    pod.restart = PodRestartPolicy::Never;
    let (kube, fake) = cluster(single_pod_plan(pod));
    fake.exit_after("one", 1000, 1);
    assert!(kube.up(secs(60)).await.is_err());
    assert_eq!(pod_statuses(&kube), ["one Error"]);
    assert_eq!(fake.history_matching(&["start "]).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn liveness_probe_does_not_run_until_the_startup_probe_has_passed() {
    let mut pod = template("one");
    pod.containers[0].startup = Some(probe("up", 30));
    pod.containers[0].liveness = Some(probe("alive", 3));
    let (kube, fake) = cluster(single_pod_plan(pod));
    fake.set_unhealthy("one", true);
    let _ = kube.up(secs(10)).await;
    // Only the startup probe runs, and it has not reached its failure threshold.
    assert_eq!(fake.history_matching(&["alive", "Terminate"]), [""; 0]);
    fake.set_unhealthy("one", false);
    kube.rollout_status("one").await.unwrap();
    fake.history();
    fake.set_unhealthy("one", true);
    sleep_ms(4000).await;
    let history = fake.history_matching(&["Terminate", "start", "alive"]);
    assert_eq!(
        strip_timestamps(&history)[..5],
        ["exec one alive", "exec one alive", "exec one alive", "Terminate one", "start one"],
        "{history:#?}"
    );
    assert_eq!(kube.pods()[0].restarts, 1);
    let notes = fake.notes_matching(&["Liveness", "Killing"]);
    assert!(notes[0].ends_with("Liveness probe failed (1 of 3)"), "{notes:#?}");
}

#[tokio::test(start_paused = true)]
async fn probe_timeout_counts_as_failure() {
    let mut pod = template("one");
    pod.containers[0].readiness = Some(probe("hang", 1));
    let (kube, fake) = cluster(single_pod_plan(pod));
    assert!(kube.up(secs(10)).await.is_err());
    let probes = timestamps(&fake.history_matching(&["exec"]));
    assert_eq!(probes[..3], [1050, 2050, 3050]);
    assert_eq!(ready(&kube), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn termination_runs_prestop_then_sigterm_then_sigkill() {
    let mut pod = template("web");
    pod.grace = secs(10);
    pod.containers[0].pre_stop = Some(LifecycleHook::Sleep(secs(4)));
    let (kube, fake) = up(web_plan(2, pod)).await;
    sleep_ms(930).await;
    let name = ready(&kube).remove(0);
    // The process does not exit within the grace period.
    fake.exit_on_sigterm(&name, 100_000, 0);
    fake.history();
    kube.delete_pod(&name, None).await.unwrap();
    let mut history = fake.history_matching(&[name.as_str(), "endpoints", "balance"]);
    history.retain(|line| !line.contains("pod ") || line.contains(&name));
    let history: Vec<String> = history.iter().map(|line| line.replace(&name, "POD")).collect();
    assert_eq!(
        history[..3],
        [
            "2000 pod POD Terminating",
            "2020 endpoints web [10.42.1.2:8000]",
            "2140 balance 10.43.0.10:80 Some([10.42.1.2:8000])",
        ]
    );
    let end: Vec<&String> = history.iter().filter(|line| line.contains("POD")).collect();
    // The grace period includes preStop: SIGKILL is sent ten seconds after the hook starts.
    assert_eq!(
        end[1..],
        ["6020 Terminate POD", "12020 Kill POD", "12070 unplug POD", "12070 gone POD"]
    );
}

/// Readiness probes continue during termination, so a terminating pod that becomes unready gets no
/// more requests.
#[tokio::test(start_paused = true)]
async fn readiness_probe_continues_during_termination() {
    let mut pod = probed_template("web", 1);
    pod.containers[0].pre_stop = Some(LifecycleHook::Sleep(secs(5)));
    let (kube, fake) = up(web_plan(1, pod)).await;
    sleep_ms(250).await;
    let name = ready(&kube).remove(0);
    kube.scale("web", 0).await.unwrap();
    fake.history();
    sleep_ms(2500).await;
    // The terminating pod is the only one, so it still receives traffic.
    assert_eq!(fake.history_matching(&["balance"]), [""; 0]);
    fake.set_unhealthy(&name, true);
    fake.history();
    sleep_ms(2000).await;
    let history = fake.history_matching(&["exec", "balance", "Terminate"]);
    assert_eq!(
        strip_timestamps(&history),
        [
            format!("exec {name} ready").as_str(),
            "balance 10.43.0.10:80 Some([])",
            format!("exec {name} ready").as_str(),
        ]
    );
}

/// Traffic to a crashed pod stops only after the kubelet's next relist, which runs once per second.
#[tokio::test(start_paused = true)]
async fn kubelet_detects_a_crashed_container_within_one_relist_period() {
    let mut delays_ms = Vec::new();
    for seed in 1..9 {
        let fake = Fake::new();
        fake.exit_on_sigterm("*", 100, 0);
        let parameters = ClusterParameters { relist: secs(1), cleanup: secs(1), ..exact_timing() };
        let kube = Kube::new(web_plan(1, template("web")), fake.clone(), parameters, seed);
        kube.up(secs(60)).await.unwrap();
        sleep_ms(10_000 + 125 * seed).await;
        fake.history();
        let now = tokio::time::Instant::now();
        kube.signal("web", HostSignal::Kill).unwrap();
        sleep_ms(5000).await;
        let history = timestamps(&fake.history_matching(&["Kill", "balance", "start"]));
        let [killed, gone, started, back] = history[..] else {
            panic!("{history:?}");
        };
        // Subtract 140 ms for two controller watches and the routing rule update.
        delays_ms.push(gone - killed - 140);
        assert_eq!(started - killed - 500, delays_ms[delays_ms.len() - 1]);
        assert!((100..1200).contains(&(back - started)), "{history:?}");
        // The pod object remains until the cleanup delay has passed.
        kube.delete_pod("web", None).await.unwrap();
        assert!(now.elapsed() > secs(6));
    }
    delays_ms.sort_unstable();
    assert!(delays_ms[0] < 400 && delays_ms[7] > 600, "{delays_ms:?}");
    assert!(delays_ms[7] <= 1000, "{delays_ms:?}");
}

#[tokio::test(start_paused = true)]
async fn a_forced_deletion_does_not_wait_for_the_process() {
    let (kube, fake) = up(single_pod_plan(template("one"))).await;
    fake.exit_on_sigterm("one", 100_000, 0);
    fake.history();
    let begin = tokio::time::Instant::now();
    kube.delete_pod("one", Some(Duration::ZERO)).await.unwrap();
    assert_eq!(begin.elapsed(), Duration::ZERO);
    assert_eq!(kube.pods(), []);
    sleep_ms(5000).await;
    let history = fake.history_matching(&["one"]);
    assert_eq!(strip_timestamps(&history), ["gone one", "Terminate one", "Kill one", "unplug one"]);
    let at = timestamps(&history);
    assert_eq!(at[2] - at[1], 1000);
}

#[tokio::test(start_paused = true)]
async fn pod_is_unready_during_a_pod_failure_fault_and_recovers_afterwards() {
    let (kube, fake) =
        up(plan(vec![deployment("web", 1, probed_template("web", 2))], vec![])).await;
    fake.set_unhealthy("web*", true);
    kube.set_pod_failure("web", true).unwrap();
    sleep_ms(3000).await;
    assert_eq!(ready(&kube), [""; 0]);
    assert_eq!(kube.pods().len(), 1);
    fake.set_unhealthy("web*", false);
    kube.set_pod_failure("web", false).unwrap();
    kube.rollout_status("web").await.unwrap();
    let words = fake.history_matching(&["Kill", "start "]);
    assert_eq!(words.len(), 3, "{words:#?}");

    kube.signal("web-1", HostSignal::Kill).unwrap();
    sleep_ms(3000).await;
    kube.rollout_status("web").await.unwrap();
    assert_eq!(kube.pods()[0].restarts, 3);
    let error = kube.signal("shop", HostSignal::Kill).unwrap_err();
    assert_eq!(error, "no workload, pod or node `shop`; there are web, server-0, agent-0, agent-1");
}

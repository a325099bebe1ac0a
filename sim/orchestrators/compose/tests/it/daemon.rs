//! The Compose control plane on fake hosts, in tokio's virtual time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use squall_compose::daemon::{Compose, ContainerHealth, ContainerPhase, DaemonTiming};

use crate::common;
use crate::common::hosts::Fake;

/// Creates a system in which every container takes 500 ms to start.
pub(crate) fn system(text: &str) -> (Compose, Arc<Fake>) {
    let always = Duration::from_millis(400);
    let daemon = DaemonTiming::new(Duration::from_secs(60), 1);
    let process_start = (always, always);
    system_with_timing(text, DaemonTiming { process_start, ..daemon })
}

fn system_with_timing(text: &str, daemon: DaemonTiming) -> (Compose, Arc<Fake>) {
    let programs = [("*", "worker")];
    let plan = common::plan_text(text, &programs).unwrap_or_else(|d| panic!("{d}\n{text}"));
    let fake = Fake::new();
    (Compose::new(plan, fake.clone(), daemon), fake)
}

/// Returns a Compose file with one service per (name, additional keys) pair.
pub(crate) fn services(list: &[(&str, &str)]) -> String {
    let mut text = "name: demo\nservices:\n".to_owned();
    for (name, rest) in list {
        text +=
            &format!("  {name}: {{image: x, hostname: {name}, container_name: {name}{rest}}}\n");
    }
    text
}

pub(crate) fn phase(compose: &Compose, name: &str) -> ContainerPhase {
    let status = compose.status();
    status.iter().find(|s| s.name == name).expect("a container").phase
}

pub(crate) async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

const HEALTHY: &str = ", depends_on: {db: {condition: service_healthy}}";
const CHECK: &str = ", healthcheck: {test: [CMD, probe], interval: 2s, timeout: 1s, retries: 3}";

#[tokio::test(start_paused = true)]
async fn named_volume_is_shared_between_containers() {
    let text = services(&[
        ("a", ", volumes: ['many:/a', 'alone:/alone']"),
        ("b", ", volumes: [{type: volume, source: many, target: /b}]"),
    ]) + "volumes: {many: {}, alone: {}}\n";
    let (compose, fake) = system(&text);
    compose.up().await.unwrap();
    let mounts: Vec<String> = fake
        .history()
        .into_iter()
        .filter_map(|line| Some(line.split_once("mount ")?.1.to_owned()))
        .collect();
    assert_eq!(mounts, ["many:/_data at /a of a", "many:/_data at /b of b"]);
}

#[tokio::test(start_paused = true)]
async fn tmpfs_is_empty_at_each_start() {
    let text = services(&[("a", ", tmpfs: '/data:size=1g'")]);
    let (compose, fake) = system(&text);
    compose.up().await.unwrap();
    compose.restart("a").await.unwrap();
    let lines = fake.history_matching(&["bind"]);
    let directories: Vec<&str> = lines
        .iter()
        .filter_map(|line| line.split_once("bind /data of a to "))
        .map(|(_, directory)| directory)
        .collect();
    assert_eq!(directories.len(), 2, "{lines:?}");
    assert_ne!(directories[0], directories[1]);
}

#[tokio::test(start_paused = true)]
async fn services_start_after_their_dependencies() {
    let (compose, fake) = system(&services(&[
        ("web", ", depends_on: [api]"),
        ("api", HEALTHY),
        ("db", CHECK),
        ("other", ""),
    ]));
    compose.up().await.unwrap();
    assert_eq!(
        fake.history_matching(&["start", "exec"]),
        [
            "500 start db",
            "500 start other",
            "2500 exec db probe",
            "3000 start api",
            "3402 exec db probe", // the seed shortens the first interval after a pass
            "3500 start web"
        ]
    );
    assert!(compose.status().iter().all(|s| s.phase == ContainerPhase::Running));
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Healthy));
}

#[tokio::test(start_paused = true)]
async fn container_start_delay_is_derived_from_the_seed() {
    let starts = async |seed, names: &[&str]| {
        let list: Vec<_> = names.iter().map(|name| (*name, "")).collect();
        let (compose, fake) =
            system_with_timing(&services(&list), DaemonTiming::new(Duration::from_secs(60), seed));
        compose.up().await.unwrap();
        fake.history_matching(&["start"])
    };
    let three = starts(1, &["a", "b", "c"]).await;
    let times: BTreeSet<_> = three.iter().map(|line| line.split_once(' ').unwrap().0).collect();
    assert_eq!(times.len(), 3, "{three:?}");
    assert_eq!(starts(1, &["a", "b", "c"]).await, three);
    assert_ne!(starts(2, &["a", "b", "c"]).await, three);
    let mut four = starts(1, &["a", "more", "b", "c"]).await;
    four.retain(|line| !line.ends_with("more"));
    assert_eq!(four, three);
}

#[tokio::test(start_paused = true)]
async fn service_waits_for_its_dependency_to_complete() {
    let job = ", depends_on: {job: {condition: service_completed_successfully}}";
    let (compose, fake) = system(&services(&[("web", job), ("job", "")]));
    fake.exit_after("job", 700, 0);
    compose.up().await.unwrap();
    // Includes 50 ms for the job's network teardown.
    assert_eq!(fake.history_matching(&["start"]), ["500 start job", "1750 start web"]);
    assert_eq!(phase(&compose, "job"), ContainerPhase::Exited(0));

    let (compose, fake) = system(&services(&[("web", job), ("job", "")]));
    fake.exit_after("job", 700, 3);
    let error = compose.up().await.unwrap_err();
    assert_eq!(error, "web cannot start: container job exited with status 3");
    assert_eq!(fake.history_matching(&["start"]), ["500 start job"]);
}

#[tokio::test(start_paused = true)]
async fn startup_error_names_failed_container() {
    let (compose, fake) = system(&services(&[("api", HEALTHY), ("db", CHECK)]));
    fake.set_unhealthy("db", true);
    let error = compose.up().await.unwrap_err();
    assert_eq!(error, "api cannot start: container db is unhealthy");

    let (compose, fake) = system(&services(&[("a", ""), ("b", ", restart: always")]));
    fake.exit_after("b", 10, 1);
    let error = compose.up().await.unwrap_err();
    let (late, waiting) = error.split_once(": ").unwrap();
    assert!(late.starts_with("the Compose project is not ready after "), "{error}");
    assert!(
        waiting.starts_with("b (restarted ") && waiting.ends_with("; exited with status 1)"),
        "{error}"
    );
    assert_eq!(waiting.matches('(').count(), 1, "{error}");

    let (compose, fake) = system(&services(&[("a", "")]));
    fake.exit_after("a", 10, 5);
    let error = compose.up().await.unwrap_err();
    assert_eq!(error, "container a exited with status 5 during startup");
}

#[tokio::test(start_paused = true)]
async fn dns_names_and_ports_follow_container_lifecycle() {
    let (compose, fake) = system(&services(&[
        ("a", ", networks: {default: {aliases: [both]}}, ports: ['8080:80']"),
        ("b", ", networks: {default: {aliases: [both]}}, extra_hosts: ['far:9.9.9.9']"),
    ]));
    compose.up().await.unwrap();
    assert_eq!(fake.resolves("a"), ["172.18.0.2"]);
    assert_eq!(fake.resolves("both"), ["172.18.0.2", "172.18.0.3"]);
    assert_eq!(fake.resolves("both.demo_default"), ["172.18.0.2", "172.18.0.3"]);
    assert_eq!(fake.resolves("far"), ["9.9.9.9"]);
    fake.history();
    compose.kill("a").await.unwrap();
    // The process is killed first. Its network is removed 50 ms later.
    assert_eq!(fake.history(), ["600 Kill a", "650 unpublish 0.0.0.0:8080", "650 unplug a"]);
    assert_eq!(fake.resolves("a"), Vec::<String>::new());
    assert_eq!(fake.resolves("both"), ["172.18.0.3"]);
    assert_eq!(phase(&compose, "a"), ContainerPhase::Exited(137));
    compose.start("a").await.unwrap();
    assert_eq!(
        fake.history(),
        ["750 plug a", "750 publish 0.0.0.0:8080 172.18.0.2:80", "1150 start a"]
    );
    assert_eq!(fake.resolves("both"), ["172.18.0.2", "172.18.0.3"]);
}

/// As in Docker, a cached address may belong to a different container after a restart.
#[tokio::test(start_paused = true)]
async fn freed_address_is_reused_by_next_container() {
    let (compose, fake) = system(&services(&[("a", ""), ("b", ""), ("c", "")]));
    compose.up().await.unwrap();
    for name in ["a", "b"] {
        compose.kill(name).await.unwrap();
    }
    fake.history();
    compose.start("b").await.unwrap();
    compose.start("a").await.unwrap();
    let history = fake.history_matching(&["has"]);
    assert_eq!(history, ["800 b has 172.18.0.2", "1300 a has 172.18.0.3"]);
    assert_eq!(fake.resolves("a"), ["172.18.0.3"]);
    assert_eq!(fake.resolves("c"), ["172.18.0.4"]);
}

#[tokio::test(start_paused = true)]
async fn container_regains_its_address_after_another_container_used_and_released_it() {
    let (compose, fake) = system(&services(&[("a", ""), ("b", "")]));
    compose.up().await.unwrap();
    for (kill, start) in [("a", None), ("b", Some("b")), ("b", Some("a"))] {
        compose.kill(kill).await.unwrap();
        if let Some(start) = start {
            compose.start(start).await.unwrap();
        }
    }
    let history = fake.history_matching(&["has"]);
    assert_eq!(history.len(), 2, "{history:?}");
    assert!(history[1].ends_with("a has 172.18.0.2"), "{history:?}");
}

#[tokio::test(start_paused = true)]
async fn recreated_container_keeps_only_its_volumes() {
    let text = services(&[("a", ", volumes: ['data:/data']")]) + "volumes: {data: {}}\n";
    let (compose, fake) = system(&text);
    fake.exit_on_sigterm("a", 10, 0);
    compose.up().await.unwrap();
    fake.history();
    compose.recreate("a").await.unwrap();
    let history = fake.history_matching(&["reset", "start"]);
    assert_eq!(history, ["660 reset disk a but [\"/data\"]", "1160 start a"]);
}

#[tokio::test(start_paused = true)]
async fn dependent_service_restarts_once_its_dependency_is_healthy() {
    let dependency = ", depends_on: {db: {condition: service_healthy, restart: true}}";
    let (compose, fake) =
        system(&services(&[("api", dependency), ("other", HEALTHY), ("db", CHECK)]));
    fake.exit_on_sigterm("*", 10, 0);
    compose.up().await.unwrap();
    fake.history();
    compose.restart("db").await.unwrap();
    let starts = fake.history_matching(&["start"]);
    assert_eq!(starts, ["3660 start db", "6220 start api"]);
}

#[tokio::test(start_paused = true)]
async fn host_network_services_share_one_host() {
    let mode = ", network_mode: host";
    let (compose, fake) = system(&services(&[("a", mode), ("b", mode)]));
    assert_eq!(
        fake.history_matching(&["joins"]),
        ["0 a joins docker-host", "0 b joins docker-host"]
    );
    compose.up().await.unwrap();
    compose.kill("a").await.unwrap();
    assert!(fake.is_plugged("docker-host"));
    assert_eq!(fake.resolves("a"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn restart_backoff_resets_after_ten_seconds() {
    let (compose, fake) = system(&services(&[("a", ", restart: always")]));
    compose.up().await.unwrap();
    fake.history();
    fake.exit_after("a", 10, 1);
    fake.crash("a");
    sleep_ms(3_200).await;
    fake.clear_exit("a");
    sleep_ms(20_000).await;
    // The crash is at 100 ms and the first backoff is 100 ms. Each restart takes 500 ms and runs
    // for 10 ms, and the backoff doubles to 200, 400, 800… ms.
    assert_eq!(
        fake.history_matching(&["start"]),
        ["1200 start a", "1910 start a", "2820 start a", "4130 start a"]
    );
    let status = compose.status();
    assert_eq!((status[0].phase, status[0].restarts), (ContainerPhase::Running, 4), "{status:?}");
    // The container ran for more than ten seconds, so the backoff is reset.
    fake.crash("a");
    sleep_ms(1_000).await;
    assert_eq!(fake.history_matching(&["Kill", "start"]), ["23800 Kill a", "24400 start a"]);
}

#[tokio::test(start_paused = true)]
async fn stop_cancels_pending_start() {
    let (compose, fake) = system(&services(&[("a", "")]));
    compose.up().await.unwrap();
    compose.kill("a").await.unwrap();
    fake.history();
    // Stop the container before and after its network is attached.
    for wait_ms in [50, 300] {
        let start = compose.start("a");
        let stop = async {
            sleep_ms(wait_ms).await;
            assert_eq!(fake.is_plugged("a"), wait_ms == 300);
            compose.stop("a").await
        };
        let (started, stopped) = futures::future::join(start, stop).await;
        assert_eq!((started, stopped), (Ok(()), Ok(())));
        sleep_ms(1_000).await;
        assert!(matches!(phase(&compose, "a"), ContainerPhase::Exited(_)));
        assert!(!fake.is_plugged("a"));
    }
    assert_eq!(fake.history_matching(&["start a"]), [""; 0]);
    let (first, second) = futures::future::join(compose.start("a"), compose.start("a")).await;
    assert_eq!((first, second), (Ok(()), Ok(())));
    assert_eq!(fake.history_matching(&["start a"]).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn manual_stop_suspends_restart_policy_until_next_start() {
    let (compose, fake) = system(&services(&[("a", ", restart: always")]));
    compose.up().await.unwrap();
    compose.kill("a").await.unwrap();
    sleep_ms(100_000).await;
    assert_eq!(phase(&compose, "a"), ContainerPhase::Exited(137));
    let error = compose.kill("a").await.unwrap_err();
    assert_eq!(error, "container a is not running");
    compose.start("a").await.unwrap();
    fake.history();
    fake.crash("a");
    sleep_ms(1_000).await;
    assert_eq!(fake.history_matching(&["start"]).len(), 1);
    // A stop during the backoff cancels the restart.
    fake.crash("a");
    sleep_ms(60).await;
    assert!(matches!(phase(&compose, "a"), ContainerPhase::Restarting(137)));
    compose.stop("a").await.unwrap();
    sleep_ms(100_000).await;
    assert_eq!(phase(&compose, "a"), ContainerPhase::Exited(137));
}

#[tokio::test(start_paused = true)]
async fn start_during_kill_waits_for_exit() {
    let (compose, _) = system(&services(&[("a", "")]));
    compose.up().await.unwrap();
    // The result must not depend on which future observes the exit first.
    let start = async || {
        sleep_ms(10).await;
        compose.start("a").await
    };
    for (started, killed) in [futures::future::join(start(), compose.kill("a")).await, {
        let (killed, started) = futures::future::join(compose.kill("a"), start()).await;
        (started, killed)
    }] {
        assert_eq!((started, killed), (Ok(()), Ok(())));
        assert_eq!(phase(&compose, "a"), ContainerPhase::Running);
    }
}

#[tokio::test(start_paused = true)]
async fn start_during_stop_waits_for_exit() {
    let (compose, fake) = system(&services(&[("a", "")]));
    fake.exit_on_sigterm("a", 5_000, 0);
    compose.up().await.unwrap();
    fake.history();
    let start = async {
        sleep_ms(1_000).await;
        compose.start("a").await
    };
    let (stopped, started) = futures::future::join(compose.stop("a"), start).await;
    assert_eq!((stopped, started), (Ok(()), Ok(())));
    sleep_ms(600).await;
    assert_eq!(phase(&compose, "a"), ContainerPhase::Running);
    assert_eq!(fake.history_matching(&["Terminate", "start"]), ["600 Terminate a", "6150 start a"]);
    // After a second stop, the container remains stopped.
    fake.exit_on_sigterm("a", 5_000, 0);
    let start_and_stop = async {
        sleep_ms(1_000).await;
        compose.start("a").await.unwrap();
        compose.stop("a").await
    };
    let (first, second) = futures::future::join(compose.stop("a"), start_and_stop).await;
    assert_eq!((first, second), (Ok(()), Ok(())));
    sleep_ms(1_000).await;
    assert_eq!(phase(&compose, "a"), ContainerPhase::Exited(0));
}

#[tokio::test(start_paused = true)]
async fn start_during_stop_waits_for_grace_period() {
    let (compose, fake) = system(&services(&[("slow", ", stop_grace_period: 3s")]));
    compose.up().await.unwrap();
    fake.history();
    let start = async {
        sleep_ms(1_000).await;
        compose.start("slow").await
    };
    let (stopped, started) = futures::future::join(compose.stop("slow"), start).await;
    assert_eq!((stopped, started), (Ok(()), Ok(())));
    sleep_ms(600).await;
    assert_eq!(phase(&compose, "slow"), ContainerPhase::Running);
    assert_eq!(fake.history_matching(&["Kill", "start"]), ["3600 Kill slow", "4150 start slow"]);
}

#[tokio::test(start_paused = true)]
async fn on_failure_policy_limits_restarts() {
    let (compose, fake) =
        system(&services(&[("a", ", restart: 'on-failure:2'"), ("b", ", restart: on-failure")]));
    compose.up().await.unwrap();
    fake.history();
    fake.exit_after("a", 10, 1);
    fake.crash("a");
    fake.exit_after("b", 10, 0);
    fake.crash("b");
    sleep_ms(100_000).await;
    assert_eq!(fake.history_matching(&["start a"]).len(), 2);
    assert_eq!(phase(&compose, "a"), ContainerPhase::Exited(1));
    // `b` is restarted once after the crash, then exits with status 0.
    assert_eq!(phase(&compose, "b"), ContainerPhase::Exited(0));
}

#[tokio::test(start_paused = true)]
async fn stop_sends_sigterm_before_sigkill() {
    let (compose, fake) = system(&services(&[
        ("graceful", ""),
        ("slow", ", stop_grace_period: 3s"),
        ("sigkill", ", stop_signal: SIGKILL"),
    ]));
    fake.exit_on_sigterm("graceful", 500, 0);
    compose.up().await.unwrap();
    fake.history();
    compose.stop("graceful").await.unwrap();
    assert_eq!(phase(&compose, "graceful"), ContainerPhase::Exited(0));
    compose.stop("slow").await.unwrap();
    assert_eq!(phase(&compose, "slow"), ContainerPhase::Exited(137));
    compose.stop("sigkill").await.unwrap();
    assert_eq!(
        fake.history_matching(&["Terminate", "Kill"]),
        ["600 Terminate graceful", "1150 Terminate slow", "4150 Kill slow", "4200 Kill sigkill"]
    );
    compose.stop("graceful").await.unwrap();
    compose.restart("graceful").await.unwrap();
    compose.restart("graceful").await.unwrap();
    assert_eq!(
        fake.history_matching(&["Terminate", "start"]),
        ["4750 start graceful", "4750 Terminate graceful", "5800 start graceful"]
    );
}

#[tokio::test(start_paused = true)]
async fn pause_freezes_container_and_keeps_dns_name() {
    let (compose, fake) = system(&services(&[("db", CHECK)]));
    compose.up().await.unwrap();
    compose.pause("db").unwrap();
    assert!(compose.pause("db").is_err());
    fake.history();
    sleep_ms(60_000).await;
    assert_eq!(fake.history(), Vec::<String>::new());
    assert_eq!(fake.resolves("db"), ["172.18.0.2"]);
    assert!(fake.is_plugged("db"));
    compose.unpause("db").unwrap();
    sleep_ms(2_100).await;
    assert_eq!(fake.history_matching(&["Continue", "exec"]).len(), 2);
    compose.pause("db").unwrap();
    fake.exit_on_sigterm("db", 10, 0);
    fake.history();
    compose.stop("db").await.unwrap();
    let signals: Vec<String> = fake
        .history_matching(&["Terminate", "Continue", "Kill"])
        .iter()
        .map(|line| line.split_once(' ').unwrap().1.to_owned())
        .collect();
    assert_eq!(signals, ["Terminate db", "Continue db"]);
}

#[tokio::test(start_paused = true)]
async fn stop_unpauses_a_container_for_its_grace_period() {
    let (compose, fake) = system(&services(&[("db", CHECK)]));
    compose.up().await.unwrap();
    compose.pause("db").unwrap();
    fake.exit_on_sigterm("db", 5_000, 0);
    fake.history();
    let pause_again = async {
        sleep_ms(2_100).await;
        assert_eq!(fake.history_matching(&["exec"]).len(), 1);
        assert!(compose.unpause("db").is_err());
        compose.pause("db").unwrap();
    };
    tokio::join!(compose.stop("db"), pause_again).0.unwrap();
}

#[tokio::test(start_paused = true)]
async fn health_status_depends_on_consecutive_failures() {
    let check = ", healthcheck: {test: [CMD, probe], interval: 10s, timeout: 1s, retries: 2, start_period: 20s, start_interval: 1s}";
    let (compose, fake) = system(&services(&[("db", check)]));
    fake.set_unhealthy("db", true);
    let up = tokio::spawn({
        let compose = compose.clone();
        async move { compose.up().await }
    });
    // Failures during the start period do not count.
    sleep_ms(15_500).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Starting));
    fake.set_unhealthy("db", false);
    sleep_ms(1_000).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Healthy));
    up.await.unwrap().unwrap();
    fake.set_unhealthy("db", true);
    sleep_ms(10_500).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Healthy));
    sleep_ms(10_000).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Unhealthy));
    fake.set_unhealthy("db", false);
    sleep_ms(10_000).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Healthy));

    // A probe that times out counts as a failure.
    let check = CHECK.replace("probe", "probe, hang");
    let (compose, fake) = system(&services(&[("db", &check)]));
    assert!(compose.up().await.is_err());
    // Each probe takes a 2 s interval plus a 1 s timeout.
    let starts: Vec<String> = fake.history_matching(&["exec"]).into_iter().take(3).collect();
    assert_eq!(
        starts,
        ["2500 exec db probe hang", "5500 exec db probe hang", "8500 exec db probe hang"]
    );
}

#[tokio::test(start_paused = true)]
async fn healthchecks_are_skipped_only_while_they_succeed() {
    let check = ", healthcheck: {test: [CMD, probe], interval: 10s, retries: 3}";
    let (compose, fake) = system(&services(&[("db", check)]));
    compose.up().await.unwrap();
    let new_checks = || fake.history_matching(&["exec"]).len();
    assert_eq!(new_checks(), 1);

    compose.skip_healthchecks(vec!["db".to_owned()]);
    fake.set_unhealthy("db", true);
    sleep_ms(100_000).await;
    assert_eq!(new_checks(), 0);
    compose.skip_healthchecks(Vec::new());
    sleep_ms(1_000).await;
    assert_eq!(new_checks(), 1);

    compose.skip_healthchecks(vec!["db".to_owned()]);
    sleep_ms(25_000).await;
    assert_eq!(compose.status()[0].health, Some(ContainerHealth::Unhealthy));
}

#[tokio::test(start_paused = true)]
async fn service_scales_up_and_down() {
    let text = "name: demo\nservices:\n  web: {image: x}\n  one: {image: x, ports: ['80:80']}\n";
    let (compose, fake) = system(text);
    fake.exit_on_sigterm("demo-web-2", 10, 0);
    fake.exit_on_sigterm("demo-web-3", 10, 0);
    compose.up().await.unwrap();
    compose.scale("web", 3).await.unwrap();
    assert_eq!(fake.resolves("web"), ["172.18.0.2", "172.18.0.4", "172.18.0.5"]);
    assert_eq!(fake.resolves("demo-web-3"), ["172.18.0.5"]);
    compose.kill("web-2").await.unwrap();
    assert_eq!(fake.resolves("web"), ["172.18.0.2", "172.18.0.5"]);
    compose.scale("web", 1).await.unwrap();
    assert_eq!(fake.resolves("web"), ["172.18.0.2"]);
    assert_eq!(compose.status().len(), 2);
    compose.scale("web", 2).await.unwrap();
    // The new container gets the lowest free address.
    assert_eq!(fake.resolves("web"), ["172.18.0.2", "172.18.0.4"]);
    compose.kill("web-1").await.unwrap();
    compose.scale("web", 2).await.unwrap();
    assert_eq!(fake.resolves("web").len(), 2, "a stopped container is started");
    let error = compose.scale("one", 2).await.unwrap_err();
    assert!(error.contains("host port 80 is published twice"), "{error}");
    assert_eq!(compose.status().len(), 3);
    let error = compose.scale("none", 2).await.unwrap_err();
    assert_eq!(error, "no service or container `none`; there are web, one");
}

#[tokio::test(start_paused = true)]
async fn same_daemon_commands_produce_same_event_history() {
    let mut histories = Vec::new();
    for _ in 0..2 {
        let (compose, fake) = system(&services(&[
            ("web", ", depends_on: [api], restart: always"),
            ("api", HEALTHY),
            ("db", CHECK),
        ]));
        compose.up().await.unwrap();
        for target in ["web", "api", "db"] {
            fake.crash(target);
            compose.stop("web").await.unwrap();
            sleep_ms(150).await;
            compose.start(target).await.unwrap();
            compose.start("web").await.unwrap();
        }
        histories.push(fake.history());
    }
    assert_eq!(histories[0], histories[1]);
    assert!(histories[0].len() > 20, "{:?}", histories[0]);
}

#[tokio::test(start_paused = true)]
async fn container_keeps_address_and_dns_name_when_only_its_process_is_killed() {
    let (compose, fake) = system(&services(&[("db", ", restart: always, labels: [tier=data]")]));
    compose.up().await.unwrap();
    compose.kill_process_only("db").await.unwrap();
    sleep_ms(60_000).await;
    assert_eq!(phase(&compose, "db"), ContainerPhase::NoProcess);
    assert!(fake.is_plugged("db") && fake.resolves("db").len() == 1);
    compose.start("db").await.unwrap();
    assert_eq!(phase(&compose, "db"), ContainerPhase::Running);
    // The restart policy applies again.
    fake.crash("db");
    sleep_ms(1_000).await;
    assert_eq!(phase(&compose, "db"), ContainerPhase::Running);
    // A container without a process stops like any other.
    compose.kill_process_only("db").await.unwrap();
    compose.stop("db").await.unwrap();
    assert_eq!(phase(&compose, "db"), ContainerPhase::Exited(137));
    assert!(!fake.is_plugged("db") && fake.resolves("db").is_empty());
    let (container, ..) = &compose.containers()[0];
    assert_eq!(container.service.labels["tier"], "data");
}

#[tokio::test(start_paused = true)]
async fn post_start_hooks_run_before_dependents_and_after_manual_starts() {
    let hooks = ", restart: always, post_start: [{command: probe a}, {command: [probe, b]}]";
    let (compose, fake) = system(&services(&[("db", hooks), ("api", ", depends_on: [db]")]));
    compose.up().await.unwrap();
    assert_eq!(
        fake.history_matching(&["start", "exec"]),
        ["500 start db", "550 exec db probe a", "600 exec db probe b", "1100 start api"]
    );
    fake.crash("db");
    sleep_ms(5000).await;
    assert_eq!(phase(&compose, "db"), ContainerPhase::Running);
    assert_eq!(fake.history_matching(&["exec"]).len(), 0, "the restart policy runs no hooks");
    compose.restart("db").await.unwrap();
    assert_eq!(fake.history_matching(&["exec"]).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn failing_post_start_hook_fails_startup() {
    let (compose, fake) = system(&services(&[("db", ", post_start: [{command: probe}]")]));
    fake.set_unhealthy("db", true);
    let error = compose.up().await.unwrap_err();
    assert!(error.starts_with("the post_start hook of db at "), "{error}");
    assert!(error.ends_with(":3 exited with status 1"), "{error}");
}

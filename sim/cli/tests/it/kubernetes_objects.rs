//! Runs the scenarios in `tests/kubernetes`, one for each Kubernetes object or field that affects
//! traffic or pods.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use squall_record::{Event, Pod, RunRecord, State, Verdict};

use crate::common::{combined, directory, squall};

#[test]
fn network_policies_drop_only_the_traffic_that_they_do_not_allow() {
    let record = run("network-policy", None);
    assert_verdict(&record, Verdict::Passed);
    let note = "(egress) dropped traffic from no-dns to the cluster DNS, UDP port 53";
    assert!(record.summary.notes.iter().any(|it| it.ends_with(note)), "{:?}", record.summary.notes);
    let closed = run("network-policy", Some("closed-node-port")).summary;
    assert_eq!(closed.phases[0].expectations[0].passed, Some(true));
}

#[test]
fn policy_that_may_admit_the_real_ingress_controller_is_inconclusive() {
    assert_unsupported(&run("network-policy", Some("ingress")), "may have other labels");
}

#[test]
fn daemon_sets_and_autoscalers_maintain_their_pods() {
    let record = run("workloads", None);
    let phases = &record.summary.phases;
    let at_end = |workload, phase: usize| ready_pods(&record, workload, phases[phase].to_ms);
    let nodes = |pods: &[&Pod]| Vec::from_iter(pods.iter().map(|pod| pod.node.clone().unwrap()));
    for phase in 0..phases.len() {
        let mut nodes = nodes(&at_end("agent", phase));
        nodes.sort();
        assert_eq!(nodes, ["agent-0", "agent-1", "agent-2", "server-0"].map(Into::into));
    }
    assert_eq!(at_end("agent", 0), at_end("agent", 1), "a drain evicts no DaemonSet pod");
    assert!(at_end("agent", 2).iter().all(|pod| !at_end("agent", 1).contains(pod)));
    for time_ms in (phases[2].from_ms..phases[2].to_ms).step_by(100) {
        assert!(ready_pods(&record, "agent", time_ms).len() >= 3, "maxUnavailable is 1");
        assert!(!ready_pods(&record, "surge", time_ms).is_empty(), "maxUnavailable is 0");
    }
    assert_eq!(at_end("agent", 3).iter().map(|pod| pod.restarts).sum::<u32>(), 1);
    assert_eq!(nodes(&at_end("surge", 3)), ["agent-1".into()]);
    assert_ne!(at_end("surge", 2), at_end("surge", 3));

    assert_eq!(at_end("web", 0).len(), 3, "minReplicas applies from the start");
    assert_eq!(ready_pods(&record, "web", phases[4].from_ms + 1_000).len(), 1);
    assert_eq!(at_end("web", 4).len(), 3, "the autoscaler reverts the `scale` step");
    assert!(is_noted(&record, "scaling under load is not simulated"));
}

#[test]
fn cron_jobs_follow_their_schedule_and_concurrency_policy() {
    let record = run("cron-job", None);
    // Each Job takes 70 s. Start times are rounded down to 10 s.
    for (workload, starts_s, running) in [
        ("allow", &[60, 120, 180][..], 2),
        ("forbid", &[60, 130], 1),
        ("replace", &[60, 120, 180], 1),
        ("late", &[60, 180], 1),
        ("killed", &[60, 80], 1),
        ("suspended", &[], 0),
    ] {
        let events = record.events.iter().filter(|it| it.host.as_str().starts_with(workload));
        let starts =
            events.filter(|it| it.event == Event::ContainerStarted && it.at_us < 190_000_000);
        let starts = Vec::from_iter(starts.map(|it| it.at_us / 10_000_000 * 10));
        assert_eq!(starts, starts_s, "{workload}");
        assert_eq!(ready_pods(&record, workload, 126_000).len(), running, "{workload}");
    }
    assert_eq!(pods(&record, "allow", 170_000).len(), 2, "a completed Job is retained");
    assert!(pods(&record, "late", 170_000).is_empty(), "its history limit is 0");
}

#[test]
fn faults_on_a_cron_job_apply_to_pods_that_start_later() {
    let record = run("cron-job-faults", None);
    let exits = record.events.iter().filter_map(|it| match it.event {
        Event::ContainerExited(status) => Some(status),
        _ => None,
    });
    // curl exits with 28 after a timeout, and with 6 if the name does not resolve.
    assert_eq!(Vec::from_iter(exits), [28, 6, 0]);
}

#[test]
fn cron_job_that_fails_during_a_fault_must_succeed_afterwards() {
    for (variant, status) in
        [("dns", 6), ("partition-in-namespace", 28), ("killed-server", 7), ("init-container", 6)]
    {
        let record = run("cron-job-exits", Some(variant));
        assert_verdict(&record, Verdict::Passed);
        let exits = &record.summary.exits;
        let text = format!("exited with status {status}");
        assert!(exits.iter().any(|it| it.contains(&text)), "{variant}: {exits:?}");
    }
    let checks = run("cron-job-exits", Some("never-succeeds")).summary.invariants;
    assert!(checks.iter().any(|it| it.name == "services-recover" && it.passed == Some(false)));
}

#[test]
fn cron_job_is_not_a_target_of_a_fault_between_its_jobs() {
    let record = run("cron-job-exits", Some("between-jobs"));
    let faults = record.fault_intervals();
    assert_eq!(faults[0].event.targets, ["web".into()]);
    // Without its only target, the fault would be recorded for all links.
    assert!(faults[1].event.targets.contains(&"poll".into()));
}

#[test]
fn http_routes_match_split_rewrite_and_redirect() {
    let record = run("http-route", None);
    assert_verdict(&record, Verdict::Passed);
    let flow = record.requests.iter().filter(|request| request.client.as_str() == "rules");
    assert_eq!(flow.count(), 19, "every step of the flow ran");
}

#[test]
fn unsupported_route_features_are_inconclusive() {
    assert_unsupported(&run("http-route", Some("mirror")), "RequestMirror");
    assert_unsupported(&run("http-route", Some("tls")), "does not terminate TLS");
}

#[test]
fn sub_paths_are_directories_of_one_volume() {
    assert_verdict(&run("sub-paths", None), Verdict::Passed);
}

#[test]
#[needs(GUESTS)]
fn sub_paths_are_directories_of_one_volume_in_guests() {
    assert_verdict(&run("sub-paths", Some("guests")), Verdict::Passed);
}

#[test]
#[needs(GUESTS)]
fn shared_process_namespace_changes_signals_and_reports_its_limits() {
    let record = run("processes", Some("reloader"));
    assert_unsupported(&record, "container reloader uses `pkill`");
    // As pid 1, `sleep` would ignore SIGTERM for the whole grace period.
    assert_eq!(pods(&record, "shared", record.summary.phases[0].to_ms).len(), 1);
    assert!(is_noted(&record, "containers do not see each other's processes"));
}

#[test]
fn https_probe_needs_a_tls_server_unless_the_container_is_a_stub() {
    let stub = run("https-probe-stub", None);
    assert_verdict(&stub, Verdict::Passed);
    assert!(is_noted(&stub, "the request uses plain HTTP"));
    assert_verdict(&run("https-probe-stub", Some("plain")), Verdict::Failed);
}

#[test]
#[needs(GUESTS, OPENSSL)]
fn https_probe_succeeds_with_a_tls_server() {
    assert_verdict(&run("https-probe", None), Verdict::Passed);
}

#[test]
#[needs(GUESTS)]
fn startup_and_computation_settings_apply_to_pods() {
    let record = run("timing", None);
    for (workload, time_s) in [("deployment", 1), ("set", 2), ("job", 3)] {
        assert_eq!(record.summary.startups[workload].assumed_ms, time_s * 1_000, "{workload}");
        let logged_us = |text: &str| {
            let mut lines = record.log.lines.iter().filter(|line| line.text.trim_end() == text);
            lines.find(|line| line.host.as_str().starts_with(workload)).unwrap().at_us
        };
        assert!(logged_us("ends") - logged_us("begins") >= time_s * 1_000_000, "{workload}");
    }
}

#[test]
#[needs(GUESTS, PYTHON)]
fn lease_moves_when_its_holder_cannot_reach_the_api_server() {
    let record = run("lease", None);
    assert_verdict(&record, Verdict::Passed);
    assert_eq!(leaders(&record), ["app-0", "app-1", "app-0"]);
    let mut contacts = record.contacts.iter().flatten();
    assert!(contacts.any(|it| it.peer.as_str() == "kube-apiserver"));
    let notes = &record.summary.notes;
    assert!(notes.iter().any(|it| it.contains("cannot list resource \"pods\"")), "{notes:?}");
}

#[test]
#[needs(GUESTS, PYTHON)]
fn other_api_requests_are_inconclusive() {
    let record = run("lease", Some("unsupported"));
    assert_unsupported(&record, "`GET /apis/apps/v1/deployments` is not simulated");
}

#[test]
#[needs(GUESTS, PYTHON, PYTHON_KUBERNETES)]
#[ignore = "needs the Python package `kubernetes`"]
fn official_python_client_elects_a_leader() {
    let record = run("lease", Some("official-client"));
    assert_eq!(record.summary.unsupported, [""; 0]);
    assert_eq!(leaders(&record)[..2], ["app-0", "app-1"]);
}

#[test]
#[needs(GUESTS)]
fn numa_policies_are_denied_only_by_the_default_seccomp_profile() {
    let number = if cfg!(target_arch = "x86_64") { 238 } else { 237 }; // `set_mempolicy`
    let scenario = format!(
        "scenario: x\nsystem: {{kubernetes: pod.yaml, use: {{a: installed}}}}
workload: {{service: a, command: [perl, -e, 'exit -syscall({number}, 0, 0, 0)']}}"
    );
    for (context, status) in [("{}", 0), ("{seccompProfile: {type: RuntimeDefault}}", 1)] {
        let pod = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}
spec: {{securityContext: {context}, containers: [{{name: a, image: a, command: [sleep, '99']}}]}}"
        );
        let project =
            crate::common::directory_with("numa", &[("pod.yaml", &pod), ("x.yaml", &scenario)]);
        crate::common::run(&project, "run x.yaml", status);
    }
}

#[test]
fn manifests_in_subdirectories_form_one_system() {
    let object = |kind, spec| {
        format!(
            "{{apiVersion: v1, kind: {kind}, metadata: {{name: api, labels: {{a: b}}}}, spec: {spec}}}"
        )
    };
    let service = object("Service", "{selector: {a: b}, ports: [{port: 80, targetPort: 0}]}");
    let pod = object(
        "Pod",
        "{containers: [{name: a, image: nginx}], volumes: [{name: unused, secret: {secretName: missing}}]}",
    );
    for (root, start, pod_file) in [
        ("k8s", ".", "apps/api/a.yaml"),
        (".", ".", "apps/api/a.yaml"),
        ("k8s", "k8s", "deploy/a.yaml"),
    ] {
        let project = crate::common::directory("subdirectories");
        for (file, text) in [
            ("net/a.yaml", &*service),
            (pod_file, &pod),
            (".old/a.yaml", &pod),
            ("apps/grafana.yaml", "apiVersion: 1"),
        ] {
            crate::common::write(&project.join(root), file, text);
        }
        let scenario = crate::common::run(
            &project.join(start),
            "init --expand . --use nginx=emulator -o -",
            0,
        );
        assert!(scenario.contains("http://api"), "{scenario}");
    }
}

/// Runs a scenario.
fn run(scenario: &str, variant: Option<&str>) -> RunRecord {
    let project = directory(&format!("kubernetes-{scenario}-{}", variant.unwrap_or("default")));
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kubernetes");
    for file in fs::read_dir(sources).unwrap().flatten() {
        fs::copy(file.path(), project.join(file.file_name())).unwrap();
    }
    let file = format!("{scenario}.yaml");
    let mut args = vec!["run", &file, "--record", "run.json"];
    args.extend(variant.into_iter().flat_map(|name| ["--variant", name]));
    let output = squall(&project, &args);
    let record = fs::read(project.join("run.json"));
    let record = record.unwrap_or_else(|_| panic!("{}", combined(&output)));
    serde_json::from_slice(&record).unwrap()
}

#[track_caller]
fn assert_verdict(record: &RunRecord, verdict: Verdict) {
    assert_eq!(record.summary.verdict, verdict, "{:#?}", record.summary);
}

#[track_caller]
fn assert_unsupported(record: &RunRecord, reason: &str) {
    assert_verdict(record, Verdict::Inconclusive);
    let reasons = &record.summary.unsupported;
    assert!(reasons.iter().any(|it| it.contains(reason)), "{reasons:?}");
}

/// Returns the pods that became the leader, in order.
fn leaders(record: &RunRecord) -> Vec<&str> {
    let lines = record.log.lines.iter();
    lines.filter_map(|line| line.text.trim_end().strip_suffix(" is leading")).collect()
}

fn is_noted(record: &RunRecord, text: &str) -> bool {
    record.summary.ignored.iter().any(|setting| setting.what.contains(text))
}

/// Returns the pods of a workload at a time, by name.
fn pods<'a>(record: &'a RunRecord, workload: &str, time_ms: u64) -> Vec<&'a Pod> {
    let mut pods = BTreeMap::new();
    for change in record.changes.iter().take_while(|change| change.at_us / 1_000 <= time_ms) {
        match &change.state {
            State::Pod(pod) if pod.workload.as_str() == workload => pods.insert(&pod.name, pod),
            State::PodGone { name } => pods.remove(name),
            _ => None,
        };
    }
    pods.into_values().collect()
}

fn ready_pods<'a>(record: &'a RunRecord, workload: &str, time_ms: u64) -> Vec<&'a Pod> {
    pods(record, workload, time_ms).into_iter().filter(|pod| pod.ready).collect()
}

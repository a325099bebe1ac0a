//! Falling back from an emulator to the image or the installed program.

use crate::system::Setup;

/// The fake emulators reject this file with an error that is not marked as unsupported.
const FILES: &[(&str, &str)] = &[("bad.conf", "server { listen 8088; }\ntypo\n")];
const BAD: &str = "volumes: ['./bad.conf:/etc/nginx/nginx.conf']";

#[test]
fn any_load_error_falls_back_or_is_attributed_to_the_emulator() {
    let (setup, web) =
        (Setup { files: FILES, ..Setup::default() }, format!("web: {{image: nginx, {BAD}}}"));
    assert_eq!(Setup { installed: &["nginx"], ..setup }.programs(&web), "run");
    assert!(setup.with_images().compose(&web).unwrap().services[0].launch.image.is_some());
    let error = setup.compose(&web).unwrap_err().to_string();
    for part in ["bad.conf:2: unknown `typo`", "from the nginx emulator", "INSTALL"] {
        assert!(error.contains(part), "{error}");
    }
    let pinned = Setup { programs: &[("nginx", "emulator")], ..setup.with_images() };
    assert!(pinned.compose(&web).unwrap_err().to_string().contains("`real: [web]`"));
}

#[test]
fn unsupported_command_or_health_check_falls_back_to_the_image() {
    for keys in ["command: [unsupported]", "healthcheck: {test: [CMD, unsupported]}"] {
        let web = format!("web: {{image: nginx, {keys}}}");
        assert!(Setup::default().compose(&web).is_err(), "{keys}");
        assert_eq!(Setup::default().with_images().programs(&web), "run", "{keys}");
    }
}

#[test]
fn pod_falls_back_without_affecting_containers_with_the_same_name() {
    let pod = |name: &str, env: &str| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec: {{containers: [{{name: c, image: nginx, env: [{env}]}}]}}\n---\n"
        )
    };
    let manifests = pod("a", "{name: BROKEN, value: x}") + &pod("b", "");
    let plan = Setup { installed: &["nginx"], ..Setup::default() }.kubernetes(&manifests).unwrap();
    let programs =
        plan.workloads.iter().map(|one| one.template.containers[0].implementation.program());
    assert_eq!(Vec::from_iter(programs), ["run", "nginx"]);
}

#[test]
fn real_program_on_the_host_network_keeps_its_port() {
    let installed =
        Setup { files: FILES, installed: &["nginx", "redis-server"], ..Setup::default() };
    let web = format!("image: nginx, {BAD}");
    for (setup, keys, port) in [
        (installed, &*web, 8088),
        (installed.with_images(), &web, 8088),
        (installed, "image: redis", 6379),
        (installed, "image: redis, command: --port 7000", 7000),
    ] {
        let plan = setup.compose(&format!("a: {{{keys}, network_mode: host}}")).unwrap();
        let ports = plan.containers[0].published.iter().map(|published| published.host.port());
        assert_eq!(Vec::from_iter(ports), [port], "{keys}");
    }
}

#[test]
fn members_of_a_cluster_are_all_real_or_all_emulated() {
    let installed = Setup { installed: &["postgres", "sh", "etcd", "patroni"], ..Setup::default() };
    let images = installed.with_images();
    let script = |line| format!("image: postgres:16, user: postgres, command: [sh, -c, '{line}']");
    let (replica, client) = (script("pg_basebackup -h a && exec postgres"), script("psql -h a"));
    let (postgres, broken) = ("image: postgres:16", "environment: [BROKEN=1]");
    let standby = "image: postgres:16, command: [-c, primary_conninfo=host=a]";
    let etcd = "image: etcd, command: etcd --initial-cluster=a=http://a";
    for (setup, services, expected) in [
        (images, format!("a: {{{postgres}}}, b: {{{replica}}}"), "postgres shell"),
        (images, format!("a: {{{postgres}, {broken}}}, b: {{{replica}}}"), "run run"),
        (images, format!("a: {{{postgres}}}, b: {{{replica}, {broken}}}"), "run run"),
        (images, format!("a: {{{postgres}, {broken}}}, b: {{{client}}}"), "run shell"),
        (installed, format!("a: {{{postgres}, {broken}}}, b: {{{standby}}}"), "run run"),
        (installed, format!("a: {{{postgres}, {broken}}}, b: {{{postgres}}}"), "run postgres"),
        (
            installed,
            format!("a: {{{etcd}}}, b: {{{etcd}, {broken}}}, c: {{{etcd}}}"),
            "run run run",
        ),
        (installed, format!("a: {{{etcd}, {broken}}}, b: {{image: etcd}}"), "run etcd"),
        (installed, format!("a: {{image: patroni}}, b: {{image: patroni, {broken}}}"), "run run"),
    ] {
        assert_eq!(setup.programs(&services), expected, "{services}");
    }
    let pinned = Setup { programs: &[("a", "run"), ("b", "emulator")], ..installed };
    for (setup, services) in [
        (pinned, format!("a: {{{etcd}}}, b: {{{etcd}}}")),
        (installed, format!("a: {{{postgres}, {broken}}}, b: {{{replica}}}")),
    ] {
        let plan = setup.compose(&services).unwrap();
        assert!(plan.unsupported[0].message.contains("b forms a cluster with a"), "{services}");
    }
}

#[test]
fn unsupported_hook_falls_back_to_a_program_that_can_run_it() {
    let installed = Setup { installed: &["nginx"], ..Setup::default() };
    for (setup, hook, expected) in [
        (installed, "[nginx, unsupported]", "run"),
        (installed, "[unsupported]", "nginx"),
        (installed, "[sleep, '1']", "nginx"),
        (Setup::default().with_images(), "[unsupported]", "run"),
        (
            Setup { programs: &[("nginx", "emulator")], ..installed },
            "[nginx, unsupported]",
            "nginx",
        ),
    ] {
        let web = format!("web: {{image: nginx, post_start: [{{command: {hook}}}]}}");
        assert_eq!(setup.programs(&web), expected, "{hook}");
        let lifecycle = format!("lifecycle: {{preStop: {{exec: {{command: {hook}}}}}}}");
        let pod = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec: {{containers: [{{name: c, image: nginx, {lifecycle}}}]}}\n"
        );
        let plan = setup.kubernetes(&pod).unwrap();
        assert_eq!(plan.workloads[0].template.containers[0].implementation.program(), expected);
    }
}

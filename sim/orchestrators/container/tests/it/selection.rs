//! The order of the image and its substitutes, and the settings that override it.

use crate::system::Setup;

/// The fake emulators reject this file.
const FILES: &[(&str, &str)] = &[("bad.conf", "server { listen 8088; }\ntypo\n")];
const BAD: &str = "volumes: ['./bad.conf:/etc/nginx/nginx.conf']";

#[test]
fn image_precedes_every_substitute() {
    let services = "a: {image: nginx}, b: {image: busybox}, c: {image: redis}, \
        d: {image: mine/api}, e: {image: mailhog/mailhog}";
    let setup = Setup { installed: &["nginx", "redis-server"], ..Setup::default() };
    assert_eq!(setup.programs(services), "nginx shell installed stub skipped");
    assert_eq!(setup.with_images().programs(services), "image image image image image");
}

#[test]
fn absent_tool_is_an_error_if_a_service_depends_on_it() {
    let services = "mail: {image: mailhog/mailhog}, web: {image: nginx, depends_on: [mail]}";
    assert_eq!(Setup::default().with_images().programs(services), "image image");
    let error = Setup::default().compose(services).unwrap_err().to_string();
    assert!(error.contains("services.mail: a service depends on this one"), "{error}");
}

#[test]
fn most_specific_entry_selects_the_implementation() {
    let setup = Setup { installed: &["nginx"], ..Setup::default().with_images() };
    let services = "a: {image: 'nginx:1'}, b: {image: 'nginx:2', x-squall: {use: emulator}}, \
        c: {image: mine/api}";
    for (programs, expected) in [
        (&[][..], "image nginx image"),
        (&[("a", "run"), ("c", "stub")], "installed nginx stub"),
        (&[("nginx", "real"), ("a", "emulator")], "nginx image image"),
        (&[("*", "emulator")], "nginx nginx image"),
        (&[("*", "emulator"), ("nginx:1", "real")], "image nginx image"),
        (&[("*", "stub")], "image nginx stub"),
    ] {
        assert_eq!(Setup { programs, ..setup }.programs(services), expected, "{programs:?}");
    }
}

#[test]
fn misspelled_implementation_suggests_the_nearest_value() {
    let web = "web: {image: nginx, x-squall: {use: emulater}}";
    let error = Setup::default().compose(web).unwrap_err().to_string();
    assert!(error.contains("did you mean `emulator`?"), "{error}");
}

#[test]
fn input_that_an_emulator_rejects_is_an_error_that_names_the_setting() {
    let setup = Setup { files: FILES, installed: &["nginx"], ..Setup::default() };
    for (keys, message) in [
        (BAD, "bad.conf:2: unknown `typo`"),
        ("command: [unsupported]", "does not support the command"),
        ("command: [unsupported], x-squall: {use: emulator}", "does not support the command"),
    ] {
        let error =
            setup.compose(&format!("web: {{image: nginx, {keys}}}")).unwrap_err().to_string();
        assert!(error.contains(message) && error.contains("`use: {web: real}`"), "{error}");
    }
}

#[test]
fn hook_that_the_shell_emulator_does_not_support_is_inconclusive() {
    for (setup, hook, count) in [
        (Setup::default(), "[unsupported]", 1),
        (Setup::default(), "[sleep, '1']", 0),
        (Setup::default().with_images(), "[unsupported]", 0),
    ] {
        let web = format!("web: {{image: nginx, post_start: [{{command: {hook}}}]}}");
        assert_eq!(setup.compose(&web).unwrap().unsupported.len(), count, "{hook}");
        let lifecycle = format!("lifecycle: {{preStop: {{exec: {{command: {hook}}}}}}}");
        let pod = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec: {{containers: [{{name: c, image: nginx, {lifecycle}}}]}}\n"
        );
        assert_eq!(setup.kubernetes(&pod).unwrap().unsupported.len(), count, "{hook}");
    }
}

#[test]
fn cluster_with_real_and_emulated_members_is_inconclusive() {
    let setup = Setup { programs: &[("b", "emulator")], ..Setup::default().with_images() };
    let script = |line| format!("image: postgres:16, command: [sh, -c, '{line}']");
    let (replica, client) = (script("pg_basebackup -h a && exec postgres"), script("psql -h a"));
    for (a, b, is_cluster) in [
        ("postgres:16", &*replica, true),
        ("postgres:16", "image: postgres:16, command: [-c, primary_conninfo=host=a]", true),
        ("postgres:16", &client, false),
        ("postgres:16", "image: postgres:16", false),
        ("etcd", "image: etcd, command: etcd --initial-cluster=a=http://a", true),
        ("etcd", "image: etcd", false),
        ("patroni", "image: patroni", true),
    ] {
        let plan = setup.compose(&format!("a: {{image: '{a}'}}, b: {{{b}}}")).unwrap();
        let is_reported =
            plan.unsupported.iter().any(|it| it.message.contains("b forms a cluster with a"));
        assert_eq!(is_reported, is_cluster, "{b}");
    }
}

#[test]
fn real_program_on_the_host_network_keeps_its_port() {
    let installed = &["nginx", "redis-server"];
    let installed =
        Setup { files: FILES, installed, programs: &[("a", "real")], ..Setup::default() };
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
fn run_as_non_root_is_checked_against_the_image() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec: {containers: [{name: p, image: nginx, securityContext: {runAsNonRoot: true}}]}";
    let error = Setup::default().with_images().kubernetes(pod).unwrap_err().to_string();
    assert!(error.contains("runAsNonRoot"), "{error}");
    let root = pod.replace("true", "true, runAsUser: 0");
    let error = Setup::default().kubernetes(&root).unwrap_err().to_string();
    assert!(error.contains("runAsNonRoot"), "{error}");
}

//! The settings that select a substitute for an image.

use crate::system::Setup;

/// The fake emulators reject this file.
const FILES: &[(&str, &str)] = &[("bad.conf", "server { listen 8088; }\ntypo\n")];
const BAD: &str = "volumes: ['./bad.conf:/etc/nginx/nginx.conf']";

#[test]
fn one_error_lists_every_unavailable_image_with_the_option_that_replaces_it() {
    let services = "a: {image: nginx}, b: {image: busybox}, c: {image: redis}, \
        d: {image: mine/api}, e: {image: mailhog/mailhog}, f: {image: python, command: python a}";
    let programs = &[
        ("a", "emulator"),
        ("b", "emulator"),
        ("c", "installed"),
        ("d", "stub"),
        ("e", "skipped"),
        ("f", "installed"),
    ];
    let options = programs.map(|(name, value)| format!("--use {name}={value}")).join(" ");
    let setup = Setup { installed: &["nginx", "python3", "redis-server"], ..Setup::default() };
    for (images, reason) in [(None, "f: pull it"), (Some(Err("disk full")), "f: disk full")] {
        let errors = Setup { images, ..setup }.compose(services).unwrap_err();
        let text = errors.to_string();
        assert!(errors.0.len() == 1 && text.contains(reason) && text.ends_with(&options), "{text}");
    }
    assert_eq!(setup.with_images().programs(services), ["image"; 6].join(" "));
    for setup in [setup, setup.with_images()] {
        let selected = Setup { programs, ..setup }.programs(services);
        assert_eq!(selected, "nginx shell installed stub skipped installed");
    }
}

#[test]
fn most_specific_entry_selects_the_implementation() {
    let setup = Setup { installed: &["nginx"], ..Setup::default().with_images() };
    let services = "a: {image: 'nginx:1'}, b: {image: 'nginx:2', x-squall: {use: emulator}}, \
        c: {image: mine/api}";
    for (programs, expected) in [
        (&[][..], "image nginx image"),
        (&[("a", "installed"), ("c", "stub")], "installed nginx stub"),
        (&[("nginx", "image"), ("a", "emulator")], "nginx image image"),
        (&[("*", "emulator")], "nginx nginx image"),
        (&[("*", "emulator"), ("nginx:1", "image")], "image nginx image"),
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
    let setup = Setup { files: FILES, installed: &["nginx"], ..Setup::emulated() };
    for (keys, message) in [
        (BAD, "bad.conf:2: unknown `typo`"),
        ("command: [unsupported]", "does not support the command"),
        ("command: [unsupported], x-squall: {use: emulator}", "does not support the command"),
    ] {
        let error =
            setup.compose(&format!("web: {{image: nginx, {keys}}}")).unwrap_err().to_string();
        assert!(error.contains(message) && error.contains("`use: {web: image}`"), "{error}");
    }
}

#[test]
fn hook_that_the_shell_emulator_does_not_support_is_inconclusive() {
    for (setup, hook, count) in [
        (Setup::emulated(), "[unsupported]", 1),
        (Setup::emulated(), "[sleep, '1']", 0),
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
    let replica = script("pg_basebackup -h a && exec postgres");
    let client = script("psql -h a");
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
        Setup { files: FILES, installed, programs: &[("a", "installed")], ..Setup::default() };
    let web = format!("image: nginx, {BAD}");
    for (setup, keys, port) in [
        (installed, &*web, 8088),
        (Setup { programs: &[], ..installed.with_images() }, &web, 8088),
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
    let error = Setup::emulated().kubernetes(&root).unwrap_err().to_string();
    assert!(error.contains("runAsNonRoot"), "{error}");
}

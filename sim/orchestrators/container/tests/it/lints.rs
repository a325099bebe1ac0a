//! Predictions about an absent image warn or make the run inconclusive, and do nothing else.

use squall_host::Diagnostic;

use crate::system::Setup;

const FILES: &[(&str, &str)] = &[
    ("bin/jq", ""),
    ("run.sh", "#!/bin/sh\ntrue\n"),
    ("dos.sh", "#!/bin/sh\r\ntrue\r\n"),
    ("site.conf", "listen 80;\n"),
    ("comment.conf", "listen 80;\n# listen [::]:80;\n"),
    ("both.conf", "listen 80;\nlisten [::]:80;\n"),
    ("tmp.conf", "pid /tmp/nginx.pid;\nhttp { client_body_temp_path /tmp/body; }\n"),
    ("node/index.js", "serve()\n"),
    ("node/Dockerfile", "FROM mine/node\nCOPY index.js .\nCMD [\"index.js\"]\n"),
];

fn setup() -> Setup {
    Setup { files: FILES, ..Setup::default() }
}

fn predictions(diagnostics: &[Diagnostic]) -> Vec<String> {
    let texts = diagnostics.iter().map(ToString::to_string);
    texts.filter(|text| text.contains("this is a prediction")).collect()
}

#[test]
fn lints_apply_only_to_absent_images_in_simulation() {
    let curl = "image: haproxy, healthcheck: {test: curl localhost || exit 1}";
    let awaited =
        format!("{curl}}}, b: {{image: nginx, depends_on: {{a: {{condition: service_healthy}}}}");
    for (keys, expected, is_decisive) in [
        (curl, "no `curl`", false),
        (&awaited, "no `curl`", true),
        ("image: 'nginx:alpine', command: bash -c nginx", "no `bash`", true),
        ("image: nginx, volumes: ['./run.sh:/run.sh'], command: /run.sh", "not executable", true),
        ("image: nginx, volumes: ['./dos.sh:/a.sh'], command: sh /a.sh", "CRLF", true),
        ("image: nginx, user: '101'", "/var/cache/nginx", true),
        ("image: postgres, command: sh -c 'exec postgres'", "as root", true),
    ] {
        let services = format!("a: {{{keys}}}");
        let plan = setup().compose(&services).unwrap_or_else(|errors| panic!("{keys}: {errors}"));
        let found = predictions(&plan.warnings);
        assert!(found.len() == 1 && found[0].contains(expected), "{keys}: {found:?}");
        assert_eq!(plan.unsupported.len(), usize::from(is_decisive), "{keys}");

        let plan = setup().with_images().compose(&services).unwrap();
        assert!(plan.services[0].launch.image.is_some(), "{keys}");
        assert!(predictions(&plan.warnings).is_empty(), "{keys}");
        let plan = Setup { is_real_platform: true, ..setup() }.compose(&services).unwrap();
        assert!(predictions(&plan.warnings).is_empty(), "{keys}");
    }
}

#[test]
fn valid_containers_are_accepted_without_predictions() {
    for keys in [
        "image: 'debian:bookworm-slim', volumes: ['./bin/jq:/usr/local/bin/jq'], command: [jq]",
        "image: 'debian:bookworm-slim', volumes: ['./bin/jq:/usr/local/bin/curl'], command: [curl]",
        "image: 'debian:bookworm-slim', command: [sh, -exc, 'apt-get install x; curl b']",
        "image: mine/runner, volumes: ['./run.sh:/run.sh'], command: /run.sh",
        "build: node",
    ] {
        for setup in [setup(), setup().with_images(), Setup { is_real_platform: true, ..setup() }] {
            let plan = setup.compose(&format!("a: {{{keys}}}"));
            let plan = plan.unwrap_or_else(|errors| panic!("{keys}: {errors}"));
            assert_eq!(predictions(&plan.warnings), [""; 0], "{keys}");
        }
    }
}

#[test]
fn alpine_health_check_runs_as_written_and_comments_have_no_effect() {
    for (file, warning_count) in [("site", 1), ("comment", 1), ("both", 0)] {
        let check = "healthcheck: {test: [CMD, wget, -q, -O-, 'http://localhost/']}";
        let mount = format!("volumes: ['./{file}.conf:/etc/nginx/conf.d/default.conf']");
        let plan =
            setup().compose(&format!("a: {{image: 'nginx:alpine', {check}, {mount}}}")).unwrap();
        assert_eq!(plan.services[0].healthcheck.as_ref().unwrap().value.test[0], "wget");
        assert_eq!((predictions(&plan.warnings).len(), plan.unsupported.len()), (warning_count, 0));
    }
}

#[test]
fn config_map_script_is_never_rejected() {
    for (keys, unsupported_count) in [
        ("image: busybox, command: [/s/a.sh]", 1), // the default mode is 0644
        ("image: busybox, command: [sh, /s/a.sh]", 0),
        ("image: mine/runner, args: [/s/a.sh]", 0),
    ] {
        let manifests = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c}}\ndata: {{a.sh: \"#!/bin/sh\\ntrue\\n\"}}\n---\n\
            apiVersion: v1\nkind: Pod\nmetadata: {{name: p}}\nspec:\n  volumes: [{{name: v, configMap: {{name: c}}}}]\n  \
            containers: [{{name: p, {keys}, volumeMounts: [{{name: v, mountPath: /s}}]}}]\n"
        );
        assert_eq!(setup().kubernetes(&manifests).unwrap().unsupported.len(), unsupported_count);
        assert!(setup().with_images().kubernetes(&manifests).unwrap().unsupported.is_empty());
    }
}

#[test]
fn run_as_non_root_is_checked_against_the_image_or_predicted() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec: {containers: [{name: p, image: nginx, securityContext: {runAsNonRoot: true}}]}";
    assert_eq!(setup().kubernetes(pod).unwrap().unsupported.len(), 1);
    assert!(
        setup().with_images().kubernetes(pod).unwrap_err().to_string().contains("runAsNonRoot")
    );
}

#[test]
fn installed_nginx_with_a_read_only_root_needs_mounts_for_its_cache_and_pid_file() {
    let setup = Setup { installed: &["nginx"], programs: &[("a", "run")], ..setup() };
    for (config, tmpfs, unwritable) in [
        ("site", "", Some("/var/cache/nginx")),
        ("site", "/var/cache/nginx", Some("/run/nginx.pid")),
        ("site", "/var/cache/nginx, /var/run", None),
        ("tmp", "", Some("/tmp/body")),
        ("tmp", "/tmp", None),
    ] {
        let mounts =
            format!("volumes: ['./{config}.conf:/etc/nginx/nginx.conf'], tmpfs: [{tmpfs}]");
        let plan =
            setup.compose(&format!("a: {{image: nginx, read_only: true, {mounts}}}")).unwrap();
        let found = predictions(&plan.unsupported).concat();
        let expected = |path| found.contains(&format!("cannot write to {path}:"));
        assert!(unwritable.map_or(found.is_empty(), expected), "{mounts}: {found}");
        assert!(plan.ignored.iter().any(|(what, _)| what.starts_with("read-only root: ")));
    }
}

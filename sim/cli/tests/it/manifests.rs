//! Kubernetes input: the standard input, directories, Helm charts and kustomizations.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;

use crate::common::{
    combined, command, directory, edit, output_with_input, unwrapped, write, write_executable,
};

/// A stub behind a Service whose named port differs from its target port.
const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: example/web}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 3000}]}
";

const DATABASE: &str = "apiVersion: postgresql.cnpg.io/v1\nkind: Cluster\nmetadata: {name: db}\n";

const CHART: &str = "apiVersion: v2\nname: shop\nversion: 1.0.0\n";

/// Checks its arguments, and prints the templates and a Secret that differs on every call.
const FAKE_HELM: &str = r#"#!/bin/sh
echo "$* $(cat values-0.yaml)" |
    grep -qF -e '--values=values-0.yaml --set=a.b=1 -- shop ./chart size: 3' || exit 1
cat chart/templates/*
printf '%s\n' --- '# Source: shop/templates/secret.yaml' 'apiVersion: v1' 'kind: Secret' \
    'metadata: {name: login}' "stringData: {password: random-$$}"
"#;

/// A repository in `project`, next to a `bin` directory that is first in `PATH`.
struct Project(PathBuf);

impl Project {
    fn new(name: &str, files: &[(&str, &str)]) -> Self {
        let project = Self(directory(name).join("project"));
        project.write(".git/HEAD", "");
        files.iter().for_each(|(path, text)| project.write(path, text));
        project
    }

    fn write(&self, path: &str, text: &str) {
        write(&self.0, path, text);
    }

    fn install(&self, name: &str, script: &str) {
        write_executable(&self.0, &format!("../bin/{name}"), script);
    }

    /// Writes `s.yaml`, which requests the Service `web`.
    fn scenario(&self, system: &str) {
        let text = format!(
            "scenario: s\nsystem: {{forward: {{80: 'svc/web:80'}}, use: {{'*': stub}}, {system}}}
clients: [{{name: load, get: 'http://localhost/', rate: 2/s}}]
phases: [{{phase: run, for: 1s, expect: {{success: 100%}}}}]\n"
        );
        self.write("s.yaml", &text);
    }

    /// Runs `squall`, checks its exit status and that its output has `part`, and returns the output.
    #[track_caller]
    fn check_with_input(&self, line: &str, input: &str, status: i32, part: &str) -> String {
        let path = format!("{}/../bin:{}", self.0.display(), std::env::var("PATH").unwrap());
        let mut command = command(&self.0, &Vec::from_iter(line.split(' ')));
        command.env("PATH", path).env("XDG_CACHE_HOME", self.0.join("../cache"));
        let output = output_with_input(&mut command, input);
        let text = unwrapped(&combined(&output));
        assert!(output.status.code() == Some(status) && text.contains(part), "{line}: {text}");
        text
    }

    #[track_caller]
    fn check(&self, line: &str, status: i32, part: &str) -> String {
        self.check_with_input(line, "", status, part)
    }
}

#[test]
fn stub_listens_on_the_target_port_and_custom_resources_are_inconclusive_until_excluded() {
    let project = Project::new("manifests-skipped", &[("web.yaml", WEB), ("db.yaml", DATABASE)]);
    project.scenario("kubernetes: .");
    project.check("run .", 2, "db.yaml:2: Cluster/db (postgresql.cnpg.io/v1) is not simulated");
    project.check("validate .", 0, "runs are inconclusive, see the warnings");
    project.scenario("kubernetes: ., exclude: Cluster/bd");
    project.check("validate .", 254, "did you mean `Cluster/db`?");
    project.scenario("kubernetes: ., exclude: Cluster/db");
    project.check("run .", 0, "passed");
}

#[test]
fn directory_selects_its_manifests_or_those_of_one_conventional_subdirectory() {
    let project =
        Project::new("manifests-directory", &[("k8s/web.yaml", WEB), ("k8s/a.yml", "a: 1")]);
    project.check("validate .", 0, ".: Kubernetes manifests: 2 objects");
    project.check("validate k8s", 0, "2 objects");
    project.write("deploy/test/kustomization.yaml", "resources: [../../k8s/web.yaml]");
    project.check("validate deploy/test", 0, "2 objects");
    project.check("validate .", 254, "name one: ./deploy/test, ./k8s");

    project.write("k8s/dev/web.yaml", WEB);
    project.check("validate k8s", 254, "if they are alternatives, name one of them");
    project.check("validate k8s/dev", 0, "2 objects");
}

#[test]
fn undecodable_manifest_in_a_subdirectory_is_an_error() {
    let project = Project::new("manifests-utf16", &[("k8s/web.yaml", WEB), ("k8s/db/db.yaml", "")]);
    let text = format!("\u{feff}{DATABASE}");
    let bytes = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    fs::write(project.0.join("k8s/db/db.yaml"), bytes).unwrap();
    project.check("validate k8s", 254, "db/db.yaml");
}

/// Returns a ConfigMap in JSON.
fn config_map(name: &str) -> String {
    format!(
        "{{\n\t\"apiVersion\": \"v1\",\n\t\"kind\": \"ConfigMap\",\n\t\"metadata\": {{\"name\":\"{name}\"}}\n}}\n"
    )
}

#[test]
fn directory_includes_json_manifests_and_no_other_json() {
    let project = Project::new("manifests-json", &[("k8s/web.yaml", WEB)]);
    project.write("k8s/a.json", &config_map("a"));
    project.write("k8s/more/b.json", &config_map("b"));
    project.write("k8s/list.json", &format!("[{}]", config_map("c")));
    project.write("k8s/settings.json", "// invalid\n{\"a\": [\"kind\", \"apiVersion\"");
    project.write("k8s/large.json", &" ".repeat(5 << 20));
    project.check("validate k8s", 0, "4 objects");
    project.write("k8s/a.json", config_map("a").trim_end().trim_suffix('}'));
    project.check("validate k8s", 254, "k8s/a.json");
}

#[test]
fn directory_includes_symlinked_directories_once() {
    let project = Project::new("manifests-links", &[("k8s/a/web.yaml", WEB)]);
    project.write("shared/a.json", &config_map("a"));
    project.write("unrelated.json", &config_map("b"));
    project.write("../outside/c.json", &config_map("c"));
    for (link, target) in [
        ("k8s/shared", "../shared"),
        ("k8s/again", "../shared"),
        ("k8s/b", "a"),
        ("k8s/web.yaml", "a/web.yaml"),
        ("k8s/root", ".."),
        ("k8s/far", "../../outside"),
        ("shared/loop", "../k8s"),
    ] {
        symlink(target, project.0.join(link)).unwrap();
    }
    project.check("validate k8s", 0, "3 objects");
    project.scenario("kubernetes: k8s");
    project.check("run s.yaml", 0, "not simulated: symlink far passed");
}

#[test]
fn verdict_names_a_kustomization_or_chart_that_is_not_read() {
    let project = Project::new("manifests-unread", &[("k8s/web.yaml", WEB)]);
    project.write("k8s/worker/kustomization.yaml", "resources: [a.json]");
    project.write("k8s/worker/a.json", &config_map("a"));
    project.write("k8s/shop/Chart.yaml", CHART);
    project.scenario("kubernetes: k8s");
    project.check("run s.yaml", 0, "not simulated: chart shop, kustomization worker passed");
    project.scenario("kubernetes: [k8s, k8s/worker]");
    project.check("run s.yaml", 0, "not simulated: chart shop passed");
}

#[test]
fn standard_input_is_saved_once_and_privately() {
    let project = Project::new("manifests-stdin", &[]);
    for (input, saved) in [(WEB, "stdin-1.yaml"), (DATABASE, "stdin-2.yaml"), (WEB, "stdin-1.yaml")]
    {
        project.check_with_input("validate -", input, 0, &format!(".squall/{saved}: Kubernetes"));
    }
    let saved = project.0.join(".squall/stdin-1.yaml").metadata().unwrap();
    assert_eq!(saved.permissions().mode() & 0o077, 0);
    project.check("run -", 254, "the standard input is empty");
    project.check_with_input("sweep -", "services: {}", 254, "expected Kubernetes manifests");
    fs::rename(project.0.join(".squall"), project.0.join("../outside")).unwrap();
    symlink("../outside", project.0.join(".squall")).unwrap();
    project.check_with_input("validate -", WEB, 254, "not a directory that you own");
}

#[test]
fn validation_needs_no_images() {
    let compose = "services:
  db: {image: mysql, volumes: [./logo.png:/logo.png]}
  web: {image: nginx, command: ./start, depends_on: {db: {condition: service_healthy}}}";
    let pod = WEB.replace("example/web", "traefik, securityContext: {runAsNonRoot: true}, livenessProbe: {exec: {command: [traefik]}}");
    let project = Project::new("manifests-absent", &[("a.yaml", &pod), ("compose.yaml", compose)]);
    fs::write(project.0.join("logo.png"), b"\x89PNG\xff\0").unwrap();
    project.check("validate a.yaml compose.yaml", 0, "not inspected: mysql, nginx, traefik");
    assert_eq!(
        project.check("run a.yaml", 254, "--use web=installed").matches("error:").count(),
        1
    );
    project.write(
        "s.yaml",
        "scenario: s\nsystem: {kubernetes: a.yaml, exclude: web}\nphases: [{phase: a, for: 1s}]",
    );
    assert!(!project.check("validate s.yaml", 0, "").contains("traefik"));
}

#[test]
#[needs(USER_NAMESPACES)]
fn random_values_of_a_chart_are_reused_and_a_change_is_reported() {
    let files = [("Chart.yaml", CHART), ("templates/web.yaml", WEB), ("mine.yaml", "size: 3")];
    let project = Project::new("manifests-chart", &files);
    project.install("helm", FAKE_HELM);
    project.scenario("kubernetes: ., helm: {release: shop, values: mine.yaml, set: {a.b: 1}}");
    project.check("run . --record run.json", 0, "generates random values in templates/secret.yaml");
    // The record is a new file in the chart.
    let text = project.check("run run.json", 0, "reproduced");
    assert!(!text.contains("manifests changed"), "{text}");
    // One in 256 changes has the same hash.
    let is_reported = (0..5).any(|_| {
        fs::remove_dir_all(project.0.join("../cache/squall/charts")).unwrap();
        project.check("run run.json", 0, "").contains("rendered manifests changed")
    });
    assert!(is_reported);
}

#[test]
#[needs(USER_NAMESPACES)]
fn renderers_see_only_the_project() {
    let files = [
        ("chart/Chart.yaml", CHART),
        ("k/kustomization.yaml", "namePrefix: a-\nbases: [../../private]"),
        ("k/web.yaml", WEB),
        (".git/web.yaml", WEB),
        ("../private/.git/web.yaml", WEB),
        ("../private/web.yaml", WEB),
    ];
    let project = Project::new("manifests-confined", &files);
    symlink("../../private", project.0.join("k/link")).unwrap();
    let check = |script: &str, options: &str, status: i32, part: &str| {
        project.install("kustomize", &format!("#!/bin/sh\ncd \"$2\" && {script}"));
        project.check(&format!("validate k{options}"), status, part);
    };
    check("touch /tmp/scratch ~/scratch && cat web.yaml", "", 0, "2 objects");
    for directory in ["../../private", "link", "../.git"] {
        let script = format!("umount {directory} 2>/dev/null; cat {directory}/web.yaml");
        check(&script, "", 254, "No such file");
    }
    check("touch new", "", 254, "Read-only file system");
    check("cat link/web.yaml", "", 254, "to allow it, pass `--allow-path");
    check("cat link/web.yaml", " --allow-path ../private", 0, "2 objects");
    check("cat link/.git/web.yaml", " --allow-path ../private", 254, "No such file");

    project.install("helm", &format!("#!/bin/sh\ncat '{}/k/web.yaml'", project.0.display()));
    project.check("validate chart", 254, "No such file");
    symlink("../../private", project.0.join("chart/files")).unwrap();
    project.check("validate chart", 254, "outside the project");
}

#[test]
#[needs(USER_NAMESPACES)]
fn renderer_follows_a_symlink_to_an_allowed_path() {
    let files = [
        ("k/kustomization.yaml", "namePrefix: a-\nbases: [../../shared]"),
        ("../mnt/shared/web.yaml", WEB),
    ];
    let project = Project::new("manifests-allowed-symlink", &files);
    symlink("mnt/shared", project.0.join("../shared")).unwrap();
    project.install("kustomize", "#!/bin/sh\ncat \"$2/../../shared/web.yaml\"");
    project.check("validate k", 254, "No such file");
    for path in ["../shared", "../mnt/shared"] {
        project.check(&format!("validate k --allow-path {path}"), 0, "2 objects");
    }
}

#[test]
#[needs(USER_NAMESPACES)]
fn renderer_can_be_a_symlink_to_a_shim() {
    let files = [("kustomization.yaml", "namePrefix: a-"), ("web.yaml", WEB)];
    let project = Project::new("manifests-shim", &files);
    let shim =
        "#!/usr/bin/env sh\nexec \"$(dirname \"$(realpath \"$0\")\")/../1.0/kustomize\" \"$@\"";
    write_executable(&project.0, "../manager/shims/kustomize", shim);
    write_executable(&project.0, "../manager/1.0/kustomize", "#!/bin/sh\ncat \"$2/web.yaml\"");
    fs::create_dir(project.0.join("../bin")).unwrap();
    symlink("../manager/shims/kustomize", project.0.join("../bin/kustomize")).unwrap();
    project.check("validate kustomization.yaml", 0, "2 objects");
}

#[test]
#[needs(KUSTOMIZE, USER_NAMESPACES)]
#[ignore = "needs helm and kustomize"]
fn installed_kustomize_gets_neither_outside_paths_nor_urls_nor_plugins() {
    let files =
        [("../private/kustomization.yaml", "resources: [web.yaml]"), ("../private/web.yaml", WEB)];
    let project = Project::new("manifests-installed-confined", &files);
    for (field, error) in [
        // Go's YAML parser treats these characters as line breaks.
        ("# note\u{2028}bases: [../../private]", "no such file"),
        ("# note\u{85}bases: [../../private]", "no such file"),
        ("# note\u{2028}resources: ['http://127.0.0.1:1/a.yaml']", "network is unreachable"),
        ("bases: [../../private]", "to allow it, pass `--allow-path"),
        (
            "generators: ['{apiVersion: a/v1, kind: Exec, metadata: {name: a}}']",
            "external plugins disabled",
        ),
        ("helmCharts: [{name: a}]", "must specify --enable-helm"),
    ] {
        project.write("k/kustomization.yaml", &format!("namePrefix: a-\n{field}"));
        project.check("validate k", 254, error);
    }
}

#[test]
#[needs(HELM, KUSTOMIZE, USER_NAMESPACES)]
#[ignore = "needs helm and kustomize"]
fn installed_helm_and_kustomize_render_manifests() {
    let template = WEB.replace("{name: web}\nspec: {", "{name: {{ .Values.name }} }\nspec: {");
    let secret =
        "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {a: x{{ randAlpha 20 }} }";
    let patch = r#"[{"op": "replace", "path": "/metadata/name", "value": "web"}]"#;
    let overlay =
        format!("resources: [../base]\npatches: [{{target: {{kind: Service}}, patch: '{patch}'}}]");
    let project = Project::new(
        "manifests-installed",
        &[
            ("chart/Chart.yaml", CHART),
            ("chart/values.yaml", "name: other"),
            ("chart/templates/web.yaml", &template),
            ("chart/templates/secret.yaml", secret),
            ("mine.yaml", "name: web"),
            ("base/kustomization.yaml", "resources: [web.yaml]"),
            ("base/web.yaml", &template.replace("{{ .Values.name }}", "other")),
            ("overlay/kustomization.yaml", &overlay),
        ],
    );
    for (system, status, part) in [
        ("chart", 1, "no service `web`"),
        ("chart, helm: {values: mine.yaml}", 0, "random values in templates/secret.yaml"),
        ("chart, namespace: shop, helm: {set: {name: web}}", 0, "passed"),
        ("base", 1, "no service `web`"),
        ("overlay", 0, "passed"),
    ] {
        project.scenario(&format!("kubernetes: {system}"));
        project.check("run s.yaml", status, part);
    }
}

#[test]
#[needs(HELM, USER_NAMESPACES)]
#[ignore = "needs helm"]
fn upgrade_of_a_chart_keeps_its_password_and_warns_if_helm_would_not() {
    let secret = r#"{{- $old := (lookup "v1" "Secret" .Release.Namespace "db").data }}
{{- if and .Release.IsUpgrade (not $old) }}{{ fail "no password" }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data: {password: {{ if and $old .Values.reuse }}{{ $old.password }}{{ else }}{{ randAlpha 20 | b64enc }}{{ end }} }"#;
    let files = [
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", WEB),
        ("chart/templates/secret.yaml", secret),
    ];
    let project = Project::new("manifests-upgrade", &files);

    for (reuse, has_warning) in [(true, false), (false, true)] {
        project.scenario(&format!("kubernetes: chart, helm: {{set: {{reuse: {reuse}}}}}"));
        edit(&project.0, "s.yaml", "for: 1s", "for: 1s, steps: [apply: {}]");
        let text = project.check("run s.yaml", 0, "passed");
        assert_eq!(
            text.contains("generates new random values in Secret db"),
            has_warning,
            "{text}"
        );
    }
}

#[test]
fn bind_mount_of_a_subdirectory_is_reported_as_not_shared() {
    let project = Project::new("manifests-nested", &[("data/logs/a", "")]);
    let note = "/logs is not shared with /app/data/";

    for (a, b, has_note) in [
        (".:/app", "./data/logs:/logs", true),
        (".:/app", "./data/missing:/logs", true),
        (".:/app, ./data/logs:/logs", "./data/logs:/logs", true),
        (".:/app, ./data/logs:/app/data/logs", "./data/logs:/logs", false),
        (".:/app, /app/data", "./data/logs:/logs", false),
        (".:/app:ro", "./data/logs:/logs", false),
        (".:/app, ./data/logs:/logs", "", false),
    ] {
        let services = format!("a: {{image: a, volumes: [{a}]}}, b: {{image: b, volumes: [{b}]}}");
        project.write("compose.yaml", &format!("services: {{{services}}}"));
        let text = project.check("validate .", 0, if has_note { note } else { "" });
        assert_eq!(text.contains("not shared"), has_note, "{text}");
    }
}

//! Tests that a run builds the current code of the project that it simulates.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::{Value, json};

use super::save;
use crate::common::{
    assert_contains, combined, command, directory_with, err, out, unwrapped, write,
    write_executable,
};

const COMPOSE: &str =
    "name: shop\nservices: {api: {build: ., image: 'acme/web:1', ports: ['80:8000']}}";

/// Passes if the image has the file `health`.
const SCENARIO: &str = "scenario: s
system: {compose: compose.yaml}
clients: [{name: load, get: 'http://localhost/health', rate: 2/s}]
phases: [{phase: all, for: 1s, expect: {success: 100%}}]";

const NOT_REBUILT: &str = "api ran an image that was not rebuilt";

/// A directory with a project in `shop`, and an engine and the caches next to it.
struct Project(PathBuf);

impl Project {
    fn new(name: &str) -> Self {
        let files = [
            ("shop/.squall-root", ""),
            ("shop/compose.yaml", COMPOSE),
            ("shop/Dockerfile", "FROM acme/base\nCOPY . /srv\n"),
            ("shop/health", "ok"),
            ("shop/index.html", "hello"),
            ("shop/note", "note"),
            ("shop/s.yaml", SCENARIO),
        ];
        let directory = directory_with(name, &files);
        let script = include_str!("engine.sh").replace("ARCH", squall_image::ARCHITECTURE);
        write_executable(&directory, "engine/docker", &script);
        save(&directory.join("engine/base.tar"));
        Self(directory)
    }

    fn write(&self, path: &str, text: &str) {
        write(&self.0.join("shop"), path, text);
    }

    fn remove(&self, path: &str) {
        fs::remove_file(self.0.join("shop").join(path)).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut squall = command(&self.0.join("shop"), &Vec::from_iter(line.split(' ')));
        squall.env("SQUALL_ENGINES", self.0.join("engine/docker"));
        squall
            .env("SQUALL_IMAGES", self.0.join("store"))
            .env("XDG_CACHE_HOME", self.0.join("cache"));
        squall
    }

    fn squall(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    /// Runs a command, checks its exit status, and returns its unwrapped output.
    #[track_caller]
    fn expect(&self, status: i32, line: &str) -> String {
        let output = self.squall(line);
        assert_eq!(output.status.code(), Some(status), "{line}: {}", combined(&output));
        unwrapped(&combined(&output))
    }

    /// Returns and clears one of the engine's logs.
    fn take(&self, log: &str) -> String {
        let path = self.0.join("engine").join(log);
        let text = fs::read_to_string(&path).unwrap_or_default();
        // The length of `calls` makes the IDs unique.
        fs::write(path, "\n".repeat(text.lines().count())).unwrap();
        text.trim().to_owned()
    }

    /// Returns the services of each build since the last call.
    fn take_builds(&self) -> Vec<Value> {
        let files = self.take("builds");
        let files = files.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        files.map(|file| file["services"].clone()).collect()
    }

    fn tag(&self, tag: &Value, name: &str) {
        let mut docker = Command::new(self.0.join("engine/docker"));
        assert!(docker.args(["tag", tag.as_str().unwrap(), name]).status().unwrap().success());
    }
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn edit_is_built_under_another_tag_than_the_users_and_no_build_is_reported() {
    let project = Project::new("build-edit");
    assert!(!project.expect(0, "run s.yaml").contains("not rebuilt"));
    let [first] = &project.take_builds()[..] else { panic!("expected one build") };
    assert!(first["api"]["image"].as_str().unwrap().starts_with("squall-built/shop-api:"));
    project.tag(&first["api"]["image"], "acme/web:1");

    project.remove("health");
    project.expect(1, "run s.yaml");
    assert_eq!(project.take_builds(), std::slice::from_ref(first));
    assert!(!project.take("calls").contains("image rm"), "the user has tagged the first image");

    let text = project
        .expect(0, "run s.yaml --no-build --markdown ../o.md --junit ../o.xml --html ../o.html");
    assert_contains(&text, &[NOT_REBUILT]);
    for report in ["o.md", "o.xml", "o.html"] {
        assert_contains(&fs::read_to_string(project.0.join(report)).unwrap(), &[NOT_REBUILT]);
    }
    assert_contains(&project.expect(0, "sweep s.yaml --seeds 0 --no-build"), &[NOT_REBUILT]);
    let json = |line| out(&project.squall(line)).replace([' ', '\n'], "");
    assert_contains(&json("run s.yaml --no-build --format json"), &[r#""not_rebuilt":true"#]);
    let sweep = json("sweep s.yaml --seeds 0 --no-build --format json");
    assert_contains(&sweep, &[r#""not_rebuilt":["api"]"#]);
    assert_eq!(project.take_builds(), [] as [Value; 0]);
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn verdict_names_an_image_whose_pull_has_failed() {
    let project = Project::new("build-failed-pull");
    project.expect(0, "run s.yaml");
    project.tag(&project.take_builds()[0]["api"]["image"], "acme/web:1");
    project.write("compose.yaml", &COMPOSE.replace("build: .", "pull_policy: always"));

    // The engine cannot pull.
    let output = project.command("run s.yaml").env_remove("SQUALL_PULL").output().unwrap();
    assert_contains(&unwrapped(&combined(&output)), &["cannot pull", NOT_REBUILT]);
    assert!(!project.expect(0, "run s.yaml --pull never").contains(NOT_REBUILT));
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn listed_archive_takes_precedence_over_a_build() {
    let project = Project::new("build-archive");
    save(&project.0.join("shop/web.tar"));
    project.write(
        "compose.yaml",
        &COMPOSE.replace("build: .,", "build: ., healthcheck: {disable: true},"),
    );
    let scenario = "scenario: s\nsystem: {compose: compose.yaml, images: [web.tar]}\nphases: [{phase: a, for: 1s}]";
    project.write("s.yaml", scenario);
    assert!(!project.expect(0, "run s.yaml").contains("not rebuilt"));
    assert_eq!(project.take("calls"), "");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn build_has_the_variables_overrides_and_profiles_of_the_variant() {
    let project = Project::new("build-variables");
    let compose = "services:
  api:
    environment: {PASSWORD: '${PASSWORD:?}'}
    build:
      context: .
      args: ['FLAVOR=${FLAVOR:-dev}', REGION, 'HTTP_PROXY=${HTTP_PROXY:-}']
      secrets: [token]
      tags: [acme/web:latest]
      cache_to: ['type=registry,ref=acme/cache']
  debug: {image: acme/debug, build: ., profiles: [debug]}
secrets: {token: {environment: PASSWORD}}";
    project.write("compose.yaml", compose);
    project.write(".env", "REGION=north\nFLAVOR=file");
    let scenario = "scenario: s
system: {compose: compose.yaml, environment: {PASSWORD: letmein, FLAVOR: production}}
phases: [{phase: a, for: 1s}]
variants:
  other: {system: {environment: {FLAVOR: other}, override: {services: {api: {build: {labels: {a: b}}}}}}}";
    project.write("s.yaml", scenario);

    project.expect(0, "run s.yaml");
    let log = fs::read_to_string(project.0.join("engine/builds")).unwrap();
    assert!(log.contains("=letmein") && !log.contains("acme/"), "{log}");
    project.expect(0, "run s.yaml --variant other");
    let [base, other] = &project.take_builds()[..] else { panic!("expected two builds") };
    let args = |flavor| json!({"FLAVOR": flavor, "REGION": "north", "HTTP_PROXY": null});
    assert_eq!(base["api"]["build"]["args"], args("production"));
    assert_eq!(other["api"]["build"]["args"], args("other"));
    assert_eq!(other["api"]["build"]["labels"], json!({"a": "b"}));
    assert_ne!(base["api"]["image"], other["api"]["image"]);
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn services_use_the_current_build_of_an_image_that_another_service_names() {
    let project = Project::new("build-shared");
    let compose = "services:
  api: {image: 'docker.io/library/app:latest', ports: ['80:8000']}
  builder: {image: app, build: .}
  twin: {image: app, build: {context: ., tags: ['app:dev']}}
  child: {build: {context: ., dockerfile: Child}}";
    project.write("compose.yaml", compose);
    project.write("Child", "FROM app:dev\n");
    project.write("s.yaml", &SCENARIO.replace("compose.yaml", "compose.yaml, exclude: [builder]"));
    // Print the Dockerfile, which exists only during the build.
    let engine = fs::read_to_string(project.0.join("engine/docker")).unwrap();
    let engine = engine.replace(
        "    id=$(wc",
        "    cat \"$(field dockerfile)\" >>dockerfiles || true\n    id=$(wc",
    );
    write_executable(&project.0, "engine/docker", &engine);

    project.expect(0, "run s.yaml");
    let builds = project.take_builds();
    let base = builds[0].as_object().unwrap().values().next().unwrap()["image"].as_str().unwrap();
    assert_eq!(builds.len(), 3, "the shared image, and the child after its base: {builds:?}");
    assert_eq!(project.take("dockerfiles"), format!("FROM {base}"));
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn checkouts_have_separate_tags_and_superseded_images_are_removed() {
    let [one, other] = ["build-checkout-1", "build-checkout-2"].map(Project::new);
    let old = Vec::from_iter((1..=9).map(|age| format!("{age:016x}")));
    write(&one.0, "engine/listed", &format!("{}\nlatest\n", old.join("\n")));
    for project in [&one, &other] {
        project.expect(0, "run s.yaml");
    }
    assert_ne!(one.take_builds()[0]["api"]["image"], other.take_builds()[0]["api"]["image"]);

    let removed = || {
        let calls = one.take("calls");
        Vec::from_iter(
            calls.lines().filter_map(|it| it.strip_prefix("image rm ")).map(str::to_owned),
        )
    };
    assert_eq!(removed(), [7, 8].map(|index| format!("squall-built/shop-api:{}", old[index])));
    one.expect(0, "run s.yaml");
    assert!(matches!(&removed()[..], [id] if id.starts_with("sha256:")));
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn image_discovery_and_baseline_are_reused_until_the_code_changes() {
    let project = Project::new("build-reuse");
    project.remove("s.yaml");
    let run = || {
        let output = project.squall("run . --explore --seed 1 --record run.json --html run.html");
        assert!(matches!(output.status.code(), Some(0..=2)), "{}", combined(&output));
        let caches = fs::read_dir(project.0.join("cache/squall")).unwrap();
        let entries = caches.flat_map(|cache| fs::read_dir(cache.unwrap().path()).unwrap());
        (err(&output).matches("first use only").count(), entries.count())
    };
    let (slow_steps, entries) = run();
    assert_eq!((slow_steps, entries), (2, 2));

    project.write("squall/findings/notes.txt", "");
    assert_eq!(run(), (0, entries));
    assert_contains(&project.expect(0, "run run.json"), &["reproduced"]);

    project.write("index.html", "edited");
    assert_eq!(run(), (2, 2 * entries));
}

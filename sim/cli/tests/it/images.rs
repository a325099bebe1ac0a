//! Tests that containers run their images with all settings from the image and the manifest.

mod builds;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::{Duration, UNIX_EPOCH};

use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

use crate::common::{
    NGINX, assert_contains, command, directory_with, err, isolated, out, unwrapped, write,
    write_executable,
};

pub(crate) const BUSYBOX: &str = "/bin/busybox";

/// An entrypoint that prints the container's environment and then starts the command.
const ENTRY: &str = r#"#!/bin/sh
echo "$(id -un) in $(pwd), groups $(id -G), GREETING=$GREETING"
echo "kept: $(cat /data/first), mounted: $(cat /srv/note)"
cat /new/note >/dev/null 2>&1 && echo "/new can be read"
for place in /etc /srv /tmp /data; do
    touch $place/new 2>/dev/null && echo "$place can be written" || echo "$place cannot be written"
done
echo "output can be opened" >/proc/self/fd/1
echo >>/data/starts; echo "start $(wc -l </data/starts)"
trap 'echo asked to quit; exit' QUIT
"$@" &
wait
"#;

const CONFIG: &str = r#"{
    "architecture": "ARCH", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["DIGEST"]},
    "config": {
        "Entrypoint": ["/entry.sh"], "Cmd": ["httpd", "-f", "-p", "8000", "-h", "/srv"],
        "Env": ["PATH=/bin", "GREETING=image"], "User": "app", "WorkingDir": "/srv", "StopSignal": "SIGQUIT",
        "ExposedPorts": {"8000/tcp": {}}, "Volumes": {"/data": {}},
        "Healthcheck": {"Test": ["CMD-SHELL", "wget -qO- localhost:8000/note"], "Interval": 1000000000}
    }
}"#;

const COMPOSE: &str = "services:
  web:
    image: acme/web:1
    environment: {GREETING: file}
    ports: ['8080:8000']
    read_only: true
    tmpfs: ['/tmp:mode=1777']
    volumes: ['./note:/srv/note:ro', './note:/new/note:ro']
  client:
    image: acme/web:1
    user: root
    entrypoint: [sh, -c]
    command: ['echo client; wget -qO- web:8000/note; busybox stat -c %y /pages/one; exec sleep 1000']
    volumes: ['./pages:/pages']
    healthcheck: {disable: true}
    depends_on: {web: {condition: service_healthy}}
";

const SCENARIO: &str = "scenario: shop
system: {compose: docker-compose.yml, images: [web.tar]}
clients: [{name: visitor, get: 'http://localhost:8080/note', think_time: 400ms}]
phases:
  - {phase: all is well, for: 3s}
  - {phase: the service dies, for: 3s, steps: [kill: web]}
  - {phase: it is back, for: 3s, steps: [start: web], expect: {success: '> 50%'}}
  - phase: it ends
    for: 3s
    steps: [exec: {target: client, command: [sh, -c, 'echo \"exec uid: $(id -u)\" >/proc/1/fd/1']}, stop: web]
";

/// Writes an image in `docker save` format, with busybox and an entrypoint.
pub(crate) fn save(archive: &Path) {
    save_with_data(archive, "content");
}

/// Like [`save`], with these contents of `/data/first`.
pub(crate) fn save_with_data(archive: &Path, data: &str) {
    let mut layer = Builder::new(Vec::new());
    for directory in ["bin", "data", "etc", "srv", "tmp"] {
        let owner = if ["data", "srv"].contains(&directory) { 1000 } else { 0 };
        layer.append_data(&mut header(EntryType::Directory, owner, 0), directory, &[][..]).unwrap();
    }

    let busybox = fs::read(BUSYBOX).unwrap();
    for (name, content) in [
        ("bin/busybox", &*busybox),
        ("app/modules/start", b"#!/bin/sh\ncd /app; echo ma* cache/* modules/*; touch cache/new modules/new; sleep 99"),
        ("data/first", data.as_bytes()),
        ("entry.sh", ENTRY.as_bytes()),
        ("etc/passwd", b"root:x:0:0::/:/bin/sh\napp:x:1000:1000::/srv:/bin/sh\n"),
        ("etc/group", b"root:x:0:\napp:x:1000:\nextra:x:7:app\n"),
    ] {
        let mut header = header(EntryType::Regular, 0, content.len());
        layer.append_data(&mut header, name, content).unwrap();
    }
    for applet in ["cat", "httpd", "id", "sh", "sleep", "touch", "wc", "wget"] {
        let mut header = header(EntryType::Symlink, 0, 0);
        layer.append_link(&mut header, format!("bin/{applet}"), "busybox").unwrap();
    }

    let layer = layer.into_inner().unwrap();
    let digest: String = Sha256::digest(&layer).iter().map(|byte| format!("{byte:02x}")).collect();
    let config = CONFIG
        .replace("ARCH", squall_image::ARCHITECTURE)
        .replace("DIGEST", &format!("sha256:{digest}"));
    let manifest =
        r#"[{"Config": "config.json", "RepoTags": ["acme/web:1"], "Layers": ["layer.tar"]}]"#;

    let mut saved = Builder::new(fs::File::create(archive).unwrap());
    for (name, content) in [
        ("manifest.json", manifest.as_bytes()),
        ("config.json", config.as_bytes()),
        ("layer.tar", &layer),
    ] {
        let mut header = header(EntryType::Regular, 0, content.len());
        saved.append_data(&mut header, name, content).unwrap();
    }
    saved.finish().unwrap();
}

fn header(kind: EntryType, owner: u64, size: usize) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(0o755);
    header.set_uid(owner);
    header.set_gid(owner);
    header.set_size(size as u64);
    header
}

/// Creates a project directory with its image archive.
fn project(name: &str) -> PathBuf {
    let files =
        [("docker-compose.yml", COMPOSE), ("note", "of the project"), ("scenario.yaml", SCENARIO)];
    let directory = directory_with(name, &files);
    save(&directory.join("web.tar"));
    // Give each copy of the project different modification times.
    fs::create_dir_all(directory.join("pages")).unwrap();
    let page = fs::File::create(directory.join("pages/one")).unwrap();
    page.set_modified(UNIX_EPOCH + Duration::from_secs(name.len() as u64)).unwrap();
    directory
}

/// Returns the trace hash from a run's output.
fn trace(text: &str) -> Option<&str> {
    text.split_once("trace ").map(|(_, trace)| &trace[..16])
}

/// Runs `squall` with its own image store, and with `engine` as the container engine.
fn squall(directory: &Path, engine: impl AsRef<OsStr>, line: &str) -> Output {
    let mut command = command(directory, &Vec::from_iter(line.split(' ')));
    command.env("SQUALL_IMAGES", directory.join("store")).env("SQUALL_ENGINES", engine);
    command.output().unwrap()
}

/// Runs `squall` verbosely with `engine` as the container engine. Returns its unwrapped stdout and
/// its stderr.
fn run(directory: &Path, engine: impl AsRef<OsStr>, line: &str) -> (String, String) {
    let output = squall(directory, engine, &format!("{line} --verbose"));
    (unwrapped(&out(&output)), err(&output))
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn compose_container_gets_user_workdir_and_environment_as_under_docker() {
    let directory = project("image");
    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    for output in [
        "app in /srv, groups 1000 7, GREETING=file",
        "kept: content, mounted: of the project",
        "/new can be read",
        "/etc cannot be written",
        "/srv cannot be written",
        "/tmp can be written",
        "/data can be written",
        "output can be opened",
        "asked to quit",
        "exec uid: 0",
    ] {
        assert!(log.contains(output), "no `{output}` in\n{log}{text}");
    }
    let parts = ["web, client: unmodified image", "container is healthy", "passed: shop"];
    assert_contains(&text, &parts);
    // Unpacked images are reused, and the project's path does not affect the trace.
    let elsewhere = project("elsewhere/with-another-name");
    let (other, log) = run(&elsewhere, "", "run scenario.yaml --check-determinism");
    assert_eq!(log.matches("unpacking").count(), 1, "{log}");
    assert_eq!(trace(&text), trace(&other), "{text}{other}");
    // The umask does not affect the trace.
    let mut shell = isolated("sh", &directory);
    shell.args([
        "-c",
        r#"umask 027; "$0" run scenario.yaml --verbose"#,
        env!("CARGO_BIN_EXE_squall"),
    ]);
    let other = out(&shell.env("SQUALL_IMAGES", directory.join("store")).output().unwrap());
    assert_eq!(trace(&text), trace(&other), "{text}{other}");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn image_is_unpacked_again_only_after_clean() {
    let directory = project("clean");
    let unpacks = || run(&directory, "", "run scenario.yaml").1.contains("unpacking");
    assert!(unpacks());
    assert!(!unpacks());
    assert!(squall(&directory, "", "clean --images").status.success());
    assert!(unpacks());
}

/// A Deployment with an init container, ConfigMap and Secret volumes, and an exec probe.
const MANIFEST: &str = "apiVersion: v1
kind: ConfigMap
metadata: {name: page}
data: {note: of the cluster, greeting: config}
---
apiVersion: v1
kind: Secret
metadata: {name: key}
stringData: {key: secret}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers:
        - name: before
          image: acme/web:1
          command: [sh, -c, 'echo prepared >/shared/first']
          securityContext: {runAsUser: 0}
          volumeMounts: [{name: shared, mountPath: /shared}]
      containers:
        - name: web
          image: acme/web:1
          env: [{name: GREETING, valueFrom: {configMapKeyRef: {name: page, key: greeting}}}]
          command: [/entry.sh, sh, -c, 'cat /shared/first /etc/key/key; exec httpd -f -p 8000 -h /page']
          volumeMounts:
            - {name: shared, mountPath: /shared}
            - {name: page, mountPath: /page}
            - {name: key, mountPath: /etc/key}
          readinessProbe: {exec: {command: [wget, -qO-, 'localhost:8000/note']}, periodSeconds: 1}
      volumes:
        - {name: shared, emptyDir: {}}
        - {name: page, configMap: {name: page}}
        - {name: key, secret: {secretName: key}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8000, nodePort: 30080}]}
";

#[test]
#[needs(GUESTS, BUSYBOX)]
fn pod_gets_image_settings_config_maps_and_secrets_as_under_kubernetes() {
    let directory = project("pods");
    write(&directory, "web.yaml", MANIFEST);
    let scenario = "scenario: pods
system: {kubernetes: web.yaml, images: [web.tar]}
clients: [{name: visitor, get: 'http://localhost:30080/note', think_time: 100ms, timeout: 2s}]
phases:
  - {phase: all is well, for: 5s, expect: {success: 100%}}
  - {phase: a pod is deleted, for: 10s, steps: [delete_pod: web], expect: {success: '> 90%'}}
";
    write(&directory, "pods.yaml", scenario);
    let (text, log) = run(&directory, "", "run pods.yaml --logs --check-determinism");
    for output in ["app in /srv", "GREETING=config", "prepared", "secret"] {
        assert!(log.contains(output), "no `{output}` in\n{log}{text}");
    }
    assert_contains(&text, &["unmodified image", "of the cluster", "passed: pods"]);
}

/// A Compose file in which two containers bind-mount the same directory. `reader` mounts it
/// read-only, with a writable volume inside it. Its mounts of system files such as `/etc/localtime`
/// are not passed through.
const SHARED: &str = "services:
  writer:
    image: acme/web:1
    user: root
    entrypoint: [sh, -c, 'echo news >/code/second; exec sleep 1000']
    volumes: ['./code:/code']
    healthcheck: {disable: true}
  reader:
    image: acme/web:1
    user: root
    entrypoint: [sh, -c, 'sleep 5; cat /code/*; touch /code/x || echo refused; touch /code/state/x && echo kept; exec sleep 1000']
    volumes:
      - ./code:/code:ro
      - state:/code/state
      - /var/run/docker.sock:/var/run/docker.sock:ro
      - /etc/localtime:/etc/localtime:ro
    healthcheck: {disable: true}
volumes: {state: {}}
";

#[test]
#[needs(GUESTS, BUSYBOX)]
fn volume_inside_a_bind_mount_or_tmpfs_starts_with_the_files_of_the_image() {
    let directory = project("nested-volume");
    for file in ["code/main", "code/modules/local", "code/cache/local"] {
        write(&directory, file, "");
    }
    let service = "{image: 'acme/web:1', user: root, read_only: true, healthcheck: {disable: true}, \
        entrypoint: [/app/modules/start], volumes: ['./code:/app', /app/modules, /app/cache]}";
    let scenario = "scenario: nested\nsystem: {compose: docker-compose.yml, images: [web.tar]}\n\
        phases: [{phase: first, for: 2s}, {phase: second, for: 3s, steps: [{kill: a, for: 1s}]}]";
    write(&directory, "scenario.yaml", scenario);

    let in_tmpfs = service.replace("volumes: ['./code:/app', ", "tmpfs: [/app], volumes: [");
    write(&directory, "docker-compose.yml", &format!("services: {{a: {in_tmpfs}}}"));
    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    let listings = ["ma* cache/* modules/start", "ma* cache/new modules/new modules/start"];
    assert_contains(&(log + &text), &listings);

    // A directory that two services mount is a shared volume.
    for services in [format!("a: {service}"), format!("a: {service}, b: {service}")] {
        write(&directory, "docker-compose.yml", &format!("services: {{{services}}}"));
        let (text, log) = run(&directory, "", "run scenario.yaml --logs");
        let listings = ["main cache/* modules/start", "main cache/new modules/new modules/start"];
        assert_contains(&(log + &text), &listings);
    }
    fs::remove_dir_all(directory.join("code/modules")).unwrap();
    std::os::unix::fs::symlink("../../files", directory.join("code/modules")).unwrap();
    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    assert_contains(&(log + &text), &["includes a symlink in the shared volume /app"]);
}

/// A Compose file in which `second` prints what `first` has left in their shared volumes.
const INITIALIZED: &str = "services:
  first:
    image: acme/web:1
    user: root
    entrypoint: [busybox, rm, /spool/job, /data/first]
    volumes: ['./spool:/spool', 'data:/data', 'empty:/srv', './missing:/app']
    healthcheck: {disable: true}
  second:
    image: acme/web:1
    user: root
    entrypoint: [sh, -c, 'echo /spool/* /data/* /app/*; busybox stat -c owner=%u /tmp; exec sleep 99']
    volumes: ['./spool:/spool', 'data:/data', 'empty:/tmp', './missing:/app']
    healthcheck: {disable: true}
    depends_on: {first: {condition: service_completed_successfully}}
volumes: {data: {}, empty: {}}
";

#[test]
#[needs(GUESTS, BUSYBOX)]
fn shared_volumes_are_initialized_as_on_docker() {
    let directory = project("initialized");
    let scenario = "scenario: x\nsystem: {compose: docker-compose.yml, images: [web.tar]}\n\
        phases: [{phase: all, for: 1s}]";
    write(&directory, "scenario.yaml", scenario);
    write(&directory, "docker-compose.yml", INITIALIZED);
    write(&directory, "spool/job", "");

    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    assert_contains(&(log + &text), &["| /spool/* /data/* /app/*", "owner=0"]);
}

/// A Compose file in which `writer` mounts a directory and the subdirectory that `reader` lists.
const NESTED: &str = "services:
  reader:
    image: acme/web:1
    entrypoint: [sh, -c, 'sleep 2; echo /static/*; exec sleep 99']
    volumes: ['./code/static:/static:ro']
    healthcheck: {disable: true}
  writer:
    image: acme/web:1
    user: root
    entrypoint: [sh, -c, 'touch /app/static/new; exec sleep 99']
    volumes: ['./code:/app', './code/static:/app/static']
    healthcheck: {disable: true}
";

#[test]
#[needs(GUESTS, BUSYBOX)]
fn subdirectory_of_a_bind_mount_is_shared_if_both_containers_mount_it() {
    let directory = project("nested-binds");
    let scenario = "scenario: x\nsystem: {compose: docker-compose.yml, images: [web.tar]}\n\
        phases: [{phase: all, for: 3s}]";
    write(&directory, "scenario.yaml", scenario);
    write(&directory, "code/static/old", "");
    write(&directory, "docker-compose.yml", NESTED);

    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    assert_contains(&(log + &text), &["| /static/new /static/old"]);
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn containers_share_a_directory_of_the_project() {
    let run_in = |name: &str| {
        let directory = project(name);
        fs::create_dir_all(directory.join("code/state")).unwrap();
        write(&directory, "code/first", "of the project");
        write(&directory, "docker-compose.yml", SHARED);
        let scenario = "scenario: shared\nsystem: {compose: docker-compose.yml, images: [web.tar]}\nphases: [{phase: all, for: 10s}]\n";
        write(&directory, "scenario.yaml", scenario);
        let output = run(&directory, "", "run scenario.yaml --logs --check-determinism");
        assert!(!directory.join("code/second").exists(), "the project stays as it is");
        output
    };
    let (text, log) = run_in("shared");
    for output in ["of the project", "news", "refused", "kept"] {
        assert!(log.contains(output), "no `{output}` in\n{log}{text}");
    }
    let (other, _) = run_in("elsewhere/also-shared");
    assert_eq!(trace(&text), trace(&other), "{text}{other}");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn warm_start_keeps_volume_data_written_during_the_first_startup() {
    let directory = project("warm");
    let warm = SCENARIO.replace("images: [web.tar]", "images: [web.tar], start: warm");
    write(&directory, "warm.yaml", &warm);
    let (text, log) = run(&directory, "", "run warm.yaml --logs --check-determinism");
    // The warm start counts as the first start, and the restart after the kill as the third.
    for output in ["start 2", "start 3", "kept: content"] {
        assert!(log.contains(output), "no `{output}` in\n{log}{text}");
    }
    assert!(!log.contains("start 1"), "{log}");
    assert!(text.contains("warm start: the system's first startup is not tested"), "{text}");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn warm_start_is_repeated_after_a_mounted_directory_has_changed() {
    let directory = project("warm-mount");
    let compose = "services: {db: {image: 'acme/web:1', healthcheck: {disable: true}, volumes: ['./init:/init:ro'], \
        entrypoint: [sh, -c, 'test -e /data/schema || cat /init/* >/data/schema; cat /data/schema; exec sleep 99']}}";
    write(&directory, "docker-compose.yml", compose);
    let scenario = "scenario: x\nsystem: {compose: docker-compose.yml, images: [web.tar], start: warm}\n\
        phases: [{phase: all, for: 1s}]";
    write(&directory, "scenario.yaml", scenario);

    let entries = || fs::read_dir(directory.join("store")).unwrap().count();
    for schema in ["schema one\n", "schema two\n"] {
        write(&directory, "init/schema.sql", schema);
        let (text, log) = run(&directory, "", "run scenario.yaml --logs");
        assert_contains(&(log + &text), &[schema.trim(), "warm start:"]);
    }
    let before = entries();
    run(&directory, "", "run scenario.yaml --seed 7");
    assert_eq!(entries(), before, "another seed reuses the files");
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn image_is_exported_from_docker() {
    let directory = project("engine");
    let script = r#"#!/bin/sh
case "$*" in
    version) ;;
    *inspect*acme/web:1 | *inspect*engine_api) echo '{"Id": "sha256:ID", "Os": "linux", "Architecture": "ARCH"}' ;;
    *inspect*) echo "Error: No such image: $5" >&2; exit 1 ;;
    save*) cat web.tar ;;
    *) exit 1 ;;
esac
"#;
    let script = script.replace("ARCH", squall_image::ARCHITECTURE);
    let docker = write_executable(&directory, "docker", &script.replace("ID", &"0".repeat(64)));
    let compose = "services: {web: {image: 'acme/web:1', ports: ['80:8000'], volumes: ['./note:/srv/note', './note:/srv/index.html']}, api: {build: ., volumes: ['./note:/srv/note']}}";
    write(&directory, "compose.yml", compose);
    write(&directory, "Dockerfile", "FROM python\nCMD [\"serve\"]\n");
    let scenario = "scenario: x\nsystem: {compose: compose.yml}\nphases: [{phase: a, for: 1s}]";
    write(&directory, "x.yaml", scenario);
    let (text, log) = run(&directory, &docker, "run x.yaml");
    // This engine has no Compose. `api` is found under its docker-compose v1 name.
    assert_contains(
        &text,
        &["web, api: unmodified image", "api ran an image that was not rebuilt"],
    );
    assert!(log.contains("saving acme/web:1 (0 MB) from docker, first use only"), "{log}");
    // Discovery finds a working request to the exported image.
    let generated = squall(&directory, &docker, "init --expand compose.yml --output -");
    assert_contains(&out(&generated), &["experiment: no faults"]);
}

#[test]
fn failed_or_forbidden_build_or_corrupt_archive_is_an_error_instead_of_a_stub() {
    let script = "#!/bin/sh
case \"$*\" in
    *version) ;;
    *inspect*) echo 'No such image' >&2; exit 1 ;;
    *) echo \"RUN make: exit code 2, with $(cat)\" >&2; exit 1 ;;
esac
";
    let scenario = "scenario: x\nsystem: {compose: compose.yml, images: [a.tar]}\nphases: [{phase: a, for: 1s}]";
    let files = [
        ("compose.yml", "services: {api: {build: ., ports: ['80:80']}}"),
        ("Dockerfile", "FROM python\nRUN make\nCMD [\"serve\"]\n"),
        ("dev.yml", "services: {api: {build: {args: {MODE: dev}}}}"),
        ("a.tar", "not an archive"),
        ("x.yaml", scenario),
    ];
    let directory = directory_with("broken", &files);
    let docker = write_executable(&directory, "docker", script);
    for (file, reason) in [
        ("compose.yml", "exit code 2"),
        ("compose.yml -f dev.yml", r#""MODE":"dev""#),
        ("compose.yml --no-build", "forbids building"),
        ("x.yaml", "a.tar"),
    ] {
        let output = squall(&directory, &docker, &format!("run {file}"));
        let text = unwrapped(&err(&output));
        assert_eq!(output.status.code(), Some(254), "{text}");
        assert!(text.contains("--use api=stub") && text.contains(reason), "{text}");
    }
}

#[test]
fn docker_is_not_queried_for_a_service_that_selects_its_emulator() {
    let compose = "services: {web: {image: 'nginx:1.27', x-squall: {use: emulator}, build: ., ports: ['80:80'], volumes: ['./nginx.conf:/etc/nginx/nginx.conf']}}";
    let files = [
        ("docker-compose.yml", compose),
        (
            "Dockerfile",
            "FROM debian\nRUN apt-get install -y nginx\nCMD [\"nginx\", \"-g\", \"daemon off;\"]\n",
        ),
        ("nginx.conf", NGINX),
    ];
    let directory = directory_with("known", &files);
    let docker = write_executable(&directory, "docker", "#!/bin/sh\ntouch asked\n");
    let (text, _) = run(&directory, docker, "run .");
    assert!(text.contains("web: built-in emulator"), "{text}");
    assert!(!directory.join("asked").exists());
}

#[test]
#[needs(BUSYBOX)]
fn docker_is_not_queried_for_an_image_in_an_archive() {
    let directory = project("archive-without-engine");
    let script = "#!/bin/sh\ntouch asked\nkill -KILL $$\n";
    let docker = write_executable(&directory, "docker", script);
    let output = squall(&directory, docker, "validate scenario.yaml");
    assert!(output.status.success(), "{}", err(&output));
    assert!(!directory.join("asked").exists());
}

#[test]
#[needs(GUESTS, BUSYBOX)]
fn non_root_user_can_write_to_an_empty_dir_and_to_a_claim_with_fs_group() {
    let manifest = "apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  securityContext: {fsGroup: 2000, runAsUser: 1234}
  volumes:
    - {name: scratch, emptyDir: {}}
    - {name: private, emptyDir: {}}
    - {name: data, persistentVolumeClaim: {claimName: data}}
  initContainers:
    - name: before
      image: acme/web:1
      command: [busybox, chmod, '750', /d]
      securityContext: {runAsUser: 0}
      volumeMounts: [{name: private, mountPath: /d}]
  containers:
    - name: main
      image: acme/web:1
      command: [sh, -c, 'touch /a/main /b/main && echo main wrote; busybox stat -c mode=%a /d; exec sleep 999']
      volumeMounts: [{name: scratch, mountPath: /a}, {name: data, mountPath: /b}, {name: private, mountPath: /d}]
    - name: side
      image: acme/web:1
      command: [sh, -c, 'touch /c/side && echo side wrote; exec sleep 999']
      volumeMounts: [{name: scratch, mountPath: /c}]
";
    let scenario = "scenario: volumes
system: {kubernetes: pod.yaml, images: [web.tar]}
phases: [{phase: run, for: 1s}]
";
    let directory = project("image-volumes");
    write(&directory, "pod.yaml", manifest);
    write(&directory, "scenario.yaml", scenario);
    let (text, log) = run(&directory, "", "run scenario.yaml --logs");
    assert_contains(&(log + &text), &["main wrote", "side wrote", "mode=750"]);
}

use std::fs;
use std::io::Write;
use std::sync::{Arc, Mutex};

use serde_json::json;

use super::*;
use crate::catalogue::digest;
use crate::fixtures::{Files, LayerBuilder, Layout, TestDir, saved, tar};

fn hello(text: &str) -> Vec<u8> {
    LayerBuilder::default().file("hello", text).bytes()
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(plain).unwrap();
    packed.finish().unwrap()
}

fn zstd(plain: &[u8]) -> Vec<u8> {
    let level = ruzstd::encoding::CompressionLevel::Fastest;
    let (first, second) = plain.split_at(plain.len() / 2);
    // Two frames with a skippable frame between them, as in `zstd:chunked`.
    let mut packed = ruzstd::encoding::compress_to_vec(first, level);
    packed.extend([0x50, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, b'a', b'b', b'c']);
    packed.extend(ruzstd::encoding::compress_to_vec(second, level));
    packed
}

fn text_of(image: Option<UnpackedImage>) -> String {
    fs::read_to_string(image.unwrap().root.join("hello")).unwrap()
}

/// Finds an image in a directory, a tar file and a gzipped tar file.
fn found_everywhere(files: &Files, name: &str) -> Vec<String> {
    let directory = TestDir::new();
    for (name, content) in files {
        directory.write(&format!("directory/{name}"), content);
    }
    let sources = [
        directory.path().join("directory"),
        directory.write("plain.tar", tar(files)),
        directory.write("packed.tar.gz", gzip(&tar(files))),
    ];
    let find = |source: PathBuf| {
        let directory = TestDir::new(); // a fresh store, so each source is unpacked
        text_of(directory.finder(vec![source]).find(name).unwrap())
    };
    sources.map(find).to_vec()
}

#[test]
fn finds_image_in_docker_save_archive() {
    let files = saved("redis:7", vec![hello("old"), hello("new")]);
    assert_eq!(found_everywhere(&files, "docker.io/library/redis:7"), ["new"; 3]);
}

#[test]
fn finds_image_in_oci_layout_by_name_digest_and_platform() {
    let mut layout = Layout::default();
    let ours = hello("ours");
    let mut native = layout.image(vec![(ours.clone(), gzip(&ours))], crate::ARCHITECTURE);
    let mut foreign = layout.image(vec![(hello("theirs"), hello("theirs"))], "s390x");
    let mut attestation = layout.json(&json!({"layers": []}));
    native["platform"] = json!({"os": "linux", "architecture": crate::ARCHITECTURE});
    foreign["platform"] = json!({"os": "linux", "architecture": "s390x"});
    attestation["platform"] = json!({"os": "unknown", "architecture": "unknown"});
    let all = [attestation, foreign, native];
    let mut index = layout.json(&json!({"manifests": all}));
    index["annotations"] = json!({"io.containerd.image.name": "docker.io/library/redis:7"});
    let digest = index["digest"].as_str().unwrap().to_owned();
    let files = layout.index(json!([index]));
    assert_eq!(found_everywhere(&files, "redis:7"), ["ours"; 3]);
    assert_eq!(found_everywhere(&files, &format!("redis:6@{digest}")), ["ours"; 3]);
}

#[test]
fn unpacks_zstd_layer() {
    let mut layout = Layout::default();
    let plain = hello(&"hello ".repeat(99_999));
    let mut image = layout.image(vec![(plain.clone(), zstd(&plain))], crate::ARCHITECTURE);
    image["annotations"] = json!({"org.opencontainers.image.ref.name": "a:1"});
    let files = layout.index(json!([image]));
    assert!(found_everywhere(&files, "a:1")[0] == "hello ".repeat(99_999));
}

#[test]
fn missing_image_is_not_an_error() {
    let directory = TestDir::new();
    let finder = directory.finder(vec![directory.write("a.tar", tar(&saved("a", vec![])))]);
    assert!(finder.find("b").unwrap().is_none());
    assert_eq!(finder.engine().unwrap(), None);
}

#[test]
fn killed_engine_probe_is_an_error_instead_of_a_missing_image() {
    let directory = TestDir::new();
    let docker = fake_docker(&directory, "kill -KILL $$");
    let finder = ImageFinder::new(directory.store(), Vec::new()).with_engines(vec![docker]);
    assert!(matches!(finder.find("redis"), Err(ImageError::EngineUnknown(_))));
}

#[test]
#[cfg(feature = "registry")]
fn pulled_image_is_found_although_the_engine_probe_is_killed() {
    let directory = TestDir::new();
    let docker = fake_docker(&directory, "kill -KILL $$");
    let archive = directory.write("a.tar", tar(&saved("a", vec![hello("pulled")])));
    let finder = ImageFinder::new(directory.store(), vec![archive]).with_engines(vec![docker]);
    let image = finder.find("a").unwrap().unwrap();
    let name = ImageName::parse("b").unwrap();
    let _pull = finder.store.begin_pull(&name).unwrap();
    finder.store.finish_pull(&name, &image).unwrap();
    assert_eq!(text_of(finder.find("b").unwrap()), "pulled");
}

#[test]
fn image_for_other_architecture_is_rejected() {
    let directory = TestDir::new();
    let mut files = saved("a", vec![]);
    files[0].1 = crate::fixtures::config(&[], "s390x");
    let finder = directory.finder(vec![directory.write("a.tar", tar(&files))]);
    let error = finder.find("a").unwrap_err().to_string();
    assert!(
        error.starts_with("a:latest is for linux/s390x; this machine can run only linux/"),
        "{error}"
    );
}

/// Writes a fake `docker` script that logs its arguments and then runs `script`.
fn fake_docker(directory: &TestDir, script: &str) -> PathBuf {
    let cwd = directory.path().display();
    let source =
        directory.write("docker.sh", format!("#!/bin/sh\ncd '{cwd}'\necho $* >> calls\n{script}"));
    // A file that this process writes can fail with ETXTBSY, if another test forks while it is open.
    let path = directory.path().join("docker");
    let status = std::process::Command::new("install").arg(source).arg(&path).status();
    assert!(status.unwrap().success());
    path
}

const RESPONSES: &str = r#"
case "$1 $2" in
"version ") ;;
"image inspect")
    if [ "$5" = redis:7 ]; then
        echo '{"Id": "ID", "Architecture": "ARCH", "Os": "linux", "Size": 450000000}'
    else
        echo "Error response from daemon: No such image: $5" >&2; exit 1
    fi ;;
"save redis:7") cat saved.tar ;;
*) echo "unknown: $*" >&2; exit 1 ;;
esac
"#;

/// Asserts that the engine saves the image only once when it reports `id` as the image ID.
fn saved_once(files: &Files, id: &str) {
    let directory = TestDir::new();
    directory.write("saved.tar", tar(files));
    let docker =
        fake_docker(&directory, &RESPONSES.replace("ID", id).replace("ARCH", crate::ARCHITECTURE));
    let output: Arc<Mutex<Vec<String>>> = Arc::default();
    for _ in 0..2 {
        let messages = output.clone();
        let finder =
            ImageFinder::new(directory.store(), Vec::new()).with_engines(vec![docker.clone()]);
        let finder =
            finder.with_progress(move |text| messages.lock().unwrap().push(text.to_owned()));
        for _ in 0..2 {
            assert!(finder.find("redis").unwrap().is_none());
            assert_eq!(text_of(finder.find("redis:7").unwrap()), "saved");
        }
        assert_eq!(finder.engine().unwrap(), Some("docker"));
    }
    let calls = fs::read_to_string(directory.path().join("calls")).unwrap();
    let inspect = |name| format!("image inspect --format {{{{json .}}}} {name}");
    let latest = inspect("redis");
    let seven = inspect("redis:7");
    let expected = ["version", &latest, &seven, "save redis:7", "version", &latest, &seven];
    assert_eq!(calls.lines().collect::<Vec<_>>(), expected);
    let expected = [
        "saving redis:7 (450 MB) from docker, first use only",
        "unpacking redis:7 (1 MB), first use only",
    ];
    assert_eq!(*output.lock().unwrap(), expected);
}

#[test]
fn image_is_exported_from_container_engine_only_once() {
    let files = saved("redis:7", vec![hello("saved")]);
    let id = digest(&files[0].1);
    saved_once(&files, &id);
    // Podman's ID format.
    saved_once(&files, id.trim_start_matches("sha256:"));
}

#[test]
fn docker_image_id_may_be_the_digest_of_an_oci_index() {
    let mut layout = Layout::default();
    let image = layout.image(vec![(hello("saved"), gzip(&hello("saved")))], crate::ARCHITECTURE);
    let index = layout.json(&json!({"manifests": [image]}));
    let id = index["digest"].as_str().unwrap().to_owned();
    saved_once(&layout.index(json!([index])), &id);
}

#[test]
fn saved_image_is_selected_by_its_id_among_other_tags_and_signatures() {
    for wanted in [0, 1] {
        let mut layout = Layout::default();
        let images = ["0", "1"]
            .map(|text| layout.image(vec![(hello(text), hello(text))], crate::ARCHITECTURE));
        let empty = layout.json(&json!({}));
        let signature = layout.json(&json!({"config": empty, "layers": []}));
        let id = images[wanted]["digest"].as_str().unwrap().to_owned();

        let directory = TestDir::new();
        directory.write("saved.tar", tar(&layout.index(json!([signature, images[0], images[1]]))));
        let script = RESPONSES.replace("= redis:7", "= redis").replace("redis:7", "redis:latest");
        let docker = fake_docker(
            &directory,
            &script.replace("ID", &id).replace("ARCH", crate::ARCHITECTURE),
        );
        let finder = ImageFinder::new(directory.store(), Vec::new()).with_engines(vec![docker]);
        assert_eq!(text_of(finder.find("redis").unwrap()), wanted.to_string());
    }
}

#[test]
fn unreachable_container_engine_is_ignored() {
    let directory = TestDir::new();
    let docker = fake_docker(&directory, "echo Cannot connect to the Docker daemon >&2; exit 1");
    let finder =
        ImageFinder::new(directory.store(), Vec::new()).with_engines(vec![docker, "none".into()]);
    assert!(finder.find("redis:7").unwrap().is_none());
}

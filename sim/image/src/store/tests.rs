use std::sync::mpsc;
use std::thread;

use super::*;
use crate::fixtures::TestDir;

const MB: u64 = 1_000_000;

fn digest(id: char) -> String {
    format!("sha256:{}", id.to_string().repeat(64))
}

fn add(store: &ImageStore, id: char, size_bytes: u64) -> UnpackedImage {
    let fill = |root: &Path| {
        fs::write(root.join("file"), id.to_string())?;
        io::Result::Ok(size_bytes)
    };
    store.add(&digest(id), &format!("{id}:1"), "{}", fill).unwrap()
}

fn contains(store: &ImageStore, id: char) -> bool {
    store.get(&digest(id)).unwrap().is_some()
}

#[test]
fn eviction_is_lru_and_skips_images_in_use() {
    let directory = TestDir::new();
    let store = directory.store();
    let used = add(&store, 'a', 4 * MB);
    drop(add(&store, 'b', 4 * MB));
    drop(add(&store, 'c', MB));
    // Set the last-use times explicitly, to be independent of clock resolution.
    for (age_s, id) in [(30, 'a'), (20, 'c'), (10, 'b')] {
        let lock = store.lock(hex(&digest(id))).unwrap();
        lock.set_modified(SystemTime::now() - Duration::from_secs(age_s)).unwrap();
    }
    let new = add(&store, 'd', 2 * MB);
    assert!(!contains(&store, 'c') && contains(&store, 'b') && contains(&store, 'a'));
    let cleaned = store.clean().unwrap();
    assert_eq!(cleaned.freed_bytes, 4 * MB);
    assert_eq!(cleaned.in_use, ["d:1", "a:1"]); // "a" was accessed most recently
    assert_eq!(fs::read_to_string(used.root.join("file")).unwrap(), "a");
    let clone = used.clone();
    drop((used, new));
    assert_eq!(store.clean().unwrap().in_use, ["a:1"]);
    drop(clone);
    assert_eq!(store.clean().unwrap(), Cleaned { freed_bytes: 4 * MB, in_use: Vec::new() });
}

#[test]
fn dropped_image_is_unlocked_while_a_subprocess_has_the_descriptor() {
    let directory = TestDir::new();
    let store = directory.store();
    let image = add(&store, 'a', MB);
    // A duplicate shares the open file description, as an inherited descriptor does.
    let _inherited = image._in_use.file.try_clone().unwrap();
    drop(image);
    assert_eq!(store.clean().unwrap(), Cleaned { freed_bytes: MB, in_use: Vec::new() });
}

#[test]
fn concurrent_adds_unpack_the_image_once() {
    let directory = TestDir::new();
    let (started, has_started) = mpsc::channel();
    let first = |root: &Path| {
        started.send(()).unwrap();
        // Wait until the second caller has started.
        wait_until(|| fs::read_to_string(directory.path().join("second")).is_ok());
        fs::write(root.join("file"), "first")?;
        io::Result::Ok(1)
    };
    let second = |_: &Path| -> io::Result<u64> { panic!("the image was unpacked twice") };
    let [first, second] = thread::scope(|scope| {
        let first = scope.spawn(|| directory.store().add(&digest('a'), "a", "{}", first).unwrap());
        has_started.recv().unwrap();
        directory.write("second", "");
        let second = directory.store().add(&digest('a'), "a", "{}", second).unwrap();
        [first.join().unwrap(), second]
    });
    assert_eq!(first.root, second.root);
    assert_eq!(fs::read_to_string(second.root.join("file")).unwrap(), "first");
}

fn wait_until(condition: impl Fn() -> bool) {
    while !condition() {
        thread::yield_now();
    }
}

#[test]
fn leftovers_of_interrupted_unpack_are_removed() {
    let directory = TestDir::new();
    let store = directory.store();
    let failed = store.add(&digest('a'), "a", "{}", |_| Err(io::Error::other("no")));
    assert_eq!(failed.unwrap_err().to_string(), "no");
    // Leftovers of a process killed while unpacking, and of a power loss shortly after unpacking.
    for left in ["b", "c"] {
        let hex = left.repeat(64);
        directory.write(&format!("store/{hex}.lock"), "");
        directory.write(&format!("store/{hex}.part/root/file"), "half");
        directory.write(&format!("store/{hex}/root/file"), "");
        directory.write(&format!("store/{hex}/image.json"), "");
    }
    assert!(!contains(&store, 'b'));
    let image = add(&store, 'b', 1);
    assert_eq!(fs::read_to_string(image.root.join("file")).unwrap(), "b");
    let names = fs::read_dir(directory.path().join("store")).unwrap();
    let mut names: Vec<_> =
        names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    let [a, b, c] = ['a', 'b', 'c'].map(|id| id.to_string().repeat(64));
    assert_eq!(names, [format!("{a}.lock"), b.clone(), format!("{b}.lock"), format!("{c}.lock")]);
}

#[test]
fn store_directory_is_private() {
    let directory = TestDir::new();
    let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o777;
    let open = |name: &str| ImageStore::open(directory.path().join(name), 1);
    open("new/store").unwrap();
    assert_eq!(mode(&directory.path().join("new/store")), 0o700);
    let empty = directory.path().join("empty");
    fs::create_dir(&empty).unwrap();
    fs::set_permissions(&empty, Permissions::from_mode(0o755)).unwrap();
    open("empty").unwrap();
    assert_eq!(mode(&empty), 0o700);
    // A non-empty directory could be a home directory, so its mode must not be changed.
    directory.write("full/file", "");
    fs::set_permissions(directory.path().join("full"), Permissions::from_mode(0o755)).unwrap();
    let error = open("full").unwrap_err().to_string();
    assert!(error.ends_with("set SQUALL_IMAGES to an empty directory"), "{error}");
    assert_eq!(mode(&directory.path().join("full")), 0o755);
}

#[test]
fn clean_and_eviction_remove_only_the_entries_of_the_store() {
    let directory = TestDir::new();
    let store = directory.store();
    let hash = "f".repeat(64);
    let others = [
        "Cargo.lock".to_owned(),
        "Cargo/root/file".to_owned(),
        "Cargo.part/file".to_owned(),
        ".lock".to_owned(),
        format!("{hash}.lock"),
        format!("{hash}/file"),
    ];
    let others = others.map(|name| directory.write(&format!("store/{name}"), ""));

    drop(add(&store, 'a', 8 * MB));
    drop(add(&store, 'b', 8 * MB));
    assert_eq!(store.clean().unwrap().freed_bytes, 8 * MB);
    assert!(!contains(&store, 'a') && !contains(&store, 'b'));
    assert!(others.iter().all(|path| path.exists()));
}

//! Tests with archives that try to escape their directory or fill the disk. Each must be rejected
//! with the offending entry named, or be harmless. Files outside must not change.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};

use serde_json::json;
use tar::EntryType;

use crate::UnpackedImage;
use crate::budget::Budget;
use crate::fixtures::{
    Files, LayerBuilder, Layout, STORE_MAX_BYTES, TestDir, config, layer, saved, tar,
};
use crate::tree::ImageTree;

struct Target {
    temp: TestDir,
    before: BTreeMap<PathBuf, String>,
}

impl Target {
    fn new() -> Self {
        let temp = TestDir::new();
        temp.write("outside/file", "precious");
        temp.write("outside/directory/inner", "precious");
        // A valid image config, outside the archive.
        temp.write("outside/config", config(&[], crate::ARCHITECTURE));
        let before = all_files(&temp.path().join("outside"));
        Self { temp, before }
    }

    fn outside(&self) -> String {
        self.temp.path().join("outside").display().to_string()
    }

    /// Unpacks an archive and asserts that nothing outside the store has changed.
    fn try_unpack(&self, archive: PathBuf) -> Result<UnpackedImage, String> {
        let found = self.temp.finder(vec![archive]).find("bad:1");
        assert_eq!(all_files(Path::new(&self.outside())), self.before);
        let left = fs::read_dir(self.temp.path().join("store")).unwrap();
        let left = left.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        assert_eq!(left.filter(|name| name.ends_with(".part")).count(), 0);
        found.map(Option::unwrap).map_err(|error| error.to_string())
    }

    fn try_unpack_layer(&self, layer: LayerBuilder) -> Result<UnpackedImage, String> {
        self.try_unpack_tar(&saved("bad:1", vec![layer.bytes()]))
    }

    fn try_unpack_tar(&self, files: &Files) -> Result<UnpackedImage, String> {
        self.try_unpack(self.temp.write("bad.tar", tar(files)))
    }

    fn try_unpack_directory(&self, files: &Files) -> Result<UnpackedImage, String> {
        for (name, content) in files {
            self.temp.write(&format!("bad/{name}"), content);
        }
        self.try_unpack(self.temp.path().join("bad"))
    }
}

/// Returns the metadata and contents of everything in a directory.
fn all_files(directory: &Path) -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    let mut pending = vec![directory.to_owned()];
    while let Some(path) = pending.pop() {
        let metadata = fs::symlink_metadata(&path).unwrap();
        if metadata.is_dir() {
            pending.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        }
        let content = fs::read(&path).unwrap_or_default();
        let shown = format!(
            "{:o} {} {} {} {} {content:?}",
            metadata.mode(),
            metadata.uid(),
            metadata.nlink(),
            metadata.mtime(),
            metadata.mtime_nsec()
        );
        found.insert(path, shown);
    }
    found
}

#[track_caller]
fn assert_rejected(result: Result<UnpackedImage, String>, location: &str, reason: &str) {
    let error = result.unwrap_err();
    assert!(error.starts_with("bad:1: "), "{error}");
    assert!(error.contains(location) && error.contains(reason), "{error}");
}

#[test]
fn parent_components_in_names_are_rejected() {
    let target = Target::new();
    for name in ["../../../outside/file", "a/../../../../outside/file", "..", "/.."] {
        let result = target.try_unpack_layer(layer().directory("a", 0o755).file(name, "bad"));
        assert_rejected(result, &format!("layer 1 of 1, {name:?}"), "`..` escapes the image");
    }
}

#[test]
fn absolute_names_stay_inside_the_image() {
    let target = Target::new();
    let file = format!("{}/file", target.outside());
    let image = target.try_unpack_layer(layer().file(&file, "bad")).unwrap();
    assert_eq!(fs::read_to_string(format!("{}{file}", image.root.display())).unwrap(), "bad");
}

#[test]
fn paths_through_symlinks_stay_inside_the_image() {
    let target = Target::new();
    let outside = target.outside();
    let above = format!("../../../../../../../..{outside}");
    for link in [&outside, &above] {
        let attack =
            layer().link("out", link).file("out/file", "bad").directory("out/directory", 0o777);
        let image = target.try_unpack_layer(attack).unwrap();
        // The file is where a container would resolve the symlink.
        let inside = format!("{}{outside}/file", image.root.display());
        assert_eq!(fs::read_to_string(inside).unwrap(), "bad");
    }
}

#[test]
fn writing_to_a_symlink_replaces_it() {
    let target = Target::new();
    let file = format!("{}/file", target.outside());
    let attack = layer().link("a", &file).file("a", "bad").link("b", &file).hard_link("c", "b");
    let image = target.try_unpack_layer(attack.file("c", "bad")).unwrap();
    for name in ["a", "c"] {
        assert!(fs::symlink_metadata(image.root.join(name)).unwrap().is_file());
    }
}

#[test]
fn hard_links_to_outside_files_are_rejected() {
    let target = Target::new();
    let outside = target.outside();
    let through_link = layer().link("out", &outside).hard_link("a", "out/file").file("a", "bad");
    assert_rejected(target.try_unpack_layer(through_link), "\"a\"", "No such file");
    let absolute = layer().hard_link("a", &format!("{outside}/file"));
    assert_rejected(target.try_unpack_layer(absolute), "\"a\"", "No such file");
    let above = layer().hard_link("a", "../../../outside/file");
    assert_rejected(target.try_unpack_layer(above), "\"a\"", "`..` escapes");
    assert_rejected(target.try_unpack_layer(layer().hard_link("a", "/")), "\"a\"", "a directory");
}

#[test]
fn directory_entry_replaces_symlink_without_chmod_of_target() {
    let target = Target::new();
    let attack = layer().link("out", &target.outside()).directory("out", 0o777);
    let image = target.try_unpack_layer(attack).unwrap();
    assert!(fs::symlink_metadata(image.root.join("out")).unwrap().is_dir());
}

#[test]
fn whiteouts_through_symlinks_remove_nothing_outside() {
    let target = Target::new();
    let out = || layer().link("out", &target.outside());
    for name in
        ["out/.wh.file", "out/.wh.directory", "out/.wh..wh..opq", "out/directory/.wh..wh..opq"]
    {
        target.try_unpack_layer(out().file(name, "")).unwrap();
    }
}

#[test]
fn whiteouts_of_parent_directories_are_rejected() {
    let target = Target::new();
    for name in [".wh.", ".wh..", ".wh...", "a/.wh...", "a/.wh.."] {
        let result = target.try_unpack_layer(layer().directory("a", 0o755).file(name, ""));
        assert_rejected(result, &format!("{name:?}"), "would remove a parent directory");
    }
}

#[test]
fn device_nodes_are_skipped() {
    let target = Target::new();
    let device = |kind| layer().entry(kind, "device", "", 0o666, b"");
    for kind in [EntryType::Char, EntryType::Block] {
        let image = target.try_unpack_layer(device(kind)).unwrap();
        assert!(!image.root.join("device").exists());
    }
}

#[test]
fn entry_replacing_the_root_is_rejected() {
    let target = Target::new();
    for name in ["", ".", "/", "./"] {
        let result = target.try_unpack_layer(layer().link(name, &target.outside()));
        assert_rejected(result, &format!("{name:?}"), "would replace the root");
    }
}

#[test]
fn nul_in_names_is_rejected_and_other_bytes_are_allowed() {
    let target = Target::new();
    let zero = layer().long_name(b"etc/a\0b").file("etc", "bad");
    assert_rejected(target.try_unpack_layer(zero), "etc/a\\0b", "contains a NUL byte");
    let newline = layer().long_name(b"a\nb").file("a", "").long_name(b"\xff").file("b", "");
    let image = target.try_unpack_layer(newline).unwrap();
    assert!(image.root.join("a\nb").exists());
    // Newlines in names are escaped in error messages.
    assert_rejected(
        target.try_unpack_layer(layer().file("a\n/../b", "")),
        "\"a\\n/../b\"",
        "escapes",
    );
}

#[test]
fn deeply_nested_directories_are_rejected() {
    let target = Target::new();
    let deep = "a/".repeat(300);
    let at_once = layer().long_name(deep.as_bytes()).directory("a", 0o755);
    assert_rejected(target.try_unpack_layer(at_once), "a/a", "nested too deeply");
    // Symlinks allow deep nesting with short names.
    let directories = "a/".repeat(20);
    let by_links = (0..12).fold(layer().directory("0", 0o755), |all, number| {
        let deeper = format!("{number}/{directories}");
        all.directory(&deeper, 0o755).link(&format!("{}", number + 1), &deeper)
    });
    assert_rejected(target.try_unpack_layer(by_links), "a/a", "nested too deeply");
}

#[test]
fn invalid_owner_is_rejected() {
    let target = Target::new();
    let invalid_owner = |header: &mut tar::Header| {
        header.set_path("a").unwrap();
        header.set_uid(u32::MAX.into());
    };
    assert_rejected(
        target.try_unpack_layer(layer().header(b"", invalid_owner)),
        "\"a\"",
        "is not a valid ID",
    );
}

#[test]
fn oversized_files_and_names_are_rejected() {
    let target = Target::new();
    let zeros = vec![0; STORE_MAX_BYTES as usize];
    let large = layer().entry(EntryType::Regular, "large", "", 0o644, &zeros);
    assert_rejected(target.try_unpack_layer(large), "\"large\"", "the image is larger than 10 MB");

    // A sparse file's holes take no space in the archive.
    let hole = layer().header(b"", |header| {
        header.set_entry_type(EntryType::GNUSparse);
        let gnu = header.as_gnu_mut().unwrap();
        gnu.name[0] = b'a';
        gnu.mode.copy_from_slice(b"0000644\0");
        gnu.sparse[0].offset.copy_from_slice(b"77777777777\0");
        gnu.sparse[0].numbytes.copy_from_slice(b"00000000000\0");
        gnu.realsize.copy_from_slice(b"77777777777\0");
    });
    assert_rejected(target.try_unpack_layer(hole), "\"a\"", "the image is larger than 10 MB");

    let name = vec![b'a'; 2 << 20];
    let long = layer().file("first", "").long_name(&name).file("a", "");
    assert_rejected(
        target.try_unpack_layer(long),
        "after \"first\"",
        "a name or an attribute is too long",
    );
}

/// The limits are needed because a small compressed layer can expand to any size.
#[test]
fn unpacking_stops_at_size_and_file_limits() {
    let temp = TestDir::new();
    let reason = |layer: &mut dyn Read| {
        let budget = Budget::new(1_000_000, 100);
        let mut tree = ImageTree::new(temp.path(), &budget).unwrap();
        let result = crate::layer::apply(layer, &mut tree, &budget);
        result.unwrap_err().reason.to_string()
    };
    let start = layer().header(b"", |header| {
        header.set_path("large").unwrap();
        header.set_mode(0o644);
        header.set_size(1 << 40);
    });
    let start = start.bytes();
    let mut endless = start[..512].chain(io::repeat(1));
    assert_eq!(reason(&mut endless), "the image is larger than 1 MB");
    assert!(fs::metadata(temp.path().join("large")).unwrap().len() <= 1_000_000);

    let files = (0..200).fold(layer(), |all, number| all.file(&format!("{number}"), ""));
    assert_eq!(reason(&mut &*files.bytes()), "the image has more than 100 files");
    // Implicitly created parent directories count as files.
    let name = |number| format!("directory{number}/a/b/c/d/e/f/g/h/i/j/k/l");
    let directories = (0..9).fold(layer(), |all, number| all.file(&name(number), ""));
    assert_eq!(reason(&mut &*directories.bytes()), "the image has more than 100 files");
}

#[test]
fn config_path_outside_the_archive_is_rejected() {
    let target = Target::new();
    let outside = target.outside();
    let parent = "../outside/config".to_owned();
    for path in [parent, format!("{outside}/config"), "link".to_owned()] {
        let manifest = json!([{"Config": path, "RepoTags": ["bad:1"], "Layers": []}]);
        let files = vec![("manifest.json".to_owned(), manifest.to_string().into_bytes())];
        let _ = fs::create_dir(target.temp.path().join("bad"));
        let _ = symlink("../outside/config", target.temp.path().join("bad/link"));
        assert_rejected(
            target.try_unpack_directory(&files),
            &format!("{path:?}"),
            "the path escapes the archive",
        );
        let result = target.try_unpack_tar(&files);
        assert_rejected(result, &format!("{path:?}"), "not found in the archive");
    }
}

#[test]
fn layer_path_outside_the_archive_is_rejected() {
    let target = Target::new();
    let layer = layer().file("secret", "").bytes();
    target.temp.write("layer.tar", &layer);
    let mut files = saved("bad:1", vec![layer]);
    let manifest = json!([
        {"Config": "config.json", "RepoTags": ["bad:1"], "Layers": ["../layer.tar"]}
    ]);
    files.last_mut().unwrap().1 = manifest.to_string().into_bytes();
    assert_rejected(
        target.try_unpack_directory(&files),
        "\"../layer.tar\"",
        "the path escapes the archive",
    );
    let result = target.try_unpack_tar(&files);
    assert_rejected(result, "\"../layer.tar\"", "not found in the archive");
}

#[test]
fn fifo_as_config_is_rejected() {
    let target = Target::new();
    let files = saved("bad:1", Vec::new());
    let pipe = target.temp.path().join("bad/config.json");
    fs::create_dir(pipe.parent().unwrap()).unwrap();
    let kind = rustix::fs::FileType::Fifo;
    let mode = rustix::fs::Mode::RUSR;
    rustix::fs::mknodat(rustix::fs::CWD, &pipe, kind, mode, 0).unwrap();
    assert_rejected(
        target.try_unpack_directory(&files[1..].to_vec()),
        "\"config.json\"",
        "not a regular file",
    );
}

#[test]
fn corrupt_and_truncated_archives_are_rejected() {
    let target = Target::new();
    let good = layer().file("a", &"a".repeat(2000)).bytes();
    let other = layer().file("a", "other").bytes();
    let mut files = saved("bad:1", vec![good.clone()]);
    files[1].1 = other;
    let result = target.try_unpack_tar(&files);
    assert_rejected(result, "layer 1 of 1", "corrupt layer: digest is sha256:");

    // Put the manifest first, so that truncation does not affect it.
    let mut files = saved("bad:1", vec![good.clone()]);
    files.reverse();
    files.swap(1, 2);
    let mut short = tar(&files);
    short.truncate(short.len() - 2000);
    assert_rejected(
        target.try_unpack(target.temp.write("bad.tar", short)),
        "layer 1 of 1",
        "is truncated",
    );

    let mut short = good;
    short.truncate(1000);
    let result = target.try_unpack_tar(&saved("bad:1", vec![short]));
    assert_rejected(result, "\"a\"", "unexpected");
}

#[test]
fn oversized_config_and_layer_count_are_rejected() {
    let target = Target::new();
    let mut files = saved("bad:1", Vec::new());
    files[0].1 = vec![b' '; 9 << 20];
    let result = target.try_unpack_tar(&files);
    assert_rejected(result, "\"config.json\"", "the file is larger than 8 MB");
    let result = target.try_unpack_tar(&saved("bad:1", vec![Vec::new(); 501]));
    assert_rejected(result, "manifest", "too many layers: 501");
}

#[test]
fn manifest_digest_mismatch_is_rejected() {
    let target = Target::new();
    let mut layout = Layout::default();
    let mut image = layout.image(Vec::new(), crate::ARCHITECTURE);
    image["annotations"] = json!({"io.containerd.image.name": "bad:1"});
    let mut files = layout.index(json!([image]));
    files[1].1.push(b' ');
    let result = target.try_unpack_tar(&files);
    assert!(result.unwrap_err().ends_with("corrupt manifest: digest mismatch"));
}

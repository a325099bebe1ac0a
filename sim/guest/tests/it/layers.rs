//! Checks the direction of the dependencies between the modules that run a guest.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// A module may import only those that precede it.
const LAYERS: [&str; 12] = [
    "processes",
    "poller",
    "output",
    "files",
    "sockets",
    "scheduler",
    "limits",
    "watchdog",
    "sandbox",
    "syscalls",
    "driver",
    "run",
];

#[test]
fn modules_import_only_lower_layers() {
    for (index, module) in LAYERS.iter().enumerate() {
        let imports = imports(module);
        let higher = LAYERS[index + 1..].iter().filter(|other| imports.contains(**other));
        assert_eq!(Vec::from_iter(higher), [&""; 0], "imported by `{module}`");
    }
}

#[test]
fn other_modules_do_not_import_the_sandbox() {
    for entry in fs::read_dir(source_path("")).unwrap() {
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        if !LAYERS.contains(&module) {
            let imports = imports(module);
            for upper in ["sandbox", "syscalls", "driver"] {
                assert!(!imports.contains(upper), "`{module}` imports `{upper}`");
            }
        }
    }
}

#[test]
fn only_the_sandbox_module_defines_sandbox_methods() {
    for module in LAYERS.iter().filter(|module| **module != "sandbox") {
        assert!(!code(&source_path(module)).contains("impl Sandbox {"), "{module}");
    }
}

fn source_path(module: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(module)
}

/// Returns the top-level modules that the `crate::` paths in a module name.
fn imports(module: &str) -> BTreeSet<String> {
    let code = code(&source_path(module));
    let paths = code.split("crate::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => Vec::from_iter(group.split(';').next().unwrap().split(',')),
        None => vec![rest],
    });
    let is_name = |c: &char| c.is_alphanumeric() || *c == '_';
    paths.map(|path| path.trim_start().chars().take_while(is_name).collect()).collect()
}

/// Returns the code of a module and its submodules, without comments.
fn code(module: &Path) -> String {
    let text = fs::read_to_string(module.with_extension("rs")).unwrap_or_default();
    let mut all: String =
        text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    for entry in fs::read_dir(module.with_extension("")).into_iter().flatten() {
        all += &code(&entry.unwrap().path());
    }
    all
}

//! Enforces the rules for the crate dependency graph (see "Architecture" in the book).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use regex::Regex;
use serde_json::Value;

/// Runs a Cargo command in the workspace and returns its output.
fn cargo(args: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO"));
    command.args(args).args(["--locked", "--offline"]).current_dir(squall_tests::root());
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs `cargo metadata` with `extra` arguments and returns its output.
fn metadata(extra: &[&str]) -> Value {
    serde_json::from_str(&cargo(&[&["metadata", "--format-version=1"], extra].concat())).unwrap()
}

struct Member {
    directory: String,
    /// Normal dependencies, excluding dev- and build-dependencies.
    imports: Vec<String>,
}

fn members() -> BTreeMap<String, Member> {
    let root = squall_tests::root();
    let metadata = metadata(&["--no-deps"]);
    let packages = metadata["packages"].as_array().unwrap();
    let member = |package: &Value| {
        let manifest = PathBuf::from(package["manifest_path"].as_str().unwrap());
        let directory =
            manifest.parent().unwrap().strip_prefix(&root).unwrap().display().to_string();
        let dependencies = package["dependencies"].as_array().unwrap();
        let imports = dependencies.iter().filter(|dependency| {
            dependency["kind"].is_null() && dependency["name"] != "squall-unsupported"
        });
        let imports =
            imports.map(|dependency| dependency["name"].as_str().unwrap().to_owned()).collect();
        (package["name"].as_str().unwrap().to_owned(), Member { directory, imports })
    };
    packages.iter().map(member).collect()
}

fn is_workspace_crate(name: &str) -> bool {
    name == "squall" || name.starts_with("squall-")
}

/// Returns true if `import` is a subcrate of the service that `member` belongs to. Subcrates are in
/// their service's directory (`services/emulators/postgres/sql`) and do not import the service.
fn is_subcrate(import: &Member, member: &Member) -> bool {
    let part: Vec<&str> = import.directory.split('/').collect();
    part.len() > 3 && member.directory.starts_with(&part[..3].join("/"))
}

#[test]
fn services_do_not_depend_on_simulator_or_other_services() {
    let allowed = [
        "squall-diagnostic",
        "squall-host",
        "squall-http1",
        "squall-resilient",
        "squall-clients",
        "squall-etcd-client",
        "squall-postgres-settings",
        "squall-yaml",
    ];
    let members = members();
    for (name, member) in &members {
        // `squall-turmoil` is not a service but an adapter for turmoil tests.
        let is_service = member.directory.starts_with("services/");
        if !is_service || ["squall-service", "squall-turmoil"].contains(&name.as_str()) {
            continue;
        }
        for import in member.imports.iter().filter(|import| is_workspace_crate(import)) {
            assert!(
                allowed.contains(&import.as_str()) || is_subcrate(&members[import], member),
                "{name} imports {import}; services may interact only over the network"
            );
        }
        let turmoil = member.imports.iter().find(|import| import.starts_with("turmoil"));
        assert_eq!(turmoil, None, "{name}: services must not depend on turmoil");
    }
}

#[test]
fn simulator_crates_import_only_their_allowed_dependencies() {
    let allowed: BTreeMap<&str, &[&str]> = BTreeMap::from([
        ("squall-fault", &[] as &[&str]),
        ("squall-subprocess", &[]),
        ("squall-image", &["squall-subprocess"]),
        ("squall-tracer", &[]),
        ("squall-unsupported", &[]),
        ("squall-record", &["squall-fault"]),
        ("squall-view", &[]),
        ("squall-antithesis", &[]),
        ("squall-history", &["squall-record"]),
        ("squall-effects", &["squall-record"]),
        (
            "squall-learn",
            &[
                "squall-check",
                "squall-effects",
                "squall-host",
                "squall-record",
                "squall-scenario",
                "squall-yaml",
            ],
        ),
        ("squall-units", &["squall-yaml"]),
        ("squall-disk", &["squall-fault"]),
        ("squall-engine", &["squall-disk", "squall-fault", "squall-host"]),
        (
            "squall-guest",
            &[
                "squall-antithesis",
                "squall-disk",
                "squall-fault",
                "squall-host",
                "squall-subprocess",
                "squall-tracer",
                "squall-units",
                "squall-view",
                "squall-yaml",
            ],
        ),
        ("squall-calibrate", &["squall-engine", "squall-fault", "squall-host"]),
        (
            "squall-container",
            &["squall-fault", "squall-host", "squall-record", "squall-view", "squall-yaml"],
        ),
        (
            "squall-compose",
            &["squall-container", "squall-fault", "squall-host", "squall-record", "squall-yaml"],
        ),
        (
            "squall-kubernetes",
            &[
                "squall-container",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-subprocess",
                "squall-view",
                "squall-yaml",
            ],
        ),
        ("squall-chaos", &["squall-fault", "squall-host", "squall-kubernetes", "squall-yaml"]),
        ("squall-check", &["squall-history", "squall-record", "squall-units", "squall-yaml"]),
        // The invariants of the reference systems. Only the binary of `squall-cli` imports them.
        ("squall-ha-counter-invariants", &["squall-check"]),
        ("squall-splitdim-invariants", &["squall-check", "squall-record"]),
        ("squall-weather-patroni-invariants", &["squall-check", "squall-history", "squall-record"]),
        ("squall-load", &["squall-clients", "squall-host", "squall-record", "squall-units"]),
        // Reading scenarios must not require the engine, guest support or Docker.
        (
            "squall-scenario",
            &[
                "squall-subprocess",
                "squall-chaos",
                "squall-check",
                "squall-compose",
                "squall-container",
                "squall-kubernetes",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-stored",
                "squall-units",
                "squall-view",
                "squall-yaml",
            ],
        ),
        (
            "squall-workload",
            &[
                "squall-check",
                "squall-clients",
                "squall-container",
                "squall-effects",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-scenario",
            ],
        ),
        (
            "squall-runner",
            &[
                "squall-chaos",
                "squall-check",
                "squall-container",
                "squall-effects",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-scenario",
                "squall-workload",
                "squall-yaml",
            ],
        ),
        (
            "squall-platform-simulated",
            &[
                "squall-chaos",
                "squall-check",
                "squall-compose",
                "squall-container",
                "squall-kubernetes",
                "squall-engine",
                "squall-fault",
                "squall-guest",
                "squall-host",
                "squall-image",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-view",
                "squall-workload",
                "squall-yaml",
            ],
        ),
        (
            "squall-platform-common",
            &[
                "squall-antithesis",
                "squall-check",
                "squall-container",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-subprocess",
            ],
        ),
        (
            "squall-platform-kubernetes",
            &[
                "squall-antithesis",
                "squall-chaos",
                "squall-container",
                "squall-kubernetes",
                "squall-fault",
                "squall-host",
                "squall-image",
                "squall-platform-common",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-subprocess",
            ],
        ),
        (
            "squall-platform-docker",
            &[
                "squall-antithesis",
                "squall-platform-common",
                "squall-compose",
                "squall-container",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-subprocess",
                "squall-yaml",
            ],
        ),
        (
            "squall-inspect",
            &[
                "squall-container",
                "squall-engine",
                "squall-host",
                "squall-platform-simulated",
                "squall-record",
                "squall-runner",
                "squall-scenario",
            ],
        ),
        (
            "squall-discovery",
            &[
                "squall-check",
                "squall-compose",
                "squall-container",
                "squall-explore",
                "squall-fault",
                "squall-host",
                "squall-inspect",
                "squall-kubernetes",
                "squall-learn",
                "squall-platform-simulated",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-workload",
                "squall-yaml",
            ],
        ),
        ("squall-report", &["squall-record"]),
        ("squall-stored", &["squall-container", "squall-record", "squall-yaml"]),
        (
            "squall-finding",
            &[
                "squall-check",
                "squall-container",
                "squall-host",
                "squall-record",
                "squall-scenario",
                "squall-stored",
                "squall-view",
                "squall-yaml",
            ],
        ),
        (
            "squall-sweep",
            &[
                "squall-check",
                "squall-container",
                "squall-explore",
                "squall-finding",
                "squall-host",
                "squall-image",
                "squall-platform-common",
                "squall-platform-simulated",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-stored",
                "squall-subprocess",
                "squall-testbed",
                "squall-view",
            ],
        ),
        (
            "squall-testbed",
            &[
                "squall-check",
                "squall-platform-docker",
                "squall-platform-kubernetes",
                "squall-compose",
                "squall-container",
                "squall-discovery",
                "squall-explore",
                "squall-finding",
                "squall-host",
                "squall-image",
                "squall-inspect",
                "squall-learn",
                "squall-platform-simulated",
                "squall-record",
                "squall-runner",
                "squall-scenario",
                "squall-service",
                "squall-subprocess",
                "squall-view",
                "squall-yaml",
            ],
        ),
        (
            "squall-explore",
            &[
                "squall-check",
                "squall-fault",
                "squall-host",
                "squall-record",
                "squall-runner",
                "squall-scenario",
            ],
        ),
        (
            "squall",
            &[
                "squall-check",
                "squall-cli",
                "squall-compose",
                "squall-container",
                "squall-engine",
                "squall-explore",
                "squall-fault",
                "squall-guest",
                "squall-host",
                "squall-kubernetes",
                "squall-platform-simulated",
                "squall-record",
                "squall-report",
                "squall-scenario",
                "squall-service",
                "squall-stored",
                "squall-subprocess",
                "squall-sweep",
                "squall-testbed",
                "squall-workload",
                "squall-yaml",
            ],
        ),
    ]);

    let members = members();
    for (name, member) in &members {
        // `squall-cli` may depend on every crate.
        let has_rule = allowed.contains_key(name.as_str()) || name == "squall-cli";
        assert!(
            has_rule || !["sim/", "scenarios/"].iter().any(|top| member.directory.starts_with(top)),
            "{name}: add its allowed dependencies to the table above"
        );
    }
    for (name, allowed) in allowed {
        let ours = members[name].imports.iter().filter(|import| is_workspace_crate(import));
        for import in ours {
            assert!(allowed.contains(&import.as_str()), "{name} imports {import}");
        }
    }
}

#[test]
fn examples_do_not_depend_on_simulator() {
    let members = members();
    let examples = || members.values().filter(|m| m.directory.starts_with("examples/"));
    assert!(examples().next().is_some());
    for example in examples() {
        let ours = example.imports.iter().filter(|import| is_workspace_crate(import));
        let allowed = ["squall-clients", "squall-etcd-client", "squall-host", "squall-resilient"];
        let others: Vec<_> = ours.filter(|import| !allowed.contains(&import.as_str())).collect();
        assert_eq!(others, [""; 0], "{}", example.directory);
    }
}

/// Checks the transitive dependencies of the production binary and of users' turmoil tests.
#[test]
fn service_binary_and_turmoil_adapter_do_not_link_engine() {
    let members = members();
    let mut reached = vec!["squall-service".to_owned(), "squall-turmoil".to_owned()];
    let mut next = 0;
    while let Some(name) = reached.get(next).cloned() {
        next += 1;
        for import in members[&name].imports.iter().filter(|import| is_workspace_crate(import)) {
            if !reached.contains(import) {
                reached.push(import.clone());
            }
        }
    }
    assert!(reached.contains(&"squall-host".to_owned()));
    assert!(!reached.contains(&"squall-engine".to_owned()), "{reached:?}");
}

#[test]
fn dockerfiles_of_the_example_systems_set_a_non_root_user() {
    let mut files = Vec::new();
    let systems = squall_tests::root().join("scenarios");
    walk(&systems, "Dockerfile", &mut files);
    assert!(files.len() > 10, "{files:?}");
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let mut lines = text.lines().rev();
        let user = lines.find_map(|line| line.strip_prefix("USER "));
        assert!(!matches!(user, None | Some("root" | "0")), "{file:?}: {user:?}");
    }
}

#[test]
fn crates_inherit_workspace_lints_and_edition() {
    for (name, member) in members() {
        let manifest =
            fs::read_to_string(squall_tests::root().join(&member.directory).join("Cargo.toml"))
                .unwrap();
        for wanted in
            ["[lints]\nworkspace = true", "edition.workspace = true", "license.workspace = true"]
        {
            // workspace-hack has no code, and Cargo cannot both inherit lints and allow its unused dependencies.
            let is_exempt = name == "workspace-hack" && wanted.starts_with("[lints]");
            assert!(is_exempt || manifest.contains(wanted), "{name}: add `{wanted}`");
        }
        let described =
            manifest.lines().any(|line| line.starts_with("description = \"") && line.len() > 20);
        assert!(described, "{name}: add a `description` to its Cargo.toml");
    }
}

/// Returns all Rust files of the workspace members.
fn sources() -> Vec<PathBuf> {
    let root = squall_tests::root();
    let mut found = Vec::new();
    for member in members().values() {
        walk(&root.join(&member.directory), ".rs", &mut found);
    }
    assert!(found.len() > 50, "too few source files found");
    found
}

/// Collects the files under `directory` whose names end with `end`, skipping nested crates.
fn walk(directory: &Path, end: &str, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            if !path.join("Cargo.toml").exists() {
                walk(&path, end, found);
            }
        } else if path.to_string_lossy().ends_with(end) {
            found.push(path);
        }
    }
}

/// Each crate may have only one integration test binary, because every such binary links all of the
/// crate's dependencies.
#[test]
fn each_crate_has_at_most_one_integration_test_binary() {
    for package in metadata(&["--no-deps"])["packages"].as_array().unwrap() {
        let targets = package["targets"].as_array().unwrap().iter();
        let tests = targets.filter(|target| target["kind"][0] == "test");
        let names: Vec<&str> = tests
            .map(|test| test["name"].as_str().unwrap())
            // This test binary forks, which is unsafe with libtest's threads.
            .filter(|name| *name != "isolated")
            .collect();
        assert!(
            names.len() <= 1,
            "{}: make {names:?} modules of tests/it/main.rs",
            package["name"]
        );
    }
}

/// Cargo builds no test executable for a target with `test = false`, which saves compiling it
/// twice.
#[test]
fn unit_tests_are_enabled_exactly_for_crates_that_have_them() {
    for package in metadata(&["--no-deps"])["packages"].as_array().unwrap() {
        let source = Path::new(package["manifest_path"].as_str().unwrap()).with_file_name("src");
        let mut files = Vec::new();
        if source.exists() {
            walk(&source, ".rs", &mut files);
        }
        let has_tests =
            files.iter().any(|file| fs::read_to_string(file).unwrap().contains("#[cfg(test)]"));
        let mut targets = package["targets"].as_array().unwrap().iter();
        let is_enabled =
            targets.any(|target| target["kind"][0] != "test" && target["test"] == true);
        assert_eq!(is_enabled, has_tests, "{}: set `test = {has_tests}`", package["name"]);
    }
}

/// Without libtest, the compiler silently removes functions with the built-in `test` attribute, to
/// which attributes such as that of tokio expand.
#[test]
fn targets_with_the_custom_harness_use_only_its_test_attribute() {
    let other_attribute = Regex::new(r"(?m)^ *#\[[a-z0-9_:]+::test[(\]]").unwrap();
    let mut roots = sources();
    roots.retain(|path| path.ends_with("main.rs") || path.ends_with("lib.rs"));
    roots.retain(|path| contains_word(path, "squall_test_harness"));
    assert!(roots.len() > 5, "{roots:?}");
    for root in roots {
        let mut files = Vec::new();
        walk(root.parent().unwrap(), ".rs", &mut files);
        files.retain(|file| other_attribute.is_match(&fs::read_to_string(file).unwrap()));
        assert!(files.is_empty(), "use `#[test]` followed by `#[tokio::main]` in {files:?}");
    }
}

/// A dependency whose features differ is compiled again, with every crate that depends on it.
#[test]
fn tests_reuse_the_dependencies_that_cargo_run_has_built() {
    let built = |selection: &[&str]| {
        let args = [&["tree", "--prefix=none", "--format={p} [{f}]"], selection].concat();
        let tree = cargo(&args);
        BTreeSet::from_iter(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()))
    };
    // The second selection is that of `cargo squall`.
    let run = &built(&["--edges=no-dev"]) | &built(&["--edges=no-dev", "--features=all"]);
    let test = built(&["--workspace"]);
    // These have features that only tests enable, and few dependents.
    let rebuilt = ["squall-cli", "squall-service", "squall-testbed"];
    let differ =
        run.difference(&test).filter(|line| !rebuilt.contains(&line.split(' ').next().unwrap()));
    let differ = Vec::from_iter(differ);
    assert!(
        differ.is_empty(),
        "add the features that `cargo tree --workspace --format '{{p}} [{{f}}]'` shows to \
         tools/workspace-hack/Cargo.toml for {differ:#?}"
    );
}

/// Equivalent to `cargo machete`, without having to install it.
#[test]
fn every_dependency_is_used() {
    let mut unused = Vec::new();
    for package in metadata(&["--no-deps"])["packages"].as_array().unwrap() {
        if package["name"] == "workspace-hack" {
            continue;
        }
        let manifest = Path::new(package["manifest_path"].as_str().unwrap());
        let directory = manifest.parent().unwrap();
        let mut files = Vec::new();
        walk(directory, ".rs", &mut files);
        let is_test = |path: &PathBuf| {
            let path = path.strip_prefix(directory).unwrap();
            let directories = ["tests", "it", "benches", "examples", "cpu-model"];
            directories.iter().any(|directory| path.starts_with(directory))
        };
        let (tests, shipped): (Vec<_>, Vec<_>) = files.into_iter().partition(is_test);
        let tests = SourceCode::read(&tests);
        let shipped = SourceCode::read(&shipped);
        let manifest = fs::read_to_string(manifest).unwrap();
        for dependency in package["dependencies"].as_array().unwrap() {
            let own = dependency["rename"].as_str();
            let name = own.unwrap_or(dependency["name"].as_str().unwrap());
            let word = name.replace('-', "_");
            let is_of_tests = dependency["kind"] == "dev";
            let is_used = is_of_tests && tests.has_word(&word) || shipped.has_word(&word);
            if !is_used && !is_exempt(&manifest, name) {
                unused.push(format!("{}: {name}", package["name"]));
            }
        }
    }
    assert!(
        unused.is_empty(),
        "unused dependencies; remove them, move them to dev-dependencies, or add `# Unused; REASON` above:\n{}",
        unused.join("\n")
    );
}

/// The concatenated text of source files.
pub(crate) struct SourceCode(String);

impl SourceCode {
    /// Reads `files` and the files that they include with `#[path]`.
    pub(crate) fn read(files: &[PathBuf]) -> Self {
        let include = Regex::new(r#"(?m)#\[path = "(\.\.[^"]*)"\]$"#).unwrap();
        let mut files = files.to_vec();
        let mut code = String::new();
        while let Some(path) = files.pop() {
            let text = fs::read_to_string(&path).unwrap();
            for other in include.captures_iter(&text) {
                let other = path.parent().unwrap().join(&other[1]);
                if other.ends_with("mod.rs") {
                    walk(other.parent().unwrap(), ".rs", &mut files)
                } else {
                    files.push(other)
                }
            }
            code.extend([&text, "\n"]);
        }
        Self(code)
    }

    /// Returns true if `word` occurs as a whole word outside comments.
    pub(crate) fn has_word(&self, word: &str) -> bool {
        let is_of_word = |c: char| c.is_alphanumeric() || c == '_';
        // In a debug build, this is much faster than `str::match_indices`.
        Regex::new(&regex::escape(word)).unwrap().find_iter(&self.0).any(|found| {
            let before = self.0[..found.start()].rsplit('\n').next().unwrap();
            let after = &self.0[found.end()..];
            !before.ends_with(is_of_word)
                && !after.starts_with(is_of_word)
                && !before.contains("//")
        })
    }
}

/// Returns true if `word` occurs outside comments in `file`.
fn contains_word(file: &Path, word: &str) -> bool {
    let text = fs::read_to_string(file).unwrap();
    text.contains(word) && SourceCode(text).has_word(word)
}

/// Returns true if an `# Unused` comment precedes the dependency or its section header.
fn is_exempt(manifest: &str, name: &str) -> bool {
    let lines: Vec<&str> = manifest.lines().collect();
    let is_it = |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(" ="));
    let at = lines.iter().position(is_it).unwrap();
    let mut above = lines[..at].iter().rev().skip_while(|line| line.starts_with('['));
    above.next().is_some_and(|line| line.starts_with("# Unused"))
}

#[test]
fn every_module_has_a_doc_comment() {
    for path in sources() {
        if path.ends_with("tests.rs") {
            continue; // unit tests of the parent module
        }
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("//! "), "{}: add a `//!` module comment", path.display());
    }
}

/// The workspace denies the `unsafe_code` lint, so this test only has to find the attributes that
/// override it.
#[test]
fn unsafe_code_is_allowed_only_in_one_sys_module_per_crate() {
    let lint = concat!("unsafe", "_code"); // split, so that this file does not match
    let root = squall_tests::root();
    let manifest = fs::read_to_string(root.join("Cargo.toml")).unwrap();
    assert!(manifest.contains(&format!("\n{lint} = \"deny\"")));
    for (name, member) in members() {
        let mut files = Vec::new();
        walk(&root.join(&member.directory), ".rs", &mut files);
        files.retain(|file| contains_word(file, lint));
        assert!(
            files.len() <= 1 && files.iter().all(|file| file.ends_with("sys.rs")),
            "{name}: move unsafe code into one `sys` module: {files:?}"
        );
    }
}

#[test]
fn no_module_has_mutable_globals() {
    // Exceptions: the libc interposer resolves its symbols once, and the panic hook is installed
    // once. Others, such as the counter for unique in-memory database names, are marked at their
    // definition.
    let allowed = ["sim/engine/src/interpose/sys.rs", "sim/engine/src/failure.rs"];
    for path in sources() {
        let shown = path.strip_prefix(squall_tests::root()).unwrap().display().to_string();
        if allowed.contains(&shown.as_str()) || !shown.contains("/src/") {
            continue;
        }
        for (index, line) in fs::read_to_string(&path).unwrap().lines().enumerate() {
            if !line.trim_start().trim_start_matches("pub(crate) ").starts_with("static ") {
                continue;
            }
            let is_mutable =
                ["Mutex", "RwLock", "Atomic", "OnceLock", "LazyLock", "OnceCell", "static mut"]
                    .iter()
                    .any(|kind| line.contains(kind));
            let is_exempt = line.contains("// process-wide:");
            assert!(
                !is_mutable || is_exempt,
                "{shown}:{}: a mutable global leaks state between runs; if no run can observe it, explain why \
                 with `// process-wide: …`",
                index + 1
            );
        }
    }
}

#[test]
fn dependencies_are_from_registry_with_allowed_licences() {
    const LICENCES: [&str; 11] = [
        "MIT",
        "Apache-2.0",
        "Apache-2.0 WITH LLVM-exception",
        "BSD-2-Clause",
        "BSD-3-Clause",
        "BSL-1.0",
        "CC0-1.0",
        "ISC",
        "Unicode-3.0",
        "Unlicense",
        "Zlib",
    ];
    let platform = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let metadata = metadata(&["--filter-platform", &platform]);
    let members = members();
    for package in metadata["packages"].as_array().unwrap() {
        let name = package["name"].as_str().unwrap();
        if members.contains_key(name) {
            continue;
        }
        let source = package["source"].as_str().unwrap_or_default();
        assert!(source.starts_with("registry+"), "{name} comes from {source}");
        let licence = package["license"].as_str().unwrap_or_default().replace('/', " OR ");
        // At least one `OR` alternative must consist only of allowed licences.
        let is_known = licence.split(" OR ").any(|alternative| {
            let parts = alternative.split(" AND ").map(|part| part.trim_matches(['(', ')', ' ']));
            parts.into_iter().all(|part| LICENCES.contains(&part))
        });
        assert!(is_known, "{name} has the disallowed licence `{licence}`");
    }
}

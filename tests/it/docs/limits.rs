//! Generates the book's limitations page from the `# Simplified` section in each crate's `lib.rs`,
//! and from the differences that the comparisons with Docker accept.

use std::fs;

use regex::Regex;
use squall_testing::assert_snapshot;
use squall_tests::root;

const PAGE: &str = "docs/src/limits.md";

const HEAD: &str = "\
# Limitations

A simulation simplifies the real system. A passing run does not verify the behaviours listed here.

## The ten most common limitations

1. **Squall needs Linux.** Running images needs root or [unprivileged user namespaces](guests.md#requirements), and building them needs a
   container engine.
2. **There is no internet access.** [Replace each third-party API](external.md) with a container. A service cannot install packages when
   it starts.
3. **The built-in clients use only HTTP/1.1.** For gRPC, WebSockets or a queue, run [your own command](experiments.md#repeat-a-command) or
   [a database client](database.md).
4. **The default scenario tests only the requests that Squall finds.** Checking writes needs [an example](lost-writes.md) or an OpenAPI
   document. [Their effects](effects.md#limits) are checked only as far as your reads show them. Migrations and initial user accounts need [a setup command](scenarios.md#setup-commands).
5. **The default experiments have one fault each.** For overlapping faults, write a scenario or [generate faults](explore.md). A sweep
   samples schedules, and does not prove a system correct.
6. **Computation and startup times are [estimates](cpu.md).** Latencies do not predict capacity. Set `system.startup` or
   `system.computation` if a result depends on them.
7. **A simulation starts the whole system, and uses one core.** A system with many containers or a JVM can take minutes. See
   [Performance](speed.md#faster-sweeps).
8. **One thread runs at a time.** A data race appears only with some seeds, and never if it needs two CPUs.
9. **The Kubernetes control plane is [a model](control-plane.md).** Operators, [most custom resources](kubernetes.md#fields) and
   autoscaling under load are not supported.
10. **A seed replays only with the same build of Squall and the same files.** With images or installed programs,
    [the kernel and the CPU](determinism.md) can also affect the run.

The following sections are generated from the crates' documentation and the accepted differences from Docker.

The report of a run also lists settings in your files that were accepted but ignored. `squall validate FILE` prints
the same list without a run. [Emulators](emulators.md) describes each emulator and the settings that it rejects.
";

const PROBE_HEAD: &str = "
## Differences in the container probe

`tests/real/container/probe.sh` prints what a process observes of its container. These observations differ from Docker's, or may
differ depending on the machine. Each is a shell pattern for `SERVICE/KEY`, where the service is one of the probe's Compose file.

";

const SUITES_HEAD: &str = "
## Differences in external test suites

The tests of the [external test suites](checks.md#external-test-suites) that pass on Docker and fail in a guest:

";

/// Crate directories and their headings, in page order.
const PARTS: [(&str, &str); 14] = [
    ("sim/engine", "Hosts and network"),
    ("sim/guest", "Real programs"),
    ("sim/orchestrators/container", "Containers"),
    ("sim/orchestrators/compose", "Docker Compose"),
    ("sim/orchestrators/kubernetes", "Kubernetes"),
    ("sim/chaos", "Chaos Mesh and Istio"),
    ("services/emulators/nginx", "nginx"),
    ("services/emulators/haproxy", "HAProxy"),
    ("services/emulators/postgres", "PostgreSQL"),
    ("services/emulators/patroni", "Patroni"),
    ("services/emulators/etcd", "etcd"),
    ("services/emulators/telegram", "Telegram Bot API"),
    ("services/emulators/shell", "Shell commands"),
    ("services/emulators/stub", "The stub"),
];

/// Returns the `# Simplified` section of a crate's documentation.
fn simplified(directory: &str) -> String {
    let file = root().join(directory).join("src/lib.rs");
    let text = fs::read_to_string(&file).unwrap();
    let documentation = text.lines().map_while(|line| line.strip_prefix("//!"));
    let section: Vec<&str> = documentation
        .map(|line| line.trim_prefix(' '))
        .skip_while(|line| *line != "# Simplified")
        .skip(1)
        .take_while(|line| !line.starts_with("# "))
        .collect();
    let section = section.join("\n").trim().to_owned();
    assert!(
        section.starts_with("- "),
        "{} must list its limitations under `//! # Simplified`",
        file.display()
    );
    section
}

/// Returns a list item for each reason in the container probe's `differences.txt`.
fn probe_differences(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let rows = Vec::from_iter(lines.map(|line| {
        let (pattern, reason) = line.split_once(' ').expect("a pattern and a reason");
        (pattern.trim_start_matches('?'), reason.trim())
    }));
    let items = rows.chunk_by(|one, next| one.1 == next.1).map(|rows| {
        let patterns = Vec::from_iter(rows.iter().map(|(pattern, _)| *pattern));
        format!("- `{}`: {}\n", patterns.join("`, `"), rows[0].1)
    });
    items.collect()
}

/// Returns a list item for each entry of `differences.toml`. Supports only single-line strings in
/// double quotes without escapes, and `reason` must precede `tests`.
fn suite_differences(text: &str) -> String {
    let token = Regex::new(r#"#.*|"(?<string>[^"\\\n]+)"|(?<key>\w+)|(?<other>["'])"#).unwrap();
    let mut entries: Vec<(&str, &str, Vec<&str>)> = Vec::new();
    let mut suite = "";
    let mut key = "";
    for token in token.captures_iter(text) {
        assert!(token.name("other").is_none(), "unsupported string in `{suite}`");
        if let Some(name) = token.name("key") {
            key = name.as_str();
            if !matches!(key, "reason" | "tests" | "does_not_end" | "true") {
                suite = key;
            }
        } else if let Some(string) = token.name("string") {
            match entries.last_mut() {
                Some((_, _, tests)) if key == "tests" => tests.push(string.as_str()),
                _ => entries.push((suite, string.as_str(), Vec::new())),
            }
        }
    }
    if entries.is_empty() {
        return "None.\n".to_owned();
    }
    let items = entries.iter().map(|(suite, reason, tests)| {
        assert!(!tests.is_empty(), "`tests` must follow the reason `{reason}`");
        format!("- {reason}\n  Tests of `{suite}`: `{}`.\n", tests.join("`, `"))
    });
    items.collect()
}

#[test]
fn limitations_page_matches_crate_docs() {
    let mut page = HEAD.to_owned();
    for (directory, title) in PARTS {
        page.push_str(&format!("\n## {title}\n\n{}\n", simplified(directory)));
    }
    let read = |path: &str| fs::read_to_string(root().join("tests/real").join(path)).unwrap();
    page.push_str(PROBE_HEAD);
    page.push_str(&probe_differences(&read("container/differences.txt")));
    page.push_str(SUITES_HEAD);
    page.push_str(&suite_differences(&read("conformance/differences.toml")));
    assert_snapshot(&root().join(PAGE), &page);
}

#[test]
fn suite_differences_have_a_reason_a_suite_and_tests() {
    let text = r#"# A "comment".
        a = []
        b = [{reason = "It isn't #1.", tests = ["c", "d"]}]"#;
    assert_eq!(suite_differences(text), "- It isn't #1.\n  Tests of `b`: `c`, `d`.\n");
}

#[test]
fn limitations_page_lists_every_emulator() {
    for emulator in fs::read_dir(root().join("services/emulators")).unwrap() {
        let name = emulator.unwrap().file_name().into_string().unwrap();
        let directory = format!("services/emulators/{name}");
        assert!(PARTS.iter().any(|(part, _)| *part == directory), "{directory}");
    }
}

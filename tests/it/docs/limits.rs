//! Generates the book's limitations page from the `# Simplified` section in each crate's `lib.rs`.

use std::fs;

use squall_testing::assert_snapshot;
use squall_tests::root;

const PAGE: &str = "docs/src/limits.md";

const HEAD: &str = "\
# Limitations

A simulation simplifies the real system. A passing run does not verify the behaviours listed here. This page is
generated from the documentation of each crate.

The report of a run also lists settings in your files that were accepted but ignored. `squall validate FILE` prints
the same list without a run. [Emulators](emulators.md) describes each emulator and the settings that it rejects.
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
        .map(|line| line.strip_prefix(' ').unwrap_or(line))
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

#[test]
fn limitations_page_matches_crate_docs() {
    let mut page = HEAD.to_owned();
    for (directory, title) in PARTS {
        page.push_str(&format!("\n## {title}\n\n{}\n", simplified(directory)));
    }
    assert_snapshot(&root().join(PAGE), &page);
}

#[test]
fn limitations_page_lists_every_emulator() {
    for emulator in fs::read_dir(root().join("services/emulators")).unwrap() {
        let name = emulator.unwrap().file_name().into_string().unwrap();
        let directory = format!("services/emulators/{name}");
        assert!(PARTS.iter().any(|(part, _)| *part == directory), "{directory}");
    }
}

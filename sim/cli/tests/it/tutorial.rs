//! Executes the book's tutorials: creates their files, runs their commands and compares the output.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Marks omitted output in the tutorial.
const LEFT_OUT: &str = "...";

/// Returns a page's code blocks with their languages.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("\n```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

/// Returns true if a printed line matches the tutorial's line, which may contain `...`.
fn is_same(shown: &str, printed: &str) -> bool {
    let Some((first, rest)) = shown.split_once(LEFT_OUT) else { return shown == printed };
    printed.strip_prefix(first).is_some_and(|printed| printed.ends_with(rest))
}

/// Returns the first part of the expected output that does not appear, in order, in the actual
/// output.
fn differs(shown: &str, printed: &str) -> Option<String> {
    let printed: Vec<&str> = printed.lines().map(str::trim_end).collect();
    let mut rest = &printed[..];
    for part in shown.lines().collect::<Vec<_>>().split(|line| *line == LEFT_OUT) {
        let is_here =
            |lines: &[&str]| part.iter().zip(lines).all(|(one, other)| is_same(one, other));
        let Some(at) = rest.windows(part.len().max(1)).position(is_here) else {
            return Some(part.join("\n"));
        };
        rest = &rest[at + part.len()..];
    }
    None
}

#[test]
fn tutorial_commands_print_the_output_shown_in_the_docs() {
    let written = execute("tutorial", "tutorial");
    assert!(written.contains("docker-compose.yml") && written.contains("nginx.conf"));
}

#[test]
#[ignore = "takes two minutes"]
fn pytest_tutorial_commands_print_the_output_shown_in_the_docs() {
    assert!(execute("tutorial-pytest", "payments").contains("payments.py"));
}

/// Executes a page whose initial files are those of `example`, and returns the files that it wrote.
fn execute(page: &str, example: &str) -> BTreeSet<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let text = fs::read_to_string(root.join(format!("docs/src/{page}.md"))).unwrap();
    let project = tempfile::tempdir().unwrap();
    let project = project.path().join(page);
    let squall = Path::new(env!("CARGO_BIN_EXE_squall")).parent().unwrap().display();
    let path = format!("{squall}:{}", std::env::var("PATH").unwrap());
    let example = root.join("examples").join(example);
    let mut written = BTreeSet::new();
    for (language, block) in blocks(&text) {
        if language != "console" {
            let (name, text) =
                block.strip_prefix("# ").and_then(|block| block.split_once('\n')).unwrap();
            if let (true, Ok(begin)) =
                (written.insert(name.to_owned()), fs::read_to_string(example.join(name)))
            {
                assert_eq!(format!("{text}\n"), begin, "{name}");
            }
            fs::create_dir_all(project.join(name).parent().unwrap()).unwrap();
            fs::write(project.join(name), text).unwrap();
            continue;
        }
        let (command, shown) =
            block.strip_prefix("$ ").and_then(|block| block.split_once('\n')).unwrap();
        let mut shell = Command::new("sh");
        let shell = shell.args(["-c", command]).current_dir(&project);
        shell.env("SQUALL_PULL", "never");
        let output = shell.env("PATH", &path).env("SQUALL_ENGINES", "").output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        if let Some(missing) = differs(shown, &printed) {
            let errors = String::from_utf8_lossy(&output.stderr);
            panic!("`{command}` does not print\n{missing}\nbut\n{printed}{errors}");
        }
    }
    written
}

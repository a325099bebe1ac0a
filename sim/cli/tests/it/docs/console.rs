//! Runs the `console` blocks of the Markdown files, and compares their output.
//!
//! A block has the line `$ COMMAND`, followed by a [sample](super::sample) of the standard output.
//! A tutorial runs in an empty directory, and each of its other blocks is a file whose name is in a
//! comment on the first line. The commands of all other pages run in the repository's root.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use squall_testing::assert_snapshot;

use super::{root, sample};
use crate::common::{err, isolated, offline_engine, out};

const TUTORIAL: &str = "docs/src/tutorial.md";
const PYTEST_TUTORIAL: &str = "docs/src/tutorial-pytest.md";
const UPGRADE_TUTORIAL: &str = "docs/src/tutorial-upgrade.md";
const WRITES_TUTORIAL: &str = "docs/src/tutorial-writes.md";
const FIX_GUIDE: &str = "docs/src/fix.md";

#[test]
fn console_blocks_show_the_output_of_their_commands() {
    let pages = markdown_files(&root());
    assert!(pages.contains(&root().join(TUTORIAL)), "{pages:?}");
    let pages = pages.iter().map(|path| path.strip_prefix(root()).unwrap().to_str().unwrap());
    for page in pages.filter(|page| {
        ![TUTORIAL, PYTEST_TUTORIAL, UPGRADE_TUTORIAL, WRITES_TUTORIAL, FIX_GUIDE].contains(page)
    }) {
        check_page(page, |language, block| match language {
            "console" if !is_from_a_tutorial(block) => run_block(page, block, &mut shell(&root())),
            _ => block.to_owned(),
        });
    }
}

#[test]
#[ignore = "takes a minute"]
fn tutorial_shows_the_output_of_its_commands() {
    check_tutorial(TUTORIAL, "examples/tutorials/failover", &["docker-compose.yml", "nginx.conf"]);
}

#[test]
#[ignore = "takes half a minute"]
fn fix_guide_shows_the_output_of_its_commands() {
    check_tutorial(FIX_GUIDE, "examples/tutorials/failover", &[]);
}

#[test]
#[needs(GUESTS, PYTEST)]
#[ignore = "takes up to eight minutes"]
fn pytest_tutorial_shows_the_output_of_its_commands() {
    check_tutorial(
        PYTEST_TUTORIAL,
        "examples/tutorials/payments",
        &["payments.py", "scenario.yaml"],
    );
}

#[test]
#[needs(GUESTS, POSTGRES, PSYCOPG)]
#[ignore = "takes five minutes"]
fn upgrade_tutorial_shows_the_output_of_its_commands() {
    check_tutorial(UPGRADE_TUTORIAL, "examples/tutorials/migration", &["shop.py", "k8s.yaml"]);
}

#[test]
#[needs(GUESTS, PYTHON)]
#[ignore = "takes a minute"]
fn writes_tutorial_shows_the_output_of_its_commands() {
    check_tutorial(WRITES_TUTORIAL, "examples/tutorials/bank", &["bank.py", "example.curl"]);
}

/// Returns true if a tutorial shows every line of a block, so that the tutorial's test checks them.
fn is_from_a_tutorial(block: &str) -> bool {
    [TUTORIAL, UPGRADE_TUTORIAL].iter().any(|page| {
        let text = fs::read_to_string(root().join(page)).unwrap();
        block.lines().all(|line| text.lines().any(|shown| shown == line))
    })
}

/// Returns the Markdown files below `directory`. Skips build output, hidden directories and nested
/// repositories, and does not follow symbolic links.
fn markdown_files(directory: &Path) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        let path = entry.path();
        let name = entry.file_name();
        if entry.file_type().unwrap().is_dir() {
            let is_skipped = name == "target"
                || name == "node_modules"
                || name.to_string_lossy().starts_with('.')
                || path.join(".git").exists();
            if !is_skipped {
                files.extend(markdown_files(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "md") {
            files.insert(path);
        }
    }
    files
}

/// Executes a tutorial on a machine that has Docker but cannot reach a registry. The first version
/// of each file must equal the file in `example`, and both must have the `required` files.
fn check_tutorial(page: &str, example: &str, required: &[&str]) {
    let scratch = tempfile::tempdir().unwrap();
    let engine = offline_engine(scratch.path());
    let project = scratch.path().join(Path::new(page).file_stem().unwrap());
    let mut written = BTreeSet::new();
    check_page(page, |language, block| {
        if language == "console" {
            let mut shell = shell(&project);
            shell.env_remove("SQUALL_PULL").env("SQUALL_ENGINES", &engine);
            shell.env("SQUALL_IMAGES", scratch.path().join("images"));
            shell
                .envs(["AUTHOR", "COMMITTER"].map(|role| (format!("GIT_{role}_NAME"), "user")))
                .env("EMAIL", "user@example.com");
            return run_block(page, block, &mut shell);
        }
        let (name, text) = split_first_line(page, block, "# ");
        if written.insert(name.to_owned())
            && let Ok(original) = fs::read_to_string(root().join(example).join(name))
        {
            assert_eq!(text, original, "{page} differs from {example}/{name}");
        }
        fs::create_dir_all(project.join(name).parent().unwrap()).unwrap();
        fs::write(project.join(name), text).unwrap();
        block.to_owned()
    });
    for name in required {
        assert!(written.contains(*name), "{page} does not show {name}");
        assert!(root().join(example).join(name).is_file(), "{example}/{name} does not exist");
    }
}

/// Asserts that a page is unchanged if each fenced block is replaced with the result of `generate`,
/// whose arguments are the block's language and text.
fn check_page(page: &str, mut generate: impl FnMut(&str, &str) -> String) {
    let path = root().join(page);
    let text = fs::read_to_string(&path).unwrap();
    let mut generated = String::new();
    // The fence, the language and the text so far of the current block.
    let mut open: Option<(&str, &str, String)> = None;
    for line in text.split_inclusive('\n') {
        match &mut open {
            Some((fence, language, block)) if line.trim() == *fence => {
                assert!(
                    *language == "console" || !block.trim_start().starts_with("$ "),
                    "{page}: this block must have the language `console`:\n{block}"
                );
                generated.push_str(&generate(language, block));
                generated.push_str(line);
                open = None;
            }
            Some((_, _, block)) => block.push_str(line),
            None => {
                generated.push_str(line);
                let line = line.trim();
                let language = line.trim_start_matches('`');
                let fence = &line[..line.len() - language.len()];
                open = (fence.len() >= 3).then(|| (fence, language.trim(), String::new()));
            }
        }
    }
    assert!(open.is_none(), "{page} has an unterminated code block");
    assert_snapshot(&path, &generated);
}

/// Runs the command of a `console` block, and returns the block with the current numbers and hashes.
/// Panics if any other text differs from the output, or if a command of the README fails.
fn run_block(page: &str, block: &str, shell: &mut Command) -> String {
    let (command, shown) = split_first_line(page, block, "$ ");
    let output = shell.arg(command.replace("cargo run -- ", "squall ")).output().unwrap();
    // These statuses are the verdicts: passed, failed and inconclusive.
    let has_verdict = matches!(output.status.code(), Some(0..=2));
    assert!(has_verdict, "{page}: `{command}` failed ({}):\n{}", output.status, err(&output));
    assert!(page != "README.md" || output.status.success(), "`{command}`: {}", err(&output));
    let printed: String = out(&output).lines().flat_map(|line| [line.trim_end(), "\n"]).collect();
    let updated = sample::update(shown, &printed).unwrap_or_else(|line| {
        let problem = line.map_or_else(
            || "prints more lines than the block shows".to_owned(),
            |line| format!("does not print the line `{line}`"),
        );
        panic!("{page}: `{command}` {problem}; edit the block by hand:\n{printed}{}", err(&output))
    });
    format!("$ {command}\n{updated}")
}

/// Returns a block's first line without `prefix`, and its other lines.
fn split_first_line<'a>(page: &str, block: &'a str, prefix: &str) -> (&'a str, &'a str) {
    let split = block.strip_prefix(prefix).and_then(|block| block.split_once('\n'));
    split.unwrap_or_else(|| panic!("{page}: this block must start with `{prefix}`:\n{block}"))
}

/// Returns `sh -c` with `squall` in its `PATH`, and without access to container images.
fn shell(directory: &Path) -> Command {
    let squall = Path::new(env!("CARGO_BIN_EXE_squall")).parent().unwrap().display();
    let mut shell = isolated("sh", directory);
    shell.arg("-c");
    shell.env("PATH", format!("{squall}:{}", std::env::var("PATH").unwrap()));
    shell
}

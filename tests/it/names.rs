//! Checks that the paths, types and functions mentioned in the book and the READMEs exist.

use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use squall_tests::{root, texts};

use crate::architecture::SourceCode;

/// Third-party identifiers, and paths in the reader's own project.
const EXTERNAL: [&str; 13] = [
    "Age",
    "Checkpointer::logCheckpointAndApplyShadowPages",
    "ETag",
    "HashKV",
    "HttpConnector",
    "Manager::from_connect",
    "MetadataManager::AllocateHandle",
    "MetadataManager::Flush",
    "deadpool_postgres::Manager::new",
    "examples/squall.rs",
    "latency_injector.rs",
    "mistake_injector.rs",
    "std::random_device",
];

#[test]
fn paths_and_identifiers_mentioned_in_the_docs_exist() {
    let code = texts(&["rs", "yaml", "toml", "sh", "py", "js", "conf", "json", "txt"]);
    let others = code.iter().filter(|path| !path.ends_with("names.rs"));
    let source = SourceCode::read(&others.cloned().collect::<Vec<_>>());
    let fence = Regex::new(r"(?ms)^ *```.*?^ *```").unwrap();
    let span = Regex::new("`([^`]+)`").unwrap();
    // Function arguments are ignored.
    let name = Regex::new(r"^&?((?:\w+::)+\w+|[A-Z]\w*[a-z]\w*)(?:\(.*\))?$").unwrap();
    let file = Regex::new(r"^[\w.*-]+(/[\w.*-]+)+/?$|^[\w-]+\.rs$").unwrap();
    let mut gone = Vec::new();
    for page in texts(&["md"]) {
        let text = fs::read_to_string(&page).unwrap();
        let text = fence.replace_all(&text, |block: &regex::Captures<'_>| {
            "\n".repeat(block[0].matches('\n').count())
        });
        for code_span in span.captures_iter(&text) {
            let it = &code_span[1];
            let (is_there, it) = if file.is_match(it) {
                (is_file(it, page.parent().unwrap(), &code), it)
            } else if let Some(name) = name.captures(it) {
                let name = name.get(1).unwrap().as_str();
                (name.split("::").all(|part| source.has_word(part)), name)
            } else {
                continue;
            };
            if !is_there && !EXTERNAL.contains(&it) {
                let line = text[..code_span.get(0).unwrap().start()].matches('\n').count() + 1;
                let page = page.strip_prefix(root()).unwrap().display();
                gone.push(format!("{page}:{line}: `{it}`"));
            }
        }
    }
    assert!(gone.is_empty(), "these names do not exist:\n{}", gone.join("\n"));
}

/// Returns true if `path` exists relative to the workspace root or the page's directory. A path
/// whose first component is not in the repository is external and accepted. A bare file name may
/// match any source file.
fn is_file(path: &str, directory: &Path, code: &[PathBuf]) -> bool {
    let Some((first, _)) = path.split_once('/') else {
        return code.iter().any(|file| file.ends_with(path));
    };
    let from = [&root(), directory].map(|directory| directory.join(first));
    let is_ours =
        !["*", "target"].contains(&first) && from.iter().any(|directory| directory.exists());
    !is_ours || [&root(), directory].iter().any(|directory| glob_exists(directory, path))
}

/// Returns true if `path` exists under `directory`. `*` matches any one path component.
fn glob_exists(directory: &Path, path: &str) -> bool {
    let Some((before, after)) = path.split_once("*/") else {
        return directory.join(path.trim_end_matches(['*', '/'])).exists();
    };
    let directories = fs::read_dir(directory.join(before)).into_iter().flatten().flatten();
    directories.into_iter().any(|directory| glob_exists(&directory.path(), after))
}

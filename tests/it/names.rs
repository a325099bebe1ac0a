//! What the book and the READMEs name exists: paths of the repository, types and functions of the code.

use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use squall_tests::{root, texts};

use crate::architecture::words;

/// Names of other people's code, and paths in the reader's own project.
const OTHERS: [&str; 10] = [
    "Age",
    "ETag",
    "HashKV",
    "HttpConnector",
    "Manager::from_connect",
    "deadpool_postgres::Manager::new",
    "examples/squall.rs",
    "latency_injector.rs",
    "mistake_injector.rs",
    "std::random_device",
];

#[test]
fn what_the_book_names_exists() {
    let code = texts(&["rs", "yaml", "toml", "sh", "py", "js", "conf", "json", "txt"]);
    let others = code.iter().filter(|path| !path.ends_with("names.rs"));
    let words = words(&others.cloned().collect::<Vec<_>>());
    let fence = Regex::new(r"(?ms)^ *```.*?^ *```").unwrap();
    let span = Regex::new("`([^`]+)`").unwrap();
    // Its arguments are not looked at.
    let name = Regex::new(r"^&?((?:\w+::)+\w+|[A-Z]\w*[a-z]\w*)(?:\(.*\))?$").unwrap();
    let file = Regex::new(r"^[\w.*-]+(/[\w.*-]+)+/?$|^[\w-]+\.rs$").unwrap();
    let mut gone = Vec::new();
    for page in texts(&["md"]) {
        let text = fs::read_to_string(&page).unwrap();
        let text = fence.replace_all(&text, |block: &regex::Captures<'_>| {
            "\n".repeat(block[0].matches('\n').count())
        });
        for said in span.captures_iter(&text) {
            let it = &said[1];
            let (is_there, it) = if file.is_match(it) {
                (is_file(it, page.parent().unwrap(), &code), it)
            } else if let Some(name) = name.captures(it) {
                let name = name.get(1).unwrap().as_str();
                (name.split("::").all(|part| words.contains(part)), name)
            } else {
                continue;
            };
            if !is_there && !OTHERS.contains(&it) {
                let line = text[..said.get(0).unwrap().start()].matches('\n').count() + 1;
                let page = page.strip_prefix(root()).unwrap().display();
                gone.push(format!("{page}:{line}: `{it}`"));
            }
        }
    }
    assert!(gone.is_empty(), "these are gone:\n{}", gone.join("\n"));
}

/// Whether a path leads somewhere, from the root or from the page's folder. One that begins with no folder of ours is
/// somebody else's. A name alone is that of a source file anywhere.
fn is_file(path: &str, folder: &Path, code: &[PathBuf]) -> bool {
    let Some((first, _)) = path.split_once('/') else {
        return code.iter().any(|file| file.ends_with(path));
    };
    let from = [&root(), folder].map(|folder| folder.join(first));
    let is_ours = !["*", "target"].contains(&first) && from.iter().any(|folder| folder.exists());
    !is_ours || [&root(), folder].iter().any(|folder| leads(folder, path))
}

/// Whether there is something at a path, in which `*` stands for any one name.
fn leads(folder: &Path, path: &str) -> bool {
    let Some((before, after)) = path.split_once("*/") else {
        return folder.join(path.trim_end_matches(['*', '/'])).exists();
    };
    let folders = fs::read_dir(folder.join(before)).into_iter().flatten().flatten();
    folders.into_iter().any(|folder| leads(&folder.path(), after))
}

//! Hides Squall's own output from a build.
//!
//! With `COPY . .`, each saved finding or report would change the image. The next command would then
//! unpack it and run discovery again, and a replay would get another image than its run. Not every
//! builder accepts further ignore rules, so a context that has such files is copied without them.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use squall_view::output::is_output;
use squall_view::{FILE_MAX_BYTES, read_start};

/// The limits of a context that is copied. A larger one is faster to build in place.
const ENTRIES_MAX: usize = 20_000;
const BYTES_MAX: u64 = 256 << 20;

/// Copies a context to the new directory `copy`, if it has outputs and is within the limits. Returns
/// false if the build must use the original.
pub(super) fn copy_without_outputs(context: &Path, dockerfile: &str, copy: &Path) -> bool {
    let Ok(Some(entries)) = list(context, dockerfile) else { return false };
    let copy_all = || {
        fs::create_dir(copy)?;
        for (path, metadata) in &entries {
            let (from, to) = (context.join(path), copy.join(path));
            if metadata.is_dir() {
                fs::create_dir(&to)?;
                fs::set_permissions(&to, metadata.permissions())?;
            } else if metadata.is_symlink() {
                symlink(fs::read_link(from)?, to)?;
            } else {
                fs::copy(from, &to)?;
                File::open(to)?.set_modified(metadata.modified()?)?;
            }
        }
        io::Result::Ok(())
    };
    // The builder reports an unreadable file, if it needs that file.
    copy_all().is_ok()
}

/// Returns the entries to copy, parents first, or `None` if a copy is unnecessary or not exact.
fn list(context: &Path, dockerfile: &str) -> io::Result<Option<Vec<(PathBuf, Metadata)>>> {
    let rules = ignore_rules(context, dockerfile);
    let mut entries = Vec::new();
    let mut size_bytes = 0;
    let mut has_outputs = false;
    let mut pending = vec![PathBuf::new()];
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(context.join(&directory))? {
            let entry = entry?;
            let path = directory.join(entry.file_name());
            let metadata = entry.metadata()?;
            if is_output(&entry) {
                has_outputs = true;
                continue;
            }
            if metadata.is_dir()
                && is_ignored(&rules, &path)
                && !context.join(dockerfile).starts_with(entry.path())
            {
                continue;
            }

            size_bytes += metadata.len();
            let is_special = !(metadata.is_file() || metadata.is_dir() || metadata.is_symlink());
            if is_special || entries.len() == ENTRIES_MAX || size_bytes > BYTES_MAX {
                return Ok(None);
            }
            if metadata.is_dir() {
                pending.push(path.clone());
            }
            entries.push((path, metadata));
        }
    }
    Ok(has_outputs.then_some(entries))
}

/// Returns the text of `.dockerignore`, unless a builder may prefer another file.
fn ignore_rules(context: &Path, dockerfile: &str) -> String {
    let others = [
        ".containerignore".to_owned(),
        format!("{dockerfile}.containerignore"),
        format!("{dockerfile}.dockerignore"),
    ];
    let file = context.join(".dockerignore");
    if !file.is_file() || others.iter().any(|name| context.join(name).exists()) {
        return String::new();
    }
    let bytes = read_start(&file, FILE_MAX_BYTES).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns true if the rules name a directory literally, and no exception can match inside it. The
/// builder applies all rules to the copy, so this only saves time.
fn is_ignored(rules: &str, directory: &Path) -> bool {
    let mut is_ignored = false;
    for rule in rules.lines().map(str::trim).filter(|rule| !rule.starts_with('#')) {
        let pattern = rule.trim_prefix("!").trim_start().trim_prefix("./").trim_prefix("/");
        if rule.starts_with('!') {
            let is_literal = !pattern.contains(['*', '?', '[', '\\']) && !pattern.contains("..");
            let path = Path::new(pattern);
            is_ignored &=
                is_literal && !path.starts_with(directory) && !directory.starts_with(path);
        } else {
            let name = pattern.strip_prefix("**/").filter(|name| !name.is_empty());
            is_ignored |=
                directory == Path::new(pattern) || name.is_some_and(|it| directory.ends_with(it));
        }
    }
    is_ignored
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_skipped_only_if_the_builder_ignores_all_of_it() {
        for (rules, expected) in [
            ("web/node_modules/", true),
            ("**/node_modules\n!.env.example", true),
            ("node_modules", false),
            ("# web/node_modules", false),
            ("**/node_modules\n!web/node_modules/own", false),
            ("**/node_modules\n!**/*.md", false),
        ] {
            assert_eq!(is_ignored(rules, Path::new("web/node_modules")), expected, "{rules}");
        }
    }
}

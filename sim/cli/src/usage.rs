//! Parses the command line. Accepts forms that users know from Compose, and otherwise suggests the
//! equivalent option or command.

mod tips;

use std::ffi::OsString;
use std::path::Path;

use clap::Parser;
use clap::error::{ContextKind, ErrorKind};
use squall_record::untrusted::sanitize;

use crate::args::CliArgs;
use crate::exit::{CommandExit, print_stderr};
use crate::scenarios;

/// The options with a value that may precede the subcommand.
const LEADING_OPTIONS: [&str; 7] =
    ["-f", "--file", "--profile", "--allow-path", "--allow-env", "--allow-external", "--pull"];

/// The subcommands whose FILE argument has a default.
const WITH_DEFAULT_FILE: [&str; 5] = ["run", "sweep", "why", "shrink", "validate"];

/// Parses the arguments, including the program name. Prints errors, `--help` and `--version`.
pub(crate) fn parse(args: impl Iterator<Item = OsString>) -> Result<CliArgs, CommandExit> {
    let mut words = Vec::from_iter(args);
    move_subcommand_first(&mut words);
    if words.get(1).is_some_and(|word| word == "run") && find_option(&words, "--seeds").is_some() {
        print_stderr("note: `--seeds` selects several runs, so this is `squall sweep`");
        words[1] = "sweep".into();
    }
    let parsed = CliArgs::try_parse_from(&words).or_else(|error| {
        let missing = error.get(ContextKind::InvalidArg).map(ToString::to_string);
        let lacks_file = error.kind() == ErrorKind::MissingRequiredArgument
            && missing.is_some_and(|names| names.contains("<FILE"));
        match lacks_file.then(|| with_default_file(words.clone())).flatten() {
            Some(words) => CliArgs::try_parse_from(words),
            None => Err(error),
        }
    });
    parsed.map_err(|mut error| {
        tips::add(&mut error, &words);
        // clap returns `--help` and `--version` as errors. A failure to print them is ignored.
        match sanitize(&error.to_string()).filter(|_| error.use_stderr()) {
            Some(escaped) => print_stderr(escaped.trim_end()),
            None => drop(error.print()),
        }
        if error.use_stderr() { CommandExit::BadInput } else { CommandExit::Passed }
    })
}

/// Moves the subcommand in front of options such as `-f FILE`, which Compose takes before it.
fn move_subcommand_first(words: &mut [OsString]) {
    let mut index = 1;
    let mut has_compose_option = false;
    while let Some(word) = words.get(index).and_then(|word| word.to_str()) {
        let name = word.split('=').next().unwrap_or(word);
        if !word.starts_with('-') {
            if has_compose_option {
                words[1..=index].rotate_right(1);
            }
            return;
        }
        has_compose_option |= LEADING_OPTIONS[..3].contains(&name);
        index += if LEADING_OPTIONS.contains(&word) { 2 } else { 1 };
    }
}

/// Adds a missing FILE argument: the first `-f`, a path after `--logs`, or the current directory.
fn with_default_file(mut words: Vec<OsString>) -> Option<Vec<OsString>> {
    let has_default =
        words.get(1).is_some_and(|word| WITH_DEFAULT_FILE.iter().any(|it| word == it))
            && !words.iter().any(|word| word == "--merge");
    let is_runnable = |path: &str| Path::new(path).exists() && scenarios::resolve(path).is_ok();
    let files = ["-f", "--file"].into_iter().filter_map(|name| find_option(&words, name));
    let logs = find_option(&words, "--logs").filter(|(index, _)| words[*index] == "--logs");
    let file = match (files.min(), logs) {
        (None, Some((index, path))) if is_runnable(&path) => {
            words.remove(index + 1);
            path
        }
        _ if !has_default => return None,
        // A directory or stdin cannot be merged, so it is only the argument.
        (Some((index, path)), _) if path == "-" || Path::new(&path).is_dir() => {
            let has_separate_value = words.get(index + 1).is_some_and(|next| *next == *path);
            words.drain(index..=index + usize::from(has_separate_value));
            path
        }
        (Some((_, path)), _) => path,
        _ => is_runnable(".").then(|| ".".to_owned())?,
    };
    words.insert(2, file.into());
    Some(words)
}

/// Returns the index of an option's first occurrence, and its value or else the next word.
fn find_option(words: &[OsString], name: &str) -> Option<(usize, String)> {
    words.iter().enumerate().find_map(|(index, word)| {
        let value = match word.to_str()?.strip_prefix(name)? {
            "" => words.get(index + 1)?.to_str()?,
            rest => rest.strip_prefix('=')?,
        };
        Some((index, value.to_owned()))
    })
}

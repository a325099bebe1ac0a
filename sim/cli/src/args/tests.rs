//! Checks that help texts, messages and docs mention only commands and options that exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Command, CommandFactory};
use squall_record::{Invocation, Selection};

use super::{CliArgs, child_options};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// The files to scan, as (file name suffix, directory).
const SCANNED: [(&str, &str); 6] = [
    ("README.md", ""),
    (".md", "docs/src"),
    (".md", "examples"),
    (".md", "scenarios"),
    (".rs", "examples"),
    (".rs", "sim"),
];

/// Splits an example command line into arguments, up to a redirection or trailing comment.
fn split_args(line: &str) -> Vec<String> {
    let line = line.split("  ").next().unwrap_or_default();
    let parts = line.split('\'').enumerate();
    let words = parts.flat_map(|(at, part)| match at % 2 {
        0 => part.split_whitespace().map(str::to_owned).collect(),
        _ => vec![part.to_owned()],
    });
    words.take_while(|word| word != ">").collect()
}

/// Returns an error if a possibly incomplete command line uses an unknown subcommand or option.
fn usage_error(all: &Command, mention: &str) -> Option<String> {
    let end = mention.find([';', '|', '>']).unwrap_or(mention.len());
    let words = split_args(&mention[..end]);
    let name = words.first().filter(|word| word.starts_with(char::is_alphabetic))?;
    let Some(command) = all.find_subcommand(name) else {
        return (name != "help").then(|| format!("no command `{name}`"));
    };
    let options: BTreeSet<&str> = command
        .get_arguments()
        .filter_map(|argument| argument.get_long())
        .chain(["help"])
        .collect();
    let mut used = words.iter().filter_map(|word| word.strip_prefix("--"));
    let used = used.find(|option| {
        let end = option.find(|c: char| !c.is_ascii_alphabetic() && c != '-');
        let option = &option[..end.unwrap_or(option.len())];
        !option.is_empty() && !options.contains(option)
    });
    used.map(|option| format!("`squall {name}` has no --{option}"))
}

/// Returns the commands mentioned in backticks or, in Markdown, on their own lines.
fn mentioned_commands(text: &str, is_page: bool) -> impl Iterator<Item = &str> {
    text.match_indices("squall ").filter_map(move |(at, word)| {
        let before = &text[..at];
        let line = before.rsplit('\n').next().unwrap_or_default().trim();
        let is_alone = is_page && ["", "$"].contains(&line);
        let rest = &text[at + word.len()..];
        let end = rest.find(['`', '\n']).unwrap_or(rest.len());
        (is_alone || before.ends_with('`')).then_some(&rest[..end])
    })
}

fn files(directory: &Path, suffix: &str, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if path.is_dir() {
            files(&path, suffix, found);
        } else if path.to_str().is_some_and(|path| path.ends_with(suffix)) {
            found.push(path);
        }
    }
}

#[test]
fn clap_definition_is_valid() {
    CliArgs::command().debug_assert();
}

#[test]
fn child_process_gets_the_credentials_of_a_request() {
    let curl = "curl -u ann:hunter2x -d name=x localhost:8080/orders";
    let requests = vec![squall_testbed::masked_option(curl)];
    let invocation = Invocation::default();
    let selection = Selection { requests, ..Selection::default() };
    assert_eq!(invocation.options(&selection, None), ["--request", "*** POST /orders"]);
    assert_eq!(child_options(&invocation, &selection, None), ["--request", curl]);
}

#[test]
fn help_examples_parse_and_their_files_exist() {
    let mut all = CliArgs::command();
    all.build();
    let mut commands: Vec<Command> = all.get_subcommands().cloned().collect();
    commands.push(all);
    let arguments = commands.iter().flat_map(Command::get_arguments);
    let options: BTreeSet<String> =
        arguments.filter_map(|it| it.get_long()).map(str::to_owned).collect();

    let mut examples_checked = 0;
    for command in &mut commands {
        let help = command.render_long_help().to_string();
        // Join continuation lines.
        let pieces: Vec<&str> = help.split("\\\n").map(str::trim_start).collect();
        let help = pieces.concat();
        let lines = help.lines().map(str::trim);
        let (examples, others): (Vec<_>, Vec<_>) = lines
            .flat_map(|line| line.split("; "))
            .flat_map(|line| line.split(" | "))
            .partition(|line| line.starts_with("squall "));

        for example in examples {
            // `auto` would read an environment variable.
            let project = format!(" '{ROOT}/examples/tutorials/failover' ");
            let command = example.replace("squall init  ", "squall init .  ");
            let words = split_args(&command.replace("auto/", "0/").replace(" . ", &project));
            for word in words.iter().filter(|word| word.starts_with("scenarios")) {
                assert!(Path::new(ROOT).join(word).exists(), "{example}");
            }
            let parsed = CliArgs::command().try_get_matches_from(words);
            assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
            examples_checked += 1;
        }

        let words =
            others.iter().flat_map(|line| line.split([' ', '`', '(', '[', ']', '.', ',', '=']));
        let mentioned = words.filter_map(|word| word.strip_prefix("--"));
        for option in mentioned.filter(|word| word.starts_with(char::is_alphabetic)) {
            assert!(options.contains(option), "{}: --{option}", command.get_name());
        }
    }
    assert!(examples_checked > 30, "{examples_checked}");
}

#[test]
fn docs_mention_only_existing_commands_and_options() {
    let mut all = CliArgs::command();
    all.build(); // adds the global options to the subcommands
    let mut errors = Vec::new();
    let mut count = 0;
    for (suffix, directory) in SCANNED {
        let mut found = Vec::new();
        match directory {
            "" => found.push(Path::new(ROOT).join(suffix)),
            directory => files(&Path::new(ROOT).join(directory), suffix, &mut found),
        }
        for path in found {
            let text = fs::read_to_string(&path).unwrap();
            for command in mentioned_commands(&text, suffix != ".rs") {
                count += 1;
                let error =
                    usage_error(&all, command).map(|why| format!("{}: {why}", path.display()));
                errors.extend(error);
            }
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    assert!(count > 200, "{count}");
}

//! Tips for the options and commands of Compose, kubectl and k6.

use std::ffi::OsString;
use std::path::Path;

use clap::CommandFactory;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::args::CliArgs;
use crate::scenarios;

/// Unknown subcommands, separated by spaces, and their tip.
const COMMANDS: [(&str, &str); 9] = [
    (
        "up start apply test simulate",
        "use `squall run FILE`, which starts, tests and stops the system",
    ),
    ("logs log", "use `squall run FILE --logs SERVICE`"),
    ("exec attach shell", "use `squall inspect FILE --shell SERVICE`"),
    (
        "down stop rm delete prune",
        "a run stops by itself; `squall clean` removes what a killed run left",
    ),
    ("config check lint", "use `squall validate FILE`"),
    ("ps get status describe", "nothing runs in the background; use `squall run FILE`"),
    ("new create", "use `squall init FILE --expand`"),
    ("build pull", "`squall run FILE` obtains the images that it needs"),
    ("version", "use `squall --version`"),
];

/// Unknown options, separated by spaces, and their tip.
const OPTIONS: [(&str, &str); 14] = [
    (
        "-f --file --profile",
        "pass the file as an argument; a scenario selects several with `system: {compose: [A, B], profiles: [NAME]}`",
    ),
    (
        "-o --out --output --json --summary-export",
        "use `--format json` for JSON on stdout, or `squall run FILE --record run.json`",
    ),
    (
        "--duration --time --timeout",
        "a phase's `for` sets the duration; `squall init FILE --expand` prints a scenario to edit",
    ),
    (
        "-u --vus --users --rate --rps -i --iterations",
        "a client's `rate` or `users` sets the load; `squall init FILE --expand` prints a scenario to edit",
    ),
    (
        "-e --env --env-file --set",
        "set variables in `.env` or `system.environment`; `--allow-env NAME` passes an exported one",
    ),
    ("--dry-run --check", "use `squall validate FILE`"),
    ("-n --namespace", "set `system.namespace` in the scenario"),
    (
        "--kubeconfig --kube-context",
        "use `--on kubernetes --context NAME`; kubectl reads KUBECONFIG",
    ),
    ("-d --detach --wait", "a run is always in the foreground, and stops the system when it ends"),
    ("--build", "images are built on every run, unless `--no-build` is set"),
    ("--scale --replicas", "set `system: {scale: {SERVICE: 3}}` in the scenario"),
    ("--docker --kubernetes --k8s --platform", "use `--on docker` or `--on kubernetes`"),
    ("--debug --log-level --follow", "use `squall run FILE --verbose --logs`"),
    ("--runs --repeat --count", "use `squall sweep FILE --seeds 0..100`"),
];

/// Replaces clap's suggestions, which are based on spelling, if there is a better one.
pub(super) fn add(error: &mut clap::Error, words: &[OsString]) {
    let subcommand = words.get(1).and_then(|word| word.to_str()).unwrap_or_default();
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let argument = context(ContextKind::InvalidArg);
    let value = context(ContextKind::InvalidValue);
    let tip = match error.kind() {
        ErrorKind::InvalidSubcommand => command_tip(&context(ContextKind::InvalidSubcommand)),
        ErrorKind::UnknownArgument => quoting_tip(words)
            .or_else(|| argument_tip(&argument, subcommand, &context(ContextKind::SuggestedArg))),
        ErrorKind::ValueValidation
            if argument == "--seed <N>" && value.contains(['.', '-', ',']) =>
        {
            Some("use `--seeds 0..100` for several seeds".to_owned())
        }
        ErrorKind::MissingRequiredArgument if argument == "<FILE>" && subcommand == "run" => {
            scenarios::resolve(".").err()
        }
        _ => None,
    };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
}

fn command_tip(name: &str) -> Option<String> {
    lookup(&COMMANDS, name)
        .or_else(|| Path::new(name).exists().then(|| format!("use `squall run {name}`")))
}

/// Returns a tip if an option that takes a command has only the command's first word.
fn quoting_tip(words: &[OsString]) -> Option<String> {
    words.windows(2).find_map(|pair| {
        let option = pair[0].to_str()?;
        let value = pair[1].to_str()?;
        let is_first_word = value == "curl" || (value.ends_with(':') && !value.contains(' '));
        (["--request", "--test"].contains(&option) && is_first_word)
            .then(|| format!("quote the whole command: {option} '{value} …'"))
    })
}

/// `similar` is clap's suggestion, or empty.
fn argument_tip(argument: &str, subcommand: &str, similar: &str) -> Option<String> {
    let all = CliArgs::command();
    if !argument.starts_with('-') {
        return (subcommand == "run").then(|| {
            "a run takes one FILE: `-f A -f B` merges Compose files, `squall sweep A B` runs several \
             scenarios, and `--logs A,B` selects services"
                .to_owned()
        });
    }
    let is_command = all.find_subcommand(subcommand).is_some();
    let owners = all.get_subcommands().filter(|command| {
        let mut options = command.get_arguments().filter(|option| !option.is_hide_set());
        options.any(|option| {
            option.get_long().is_some_and(|name| argument.strip_prefix("--") == Some(name))
        })
    });
    let owners = Vec::from_iter(owners.map(|command| format!("`squall {}`", command.get_name())));
    if !is_command && !owners.is_empty() {
        return Some(format!("put it after the command: {}", owners.join(", ")));
    }
    lookup(&OPTIONS, argument).or_else(|| match &owners[..] {
        _ if squall_host::diagnostic::is_typo(argument, similar) => None,
        [] if similar.is_empty() && is_command => {
            Some(format!("`squall {subcommand} --help` lists the options"))
        }
        [] => None,
        _ => Some(format!("it is an option of {}", owners.join(", "))),
    })
}

fn lookup(table: &[(&str, &str)], word: &str) -> Option<String> {
    let row = table.iter().find(|(words, _)| words.split(' ').any(|known| known == word));
    row.map(|(_, tip)| (*tip).to_owned())
}

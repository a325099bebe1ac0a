//! The command lines that repeat a run.

use std::fmt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Selection;
use crate::untrusted::is_unprintable;

/// The program name and the global options of a command line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Invocation {
    /// `squall`, or the name of a custom binary.
    pub program: String,
    /// The `--allow-…` options, without quoting. Those of a saved record are never applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_build: bool,
    /// Whether `--pull` allowed pulls, if it was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allows_pulls: Option<bool>,
}

/// A command line that selects a run. It omits the subcommand, because several subcommands accept
/// the same arguments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replay {
    #[serde(flatten)]
    pub invocation: Invocation,
    pub file: String,
    #[serde(flatten)]
    pub selection: Selection,
    pub seed: Option<u64>,
    /// Options of `squall run` that a replay does not accept, such as `--on`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run_options: Vec<String>,
}

/// The command that repeats a Rust test. Its `Display` output is quoted for a POSIX shell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TestReplay {
    pub package: Option<String>,
    pub test: Option<String>,
    /// The name of a real platform.
    pub platform: Option<String>,
    /// `None` selects all seeds.
    pub seed: Option<u64>,
    /// The first digits of the trace hash that the run must reproduce.
    pub trace: Option<String>,
}

impl fmt::Display for TestReplay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |before: &str, value: &Option<String>, after: &str| {
            value
                .as_ref()
                .map(|it| format!("{before}{}{after}", shell_quote(it)))
                .unwrap_or_default()
        };
        let parts = [
            part("SQUALL_ON=", &self.platform, " "),
            part("SQUALL_SEED=", &self.seed.map(|seed| seed.to_string()), " "),
            part("SQUALL_TRACE=", &self.trace, " "),
            "cargo test".to_owned(),
            part(" --features squall/", &self.platform, ""),
            part(" -p ", &self.package, ""),
            part(" -- --exact ", &self.test, ""),
        ];
        f.write_str(&parts.concat())
    }
}

impl Invocation {
    pub fn replay(
        &self,
        file: impl AsRef<Path>,
        selection: &Selection,
        seed: Option<u64>,
    ) -> Replay {
        Replay {
            invocation: self.clone(),
            file: file.as_ref().display().to_string(),
            selection: selection.clone(),
            seed,
            run_options: Vec::new(),
        }
    }

    /// Returns the `run` command of one seed.
    pub fn run_command(&self, file: impl AsRef<Path>, selection: &Selection, seed: u64) -> String {
        self.replay(file, selection, Some(seed)).command("run")
    }

    /// Returns the options that select a run of a file, without quoting.
    pub fn options(&self, selection: &Selection, seed: Option<u64>) -> Vec<String> {
        let mut options = selection.to_args();
        options.extend(seed.iter().flat_map(|seed| ["--seed".to_owned(), seed.to_string()]));
        options.extend(self.grants.iter().cloned());
        options.extend(self.no_build.then(|| "--no-build".to_owned()));
        // A repeated run needs the same images, although their tags may have moved.
        let pull = self.allows_pulls.map(|allows| if allows { "missing" } else { "never" });
        options.extend(pull.map(|policy| format!("--pull={policy}")));
        options
    }
}

impl Replay {
    /// Returns the command line for a subcommand such as `run`, quoted for a POSIX shell.
    pub fn command(&self, subcommand: &str) -> String {
        let options = self.invocation.options(&self.selection, self.seed);
        let file = as_operand(PathBuf::from(&self.file)).display().to_string();
        let start = [self.invocation.program.as_str(), subcommand, file.as_str()].into_iter();
        let words = start.chain(options.iter().chain(&self.run_options).map(String::as_str));
        Vec::from_iter(words.map(shell_quote)).join(" ")
    }

    /// Returns the `shrink` command for the default failure, or for one that `--failure` selects.
    pub fn shrink_command(&self, failure: Option<&str>) -> String {
        let option = failure.map(|text| format!(" --failure {}", shell_quote(text)));
        self.command("shrink") + &option.unwrap_or_default()
    }

    /// Makes a command from an untrusted record safe to run. It keeps the selected run and the
    /// restrictions, and takes the program and the permissions from `reader`. Returns the recorded
    /// options that it omits, without quoting.
    pub fn restrict_to(&mut self, reader: &Invocation) -> Vec<String> {
        let recorded = std::mem::replace(&mut self.invocation, reader.clone());
        self.invocation.no_build |= recorded.no_build;
        let mut omitted = std::mem::take(&mut self.run_options);
        if recorded.grants != reader.grants {
            omitted.extend(recorded.grants);
        }
        match (reader.allows_pulls, recorded.allows_pulls) {
            (None, Some(false)) => self.invocation.allows_pulls = Some(false),
            (None, Some(true)) => omitted.push("--pull=missing".to_owned()),
            _ => {}
        }
        omitted
    }
}

/// Prefixes a path that a command would otherwise parse as an option.
pub fn as_operand(path: PathBuf) -> PathBuf {
    if path.to_string_lossy().starts_with('-') { Path::new(".").join(path) } else { path }
}

/// Quotes a word for a POSIX shell. The result is one line without control characters, so escaping
/// it for a report cannot change the quoting.
pub fn shell_quote(word: &str) -> String {
    let is_plain = |char: char| char.is_alphanumeric() || "%+,-./:=@_".contains(char);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    if !word.contains(|char: char| char.is_control() || is_unprintable(char)) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    // With only octal escapes, this is one word even in a shell that lacks `$'…'`.
    let escape = |byte: u8| match byte {
        b' '..=b'~' if !b"'\\".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    };
    format!("$'{}'", String::from_iter(word.bytes().map(escape)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_one_operand_on_one_line() {
        let invocation = Invocation { program: "squall".to_owned(), ..Invocation::default() };
        for (file, operand) in [
            ("s.yaml; touch pwned #", "'s.yaml; touch pwned #'"),
            ("--allow-path=/", "./--allow-path=/"),
            ("", "''"),
            ("a\n'\\\u{1b}[", r"$'a\012\047\134\033['"),
        ] {
            let command = invocation.run_command(file, &Selection::default(), 1);
            assert_eq!(command, format!("squall run {operand} --seed 1"));
        }
    }
}

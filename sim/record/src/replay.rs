//! The command lines that repeat a run.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::Selection;

/// The program name and the global options of a command line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invocation {
    /// `squall`, or the name of a custom binary.
    pub program: String,
    /// The `--allow-…` options, without quoting. They are printed, but never applied from a record.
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replay {
    #[serde(flatten)]
    pub invocation: Invocation,
    pub file: String,
    #[serde(flatten)]
    pub selection: Selection,
    pub seed: Option<u64>,
    /// Options of `squall run` that `squall replay` does not accept, such as `--shell`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run_options: Vec<String>,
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
        let start = [&self.invocation.program, subcommand, &self.file].into_iter();
        let words = start.chain(options.iter().chain(&self.run_options).map(String::as_str));
        Vec::from_iter(words.map(quote)).join(" ")
    }
}

fn quote(word: &str) -> String {
    if word.chars().all(|char| char.is_alphanumeric() || "%+,-./:=@_".contains(char)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

//! Interface for the emulated commands of an image.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use squall_host::Host;
use squall_host::command::CommandOutput;

/// A command with parsed arguments, which can run any number of times.
pub trait ShellTool: fmt::Debug + Send + Sync {
    fn run<'a>(&'a self, at: ToolContext<'a>) -> BoxFuture<'a, CommandOutput>;
}

#[derive(Clone, Copy)]
pub struct ToolContext<'a> {
    pub host: &'a Host,
    pub env: &'a BTreeMap<String, String>,
    pub input: &'a str,
}

impl ToolContext<'_> {
    /// Returns the command-line option `own` if it is set, and otherwise the value of the
    /// environment variable `variable`.
    pub fn option_or_env(&self, own: &Option<String>, variable: &str) -> Option<String> {
        own.clone().or_else(|| self.env.get(variable).cloned())
    }
}

/// A command's names and its argument parser.
#[derive(Clone, Copy, Debug)]
pub struct KnownTool {
    pub names: &'static [&'static str],
    /// Parses the arguments after the command name. The error describes the unsupported part.
    pub parse: fn(&str, &[&str]) -> ParsedTool,
}

impl KnownTool {
    pub const fn new(
        names: &'static [&'static str],
        understand: fn(&str, &[&str]) -> ParsedTool,
    ) -> Self {
        Self { names, parse: understand }
    }
}

/// A runnable command, or a description of its unsupported arguments.
pub type ParsedTool = Result<Arc<dyn ShellTool>, String>;

/// Converts a parser's result into a [`ParsedTool`].
///
/// # Errors
/// Returns the error in `tool`.
pub fn into_parsed_tool(tool: Result<impl ShellTool + 'static, String>) -> ParsedTool {
    tool.map(|tool| Arc::new(tool) as Arc<dyn ShellTool>)
}

//! Replaces `squall watch` when the `dashboard` feature is disabled, with an error that explains
//! how to enable it.

pub(crate) mod args;

use squall_scenario::ProgramRegistry;

use crate::exit::{CommandResult, reject_input};
use crate::watch::args::WatchArgs;

pub(crate) fn watch(_: &WatchArgs, _: &ProgramRegistry) -> CommandResult {
    let diagnostic = squall_host::Diagnostic::new("this build does not include the dashboard");
    Err(reject_input(diagnostic.help(
        "add the feature `dashboard` to `squall` in your Cargo.toml, or run `cargo run --features all -- watch …` in the Squall repository",
    )))
}

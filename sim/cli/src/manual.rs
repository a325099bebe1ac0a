//! `squall completions` and `squall man`, generated from the same definitions as `--help`.

use std::io::{self, Write};
use std::path::Path;

use clap::CommandFactory;
use clap_complete::Shell;

use crate::args::CliArgs;
use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout, print_stderr};

const NAME: &str = "squall";

pub(crate) fn completions(shell: Shell) -> CommandResult {
    let mut text = Vec::new(); // clap_complete panics on a closed pipe
    clap_complete::generate(shell, &mut CliArgs::command(), NAME, &mut text);
    check_stdout(io::stdout().lock().write_all(&text))?;
    Ok(CommandExit::Passed)
}

/// Writes a man page for each command.
pub(crate) fn pages(directory: &Path) -> CommandResult {
    let made = std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(CliArgs::command(), directory));
    let shown = directory.display();
    made.map_err(|error| bad_input(format_args!("{shown}: {error}")))?;
    print_stderr(format_args!("wrote man pages to {shown}; try `man -l {shown}/{NAME}.1`"));
    Ok(CommandExit::Passed)
}

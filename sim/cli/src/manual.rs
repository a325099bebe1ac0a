//! `squall completions` and `squall man`, generated from the same definitions as `--help`.

use std::io::{self, Write};
use std::path::Path;

use clap::{Command, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;
use squall_container::ProjectBoundary;
use squall_view::output::OutputFormat;

use crate::args::CliArgs;
use crate::exit::{CommandExit, CommandResult, bad_input, check_stdout, print_stderr};
use crate::files;

const NAME: &str = "squall";

pub(crate) fn completions(shell: Shell) -> CommandResult {
    let mut text = Vec::new(); // clap_complete panics on a closed pipe
    clap_complete::generate(shell, &mut CliArgs::command(), NAME, &mut text);
    check_stdout(io::stdout().lock().write_all(&text))?;
    Ok(CommandExit::Passed)
}

/// Writes a man page for each command.
pub(crate) fn pages(directory: &Path) -> CommandResult {
    let shown = directory.display();
    ProjectBoundary::check_output(&directory.join(NAME)).map_err(bad_input)?;
    std::fs::create_dir_all(directory)
        .map_err(|error| bad_input(format_args!("{shown}: {error}")))?;
    let mut command = CliArgs::command().disable_help_subcommand(true);
    command.build();
    write_pages(&command, directory)?;
    print_stderr(format_args!("wrote man pages to {shown}; try `man -l {shown}/{NAME}.1`"));
    Ok(CommandExit::Passed)
}

/// Writes the man pages of a command and of its subcommands.
fn write_pages(command: &Command, directory: &Path) -> Result<(), CommandExit> {
    let page = Man::new(command.clone());
    let file = directory.join(page.get_filename());
    files::check(&file, OutputFormat::MAN_PAGE)?;
    files::write(&file, |out| page.render(out))?;
    let mut subcommands = command.get_subcommands().filter(|command| !command.is_hide_set());
    subcommands.try_for_each(|command| write_pages(command, directory))
}

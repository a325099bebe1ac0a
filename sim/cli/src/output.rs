//! `--verbose` and `--quiet`, JSON output, and the width of the terminal.

use std::fmt::Display;
use std::io::{self, Write};
use std::os::fd::AsFd;

use serde::Serialize;
use squall_record::Versioned;
use squall_report::text::{self, TextReport, Verbosity};

use crate::exit::print_stderr;
use crate::text_stdout::TextStdout;

/// Maximum line width, and the width of output that does not go to a terminal.
const WIDTH_MAX: usize = 120;

/// The options that select how much of a run is printed.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct OutputArgs {
    /// Also print each container, phase and fault, and all assumptions, notes and ignored settings
    #[arg(short, long)]
    verbose: bool,
    /// Print only the verdict line
    #[arg(short, long, conflicts_with = "verbose")]
    quiet: bool,
}

impl OutputArgs {
    pub(crate) fn verbosity(self) -> Verbosity {
        match (self.verbose, self.quiet) {
            (true, _) => Verbosity::Verbose,
            (_, true) => Verbosity::Quiet,
            _ => Verbosity::Normal,
        }
    }

    /// Returns a text report that writes to stdout.
    pub(crate) fn report(self) -> TextReport<TextStdout> {
        TextReport::with_layout(TextStdout::default(), self.verbosity(), width(io::stdout()))
    }

    /// Prints a wrapped note or warning to stderr, unless `--quiet` is set.
    pub(crate) fn print_note(self, note: impl Display) {
        if !self.quiet {
            print_stderr(text::wrap(&note.to_string(), width(io::stderr())));
        }
    }
}

/// Prints the fields of a result and the format number to stdout, as indented JSON.
pub(crate) fn print_json(result: &impl Serialize) -> io::Result<()> {
    print_indented(&Versioned::new(result))
}

pub(crate) fn print_indented(value: &impl Serialize) -> io::Result<()> {
    let mut out = io::stdout().lock();
    serde_json::to_writer_pretty(&mut out, value)?;
    writeln!(out)
}

/// Returns the number of columns at which lines written to `stream` are wrapped.
pub(crate) fn width(stream: impl AsFd) -> usize {
    match rustix::termios::tcgetwinsize(stream) {
        Ok(size) if size.ws_col > 0 => WIDTH_MAX.min(size.ws_col.into()),
        _ => WIDTH_MAX,
    }
}

//! `--stacks` and `--core`: reads the guests at one virtual time, and prints the result.

use std::fs::Permissions;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use serde::Serialize;
use squall_inspect::{CoreRequest, GuestState, GuestStateRequest};
use squall_record::RunRecord;
use squall_record::dump::{CoreFile, StackDump};
use squall_report::dump;
use tempfile::TempDir;

use super::InspectArgs;
use crate::exit::{CommandExit, bad_input, check_stdout, inconclusive, print_stderr, setup_error};
use crate::options::Format;
use crate::output::print_json;
use crate::text_stdout::TextStdout;

pub(super) struct GuestQuery<'a> {
    args: &'a InspectArgs,
    at: Duration,
    is_at_crash: bool,
    /// The directory of the core files. It is outside the project, where a run could see them.
    directory: Option<TempDir>,
}

#[derive(Serialize)]
struct Output {
    stacks: Vec<StackDump>,
    cores: Vec<CoreFile>,
}

impl<'a> GuestQuery<'a> {
    /// `original` is the record from which `at` was derived, if there is one.
    pub(super) fn new(
        args: &'a InspectArgs,
        at: Duration,
        original: Option<&RunRecord>,
    ) -> Result<Self, CommandExit> {
        let create = |_| {
            let private = Permissions::from_mode(0o700);
            tempfile::Builder::new().prefix("squall-cores-").permissions(private).tempdir()
        };
        let directory = args.core.as_ref().map(create).transpose().map_err(setup_error)?;
        let mut dumps = original.into_iter().flat_map(|record| &record.stacks);
        let is_at_crash = dumps.any(|it| it.is_crash() && Duration::from_micros(it.at_us) == at);
        Ok(Self { args, at, is_at_crash, directory })
    }

    pub(super) fn request(&self) -> GuestStateRequest {
        let cores = self.args.core.as_deref().zip(self.directory.as_ref());
        let cores = cores.map(|(target, directory)| CoreRequest {
            target: target.into(),
            directory: directory.path().to_owned(),
        });
        GuestStateRequest {
            at: self.at,
            is_at_crash: self.is_at_crash,
            has_stacks: self.args.stacks,
            cores,
        }
    }

    /// Prints the state, or why there is none. The core files remain only if there is no error.
    pub(super) fn print(
        self,
        state: Option<GuestState>,
        record: &RunRecord,
    ) -> Result<(), CommandExit> {
        let at_s = self.at.as_secs_f64();
        let Some(GuestState { stacks, cores }) = state else {
            let end_s = record.summary.virtual_ms as f64 / 1e3;
            return Err(inconclusive(format_args!(
                "error: the run ended at {end_s}s, before {at_s}s"
            )));
        };
        let cores = cores.map_err(|error| {
            bad_input(format_args!(
                "cannot write a core file: {error}\n  help: TMPDIR selects the directory"
            ))
        })?;
        if let Some(target) = self.args.core.as_ref().filter(|_| cores.is_empty()) {
            return Err(no_process(&format!("`{target}`"), at_s));
        }
        if self.args.stacks && stacks.is_empty() {
            return Err(no_process("any container", at_s));
        }
        if let Some(directory) = self.directory.map(TempDir::keep) {
            print_stderr(format_args!(
                "warning: the core files in {} are not masked, and may contain secrets",
                directory.display()
            ));
        }
        check_stdout(Output { stacks, cores }.write(self.args.format))
    }
}

impl Output {
    fn write(&self, format: Format) -> io::Result<()> {
        if format == Format::Json {
            return print_json(self);
        }
        let mut out = TextStdout::default();
        let stacks = self.stacks.iter().flat_map(|it| dump::stack_lines(it, usize::MAX));
        let mut lines = stacks.chain(self.cores.iter().flat_map(dump::core_lines));
        lines.try_for_each(|line| writeln!(out, "{line}"))
    }
}

fn no_process(target: &str, at_s: f64) -> CommandExit {
    inconclusive(format_args!(
        "error: no process of {target} is running at {at_s}s\n  help: select another time with \
         `--at`; emulators, the stub and Rust services have no process"
    ))
}

//! `squall watch`: replays a run in a terminal dashboard, with variable speed and seeking.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | [`playback`] | the playback position and key handling |
//! | [`screen`] | terminal setup, event loop and restoration |
//! | [`render`] | renders a frame to a buffer |
//! | [`plain`] | text output when stdout is not a terminal |
//!
//! All displayed data comes from `squall_report::watch`.

pub(crate) mod args;
mod plain;
mod playback;
mod render;
mod screen;

use std::io::{IsTerminal, stdout};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use indicatif::ProgressBar;
use squall_record::{PhaseView, RunRecord};
use squall_report::watch::Watch;
use squall_runner::{ProgressListener, RunError, RunOptions};
use squall_scenario::ProgramRegistry;

use crate::exit::{
    CommandExit, CommandResult, check_stdout, print_stderr, setup_error, simulator_error,
};
use crate::options::RunSelection;
use crate::sweep::progress::bar;
use crate::watch::args::WatchArgs;
use crate::watch::playback::Playback;
use crate::{explore, record};

/// Runs `squall watch`. The exit status is the run's verdict.
pub(crate) fn watch(args: &WatchArgs, programs: &ProgramRegistry) -> CommandResult {
    let record = match (&args.record, &args.file) {
        (Some(file), _) => record::read(file)?,
        (None, Some(file)) => simulate(file, &args.selection, programs)?,
        // Unreachable: clap requires one of the two.
        (None, None) => return Err(CommandExit::BadInput),
    };
    let watch = Watch::new(&record);
    if stdout().is_terminal() {
        screen::show(&watch, Playback::new(&watch, args.speed)).map_err(setup_error)?
    } else {
        check_stdout(plain::print(&mut stdout().lock(), &watch))?
    }
    Ok(record.summary.verdict.into())
}

/// Runs a scenario and returns its record.
fn simulate(
    file: &Path,
    chance: &RunSelection,
    programs: &ProgramRegistry,
) -> Result<RunRecord, CommandExit> {
    let (plan, seed) = explore::open(file, chance, programs)?;
    // A progress bar on terminals, updated after each phase.
    let bar = bar(plan.scenario.phases.len() as u64, "{bar:30} {pos} of {len} phases, {msg}");
    bar.set_message("starting the system");
    bar.tick();
    let options = RunOptions { seed, ..RunOptions::default() };
    let record = squall_platform_simulated::run(
        &plan,
        squall_service::exec,
        &options,
        Arc::new(Bar(bar.clone())),
    );
    bar.finish_and_clear();
    record.map_err(|error| {
        let is_broken = matches!(error, RunError::Simulator { .. });
        let exit = simulator_error(error);
        if is_broken {
            let replay = explore::command("run", file, &chance.with_seed(seed));
            print_stderr(format_args!("  replay: {replay}"));
        }
        exit
    })
}

struct Bar(ProgressBar);

impl ProgressListener for Bar {
    fn system_is_up(&self, at: Duration) {
        let message = format!("up after {:.1} s", at.as_secs_f64());
        self.0.set_message(message);
    }

    fn phase_ended(&self, view: PhaseView<'_>) {
        let message = format!("\"{}\" finished", view.phase.name);
        self.0.set_message(message);
        self.0.inc(1);
    }
}

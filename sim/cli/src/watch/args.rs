//! Arguments of `squall watch`.

use std::path::PathBuf;

use crate::options::RunSelection;
use crate::scenarios;

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct WatchArgs {
    /// The scenario to run and then replay
    #[arg(
        value_name = "FILE",
        value_parser = scenarios::file,
        required_unless_present = "record",
        conflicts_with = "record"
    )]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) selection: RunSelection,
    /// Replay a record written by `squall run --record`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "explore", "variant"])]
    pub(crate) record: Option<PathBuf>,
    /// Playback speed, in virtual seconds per real second: 0.25 to 100
    #[arg(long, value_name = "X", default_value_t = 1.0, value_parser = speed)]
    pub(crate) speed: f64,
}

const EXAMPLES: &str = "\
Keys:
  space         pause, resume             + -    faster, slower
  left right    seek by 5 s               n p    next phase, previous phase
  Home End      jump to start, end        q      quit

Examples:
  squall watch scenarios/postgres-compose/kill-backend.yaml --speed 5
  squall run FILE --record run.json; squall watch --record run.json
  squall watch --record run.json | less      one frame for each phase, as text

Exit status: the same as for `squall run`";

fn speed(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(speed) if (0.25..=100.0).contains(&speed) => Ok(speed),
        _ => Err("expected a number from 0.25 to 100".to_owned()),
    }
}

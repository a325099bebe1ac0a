//! Replaces the `docker` module when the `docker` feature is disabled.

use std::sync::Arc;

use squall_platform_common::CleanupReport;
use squall_record::RunRecord;
use squall_runner::{ProgressListener, RunOptions};
use squall_testbed::PlannedRun;

use crate::exit::{CommandExit, bad_input};

const UNSUPPORTED: &str =
    "this build has no Docker support; `cargo squall` builds with all features";

pub(crate) fn run(
    _: &PlannedRun,
    _: &RunOptions,
    _: Arc<dyn ProgressListener>,
) -> Result<RunRecord, CommandExit> {
    Err(bad_input(UNSUPPORTED))
}

pub(crate) fn clean() -> Result<CleanupReport, String> {
    Err(UNSUPPORTED.to_owned())
}

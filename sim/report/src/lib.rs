//! Builds human- and machine-readable reports from the record of a run or the results of a sweep,
//! which are their only input.
//!
//! | module | contents |
//! |---|---|
//! | [`text`] | terminal output: the results and their causes, optionally with each phase |
//! | [`activity`] | what the target of a fault was doing |
//! | [`metrics`] | per-phase metrics and their comparison tolerance |
//! | [`json`] | the summary and the full record as JSON |
//! | [`page`] | one or more runs as an HTML page with charts |
//! | [`comparison`] | differences between two runs, platforms or configurations |
//! | [`sweep`] | the summary of a sweep |
//! | [`table`] | one row of results per scenario or variant |
//! | [`junit`] | checks as JUnit test cases |
//! | [`markdown`] | a summary for a pull request |
//! | [`perfetto`] | a trace for ui.perfetto.dev |
//! | [`history`] | Jepsen-style histories and their diagrams |
//! | [`dump`] | the stacks of guest processes, and the commands that open a core file |
//! | [`replay`] | the replay command of a run |
//! | [`request_trace`] | one request's path, as text or a space-time diagram |
//! | [`failure`] | a failed check, and what changed before it |
//! | [`causality`] | when a failure became inevitable, as text |
//!
//! Text output always contains ANSI styles; the CLI strips them with `anstream` if the stream is
//! not a terminal. No information is conveyed by colour alone. Out of scope: evaluating checks, and
//! how the run was executed.

pub mod activity;
pub mod causality;
mod changes;
mod checks;
pub mod comparison;
mod containers;
mod coverage;
pub mod dump;
mod escape;
mod evidence;
mod experiments;
mod explanation;
mod exposure;
pub mod failure;
mod headline;
pub mod history;
pub mod json;
pub mod junit;
pub mod markdown;
pub mod metrics;
mod operation;
mod outages;
pub mod page;
pub mod perfetto;
mod phases;
mod prior_failures;
mod reasons;
pub mod replay;
pub mod request_trace;
mod sparkline;
pub mod sweep;
pub mod table;
mod termination;
pub mod text;
mod time;
mod timeline;
mod values;

/// A marker near the start of a file that identifies it as Squall's output.
const MARK: &str = "<!-- Written by Squall -->";

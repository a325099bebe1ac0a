//! Parses scenario files and validates them against the system that they reference.
//!
//! | module | purpose |
//! |---|---|
//! | [`mod@file`] | the scenario file format, with line numbers for errors |
//! | [`plan`] | a scenario validated against its system |
//! | [`timeline`] | the schedule of phases, steps and client load |
//! | [`members`] | pods and containers as seen by chaos selectors |
//! | `expected` | compares a run's result with the `expected` key |
//! | `secrets` | collects the project's secrets, and masks them in output |
//! | `servers` | distinguishes servers from services that only run commands |
//! | [`units`] | durations, percentages, rates, comparisons |
//!
//! Out of scope: running scenarios. This crate does not depend on the engine, the guest runtime or
//! Docker, so tools that only read scenarios do not need them.

mod expected;
pub mod file;
pub mod members;
pub mod plan;
mod secrets;
mod servers;
pub mod timeline;

pub use squall_units as units;

pub use file::Scenario;
pub use plan::{
    ImageLookup, ImageReplacement, ManifestSource, OutlineUnit, PlannedSystem, ProgramRegistry,
    ProjectPermissions, ScenarioPlan, SystemOutline, TestHarness, TestTemplate, WorkloadClient,
};
pub use secrets::{Secrets, is_credential_name, mask_body_credentials, mask_credentials};
pub use servers::may_be_http;

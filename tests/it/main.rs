//! Workspace-wide tests.
//!
//! | module | what it checks |
//! |---|---|
//! | `app` | a Compose project runs with stubs and no configuration |
//! | `architecture` | dependency rules, licences and module comments |
//! | `databases` | the effect of disk faults on a database |
//! | `dates` | `Date` headers use each host's clock |
//! | `determinism` | a seed gives the same trace in different processes |
//! | `engine` | time, network, disk and CPU as observed by a simulated host |
//! | `fuzz` | SplitDim and the counter under fault schedules that proptest generates |
//! | `injected_bugs` | deliberately injected bugs are detected |
//! | `invariants` | registered invariants parse, serialize and match the book |
//! | `kubernetes` | Kubernetes steps are validated and executed |
//! | `limits`, `reference` | generated book pages are up to date |
//! | `names` | paths and identifiers in the book exist |
//! | `phrases` | text uses standard terms |
//! | `reference_systems` | scenarios in `scenarios/` have their expected results |
//! | `book_output` | output quoted in the book matches a real run |
//! | `security` | each promise in `SECURITY.md` names a test that exists |
//! | `simulator_errors` | a simulator error produces no verdict |
//! | `tutorials` | systems modelled on common tutorials pass |
//!
//! Out of scope: tests of a single crate other than the engine; they are in that crate.
#![allow(clippy::unwrap_used)]

mod app;
mod architecture;
mod book_output;
mod databases;
mod dates;
mod determinism;
mod engine;
mod fuzz;
#[cfg(debug_assertions)] // Release builds contain no injected bugs.
mod injected_bugs;
mod invariants;
mod kubernetes;
mod limits;
mod names;
mod phrases;
mod reference;
mod reference_systems;
mod security;
mod simulator_errors;
mod tutorials;

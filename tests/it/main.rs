//! Workspace-wide tests.
//!
//! | module | what it checks |
//! |---|---|
//! | `app` | a Compose project runs with stubs and no configuration |
//! | `architecture` | dependency rules, licences and module comments |
//! | `databases` | the effect of disk faults on a database |
//! | `dates` | `Date` headers use each host's clock |
//! | `determinism` | a seed gives the same trace in different processes |
//! | `docs` | generated pages and tables of the book are up to date |
//! | `engine` | time, network, disk and CPU as observed by a simulated host |
//! | `etcd_watch` | an etcd watch delivers every write once while members fail |
//! | `fuzz` | SplitDim and the counter under fault schedules that proptest generates |
//! | `injected_bugs` | deliberately injected bugs are detected |
//! | `invariants` | registered invariants parse and serialize |
//! | `kubernetes` | Kubernetes steps are validated and executed |
//! | `names` | paths and identifiers in the book exist |
//! | `phrases` | text uses standard terms |
//! | `reference_systems` | scenarios in `scenarios/` have their expected results |
//! | `security` | each promise in `SECURITY.md` names a test that exists |
//! | `simulator_errors` | a simulator error produces no verdict |
//! | `stored` | stored formats change only with their number; saved proptest cases still run |
//! | `tutorials` | systems modelled on common tutorials pass |
//!
//! Out of scope: tests of a single crate other than the engine; they are in that crate.
#![allow(clippy::unwrap_used)]

mod app;
mod architecture;
mod databases;
mod dates;
mod determinism;
mod docs;
mod engine;
mod etcd_watch;
mod fuzz;
mod imports;
#[cfg(debug_assertions)] // Release builds contain no injected bugs.
mod injected_bugs;
mod invariants;
mod kubernetes;
mod names;
mod phrases;
mod reference_systems;
mod security;
mod simulator_errors;
mod stored;
mod tutorials;

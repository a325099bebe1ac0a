//! Black-box tests of the weather API, with and without an available database.
#![allow(clippy::unwrap_used)]

mod black_box;
mod outage;
#[path = "../../../../emulators/postgres/tests/it/support/mod.rs"]
mod pg;
mod real;
mod support;

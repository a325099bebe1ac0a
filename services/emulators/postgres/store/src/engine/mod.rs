//! The SQL engine: two SQLite databases for each PostgreSQL database.
//!
//! `committed` holds the committed data, and every read outside a writing transaction runs there to
//! completion in one step. Transactions write to `working`, which they use one at a time
//! ([`database`]). A commit applies the transaction's modified rows to `committed` ([`record`]).
//! Readers therefore never wait for row locks and never see uncommitted data: READ COMMITTED.
//!
//! A statement runs first and acquires its locks afterwards, because only then are its modified
//! rows known ([`keys`], [`locks`]). If another transaction holds one of those locks, the statement
//! is rolled back, waits, and runs again on the new data.
//!
//! A single shared database would not work: SQLite's `memdb` rejects readers while a writer holds
//! its lock, shared-cache mode exposes uncommitted rows, and WAL mode needs real files. Each of
//! them also allows only one writer.
//!
//! Simplified: after a lock wait, a statement restarts and sees everything committed meanwhile,
//! whereas PostgreSQL rechecks only the rows that it waited for. An INSERT whose key is in a row
//! that another transaction is deleting fails immediately instead of waiting. Keys are compared as
//! text, so the numerics `1.0` and `1.00` do not conflict while both transactions are open.

pub mod advisory;
pub mod aggregates;
pub mod context;
pub mod database;
pub mod errors;
pub mod functions;
pub mod keys;
pub mod locks;
mod names;
pub mod record;
pub mod rows;
pub mod sequence;
pub mod store;

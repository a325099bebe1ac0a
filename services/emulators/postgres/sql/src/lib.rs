//! PostgreSQL's SQL dialect: types, values, settings, and the translation of statements to SQLite.
//!
//! This crate executes no statements and does no I/O. The translator reads the schema through
//! [`translate::Catalog`].
//!
//! | module | purpose |
//! |---|---|
//! | [`parse`] | parses statements (with `sqlparser`) |
//! | [`translate`] | infers expression types as PostgreSQL does, and generates SQLite SQL |
//! | [`plan`] | the translator's output: SQLite statements or session actions |
//! | [`tables`] | how table definitions are encoded in SQLite's schema |
//! | [`no_op`] | no-op statements, and statements that require real PostgreSQL |
//! | [`script`] | psql scripts |
//! | [`types`], [`value`] | types, and the parsing, casting and formatting of values |
//! | [`settings`] | configuration parameters and their validation |
//! | [`error`] | errors with their SQLSTATE |
//!
//! A construct that the translator does not support fails with SQLSTATE 0A000 and a message that
//! names it.

pub mod error;
pub mod no_op;
pub mod parse;
pub mod plan;
mod roles;
pub mod script;
pub mod settings;
pub mod tables;
pub mod translate;
pub mod types;
pub mod value;

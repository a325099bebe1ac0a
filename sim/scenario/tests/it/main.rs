//! Tests for parsing, validating and serializing scenario files.
#![allow(clippy::unwrap_used)]

mod arbitrary;
mod schema;
mod variants;
mod write;

//! Has no code, and no crate depends on it.
//!
//! Cargo builds a dependency with the features that the selected packages enable. As a default
//! member, this package enables for `cargo run` the features that only the tests and examples need,
//! so that `cargo test --workspace` reuses that build. `tests/it/architecture.rs` reports missing
//! features.

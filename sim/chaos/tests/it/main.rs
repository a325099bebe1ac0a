//! Tests for parsing and expanding Chaos Mesh and Istio documents.
#![allow(clippy::unwrap_used)]

mod book;
mod documents;
mod expand;

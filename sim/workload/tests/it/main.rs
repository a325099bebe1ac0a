//! Integration tests of the load client.
#![allow(clippy::unwrap_used)]

mod client;

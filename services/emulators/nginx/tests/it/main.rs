//! Integration tests of the nginx emulator, over real sockets.
#![allow(clippy::unwrap_used)]

mod common;
mod config;
mod content;
mod hostile;
mod proxy;
mod resolve;

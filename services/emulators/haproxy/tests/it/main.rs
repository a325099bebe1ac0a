//! Integration tests of the HAProxy emulator, over real sockets.
#![allow(clippy::unwrap_used)]

mod blackbox;
mod common;
mod config;
mod http;

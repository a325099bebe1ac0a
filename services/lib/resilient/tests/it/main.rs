//! Tests of the public API, with tokio's clock paused.

#![allow(clippy::unwrap_used)]

mod backoff;
mod breaker;
mod breaker_model;
mod debounce;
mod limiter;
mod retry;
mod shed;

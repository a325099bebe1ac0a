//! Clients that use a host's network (`squall_host::net`), so that they work both in production and
//! in simulation.
//!
//! | module and feature | purpose |
//! |---|---|
//! | `http` | HTTP/1.1 requests on new or pooled connections |
//! | `reqwest` | a subset of the `reqwest` API |
//! | `postgres` | tokio-postgres' `connect`, and a session wrapper |
//!
//! Dropping a connection or an in-progress call closes its socket immediately. Out of scope: TLS,
//! retries and application logic. For etcd, see `squall-etcd-client`.
// This crate is public API.
#![warn(missing_docs)]

#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "postgres")]
pub mod postgres;
#[cfg(feature = "reqwest")]
pub mod reqwest;

//! An etcd client over a host's network, with failover between members and a deadline on every
//! call.
//!
//! | module | purpose |
//! |---|---|
//! | [`endpoint`] | parses `http://HOST:PORT,…` |
//! | `member` | the connection to one member; tracks whether a request was sent |
//! | [`error`] | classifies failures as not applied, rejected or indeterminate |
//! | [`group`] | member selection and retries |
//! | [`watch`] | watches that resume without duplicates or gaps |
//! | [`lease`] | automatically renewed leases |
//!
//! The load balancer in `etcd-client` is not used because it opens its own sockets, uses its own
//! random generator and never retries. tonic's channel is not used because it does not report
//! whether a failed request was sent, and only unsent writes are safe to retry.
//!
//! Out of scope: TLS and authentication.

pub mod endpoint;
pub mod error;
pub mod group;
pub mod lease;
mod member;
pub mod watch;

pub use etcd_client as client;

pub use endpoint::EtcdEndpoints;
pub use error::Error;
pub use group::{EtcdCallKind, EtcdClient, EtcdLimits};
pub use lease::RenewedLease;
pub use watch::EtcdWatch;

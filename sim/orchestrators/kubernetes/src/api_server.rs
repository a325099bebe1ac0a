//! The Kubernetes API for pods.

pub mod credentials;

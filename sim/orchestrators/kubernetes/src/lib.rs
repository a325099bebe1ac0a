//! An emulated Kubernetes control plane that runs on any [`squall_container::Machine`].
//!
//! Manifests are validated and converted to a [`KubePlan`] before anything runs. The plan then runs
//! as pods:
//!
//! | module | purpose |
//! |---|---|
//! | [`read`] | parses files, directories and kustomizations into typed objects, with located errors |
//! | `rules` | the API server's validation rules for single values |
//! | `ingress` | generates the manifests of one controller for all Ingresses |
//! | [`plan`] | the validated workloads, pod templates and services |
//! | [`parameters`] | the latencies of control plane operations |
//! | [`control`] | controllers, kubelets, endpoints and `kubectl` commands |
//!
//! Out of scope: an API server, custom resources, admission, roles and quotas. Only the objects
//! that a user applies and the `kubectl` commands that scenarios need are supported.
//!
//! # Simplified
//!
//! - The control plane (API server, scheduler) never fails.
//! - There is no memory-pressure eviction.
//! - Autoscalers, volume attach delays and admission webhooks are not modelled.

mod api;
pub mod control;
mod convert;
mod documents;
mod expand;
mod field_path;
mod fields;
mod host_paths;
mod ingress;
mod kustomize;
mod names;
pub mod parameters;
pub mod plan;
mod quantity;
mod rules;
mod source;
mod start;
mod supported;

pub use control::{Kube, PodPhase, PodStatus};
pub use documents::{ParsedManifests, read, read_text};
pub use parameters::ClusterParameters;
pub use plan::KubePlan;
pub use source::SourceObject;
pub use supported::supported;

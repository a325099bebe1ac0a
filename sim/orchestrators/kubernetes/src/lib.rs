//! An emulated Kubernetes control plane that runs on any [`squall_container::HostManager`].
//!
//! Manifests are validated and converted to a [`KubePlan`] before anything runs. The plan then runs
//! as pods:
//!
//! | module | purpose |
//! |---|---|
//! | [`read`] | parses files, directories, kustomizations and charts into typed objects, with located errors |
//! | `unmodeled` | decides whether a skipped object or value makes runs inconclusive |
//! | `rules` | the API server's validation rules for single values |
//! | `ingress` | generates the manifests of one controller for all Ingresses |
//! | `http_routes` | adds the HTTPRoutes to that controller |
//! | `hooks` | the order in which Helm installs or upgrades a release |
//! | [`plan`] | the validated workloads, pod templates and services |
//! | [`parameters`] | the latencies of control plane operations |
//! | [`control`] | controllers, kubelets, endpoints and `kubectl` commands |
//! | [`api_server`] | the API that pods use: Leases, ConfigMaps, Pods and EndpointSlices |
//!
//! Out of scope: custom resources, admission and quotas. Only the objects that a user applies and
//! the `kubectl` commands that scenarios need are supported.
//!
//! # Simplified
//!
//! - The control plane (API server, scheduler) never fails. Network faults affect only pods' requests.
//! - Only real programs can use the API, which serves Leases, ConfigMaps, Pods and EndpointSlices.
//! - The API server responds without delay, and only over HTTP/1.1. Tokens never expire.
//! - Pod objects lack most of their `spec`, such as variables, volumes and resources.
//! - API objects can be created in a namespace that does not exist.
//! - There is no memory-pressure eviction.
//! - Scaling under load, volume attach delays and admission webhooks are not modelled.

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

mod api;
pub mod api_server;
pub mod control;
mod convert;
mod documents;
mod expand;
mod field_path;
mod fields;
mod helm;
mod hooks;
mod host_paths;
mod http_routes;
mod ingress;
mod input;
mod kustomize;
mod names;
pub mod parameters;
pub mod plan;
mod quantity;
mod rules;
mod schedule;
mod source;
mod start;
mod subprocess;
mod supported;
mod unmodeled;

#[cfg(test)]
test_main!();

pub use control::{FilteredFlow, Kube, PodPhase, PodStatus, PolicyDenial, PolicyFilter};
pub use documents::{ParsedManifests, read, read_text, read_with};
pub use helm::{ChartOptions, InstalledObjects};
pub use hooks::{HelmCommand, HookEvent, InstallStep};
pub use input::{ManifestOptions, find_systems, represents_directory};
pub use parameters::ClusterParameters;
pub use plan::KubePlan;
pub use schedule::{CronSchedule, DEFAULT_START_S};
pub use source::SourceObject;
pub use supported::supported;
pub use unmodeled::matches_object;

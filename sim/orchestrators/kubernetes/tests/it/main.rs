//! Integration tests for Kubernetes orchestration on fake hosts.
#![allow(clippy::unwrap_used)]

mod api_requests;
mod apiserver;
mod common;
mod hooks;
mod kube;
mod kube_nodes;
mod kube_pods;
mod kube_property;
mod kube_workloads;
mod kubernetes;
mod kubernetes_errors;
mod kubernetes_ingress;
mod kubernetes_placement;
mod kustomize;
mod topology;
mod unmodeled;

//! The spec fields of each document kind, and their conversion to Squall faults.
//!
//! Sources: `api/v1alpha1/*_types.go` and `*_webhook.go` in chaos-mesh/chaos-mesh, the "Simulate …
//! Faults" pages of its website, and Istio's `virtual_service.proto`.

mod host;
mod http;
mod io;
mod istio;
mod network;
mod pod;

use std::sync::Arc;

use serde::Deserialize;
use squall_fault::Fault;
use squall_yaml::{Located, MergedFields, YamlNode, unsupported};

use crate::document::{
    ChaosExperiment, DocumentBody, DocumentContext, DocumentHeader, LinkDirection,
};
use crate::quantity::GoDuration;
use crate::select::{ChaosTarget, LinkPeer, PodSelection, PodSelectorSpec};
use crate::{schedule, workflow};

macro_rules! kinds {
    ($($(#[$attribute:meta])* $kind:ident $key:literal $spec:ty;)+) => {
        /// The supported document kinds.
        pub const SUPPORTED_KINDS: [&str; [$($key),+].len()] = [$(stringify!($kind)),+];

        /// The spec of a document. In a Schedule or Workflow it is nested under a key such as
        /// `podChaos`.
        #[derive(Deserialize)]
        pub(crate) enum Spec {
            $($(#[$attribute])* #[serde(rename = $key)] $kind(Box<$spec>),)+
        }

        impl Spec {
            /// Deserializes a document of the given kind.
            pub(crate) fn read(kind: &str, node: &YamlNode, context: &mut DocumentContext) -> Option<(DocumentHeader, Self)> {
                match kind {
                    $(stringify!($kind) => {
                        let document: MergedFields<DocumentHeader, Rest<Box<$spec>>> = context.read(node)?;
                        Some((document.common, Self::$kind(document.own.spec)))
                    })+
                    _ => None,
                }
            }

            /// Returns the spec's kind, and its key in a Schedule or Workflow.
            pub(crate) fn names(&self) -> (&'static str, &'static str) {
                match self {
                    $(Self::$kind(_) => (stringify!($kind), $key),)+
                }
            }

            /// Converts the spec to a document body. Returns `None` after reporting errors.
            pub(crate) fn body(self, context: &mut DocumentContext) -> Option<DocumentBody> {
                match self {
                    $(Self::$kind(spec) => (*spec).body(stringify!($kind), context),)+
                }
            }
        }
    };
}

kinds! {
    PodChaos "podChaos" FaultSpec<pod::PodChaos>;
    NetworkChaos "networkChaos" FaultSpec<network::NetworkChaos>;
    StressChaos "stressChaos" FaultSpec<host::StressChaos>;
    IOChaos "ioChaos" FaultSpec<io::IoChaos>;
    TimeChaos "timeChaos" FaultSpec<host::TimeChaos>;
    HTTPChaos "httpChaos" FaultSpec<http::HttpChaos>;
    DNSChaos "dnsChaos" FaultSpec<host::DnsChaos>;
    Schedule "schedule" schedule::ScheduleSpec;
    Workflow "workflow" workflow::WorkflowSpec;
    #[serde(skip_deserializing)]
    VirtualService "virtualService" istio::VirtualService;
}

/// The `spec` field of a document.
#[derive(Deserialize)]
struct Rest<S> {
    spec: S,
}

pub(crate) trait DocumentSpec {
    /// Converts the spec to a document body. Returns `None` after reporting errors.
    fn body(self, kind: &'static str, context: &mut DocumentContext) -> Option<DocumentBody>;
}

/// The spec of a Chaos Mesh fault: selector, common fields and kind-specific fields.
type FaultSpec<F> = MergedFields<PodSelectorSpec, MergedFields<Common, F>>;

/// Fields that all Chaos Mesh faults have, other than the selector.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Common {
    duration: Option<Located<GoDuration>>,
    #[serde(default)]
    container_names: Vec<Located<String>>,
    #[serde(default, rename = "scheduler")]
    _scheduler: NoScheduler,
    #[serde(default, rename = "remoteCluster")]
    _remote_cluster: NoRemoteCluster,
}

unsupported! {
    NoScheduler = "it was removed after Chaos Mesh 1", "write a document of `kind: Schedule`";
    NoRemoteCluster = "only one cluster is simulated", "remove it";
}

trait ChaosKind {
    /// Whether this kind accepts `containerNames`.
    const HAS_CONTAINERS: bool = true;

    /// Returns the direction and the other ends of the links that a link fault affects.
    fn links(&mut self, _: &mut DocumentContext) -> (LinkDirection, Vec<LinkPeer>) {
        Default::default()
    }

    /// Returns the fault to inject into the selected pods, or `None` after reporting errors.
    fn fault(self, selection: &PodSelection, context: &mut DocumentContext) -> Option<Fault>;
}

impl<K: ChaosKind> DocumentSpec for FaultSpec<K> {
    fn body(self, kind: &'static str, context: &mut DocumentContext) -> Option<DocumentBody> {
        let MergedFields { common: pods, own: MergedFields { common, own: mut spec } } = self;
        if let (Some(first), false) = (common.container_names.first(), K::HAS_CONTAINERS) {
            let message = format!("{kind} targets whole pods and does not accept `containerNames`");
            context.error(first.line, message, "remove them");
        }
        let selection = pods.selection(common.container_names, context);
        let (direction, peers) = spec.links(context);
        let fault = spec.fault(&selection, context)?;
        // `duration` has no effect on one-shot faults.
        let duration = common.duration.filter(|_| fault.undo().is_some());
        if let Some(zero) = duration.filter(|duration| duration.value.0.is_zero()) {
            context.error(zero.line, "`duration` must be greater than 0", "write for example 30s");
        }
        Some(DocumentBody::Chaos(Arc::new(ChaosExperiment {
            kind,
            target: ChaosTarget::Selected(selection),
            fault,
            direction,
            peers,
            duration: duration.map(|duration| duration.value.0),
        })))
    }
}

/// Returns the spec of a Schedule or Workflow template if it matches `kind`, and reports an error
/// otherwise.
pub(crate) fn spec_for_type(
    kind: &Located<String>,
    spec: Option<Spec>,
    context: &mut DocumentContext,
) -> Option<Spec> {
    let (message, help) = match spec.as_ref().map(Spec::names) {
        Some((actual, _)) if actual == kind.value => return spec,
        Some((actual, key)) => (
            format!("`{key}` does not belong to the type `{}`", kind.value),
            format!("write the type {actual}"),
        ),
        None => (
            format!("the fault of the type `{}` is missing", kind.value),
            "add the matching key, such as `podChaos: {…}` for `PodChaos`".to_owned(),
        ),
    };
    context.error(kind.line, message, help);
    None
}

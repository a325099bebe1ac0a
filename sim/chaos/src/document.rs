//! Parses a chaos document into its name, targets and fault.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use squall_fault::Fault;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_yaml::{
    FileProblems, Located, OrderedMap, YamlNode, YamlValue, suggestion, unsupported,
};

use crate::kinds::{SUPPORTED_KINDS, Spec};
use crate::schedule::ChaosSchedule;
use crate::select::{ChaosTarget, LinkPeer};
use crate::workflow::{ChaosWorkflow, WorkflowStep};

#[derive(Clone, Debug, PartialEq)]
pub struct ChaosDocument {
    pub file: Arc<str>,
    pub line: u32,
    pub kind: &'static str,
    pub name: String,
    pub body: DocumentBody,
    /// Warnings about settings that are probably unintended.
    pub warnings: Vec<Diagnostic>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum DocumentBody {
    Chaos(Arc<ChaosExperiment>),
    Schedule(ChaosSchedule),
    Workflow(ChaosWorkflow),
}

impl DocumentBody {
    /// Returns each experiment once, in document order, whether or not it is ever injected.
    pub fn experiments(&self) -> Vec<Arc<ChaosExperiment>> {
        match self {
            Self::Chaos(chaos) => vec![chaos.clone()],
            Self::Schedule(schedule) => schedule.body.experiments(),
            Self::Workflow(workflow) => {
                let bodies =
                    workflow.templates.iter().filter_map(|template| match &template.step {
                        WorkflowStep::Body(body) => Some(body),
                        _ => None,
                    });
                bodies.flat_map(|body| body.experiments()).collect()
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct ChaosExperiment {
    /// The document's `kind`.
    pub kind: &'static str,
    pub target: ChaosTarget,
    pub fault: Fault,
    /// For a link fault, the direction of the affected packets.
    pub direction: LinkDirection,
    /// For a link fault, the other ends of the affected links; empty for all hosts.
    pub peers: Vec<LinkPeer>,
    /// Duration of the fault; `None` if it lasts until deleted or is one-shot.
    pub duration: Option<Duration>,
}

/// The direction of the packets that a network fault affects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkDirection {
    /// From the selected pods to the peers.
    #[default]
    To,
    /// From the peers to the selected pods.
    From,
    Both,
}

/// The `apiVersion` of Chaos Mesh documents.
const CHAOS_MESH: &str = "chaos-mesh.org/v1alpha1";

const ISTIO: [&str; 3] =
    ["networking.istio.io/v1", "networking.istio.io/v1beta1", "networking.istio.io/v1alpha3"];

/// Unsupported Chaos Mesh kinds, each with the reason.
const UNSUPPORTED_KINDS: [(&str, &str); 9] = [
    ("KernelChaos", "kernel faults are not simulated"),
    ("JVMChaos", "JVM faults are not simulated"),
    ("AWSChaos", "cloud providers are not simulated"),
    ("GCPChaos", "cloud providers are not simulated"),
    ("AzureChaos", "cloud providers are not simulated"),
    ("BlockChaos", "block devices are not simulated; use IOChaos"),
    ("PhysicalMachineChaos", "hosts outside the system are not simulated"),
    ("StatusCheck", "use `expect` and `invariants` in the scenario"),
    ("RemoteCluster", "only one cluster is simulated"),
];

/// Returns true if the first `apiVersion` in `text` belongs to Chaos Mesh or Istio.
pub fn is_chaos(text: &str) -> bool {
    text.lines().filter_map(|line| line.strip_prefix("apiVersion:")).next().is_some_and(|version| {
        let version = version.trim().trim_matches(['"', '\'']);
        version.starts_with("chaos-mesh.org/") || version.starts_with("networking.istio.io/")
    })
}

/// Parses all documents in a file.
///
/// # Errors
/// Returns every error in the file, each with its line.
pub fn read(file: &Arc<str>, text: &str) -> Result<Vec<ChaosDocument>, Diagnostics> {
    let mut problems = FileProblems::new(file.clone());
    let nodes = squall_yaml::parse_all(file, text)?;
    let nodes = nodes.iter().filter(|node| node.value != YamlValue::Null);
    let documents: Vec<_> = nodes.filter_map(|node| problems.take(read_node(file, node))).collect();
    if documents.is_empty() && problems.is_empty() {
        let help = "write a Chaos Mesh document: `apiVersion: chaos-mesh.org/v1alpha1` …";
        problems.add_with_help(0, "the file contains no YAML document", help);
    }
    problems.finish(Some(documents))
}

/// Parses one YAML document.
///
/// # Errors
/// Returns every error in the document, each with its line.
pub fn read_node(file: &Arc<str>, node: &YamlNode) -> Result<ChaosDocument, Diagnostics> {
    let mut context = DocumentContext {
        problems: FileProblems::new(file.clone()),
        warnings: Vec::new(),
        namespace: None,
    };
    let document = document(node, &mut context);
    context.problems.finish(document)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DocumentHeader {
    api_version: Located<String>,
    #[serde(rename = "kind")]
    _kind: String,
    metadata: Metadata,
    #[serde(default, rename = "status")]
    _status: Status,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
    namespace: Option<Located<String>>,
    #[serde(default)]
    annotations: OrderedMap<Located<String>, String>,
    // Labels only serve to find the document, so they are ignored.
    #[serde(default, rename = "labels")]
    _labels: OrderedMap<String, String>,
}

unsupported! { Status = "it is set by the controller", "remove it"; }

fn document(node: &YamlNode, context: &mut DocumentContext) -> Option<ChaosDocument> {
    const PAUSE: &str = "experiment.chaos-mesh.org/pause";
    let kind = kind(node, context)?;
    let (head, spec) = Spec::read(kind, node, context)?;
    let valid = match kind {
        "VirtualService" => &ISTIO[..],
        _ => &[CHAOS_MESH],
    };
    let version = &head.api_version;
    if !valid.contains(&version.as_str()) {
        let found = &version.value;
        let message = format!("invalid `apiVersion: {found}` for kind {kind}");
        let help = format!("write `apiVersion: {}`", valid[0]);
        context.error(version.line, message, help);
    }
    for (key, value) in &head.metadata.annotations.0 {
        if key.value == PAUSE && value == "true" {
            let message =
                format!("the annotation `{PAUSE}` prevents this fault from being injected");
            context.error(key.line, message, "remove the annotation");
        }
    }
    context.namespace = head.metadata.namespace;
    Some(ChaosDocument {
        file: context.problems.file().clone(),
        line: node.line,
        kind,
        name: head.metadata.name,
        body: spec.body(context)?,
        warnings: std::mem::take(&mut context.warnings),
    })
}

/// Returns the document's `kind` if it is one of [`SUPPORTED_KINDS`], and reports an error
/// otherwise.
fn kind(node: &YamlNode, context: &mut DocumentContext) -> Option<&'static str> {
    let Some(found) = node.get("kind") else {
        let help = "write for example `kind: PodChaos`";
        context.error(node.line, "`kind` is missing", help);
        return None;
    };
    let text = found.text().unwrap_or_default();
    let kind = SUPPORTED_KINDS.iter().find(|kind| **kind == text);
    if kind.is_none() {
        let message = match UNSUPPORTED_KINDS.iter().find(|(kind, _)| *kind == text) {
            Some((_, reason)) => format!("`{text}` is not supported: {reason}"),
            None => format!("unknown kind `{text}`"),
        };
        context.error(found.line, message, suggestion(text, &SUPPORTED_KINDS));
    }
    kind.copied()
}

pub(crate) struct DocumentContext {
    pub(crate) problems: FileProblems,
    warnings: Vec<Diagnostic>,
    /// The document's namespace, which is the default for its selectors.
    pub(crate) namespace: Option<Located<String>>,
}

impl DocumentContext {
    /// Deserializes `node` as strictly as Kubernetes does. Returns `None` after reporting any
    /// error.
    pub(crate) fn read<T: DeserializeOwned>(&mut self, node: &YamlNode) -> Option<T> {
        let mut errors = Vec::new();
        let value = squall_yaml::read_strictly(node, self.problems.file(), "", &mut errors);
        let value = value.filter(|_| errors.is_empty());
        self.problems.extend(Diagnostics(errors));
        value
    }

    /// Reports an error at `line`, with a help line.
    pub(crate) fn error(&mut self, line: u32, message: impl Into<String>, help: impl Into<String>) {
        self.problems.add_with_help(line, message, help);
    }

    /// Reports a warning at `line`, with a help line.
    pub(crate) fn warn(&mut self, line: u32, message: impl Into<String>, help: impl Into<String>) {
        let origin = Origin::new(self.problems.file().clone(), line);
        self.warnings.push(Diagnostic::at(origin, message).help(help));
    }
}

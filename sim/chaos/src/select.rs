//! Chaos Mesh's selectors and modes, which choose the pods that a fault targets.
//!
//! In a Compose system, each container is a [`SelectablePod`]. The caller supplies the candidate
//! pods, and the random numbers for [`SelectionMode::choose`].

use std::collections::BTreeMap;

use serde::Deserialize;
use squall_yaml::{Located, OrderedMap, unsupported};

use crate::document::DocumentContext;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SelectablePod {
    pub name: String,
    /// Names of the pod's containers. For Compose, the single container is listed under both of its
    /// names.
    pub containers: Vec<String>,
    /// The pod's namespace. A Compose container is in two: `default` and its project.
    pub namespaces: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub phase: ChaosPodPhase,
}

/// The phase of a pod (kubernetes.io, "Pod Lifecycle").
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[expect(missing_docs, reason = "the variants are Kubernetes pod phases")]
pub enum ChaosPodPhase {
    #[default]
    Pending,
    Running,
    Succeeded,
    Failed,
    Unknown,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ChaosTarget {
    /// Pods that are selected when the fault starts.
    Selected(PodSelection),
    /// All pods that back these services while the fault is active.
    Route(Vec<Located<ServiceRef>>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum LinkPeer {
    /// Pods that are selected when the fault starts.
    Selected(PodSelection),
    /// Hosts given by name or IP address.
    Named(Vec<Located<String>>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceRef {
    pub name: String,
    /// Namespace of the service; `None` for the namespace that the document is applied to.
    pub namespace: Option<String>,
}

/// A selector, and the mode that chooses among the matching pods.
#[derive(Clone, Debug, PartialEq)]
pub struct PodSelection {
    pub selector: PodSelector,
    pub mode: SelectionMode,
    /// The target containers (`containerNames`); empty for the pod's first container.
    pub containers: Vec<Located<String>>,
}

/// A pod selector. A pod must match all conditions that are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodSelector {
    #[serde(skip)]
    pub line: u32,
    /// Namespaces to search; empty for the namespace that the document is applied to.
    pub namespaces: Vec<Located<String>>,
    pub label_selectors: OrderedMap<String, String>,
    pub expression_selectors: Vec<Expression>,
    /// Pod names by namespace. If set, the other conditions are ignored.
    pub pods: OrderedMap<Located<String>, Vec<String>>,
    /// Pod phases to match; empty for any phase.
    pub pod_phase_selectors: Vec<ChaosPodPhase>,
    #[serde(rename = "nodes", alias = "nodeSelectors")]
    _nodes: NoNodes,
    #[serde(rename = "fieldSelectors")]
    _fields: NoFields,
    #[serde(rename = "annotationSelectors")]
    _annotations: NoAnnotations,
}

unsupported! {
    NoNodes = "pods cannot be selected by node", "select by labels, namespace or name";
    NoFields = "the only selectable pod fields are name, namespace \
        and phase", "write `pods: {default: [NAME]}` for a name, `podPhaseSelectors` for a phase";
    NoAnnotations = "pod annotations are not simulated", "select by labels";
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Expression {
    pub key: String,
    pub operator: Located<Operator>,
    /// The values for `In` and `NotIn`.
    #[serde(default)]
    pub values: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Operator {
    /// The label exists and has one of the values.
    In,
    /// The label is absent or has none of the values.
    NotIn,
    Exists,
    DoesNotExist,
}

/// How many of the matching pods are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SelectionMode {
    One,
    All,
    /// N random pods, or all if fewer match.
    Fixed(u64),
    /// This percentage of the pods, rounded up and chosen at random.
    FixedPercent(u64),
    /// A random percentage up to this one, rounded up. It may choose no pods.
    RandomMaxPercent(u64),
}

impl PodSelector {
    /// Returns true if the selector matches `member`, for a document applied to the namespace
    /// `home`.
    pub fn matches(&self, member: &SelectablePod, home: &str) -> bool {
        let is_in = |namespace: &Located<String>| member.namespaces.contains(&namespace.value);
        let pods = &self.pods.0;
        if !pods.is_empty() {
            let is_named =
                |(namespace, names): &(_, Vec<_>)| is_in(namespace) && names.contains(&member.name);
            return pods.iter().any(is_named);
        }
        let has = |(key, value): &(String, String)| member.labels.get(key) == Some(value);
        let is_home = || member.namespaces.iter().any(|namespace| namespace == home);
        (self.namespaces.iter().any(is_in) || (self.namespaces.is_empty() && is_home()))
            && self.label_selectors.0.iter().all(has)
            && self.expression_selectors.iter().all(|one| one.matches(&member.labels))
            && (self.pod_phase_selectors.is_empty()
                || self.pod_phase_selectors.contains(&member.phase))
    }
}

impl Expression {
    fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let value = labels.get(&self.key);
        let is_one = value.is_some_and(|value| self.values.contains(value));
        match self.operator.value {
            Operator::In => is_one,
            Operator::NotIn => !is_one,
            Operator::Exists => value.is_some(),
            Operator::DoesNotExist => value.is_none(),
        }
    }
}

impl SelectionMode {
    /// Chooses among `count` pods and returns their indexes in ascending order. `random_below(n)`
    /// must return a random number below `n`. The arithmetic follows Chaos Mesh
    /// (pkg/selector/generic/mode.go), whose own random choices are not reproducible.
    pub fn choose(self, count: usize, random_below: &mut dyn FnMut(u64) -> u64) -> Vec<usize> {
        let all = count as u64;
        let chosen = match self {
            Self::All => all,
            Self::One => 1,
            Self::Fixed(chosen) => chosen,
            Self::FixedPercent(percent) => (all * percent).div_ceil(100),
            Self::RandomMaxPercent(percent) => (all * random_below(percent + 1)).div_ceil(100),
        }
        .min(all);
        let mut indexes: Vec<usize> = (0..count).collect();
        if chosen < all {
            // Partial Fisher-Yates shuffle.
            for at in 0..chosen as usize {
                let other = at + random_below((count - at) as u64) as usize;
                indexes.swap(at, other);
            }
            indexes.truncate(chosen as usize);
            indexes.sort_unstable();
        }
        indexes
    }
}

/// The `selector`, `mode` and `value` fields of a document.
#[derive(Deserialize)]
pub(crate) struct PodSelectorSpec {
    #[serde(default)]
    selector: Located<Option<PodSelector>>,
    mode: Located<ModeName>,
    #[serde(default)]
    value: Located<String>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ModeName {
    One,
    All,
    Fixed,
    FixedPercent,
    RandomMaxPercent,
}

impl PodSelectorSpec {
    /// Validates and returns the selection. A selector without namespaces uses the document's
    /// namespace.
    pub(crate) fn selection(
        self,
        containers: Vec<Located<String>>,
        context: &mut DocumentContext,
    ) -> PodSelection {
        let mode = self.mode(context);
        let line = line_of(&self.selector, &self.mode);
        let mut selector = self.selector.value.unwrap_or_default();
        if selector == PodSelector::default() {
            let help = "select the target pods: `labelSelectors: {app: NAME}`, or `namespaces: [default]` for all";
            context.error(line, "the selector is empty", help);
        }
        selector.line = line;
        selector.check(context);
        if selector.namespaces.is_empty() {
            selector.namespaces.extend(context.namespace.clone());
        }
        PodSelection { selector, mode, containers }
    }

    fn mode(&self, context: &mut DocumentContext) -> SelectionMode {
        let (max, mode): (u64, fn(u64) -> SelectionMode) = match self.mode.value {
            ModeName::One => (0, |_| SelectionMode::One),
            ModeName::All => (0, |_| SelectionMode::All),
            ModeName::Fixed => (1_000_000, SelectionMode::Fixed),
            ModeName::FixedPercent => (100, SelectionMode::FixedPercent),
            ModeName::RandomMaxPercent => (100, SelectionMode::RandomMaxPercent),
        };
        let number = match self.value.trim() {
            "" if max == 0 => Some(0),
            text => text.parse().ok().filter(|number| (1..=max).contains(number)),
        };
        if number.is_none() {
            let help =
                "`one` and `all` take no value; other modes take a quoted integer, as in '50'";
            let line = line_of(&self.value, &self.mode);
            context.error(line, "invalid `value` for this `mode`", help);
        }
        mode(number.unwrap_or_default())
    }
}

impl PodSelector {
    fn check(&self, context: &mut DocumentContext) {
        let has_details = !self.label_selectors.0.is_empty()
            || !self.expression_selectors.is_empty()
            || !self.pod_phase_selectors.is_empty();
        if !self.pods.0.is_empty() && has_details {
            let message = "Chaos Mesh ignores other conditions in a selector with `pods`";
            let help = "remove the other conditions, or remove `pods`";
            context.error(self.line, message, help);
        }
        for one in &self.expression_selectors {
            let compares = matches!(one.operator.value, Operator::In | Operator::NotIn);
            if compares == one.values.is_empty() {
                let message = "`In` and `NotIn` need `values`, the other operators take none";
                let help = "write `{key: app, operator: In, values: [a, b]}`";
                context.error(one.operator.line, message, help);
            }
        }
    }
}

/// Returns the line of `field`, or of `other` if `field` is absent.
fn line_of<T, U>(field: &Located<T>, other: &Located<U>) -> u32 {
    if field.line > 0 { field.line } else { other.line }
}

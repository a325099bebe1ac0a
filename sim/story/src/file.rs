//! The scenario file as a typed value: what it says, with the lines where it says it.
//!
//! Reading checks everything that can be seen in the file alone (keys, quantities, names of
//! clients, times that lie outside their phase). Whether a service exists is
//! [`crate::plan`]'s question.
//!
//! | part of the file | module |
//! |---|---|
//! | `scenario`, `about`, `seed`, `verdict`, `fails` | `form` |
//! | `may_fail` | `may_fail` |
//! | `system` | [`system`] |
//! | `variants` | `variant` |
//! | `programs` of a system | [`program`] |
//! | `compose`, `kubernetes` and what belongs to them | [`manifests`] |
//! | `network`, `links` | [`link`] |
//! | `cpu`, `tolerance` | `settings` |
//! | `invariants` | `squall_check` |
//! | `clients` | [`client`] |
//! | `draw`, `differ` of a client | [`draw`], [`template`] |
//! | `roles` | [`role`] |
//! | `phases` | [`phase`] |
//! | `for`, `requests`, `wait` of a phase | [`length`] |
//! | `load` of a phase or a step | [`load`] |
//! | `steps` of a phase | [`step`] |
//! | `expect` of a phase | [`expect`] |
//! | `explore` of a phase | [`explore`] |
//! | all of it, for a Compose file that has none | `starter` |
//! | all of it, the other way round | [`mod@write`] |
//! | shapes that many keys have | `values` |
//!
//! What stands in a file has a type of its own beside the value that it is read as (`Form`, mostly), with a comment for
//! each key. The schema for editors ([`schema()`]) and the reference in the book are made of these.

pub mod client;
pub mod draw;
pub mod expect;
pub mod explore;
mod form;
pub mod length;
pub mod link;
pub mod load;
pub mod manifests;
mod may_fail;
pub mod phase;
pub mod program;
pub mod role;
mod settings;
mod starter;
pub mod step;
pub mod system;
pub mod template;
mod values;
mod variant;
pub mod write;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use squall_check::Invariant;
use squall_fault::Link;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::Verdict;
use squall_yaml::{FileProblems, YamlValue, parse};

pub use client::{AnswerExtractor, HttpUrl, RequestPace, ScenarioClient};
pub use draw::{DrawnValues, DrawnVariable, RequestDraws};
pub use expect::{ExpectedQuantity, PhaseExpectation, RequestRun, ServingLayer};
pub use explore::ExploreBudget;
pub use form::schema;
pub use length::PhaseLength;
pub use link::LinkBaseline;
pub use load::LoadChange;
pub use manifests::{KubernetesManifests, PortForward, SystemManifests};
pub use may_fail::KnownFailure;
pub use phase::ScenarioPhase;
pub use program::ScenarioProgram;
pub use role::{RoleRule, ScenarioRole};
pub use settings::{CpuSettings, ToleranceSettings};
pub use squall_yaml::Located;
pub use starter::OnHost;
pub use step::{
    AppliedDocuments, DocumentSource, ExecStep, HealScope, KubectlCommand, KubectlVerb, LinkEnd,
    Links, ProcessAction, ScenarioStep, StepAction,
};
pub use system::{SystemBeginning, SystemSpec, UP_WITHIN};
pub use values::texts;

#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The file, as the user would open it.
    pub file: Arc<str>,
    pub name: String,
    pub about: Option<String>,
    pub system: SystemSpec,
    /// Decides what the file leaves open, unless the command line says otherwise.
    pub seed: Option<u64>,
    /// How the run with that seed ends: a failure that is kept says so.
    pub verdict: Verdict,
    /// The names of the judgements that do not hold with that seed, and of no others, as a
    /// [`Breach`](squall_record::Breach) shows itself; empty when the file does not say.
    pub fails: Vec<Located<String>>,
    /// The failure that a share of all seeds shows, if the file knows of one.
    pub may_fail: Option<KnownFailure>,
    /// Any link when nothing is wrong with it.
    pub network: Link,
    /// Links that are normally different; of several entries for one link the last counts.
    pub links: Vec<LinkBaseline>,
    /// The processors of its containers.
    pub cpu: CpuSettings,
    /// How far the simulation may be from the real stack.
    pub tolerance: ToleranceSettings,
    pub clients: Vec<ScenarioClient>,
    /// Names for whoever is something when a step comes.
    pub roles: Vec<ScenarioRole>,
    pub phases: Vec<ScenarioPhase>,
    /// What must hold over the whole run.
    pub invariants: Vec<Invariant>,
}

/// The first key of every scenario file, by which `squall list` knows one.
pub const FIRST_KEY: &str = "scenario";

/// Whether a text is a scenario file: YAML whose first key is `scenario`.
pub fn is_scenario(text: &str) -> bool {
    text.lines()
        .map(str::trim_end)
        .find(|line| !line.is_empty() && !line.starts_with('#') && *line != "---")
        .and_then(|line| line.strip_prefix(FIRST_KEY))
        .is_some_and(|rest| rest.trim_start().starts_with(':'))
}

/// What a list shows of a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Title {
    pub name: String,
    pub about: Option<String>,
    /// The names of its variants, in the order of the file.
    pub variants: Vec<String>,
}

/// The title of a scenario file, read leniently for a list.
pub fn title(file: &Arc<str>, text: &str) -> Result<Title, Diagnostics> {
    let root = parse(file, text)?;
    let text_of = |key: &str| Some(root.get(key)?.text()?.trim().to_owned());
    Ok(Title {
        name: text_of(FIRST_KEY).unwrap_or_default(),
        about: text_of("about").filter(|about| !about.is_empty()),
        variants: variant::names(&root),
    })
}

impl Scenario {
    /// The longest that each phase can last: as long as the file says, or, where a phase ends with its
    /// requests, when each of them takes all of its time.
    pub fn at_most(&self) -> Vec<Duration> {
        length::at_most(&self.clients, &self.phases)
    }

    /// Whether nobody wrote it: it is made from the Compose file that it is about.
    pub fn is_made(&self) -> bool {
        let SystemManifests::Compose(files) = &self.system.manifests else {
            return false;
        };
        let own = Path::new(&*self.file).file_name();
        files.iter().any(|file| own == Some(file.value.as_ref()))
    }

    /// Reads the file at `path`, as it stands. For a Compose file it is a scenario that kills its services in turn.
    pub fn open(path: &Path) -> Result<Self, Diagnostics> {
        Self::open_as(path, None, &|_| Ok(Vec::new()))
    }

    /// Reads the file at `path`, as one of its variants or as it stands.
    pub fn open_as(
        path: &Path,
        variant: Option<&str>,
        on_host: OnHost<'_>,
    ) -> Result<Self, Diagnostics> {
        let shown: Arc<str> = path.display().to_string().into();
        match std::fs::read(path).and_then(squall_host::launch::text) {
            Ok(text) => {
                let text = starter::of(path, &text, on_host).unwrap_or(Ok(text))?;
                Self::read_as(shown, &text, variant)
            }
            Err(error) => {
                let message = format!("cannot read the scenario: {error}");
                Err(Diagnostic::at(Origin::new(shown, 0), message)
                    .help("`squall list` shows the scenarios in a folder")
                    .into())
            }
        }
    }

    /// Reads the text of a scenario file; every mistake in it is reported, not only the first.
    pub fn read(file: Arc<str>, text: &str) -> Result<Self, Diagnostics> {
        Self::read_as(file, text, None)
    }

    /// Reads the text of a scenario file as one of its variants, or as it stands. A variant's name
    /// follows that of the scenario: `store-killed (kvstore)`.
    pub fn read_as(file: Arc<str>, text: &str, variant: Option<&str>) -> Result<Self, Diagnostics> {
        let mut root = parse(&file, text)?;
        let mut problems = FileProblems::new(file.clone());
        variant::apply(&mut root, variant, &mut problems);
        if let YamlValue::Map(entries) = &root.value
            && let Some((key, _)) = entries.first()
            && key.text != FIRST_KEY
        {
            let message =
                format!("a scenario file begins with `{FIRST_KEY}:`, not with `{}:`", key.text);
            problems.complain(key.line, message, format!("begin it with `{FIRST_KEY}: NAME`"));
        }
        let form = problems.read(&root).filter(|_| problems.is_empty());
        let mut scenario = form.and_then(|form| form::read(form, file, &mut problems));
        if let (Some(scenario), Some(variant)) = (&mut scenario, variant) {
            scenario.name = format!("{} ({variant})", scenario.name);
        }
        problems.finish(scenario)
    }
}

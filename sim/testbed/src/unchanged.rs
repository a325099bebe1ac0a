//! Recognizes an upgrade that deploys nothing.

use squall_record::untrusted::list_names;
use squall_record::{Implementation, RunRecord, Summary, Verdict};
use squall_scenario::ScenarioPlan;

const NAMES_MAX: usize = 6;

/// A release in which nothing that Squall deploys differs from the old version.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct UnchangedRelease {
    /// True if the images of the project were built from its files. Otherwise equal tags may hide a change.
    pub is_certain: bool,
    text: String,
    scenario: String,
}

impl UnchangedRelease {
    /// `both` is the plan of [`squall_discovery::Upgrade::preparation`].
    pub(crate) fn of(both: &ScenarioPlan) -> Option<Self> {
        if !both.outline.versions.iter().all(|it| it.is_empty()) {
            return None;
        }
        let services = both.cluster.compose().into_iter().flat_map(|it| &it.services);
        let built = Vec::from_iter(
            services.filter(|it| it.wanted_image.build.is_some()).map(|it| &it.name),
        );
        let (own, others): (Vec<_>, Vec<_>) =
            both.outline.containers.iter().partition(|it| built.contains(&&it.name));
        let is_certain = !own.is_empty()
            && !both.permissions.forbids_builds
            && own.iter().all(|it| it.implementation == Implementation::Image && !it.not_rebuilt);

        let from = both.scenario.system.version.clone().unwrap_or_default().value;
        let text = match (
            is_certain,
            list_names(others.iter().map(|it| it.name.as_str()), NAMES_MAX),
        ) {
            (false, _) => format!(
                "nothing differs from {from} in the manifests and the mounted files, but Squall did not build the \
                 images, so it cannot compare them; give each version its own image tag"
            ),
            (true, names) if names.is_empty() => {
                format!("no container differs from {from}")
            }
            (true, names) => {
                format!(
                    "no container differs from {from}; the images of {names} were compared only by name"
                )
            }
        };
        Some(Self { is_certain, text, scenario: both.scenario.name.clone() })
    }

    /// Returns the record of a run that starts nothing.
    pub fn record(&self) -> RunRecord {
        let mut summary = Summary { scenario: self.scenario.clone(), ..Summary::default() };
        if self.is_certain {
            summary.verdict = Verdict::Passed;
            summary.notes.push(self.text.clone());
        } else {
            summary.unsupported.push(self.text.clone());
        }
        RunRecord { summary, ..RunRecord::default() }
    }
}

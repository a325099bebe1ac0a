//! The requests of a client whose effects are checked, and their verification without faults.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_effects::Snapshot;
use squall_scenario::file::client::WriteKind;
use tokio::time::sleep;

use crate::ApiTransport;
use crate::probe::{ApiProbe, ProbeSession};
use crate::step::RequestStep;

/// A flow that works on fresh items each time that it runs.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(crate) struct EffectFlow {
    /// The name of its client.
    pub(crate) name: String,
    pub(crate) login: Vec<RequestStep>,
    /// The writes, and the requests whose values they need.
    pub(crate) steps: Vec<RequestStep>,
    /// The reads that show the effects.
    pub(crate) reads: Vec<RequestStep>,
    /// The routes of the examples that `steps` and `reads` have.
    #[serde(skip)]
    pub(crate) routes: Vec<String>,
}

impl EffectFlow {
    /// Runs the flow in a new session, once without its deletes and once with them. Returns true if its reads
    /// change. The error has the position of the step that failed, unless that is part of the login.
    pub(crate) async fn verify(
        &self,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<bool, (Option<usize>, String)> {
        let mut session = probe.log_in(&self.login).await.map_err(|reason| (None, reason))?;
        let first = self.read_all(probe, &mut session).await;
        sleep(Duration::from_secs(1)).await;
        let before = self.read_all(probe, &mut session).await;
        let noise = BTreeSet::from_iter(first.changes(&before).into_iter().map(|it| it.place));

        let mut has_effect = false;
        for round in 0..2 {
            for (position, step) in self.steps.iter().enumerate() {
                if WriteKind::of(&step.name()) != WriteKind::Delete || round > 0 {
                    probe.write(step, &mut session).await.map_err(|reason| {
                        (Some(position), format!("when it is repeated, {reason}"))
                    })?;
                }
            }
            for pause_s in [0, 2, 14] {
                if round == 0 && !has_effect {
                    sleep(Duration::from_secs(pause_s)).await;
                    let changes = before.changes(&self.read_all(probe, &mut session).await);
                    has_effect = changes.iter().any(|it| !noise.contains(&it.place));
                }
            }
        }
        Ok(has_effect)
    }

    async fn read_all(
        &self,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
        session: &mut ProbeSession,
    ) -> Snapshot {
        let mut snapshot = Snapshot::default();
        for (index, read) in self.reads.iter().enumerate() {
            let mut captures = self.steps.iter().flat_map(|it| &it.captures);
            if !captures.any(|(name, _)| {
                !session.variables.contains_key(name) && read.url.contains(&format!("${{{name}}}"))
            }) {
                let response = probe.send(read, session).await;
                let body = response.is_success().then_some(response.text.as_bytes());
                snapshot.insert((read.name(), index.to_string()), body, |_| false);
            }
        }
        snapshot
    }
}

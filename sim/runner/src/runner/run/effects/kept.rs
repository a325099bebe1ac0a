//! Keeps an item at each stage of a flow during faults, and reads them again.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use squall_effects::{KeptControl, Snapshot, decided_writes, split_by_sent};
use squall_record::trial::{KeptItems, ReadChange, ReadPlace};
use squall_record::{UncheckedRequest, WriteRule};
use squall_scenario::file::client::WriteKind;
use squall_scenario::file::{Fault, ScenarioPhase};
use tokio::time::Instant;

use super::{CheckedFlow, SECOND, SETTLE_MIN, WATCH};
use crate::runner::run::ScenarioRun;
use crate::runner::run::quiet_period::Load;

/// The state of the rule `durable` in a run.
#[derive(Default)]
pub(in crate::runner::run) struct Durability<'a> {
    kept: Vec<Kept<'a>>,
    /// The places that each write changes, by the name of its client.
    effects: BTreeMap<&'a str, BTreeMap<String, BTreeSet<ReadPlace>>>,
    /// What has changed in one control would change in the next.
    control: KeptControl,
}

/// The items of one flow.
struct Kept<'a> {
    flow: CheckedFlow<'a>,
    /// The reads before the items were created, and after each stage.
    history: Vec<Snapshot>,
    /// The bodies of the writes.
    sent: Vec<Value>,
    /// The positions of the writes that the server has rejected for all items.
    rejected: BTreeSet<usize>,
    since: Instant,
}

impl Durability<'_> {
    pub(in crate::runner::run) fn has_items(&self) -> bool {
        !self.kept.is_empty()
    }

    fn explains(&self, changes: &[ReadChange]) -> bool {
        changes.iter().all(|it| self.control.explains(it))
    }
}

impl<'a> ScenarioRun<'a> {
    /// Creates the items, if `phases` have a fault that must not change them.
    pub(in crate::runner::run) async fn keep_items(&mut self, phases: &[ScenarioPhase]) {
        let has_fault = phases.iter().flat_map(|it| &it.steps).any(|it| it.action.is_fault());
        if !has_fault || self.durability.has_items() {
            return;
        }

        let mut faults = self.runner.scenario.steps().filter_map(|it| it.action.fault());
        let may_change = faults.any(Fault::can_corrupt_data);
        for flow in self.flows.clone() {
            if may_change {
                self.omit_durability(&flow, &[], "a step of the scenario can damage files");
            } else if let Some(kept) = self.create_items(&flow).await {
                self.durability.kept.push(kept);
            } else {
                self.omit_durability(&flow, &[], "a request failed before the fault");
            }
        }
    }

    /// Reads the kept items, and adds the result to the record.
    pub(in crate::runner::run) async fn read_kept_items(&mut self) {
        for kept in std::mem::take(&mut self.durability.kept) {
            let Some(items) = self.compare_kept(&kept).await else {
                self.omit_durability(&kept.flow, &[], "a request failed after the fault");
                continue;
            };
            let reason = if self.durability.explains(&items.changes) {
                "no read of a kept item shows its effect"
            } else {
                UncheckedRequest::AFTER_FAILURE
            };
            self.omit_durability(&kept.flow, &items.writes, reason);
            self.effects.kept.push(items);
        }
    }

    pub(in crate::runner::run) fn omit_unread_items(&mut self) {
        for kept in std::mem::take(&mut self.durability.kept) {
            self.omit_durability(&kept.flow, &[], UncheckedRequest::AFTER_FAILURE);
        }
    }

    fn omit_durability(&mut self, flow: &CheckedFlow<'_>, except: &[String], reason: &str) {
        for (_, write) in flow.client.checked_writes() {
            if !except.contains(&write) {
                self.omit(format!("that {}", WriteRule::Durable.check_name(&write)), reason);
            }
        }
    }

    async fn compare_kept(&mut self, kept: &Kept<'a>) -> Option<KeptItems> {
        let deadline = Instant::now() + kept.flow.lag;
        let mut delay = SECOND;
        let mut items = loop {
            let items = self.read_changes(kept).await?;
            if self.durability.explains(&items.changes) || Instant::now() >= deadline {
                break items;
            }
            self.pause(delay.min(deadline - Instant::now())).await;
            delay *= 2;
        };
        self.run_control(kept, &items.changes).await?;

        let mut effects = self.durability.effects.get(&*kept.flow.client.name.value)?.clone();
        for (position, write) in kept.flow.client.checked_writes() {
            if kept.rejected.contains(&position) {
                effects.remove(&write);
            }
        }
        items.control = self.durability.control.explained_places(&items.changes);
        items.writes = decided_writes(&items, &effects);
        Some(items)
    }

    /// Keeps new items under load and without faults, until they have had the same `changes` or are as old as `kept`.
    async fn run_control(&mut self, kept: &Kept<'a>, changes: &[ReadChange]) -> Option<()> {
        if self.durability.explains(changes) {
            return Some(());
        }

        let duration = kept.since.elapsed();
        let control = self.create_items(&kept.flow).await?;
        while !self.durability.explains(changes) && control.since.elapsed() < duration {
            let elapsed = control.since.elapsed();
            self.run_load(
                Load::Reduced,
                elapsed.max(SETTLE_MIN).min(duration.saturating_sub(elapsed)),
            )
            .await;
            let items = self.read_changes(&control).await?;
            self.durability.control.add(items.changes);
        }
        Some(())
    }

    /// Runs the flow with reads after each write, to find the places that it changes.
    async fn measure_effects(&mut self, flow: &CheckedFlow<'a>) -> Option<()> {
        flow.user.begin(1);
        let mut before = self.read_all(flow).await?;
        let mut effects = BTreeMap::new();
        let mut next = 0;
        for (position, write) in flow.client.checked_writes() {
            self.run_steps(flow, 0, next..position + 1).await?;
            next = position + 1;
            // A late effect must not count as that of the next write.
            let mut changes = Vec::new();
            for delay in [SETTLE_MIN, WATCH] {
                if changes.is_empty() {
                    self.pause(delay).await;
                    let after = self.read_all(flow).await?;
                    changes = before.changes(&after);
                    before = after;
                }
            }
            effects.insert(write, self.durability.control.add_effect(changes));
        }
        self.durability.effects.insert(&flow.client.name.value, effects);
        self.run_steps(flow, 0, next..flow.client.flow.len()).await.map(drop)
    }

    async fn read_changes(&mut self, kept: &Kept<'a>) -> Option<KeptItems> {
        let now = self.read_all(&kept.flow).await?;
        let all = Snapshot::changes_to_own_items(&kept.history, &now);
        let (changes, differences) = if self.runner.scenario.has_deployment() {
            split_by_sent(all, &kept.history, &kept.sent)
        } else {
            (all, Vec::new())
        };
        let reads = [kept.history.last()?.last_read, now.last_read];
        Some(KeptItems { changes, differences, reads, ..KeptItems::default() })
    }

    /// Runs the flow up to its first update, up to its first delete, and to its end.
    async fn create_items(&mut self, flow: &CheckedFlow<'a>) -> Option<Kept<'a>> {
        let writes = flow.client.checked_writes();
        if writes.len() > 1 && !self.durability.effects.contains_key(&*flow.client.name.value) {
            self.measure_effects(flow).await?;
        }

        let first =
            |kind| writes.iter().skip(1).map(|it| it.0).find(|it| flow.kind(*it) == Some(kind));
        let end = flow.client.flow.len();
        let delete = first(WriteKind::Delete);
        let update = first(WriteKind::Update).filter(|it| *it < delete.unwrap_or(end));

        // The deleted item is the oldest, because some databases reuse the highest id.
        let ends = Vec::from_iter([delete.unwrap_or(end)].into_iter().chain(delete).chain(update));
        flow.user.begin(ends.len());
        let mut history = vec![self.read_all(flow).await?];
        let mut sent = Vec::new();
        let mut rejected = BTreeSet::from_iter(0..end);
        for (item, end) in ends.into_iter().enumerate() {
            let steps = self.run_steps(flow, item, 0..end).await?;
            rejected.retain(|it| *it >= end || steps.rejected.contains(it));
            sent.extend(steps.bodies);
        }
        if let Some(delete) = delete {
            self.pause(SETTLE_MIN).await;
            history.push(self.read_all(flow).await?);
            let steps = self.run_steps(flow, 0, delete..end).await?;
            rejected.retain(|it| *it < delete || steps.rejected.contains(it));
        }

        self.pause(SETTLE_MIN).await;
        history.push(self.read_all(flow).await?);
        if let ([(_, write)], [before, after]) = (&writes[..], &history[..]) {
            let places = self.durability.control.add_effect(before.changes(after));
            self.durability
                .effects
                .insert(&flow.client.name.value, [(write.clone(), places)].into());
        }
        Some(Kept { flow: flow.clone(), history, sent, rejected, since: Instant::now() })
    }
}

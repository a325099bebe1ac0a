//! Keeps an item at each stage of a flow during faults, and reads them again.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_effects::{Snapshot, split_by_sent};
use squall_record::WriteRule;
use squall_record::trial::{KeptItems, ReadChange, ReadPlace};
use squall_scenario::file::client::WriteKind;
use squall_scenario::file::{Fault, ScenarioPhase};
use tokio::time::Instant;

use super::{CheckedFlow, SECOND, SETTLE_MIN};
use crate::runner::run::ScenarioRun;
use crate::runner::run::quiet_period::Load;

/// The items of one flow.
pub(in crate::runner::run) struct Kept<'a> {
    flow: CheckedFlow<'a>,
    /// The reads before the items were created, and after each stage.
    history: Vec<Snapshot>,
    /// The bodies of the writes.
    sent: Vec<Value>,
    since: Instant,
}

impl<'a> ScenarioRun<'a> {
    /// Creates the items, if `phases` have a fault that must not change them.
    pub(in crate::runner::run) async fn keep_items(&mut self, phases: &[ScenarioPhase]) {
        let mut faults = self.runner.scenario.steps().filter_map(|it| it.action.fault());
        let may_change = faults.any(Fault::can_corrupt_data);
        let has_fault = phases.iter().flat_map(|it| &it.steps).any(|it| it.action.is_fault());
        if may_change || !has_fault || !self.kept.is_empty() {
            return;
        }

        for flow in self.flows.clone() {
            match self.create_items(&flow).await {
                Some(kept) => self.kept.push(kept),
                None => self.omit_durability(&flow, "a request failed before the fault"),
            }
        }
    }

    /// Reads the kept items, and adds the result to the record.
    pub(in crate::runner::run) async fn read_kept_items(&mut self) {
        for kept in std::mem::take(&mut self.kept) {
            match self.compare_kept(&kept).await {
                Some(items) => self.effects.kept.push(items),
                None => self.omit_durability(&kept.flow, "a request failed after the fault"),
            }
        }
    }

    fn omit_durability(&mut self, flow: &CheckedFlow<'_>, reason: &str) {
        for (_, write) in flow.client.checked_writes() {
            self.omit(format!("that {}", WriteRule::Durable.check_name(&write)), reason);
        }
    }

    async fn compare_kept(&mut self, kept: &Kept<'a>) -> Option<KeptItems> {
        // What has changed in one control would change in the next.
        let mut control =
            BTreeSet::from_iter(self.effects.kept.iter().flat_map(|it| it.control.clone()));
        let deadline = Instant::now() + kept.flow.lag;
        let mut delay = SECOND;
        let items = loop {
            let items = self.read_changes(kept).await?;
            if items.changes.iter().all(|it| control.contains(&it.place))
                || Instant::now() >= deadline
            {
                break items;
            }
            self.pause(delay.min(deadline - Instant::now())).await;
            delay *= 2;
        };

        self.run_control(kept, &items.changes, &mut control).await?;
        let writes = kept.flow.client.checked_writes().into_iter().map(|(_, name)| name).collect();
        Some(KeptItems { writes, control, ..items })
    }

    /// Keeps new items under load and without faults, until they have had the same `changes` or are as old as `kept`.
    async fn run_control(
        &mut self,
        kept: &Kept<'a>,
        changes: &[ReadChange],
        changed: &mut BTreeSet<ReadPlace>,
    ) -> Option<()> {
        let is_explained =
            |changed: &BTreeSet<_>| changes.iter().all(|it| changed.contains(&it.place));
        if is_explained(changed) {
            return Some(());
        }

        let duration = kept.since.elapsed();
        let control = self.create_items(&kept.flow).await?;
        while !is_explained(changed) && control.since.elapsed() < duration {
            let elapsed = control.since.elapsed();
            self.run_load(
                Load::Reduced,
                elapsed.max(SETTLE_MIN).min(duration.saturating_sub(elapsed)),
            )
            .await;
            changed
                .extend(self.read_changes(&control).await?.changes.into_iter().map(|it| it.place));
        }
        Some(())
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
        for (item, end) in ends.into_iter().enumerate() {
            sent.extend(self.run_steps(flow, item, 0..end).await?.bodies);
        }
        if let Some(delete) = delete {
            self.pause(SETTLE_MIN).await;
            history.push(self.read_all(flow).await?);
            self.run_steps(flow, 0, delete..end).await?;
        }

        self.pause(SETTLE_MIN).await;
        history.push(self.read_all(flow).await?);
        Some(Kept { flow: flow.clone(), history, sent, since: Instant::now() })
    }
}

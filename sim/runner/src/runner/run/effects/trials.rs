//! Makes the trials of one write: learns its effect, and then sends it concurrently and under faults.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use http::Method;
use serde_json::Value;
use squall_check::verdict::{Check, Recovery};
use squall_effects::{Snapshot, TrialResult, WriteModel, find_updates};
use squall_record::trial::{
    FieldUpdate, ReadChange, ReadPlace, Trial, TrialCondition, WriteReply, WriteTrials,
};
use squall_record::{HttpResult, Name, Outcome, WriteRule};
use squall_scenario::file::SystemManifests;
use squall_scenario::file::client::{FlowStep, WriteKind, read_or_write_name};
use squall_scenario::file::length::{QUEUED_LAG, TRIALS_MAX};
use squall_workload::client::{ActionResult, UserAction};
use tokio::time::{Instant, sleep_until};

use super::calls::{self, COPIES, PlannedTrial, SampledCalls, TrialSettings};
use super::{ATTEMPTS_MAX, CheckedFlow, SECOND, SETTLE_MIN, WATCH};
use crate::call_inventory::ObservedCall;
use crate::runner::run::final_reads::LAG_MAX;
use crate::runner::run::{STEP_TIMEOUT, ScenarioRun};

/// How long the record of a failure is observed, because it may be a step towards the effect.
const OUTCOME_TIME: Duration = Duration::from_secs(8);

/// How often a trial with a violation is repeated, until the violation occurs again.
const REPEATS_MAX: usize = 3;

/// How often the reads must show an update in a row, because each replica may have its own cache.
const VISIBLE_READS: usize = 4;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The state of the trials of one write.
struct Trials<'r, 'a> {
    run: &'r mut ScenarioRun<'a>,
    flow: CheckedFlow<'a>,
    /// The write's position in the flow.
    position: usize,
    log: WriteTrials,
    /// The time within which the asynchronous work of the flow's writes completes.
    settle: Duration,
    lag: Duration,
    latency: Duration,
    calls: SampledCalls,
}

impl<'a> ScenarioRun<'a> {
    /// Makes the trials of the write with this name in each flow that has it, and adds them to the record.
    pub(in crate::runner::run) async fn try_write(&mut self, name: &str) {
        let found = Vec::from_iter(self.flows.iter().filter_map(|flow| {
            let (position, _) = flow.client.checked_writes().into_iter().find(|it| it.1 == name)?;
            Some((flow.clone(), position))
        }));
        if found.is_empty() {
            let why = format!("no client with `effects` has the write `{name}`");
            self.run_errors.push(Check::EveryStepIsDone.no_answer(why));
        }
        for (flow, position) in found {
            self.make_trials(name, flow, position).await;
        }
    }

    async fn make_trials(&mut self, name: &str, flow: CheckedFlow<'a>, position: usize) {
        let is_delete = flow.kind(position) == Some(WriteKind::Delete);
        let mut trials = Trials {
            log: WriteTrials { write: name.to_owned(), is_delete, ..WriteTrials::default() },
            lag: flow.lag,
            run: self,
            flow,
            position,
            settle: SETTLE_MIN,
            latency: Duration::ZERO,
            calls: SampledCalls::default(),
        };
        if trials.run().await.is_none() && !trials.log.trials.is_empty() {
            let reason = "the flow stopped working before the last trial";
            trials.run.omit(format!("some trials of {name}"), reason);
        }
        let log = trials.log;
        self.effects.writes.push(log);
    }
}

impl Trials<'_, '_> {
    /// Returns `None` if the trials end early, because a step of the flow keeps failing.
    async fn run(&mut self) -> Option<()> {
        // A trial and its repetitions may each wait for the whole lag.
        let deadline = Instant::now() + TRIALS_MAX / 4;
        // A stale read must repeat, and a rejected write decides nothing.
        for _ in 0..REPEATS_MAX {
            if self.calibrate().await? == TrialResult::Right {
                break;
            } else if WriteModel::new(&self.log).confirmed_violation(WriteRule::Visible).is_some() {
                return Some(());
            }
        }
        for _ in 0..2 {
            self.sample(COPIES).await?;
        }
        if WriteModel::new(&self.log).change_count() == 0 {
            return Some(());
        }

        let mut exhausted = BTreeSet::new();
        let mut missed = Vec::new();
        for planned in self.plan() {
            if Instant::now() > deadline {
                self.run.omit(
                    format!("some trials of {}", self.log.write),
                    "they exceed the time limit",
                );
                break;
            } else if planned.storing.as_ref().is_some_and(|it| exhausted.contains(it)) {
                continue;
            }
            if self.make_and_confirm(&planned).await? {
                continue;
            }

            match planned.storing {
                Some(service) => _ = exhausted.insert(service),
                None => missed.push(planned.condition),
            }
        }
        self.omit_trials("their call did not occur", &missed);

        let what = format!("that {}", WriteRule::Atomic.check_name(&self.log.write));
        let has_faults =
            self.log.trials.iter().any(|it| matches!(it.condition, TrialCondition::Fault(_)));
        if !self.run.runner.platform.is_simulated() {
            self.run.omit(what, "only the simulation can inject a fault into a call");
        } else if !has_faults && WriteModel::new(&self.log).has_parts() {
            self.run.omit(what, "it makes no call and no sync at which a fault can be injected");
        }
        Some(())
    }

    /// Makes a trial and, after a violation, alternates controls and repetitions. Returns false if its step never fired.
    async fn make_and_confirm(&mut self, planned: &PlannedTrial) -> Option<bool> {
        let rule = if planned.copies > 1 { WriteRule::Isolated } else { WriteRule::Atomic };
        let has_failed =
            |log: &WriteTrials| WriteModel::new(log).confirmed_violation(rule).is_some();
        // The first request after a kill may fail earlier, on a pooled connection.
        let has_fired = has_failed(&self.log)
            || self.make(planned).await?
            || (planned.storing.is_none() && self.make(planned).await?);

        for _ in 0..REPEATS_MAX {
            if has_failed(&self.log) || !self.has_violation(&planned.condition) {
                break;
            }
            self.sample(planned.copies).await?;
            if self.has_violation(&planned.condition) {
                self.make(planned).await?;
            }
        }
        Some(has_fired)
    }

    fn has_violation(&self, condition: &TrialCondition) -> bool {
        let model = WriteModel::new(&self.log);
        self.log
            .trials
            .iter()
            .any(|it| it.condition == *condition && model.evaluate(it).is_violation())
    }

    fn plan(&mut self) -> Vec<PlannedTrial> {
        let runner = self.run.runner;
        let write = &self.log.write;
        let is_compose = matches!(runner.scenario.system.manifests, SystemManifests::Compose(_));
        let settings = TrialSettings {
            latency: self.latency,
            settle: self.settle,
            is_compose,
            has_parts: WriteModel::new(&self.log).has_parts(),
            client: self.flow.client.name.value.clone(),
        };
        let (mut all, omitted) = calls::plan(&self.calls.of_write(), &settings);
        for reason in omitted {
            self.run.omit(format!("some calls of {write}"), &reason);
        }

        // Steps cannot target every container, such as the generated ingress controller.
        let is_invalid = |it: &mut PlannedTrial| {
            runner.outline.check_steps(it.step.as_slice(), &runner.scenario, &[]).is_err()
        };
        let invalid = all.extract_if(.., is_invalid).filter(|it| it.storing.is_none());
        let invalid = Vec::from_iter(invalid.map(|it| it.condition));
        self.omit_trials("no step can target their containers", &invalid);
        all
    }

    fn omit_trials(&mut self, why: &str, conditions: &[TrialCondition]) {
        if !conditions.is_empty() {
            let texts = Vec::from_iter(conditions.iter().map(TrialCondition::text)).join("; ");
            self.run.omit(format!("some trials of {}", self.log.write), &format!("{why}: {texts}"));
        }
    }

    /// Sends the write once, and measures which values change by themselves and how late effects are.
    async fn calibrate(&mut self) -> Option<TrialResult> {
        let creation = self.creation();
        self.flow.user.begin(1);
        self.run.run_steps(&self.flow, 0, 0..creation.unwrap_or(self.position)).await?;
        let mut created = None;
        if let Some(creation) = creation {
            self.run.pause(self.settle).await;
            let start = self.run.read_all(&self.flow).await?;
            let body =
                self.run.run_steps(&self.flow, 0, creation..creation + 1).await?.bodies.pop()?;
            self.run.pause(self.settle).await;
            let changes = start.changes(&self.run.read_all(&self.flow).await?);
            self.run.run_steps(&self.flow, 0, creation + 1..self.position).await?;
            created = Some((body, start, changes));
        }

        let first = self.run.read_all(&self.flow).await?;
        let (before, intervals) = self.watch(first).await?;
        self.log.noise.extend(intervals.last()?.iter().map(|it| it.place.clone()));
        self.measure_settle(&intervals);

        let result = self.send(1, Duration::ZERO).await;
        let [reply] = &result.replies[..] else { return None };
        if let Some((body, start, mut changes)) = created {
            let remaining = start.changes(&before);
            changes.retain(|it| remaining.contains(it));
            self.log.updates = find_updates([&body, result.bodies.last()?], &changes);
        } else if self.log.is_delete {
            self.log.updates = self.deleted_resources(&before);
        }
        if reply.result == HttpResult::Status(202) {
            let limit = if self.run.runner.platform.is_simulated() { QUEUED_LAG } else { LAG_MAX };
            self.lag = self.flow.lag.max(limit);
        }

        let sent = Instant::now();
        let (_, intervals) = self.watch(before.clone()).await?;
        // A new item may have an age. A late effect changes a place only once.
        if let [.., earlier, last] = &intervals[..] {
            let ticking =
                last.iter().filter(|it| earlier.iter().any(|other| other.place == it.place));
            self.log.noise.extend(ticking.map(|it| it.place.clone()));
        }
        self.measure_settle(&intervals);
        let found =
            self.observe(TrialCondition::Calibration, &before, result.replies, sent).await?;
        self.log.deliveries = self.deliveries(result.bodies.last()?);
        // A cache has expired, or a periodic job has run.
        if found == TrialResult::Right && sent.elapsed() > WATCH * 2 && self.has_changes() {
            self.settle = self.settle.max(sent.elapsed());
        }
        self.finish().await;
        Some(found)
    }

    /// Returns the position of the write that has created the item that this one updates.
    fn creation(&self) -> Option<usize> {
        let flow = &self.flow.client.flow;
        let update = flow[self.position]
            .request()
            .filter(|_| self.flow.kind(self.position) == Some(WriteKind::Update))?;
        flow[..self.position].iter().rposition(|step| {
            step.request().is_some_and(|write| {
                let is_used = |name: &str| update.url.path.contains(&format!("${{{name}}}"));
                !write.is_read() && write.capture.iter().any(|it| is_used(&it.name))
            })
        })
    }

    /// Returns the reads of the URL that the write deletes, if a read has returned it.
    fn deleted_resources(&self, before: &Snapshot) -> Vec<FieldUpdate> {
        let flow = &self.flow.client.flow;
        let url = flow[self.position]
            .request()
            .filter(|it| it.method == Method::DELETE)
            .map(|it| it.url.path_only());
        let reads = flow
            .iter()
            .filter_map(FlowStep::observation)
            .filter(|it| Some(it.url.path_only()) == url);
        let present = reads
            .map(read_or_write_name)
            .filter(|read| read.trim_end_matches('/').ends_with('}') && before.has(read));
        let places = present.map(|read| ReadPlace { read, path: String::new() });
        places.map(|place| FieldUpdate { place, old: String::new(), new: String::new() }).collect()
    }

    /// Returns the reads at other entry points in which the last trial has a text of the write's `body`.
    fn deliveries(&self, body: &Value) -> BTreeSet<String> {
        let flow = &self.flow.client.flow;
        let origin = flow[self.position].request().map(|it| it.url.origin());
        let reads = flow
            .iter()
            .filter_map(FlowStep::observation)
            .filter(|it| Some(it.url.origin()) != origin);
        let texts = body.as_object().into_iter().flatten().filter_map(|(_, it)| it.as_str());
        let texts =
            Vec::from_iter(texts.filter(|it| it.len() > 2).map(|it| self.flow.user.generalize(it)));

        let changes = self.log.trials.last().into_iter().flat_map(|it| &it.changes);
        let delivered = changes.filter(|it| texts.iter().any(|text| it.value.contains(text)));
        reads
            .map(read_or_write_name)
            .filter(|read| delivered.clone().any(|it| it.place.read == *read))
            .collect()
    }

    /// Reads after 1, 2, 4, … seconds. Returns the last snapshot, and the changes in each interval.
    async fn watch(&mut self, mut last: Snapshot) -> Option<(Snapshot, Vec<Vec<ReadChange>>)> {
        let mut intervals = Vec::new();
        let mut elapsed = Duration::ZERO;
        while elapsed < WATCH {
            let delay = elapsed.max(SECOND);
            self.take_calls();
            self.run.pause(delay).await;
            elapsed += delay;
            if elapsed == WATCH {
                let calls = self.take_calls();
                self.calls.idle.extend(calls);
            }
            let next = self.run.read_all(&self.flow).await?;
            intervals.push(last.changes(&next));
            last = next;
        }
        Some((last, intervals))
    }

    fn measure_settle(&mut self, intervals: &[Vec<ReadChange>]) {
        let has_effect =
            |all: &Vec<ReadChange>| all.iter().any(|it| !self.log.noise.contains(&it.place));
        let last = intervals.iter().rposition(has_effect).unwrap_or(0);
        self.settle = self.settle.max(SECOND * (2 << last));
    }

    fn has_changes(&self) -> bool {
        let mut changes = self.log.trials.last().into_iter().flat_map(|it| &it.changes);
        changes.any(|it| !self.log.noise.contains(&it.place))
    }

    /// Sends copies in sequence, and reads after each.
    async fn sample(&mut self, copies: usize) -> Option<()> {
        for _ in 0..ATTEMPTS_MAX {
            let before = self.prepare().await?;
            let mut replies = Vec::new();
            while replies.len() < copies {
                self.take_calls();
                let sent = Instant::now();
                replies.push(self.send(1, Duration::ZERO).await.replies.pop()?);
                if replies[0].outcome != Outcome::Ok {
                    break;
                }
                self.latency = self.latency.max(sent.elapsed());
                self.run.pause(self.settle).await;
                let calls = self.take_calls();
                match replies.len() {
                    1 => self.calls.first_copies.push(calls),
                    _ => self.calls.later_copies.push(calls),
                }
                self.observe(TrialCondition::Sequence, &before, replies.clone(), sent).await?;
            }
            self.finish().await;
            if replies[0].outcome == Outcome::Ok {
                return Some(());
            }
        }
        None
    }

    /// Returns false, and adds no trial, if the step did not fire.
    async fn make(&mut self, planned: &PlannedTrial) -> Option<bool> {
        let before = self.prepare().await?;
        let unready = self.unready();
        let fired = self.run.failpoints.fired_count();
        planned.step.iter().for_each(|step| self.run.start_step(step));
        let replies = self.send(planned.copies, planned.interval).await.replies;
        self.wait_for_recovery(&unready).await?;
        self.run.pause(self.settle).await;

        let has_fired = planned.step.is_none() || self.run.failpoints.fired_count() > fired;
        let found =
            self.observe(planned.condition.clone(), &before, replies, Instant::now()).await?;
        if !has_fired {
            self.log.trials.pop();
        }
        // The next iteration must start from the usual state: a failed checkout leaves the basket full.
        if matches!(found, TrialResult::NoEffect | TrialResult::Unknown) {
            self.run.run_steps(&self.flow, 0, self.position..self.position + 1).await;
        }
        self.finish().await;
        Some(has_fired)
    }

    /// Begins an iteration, and returns the reads before the write.
    async fn prepare(&mut self) -> Option<Snapshot> {
        self.flow.user.begin(1);
        self.run.run_steps(&self.flow, 0, 0..self.position).await?;
        self.run.pause(self.settle).await;
        self.run.read_all(&self.flow).await
    }

    async fn send(&mut self, copies: usize, interval: Duration) -> ActionResult {
        self.run
            .act(&self.flow, UserAction::Write { position: self.position, copies, interval })
            .await
    }

    /// Sends the rest of the flow, which commonly removes what it has added.
    async fn finish(&mut self) {
        let steps = self.position + 1..self.flow.client.flow.len();
        self.run.act(&self.flow, UserAction::Run { item: 0, steps }).await;
    }

    /// Reads until the changes are right or the lag has passed `since` the write, and adds the trial.
    async fn observe(
        &mut self,
        condition: TrialCondition,
        before: &Snapshot,
        replies: Vec<WriteReply>,
        since: Instant,
    ) -> Option<TrialResult> {
        replies.first()?;
        let is_calibration = condition == TrialCondition::Calibration;
        // The lag of a queue applies only after a fault.
        let lag =
            if matches!(condition, TrialCondition::Fault(_)) { self.lag } else { self.flow.lag };
        let unread = if replies.iter().any(|it| it.outcome == Outcome::Indeterminate) {
            self.flow.user.dependent_reads(self.position)
        } else {
            BTreeSet::new()
        };
        self.log.trials.push(Trial {
            condition,
            replies,
            changes: Vec::new(),
            unread,
            last_read: 0,
        });

        let mut right_reads = 0;
        loop {
            let Some(after) = self.run.read_all(&self.flow).await else {
                self.log.trials.pop();
                return None;
            };
            let trial = self.log.trials.last_mut()?;
            (trial.changes, trial.last_read) = (before.changes(&after), after.last_read);
            trial.changes.iter_mut().for_each(|it| it.value = self.flow.user.generalize(&it.value));

            let found = WriteModel::new(&self.log).evaluate(self.log.trials.last()?);
            let limit = match found {
                TrialResult::Stale | TrialResult::WrongEffect => lag,
                TrialResult::Unfinished => self.flow.lag,
                TrialResult::OtherOutcome => OUTCOME_TIME,
                TrialResult::Right if is_calibration && !self.has_changes() => lag,
                _ if is_calibration
                    && !self.log.updates.is_empty()
                    && right_reads + 1 < VISIBLE_READS =>
                {
                    right_reads += 1;
                    continue;
                }
                _ => Duration::ZERO,
            };
            if since.elapsed() >= limit {
                return Some(found);
            }

            right_reads = 0;
            let next = (Instant::now() + since.elapsed().max(SETTLE_MIN)).min(since + limit);
            self.run.skip_idle_time(next, since + limit).await;
            self.run.run_until(sleep_until(next)).await;
        }
    }

    /// Waits until the step of a trial has ended, and all containers are ready except those that were `unready`.
    async fn wait_for_recovery(&mut self, unready: &BTreeSet<Name>) -> Option<()> {
        let deadline = Instant::now() + STEP_TIMEOUT + Recovery::BACKOFF_MAX;
        while !(self.run.pending.is_empty()
            && self.run.in_progress.is_empty()
            && self.unready().is_subset(unready))
        {
            if Instant::now() >= deadline {
                return None;
            }
            self.run.pause(POLL_INTERVAL).await;
        }
        Some(())
    }

    fn unready(&self) -> BTreeSet<Name> {
        let pods = self.run.runner.journal.pods();
        pods.iter().filter(|it| !it.ready && !it.is_final).map(|it| it.name.clone()).collect()
    }

    /// Returns the calls of the client and the services since the last use.
    fn take_calls(&self) -> Vec<ObservedCall> {
        let system = &self.run.runner.system;
        let mut names = BTreeMap::from([(self.flow.host, self.flow.client.name.value.clone())]);
        for service in system.services() {
            names.extend(system.hosts(&service).into_iter().map(|host| (host, service.clone())));
        }
        self.run.runner.platform.take_recent_calls(&names)
    }
}

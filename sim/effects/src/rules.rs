//! Applies the rules `visible`, `atomic` and `isolated` to the trials of one write.

use std::collections::BTreeSet;

use squall_record::trial::{
    ChangeKind, FieldUpdate, Trial, TrialCondition, WriteReply, WriteTrials,
};
use squall_record::{HttpResult, Outcome, WriteRule};

use crate::diff::CHANGES_MAX;
use crate::effect::{Comparison, Effect};

/// The status of a write that is only queued.
const ACCEPTED: HttpResult = HttpResult::Status(202);

/// What one trial shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrialResult {
    /// It has the effect that its responses require.
    Right,
    /// The write was not acknowledged, and had no effect.
    NoEffect,
    /// The write was not completed, and the system has recorded that.
    OtherOutcome,
    /// The write was only queued, and has left a value that may record a failure or unfinished work.
    Unfinished,
    /// The samples do not show what is right.
    Unknown,
    /// A read does not return an updated field.
    Stale,
    /// The changes are not those of the acknowledged writes.
    WrongEffect,
    /// More copies succeeded than in sequence.
    TooManySuccesses,
}

impl TrialResult {
    pub fn is_violation(self) -> bool {
        matches!(self, Self::Stale | Self::WrongEffect | Self::TooManySuccesses)
    }
}

/// What the trials without faults show about a write.
pub struct WriteModel<'a> {
    pub(crate) write: &'a WriteTrials,
    /// The trials with copies in sequence, of which the first has succeeded.
    samples: Vec<&'a Trial>,
    /// What all responses to those first copies have.
    shape: BTreeSet<u32>,
}

impl<'a> WriteModel<'a> {
    pub fn new(write: &'a WriteTrials) -> Self {
        let samples = Vec::from_iter(write.trials.iter().filter(|it| is_sample(it)));
        let shapes = samples.iter().map(|it| it.replies[0].shape.clone());
        let shape = shapes.reduce(|all, one| &all & &one).unwrap_or_default();
        Self { write, samples, shape }
    }

    /// Returns the number of changes that one write is known to make.
    pub fn change_count(&self) -> usize {
        self.effect(1).map_or(0, |effect| effect.changes().len())
    }

    /// Returns false if the effect only adds one object, which up to two reads show.
    pub fn has_parts(&self) -> bool {
        let changes = self.effect(1).map(|it| it.changes()).unwrap_or_default();
        let objects = Vec::from_iter(
            changes
                .iter()
                .filter(|it| it.value.is_empty() || it.place.path.ends_with("[]"))
                .map(|it| &it.place.read),
        );
        changes.iter().any(|it| it.kind != ChangeKind::Added)
            || objects.len() > BTreeSet::from_iter(&objects).len().min(2)
    }

    pub fn evaluate(&self, trial: &'a Trial) -> TrialResult {
        match trial.condition {
            TrialCondition::Calibration if trial.replies[0].outcome != Outcome::Ok => {
                TrialResult::Unknown
            }
            TrialCondition::Calibration if self.stale_update(trial).is_some() => TrialResult::Stale,
            TrialCondition::Calibration | TrialCondition::Sequence => TrialResult::Right,
            _ if self.change_count() == 0 || truncated_read(trial).is_some() => {
                TrialResult::Unknown
            }
            TrialCondition::Fault(_) => self.evaluate_fault(trial),
            TrialCondition::Race(_) => self.evaluate_race(trial),
        }
    }

    /// Returns the first violation of a rule that is confirmed: a control after it succeeds, and it then occurs
    /// again. The control is a sample, so a difference that it has too is no longer a violation.
    pub fn confirmed_violation(&self, rule: WriteRule) -> Option<&'a Trial> {
        let trials = &self.write.trials;
        let is_violation =
            |it: &'a Trial| rule_of(it) == Some(rule) && self.evaluate(it).is_violation();
        trials.iter().enumerate().find_map(|(index, first)| {
            let later = trials.get(index + 1..).filter(|_| is_violation(first))?;
            let is_control = |it: &Trial| is_sample(it) && it.replies.len() == first.replies.len();
            let mut repeats =
                later.iter().skip_while(|it| rule != WriteRule::Visible && !is_control(it));
            repeats.any(|it| it.condition == first.condition && is_violation(it)).then_some(first)
        })
    }

    /// Returns true if the response is like those to a write without faults.
    pub fn is_acknowledged(&self, reply: &WriteReply) -> bool {
        reply.outcome == Outcome::Ok && reply.shape.is_superset(&self.shape)
    }

    pub(crate) fn effect(&self, copies: usize) -> Option<Effect<'a>> {
        let samples = self.samples.iter().copied().filter(|it| it.replies.len() == copies);
        Effect::learn(self.write, &Vec::from_iter(samples))
    }

    /// Returns the update whose field has not changed after an acknowledged write.
    pub(crate) fn stale_update(&self, trial: &Trial) -> Option<&'a FieldUpdate> {
        let is_stale = |update: &&FieldUpdate| {
            let mut changes = trial.changes.iter().filter(|it| it.place.read == update.place.read);
            // The item may have left a filtered list, or a list in which that field identified it.
            let is_whole = update.place.path.is_empty();
            !changes
                .any(|it| is_whole || it.place == update.place || it.kind == ChangeKind::Removed)
        };
        self.write.updates.iter().find(is_stale)
    }

    pub(crate) fn successes(&self, trial: &Trial) -> usize {
        trial.replies.iter().filter(|it| self.is_acknowledged(it)).count()
    }

    /// Returns the most copies that can have succeeded among this many in sequence.
    pub(crate) fn successes_in_sequence(&self, copies: usize) -> Option<usize> {
        let samples = self.samples.iter().filter(|it| it.replies.len() == copies);
        samples.map(|it| self.successes(it)).max()
    }

    /// Returns the comparisons with each sequence of copies that a race may be equivalent to. The closest is first.
    pub(crate) fn comparisons(&self, trial: &'a Trial) -> Vec<Comparison<'a>> {
        let copies = trial.replies.len();
        let acknowledged = self.successes(trial);
        let possible = trial.replies.iter().filter(|it| it.outcome != Outcome::Failed).count();
        let least = acknowledged.min(self.successes_in_sequence(copies).unwrap_or(0));

        let lengths = (1..=copies).filter(|length| {
            self.successes_in_sequence(*length)
                .is_some_and(|it| (least..=possible.max(1)).contains(&it))
        });
        let mut all =
            Vec::from_iter(lengths.filter_map(|it| Some(self.effect(it)?.compare(trial))));
        all.sort_by_key(|it| it.missing.len() + it.excess.len());
        all
    }

    fn evaluate_fault(&self, trial: &'a Trial) -> TrialResult {
        let Some(mut found) =
            self.effect(1).map(|it| it.compare(trial)).filter(|it| !it.is_unread())
        else {
            return TrialResult::Unknown;
        };
        found.excess.retain(|it| !self.write.deliveries.contains(&it.place.read));
        let reply = &trial.replies[0];
        let is_acknowledged = self.is_acknowledged(reply);

        if !found.excess.is_empty() && found.foreign.is_empty() {
            TrialResult::WrongEffect
        } else if !is_acknowledged && found.present.is_empty() && found.foreign.is_empty() {
            TrialResult::NoEffect
        } else if found.is_whole() {
            TrialResult::Right
        } else if !is_acknowledged && !found.foreign.is_empty() {
            TrialResult::OtherOutcome
        } else if reply.result == ACCEPTED && !found.foreign.is_empty() {
            TrialResult::Unfinished
        } else {
            TrialResult::WrongEffect
        }
    }

    fn evaluate_race(&self, trial: &'a Trial) -> TrialResult {
        let acknowledged = self.successes(trial);
        let Some(limit) = self.successes_in_sequence(trial.replies.len()) else {
            return TrialResult::Unknown;
        };
        // HTTP defines a repeated DELETE to have the same effect, whatever its status.
        if acknowledged > limit && !self.write.is_delete {
            return TrialResult::TooManySuccesses;
        }

        let mut all = self.comparisons(trial);
        all.retain(|it| !it.is_unread());
        let Some(closest) = all.first() else { return TrialResult::Unknown };
        // The record of a copy's failure does not excuse the loss of another copy.
        let has_acknowledged = acknowledged == 0 || all.iter().any(Comparison::includes_effect);
        let are_all_rejected = trial.replies.iter().all(|it| it.outcome == Outcome::Failed);
        if closest.is_whole() && !are_all_rejected {
            TrialResult::Right
        } else if acknowledged == 0 && closest.present.is_empty() && closest.excess.is_empty() {
            TrialResult::NoEffect
        } else if acknowledged < trial.replies.len()
            && !closest.foreign.is_empty()
            && has_acknowledged
        {
            TrialResult::OtherOutcome
        } else {
            TrialResult::WrongEffect
        }
    }
}

/// Returns the rule that a trial tests.
pub(crate) fn rule_of(trial: &Trial) -> Option<WriteRule> {
    match trial.condition {
        TrialCondition::Calibration => Some(WriteRule::Visible),
        TrialCondition::Sequence => None,
        TrialCondition::Fault(_) => Some(WriteRule::Atomic),
        TrialCondition::Race(_) => Some(WriteRule::Isolated),
    }
}

/// Returns a read of which the trial may lack changes.
pub(crate) fn truncated_read(trial: &Trial) -> Option<&str> {
    let mut reads = trial.changes.chunk_by(|a, b| a.place.read == b.place.read);
    Some(&reads.find(|it| it.len() >= CHANGES_MAX)?[0].place.read)
}

fn is_sample(trial: &Trial) -> bool {
    trial.condition == TrialCondition::Sequence && trial.replies[0].outcome == Outcome::Ok
}

//! Turns the trials of a run into failed checks with their evidence, and lists what they have not decided.

use std::collections::{BTreeMap, BTreeSet};

use squall_record::trial::{ChangeKind, KeptItems, ReadChange, Trial, WriteTrials};
use squall_record::untrusted::list_names;
use squall_record::{EffectLog, HttpResult, Invariant, Outcome, UncheckedRequest, WriteRule};

use crate::diff::CHANGES_MAX;
use crate::effect::{Comparison, ExpectedChange};
use crate::rules::{rule_of, truncated_read};
use crate::{TrialResult, WriteModel};

/// Maximum number of changes in the evidence of a failure.
const EVIDENCE_MAX: usize = 6;

const DIFFERENCES_MAX: usize = 2;

#[derive(Debug, Default, PartialEq)]
pub struct EffectResults {
    /// One for each rule that a request violates.
    pub failures: Vec<Invariant>,
    /// See [`squall_record::Scope::writes`].
    pub rules: BTreeMap<String, BTreeMap<WriteRule, bool>>,
    pub unchecked: Vec<UncheckedRequest>,
}

/// Decides the four rules for the writes of a run.
pub fn check(log: &EffectLog) -> EffectResults {
    let mut results = EffectResults { unchecked: log.omitted.clone(), ..EffectResults::default() };
    for write in &log.writes {
        results.add_write(&WriteModel::new(write));
    }
    for kept in &log.kept {
        results.add_kept(kept);
    }
    results
}

/// Returns what the trials of a write have covered, or why they show nothing.
pub fn describe(write: &WriteTrials) -> Result<String, &'static str> {
    let model = WriteModel::new(write);
    if let Some(reason) = reason_for_no_effect(&model) {
        return Err(reason);
    }

    let count = |rule, noun: &str| {
        let trials = write.trials.iter().filter(|it| rule_of(it) == Some(rule));
        let count = BTreeSet::from_iter(trials.map(|it| it.condition.text())).len();
        format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
    };
    let mut text =
        format!("{}, {}", count(WriteRule::Atomic, "fault"), count(WriteRule::Isolated, "race"));

    let other = write.trials.iter().find(|it| model.evaluate(it) == TrialResult::OtherOutcome);
    if let Some(outcome) = other.and_then(|it| describe_outcome(&model, it)) {
        text += &format!("; after a failure, {outcome}");
    }
    Ok(text)
}

/// Describes a change of a trial that the effect does not have.
fn describe_outcome<'a>(model: &WriteModel<'a>, trial: &'a Trial) -> Option<String> {
    let foreign = model.comparisons(trial).pop()?.foreign;
    let change = foreign.into_iter().max_by_key(|it| !it.value.is_empty())?;
    Some(format!("{} has {} {}", change.place.read, subject(change), value(change)))
}

/// Returns why a trial does not show that its rule holds.
fn doubt<'a>(model: &WriteModel<'a>, trial: &'a Trial) -> Option<String> {
    if let Some(read) = truncated_read(trial) {
        return Some(format!(
            "{read} has {CHANGES_MAX} changes or more; use a read that returns less"
        ));
    }
    let reason = match model.evaluate(trial) {
        TrialResult::Unfinished => {
            format!(
                "it returned 202, and may remain unfinished: {}",
                describe_outcome(model, trial)?
            )
        }
        result if result.is_violation() => "a difference did not repeat".to_owned(),
        _ => return None,
    };
    Some(format!("{reason} ({})", trial.condition.text()))
}

/// Describes the fields of kept items that a deployment has changed, and that were not sent.
pub fn describe_differences(log: &EffectLog) -> Option<String> {
    let differences = log.kept.iter().flat_map(|it| &it.differences);
    let texts = BTreeSet::from_iter(differences.map(|it| {
        let verb = match it.kind {
            ChangeKind::Added => "adds",
            ChangeKind::Removed => "lacks",
            ChangeKind::Set | ChangeKind::By => "has another",
        };
        format!("{} {verb} `{}`", it.place.read, it.place.path.trim_start_matches("[]."))
    }));
    (!texts.is_empty()).then(|| list_names(texts.into_iter(), DIFFERENCES_MAX))
}

impl EffectResults {
    fn add_write(&mut self, model: &WriteModel<'_>) {
        let WriteTrials { write, updates, trials, .. } = model.write;
        for rule in [WriteRule::Visible, WriteRule::Atomic, WriteRule::Isolated] {
            let mut own = trials.iter().filter(|it| rule_of(it) == Some(rule));
            if let Some(trial) = model.confirmed_violation(rule) {
                self.set(write, rule, false);
                self.failures.push(failure(model, rule, trial));
            } else if let Some(reason) = own.clone().find_map(|it| doubt(model, it)) {
                self.unchecked.push(UncheckedRequest::new(
                    format!("that {}", rule.check_name(write)),
                    reason,
                ));
            } else if own.any(|it| model.evaluate(it) != TrialResult::Unknown)
                && (rule != WriteRule::Visible || !updates.is_empty())
            {
                self.set(write, rule, true);
            }
        }

        if model.change_count() > 0
            && trials
                .iter()
                .any(|it| !it.unread.is_empty() && model.evaluate(it) == TrialResult::Unknown)
        {
            let reason = "only a read by id shows its effect; add one that lists the items";
            self.unchecked.push(UncheckedRequest::new(format!("{write} after an error"), reason));
        }
        let has_failed = self.rules.get(write).is_some_and(|all| all.values().any(|it| !it));
        if let Some(reason) = reason_for_no_effect(model).filter(|_| !has_failed) {
            self.unchecked.push(UncheckedRequest::new(write, reason));
        }
    }

    fn add_kept(&mut self, KeptItems { writes, changes, control, reads, .. }: &KeptItems) {
        let mut changes = Vec::from_iter(changes.iter().filter(|it| !control.contains(&it.place)));
        writes.iter().for_each(|write| self.set(write, WriteRule::Durable, changes.is_empty()));
        let Some(read) = changes.first().map(|it| &it.place.read) else { return };

        changes.sort_by_key(|it| it.value.is_empty() && it.kind == ChangeKind::Added);
        let rows = changes.iter().map(|it| row(it, format!("{}, expected no change", value(it))));
        self.failures.push(Invariant {
            name: WriteRule::Durable.check_name(read),
            passed: Some(false),
            detail: format!("{read} returns other data after the fault, without a write"),
            evidence: table(rows),
            blames: reads.to_vec(),
            ..Invariant::default()
        });
    }

    fn set(&mut self, write: &str, rule: WriteRule, holds: bool) {
        *self.rules.entry(write.to_owned()).or_default().entry(rule).or_insert(true) &= holds;
    }
}

fn reason_for_no_effect(model: &WriteModel<'_>) -> Option<&'static str> {
    let WriteTrials { trials, noise, .. } = model.write;
    let accepted = trials.iter().filter(|it| it.replies[0].outcome == Outcome::Ok);
    let mut changes = accepted.clone().flat_map(|it| &it.changes);
    if model.change_count() > 0 {
        None
    } else if accepted.count() == 0 {
        Some("it does not succeed on fresh items")
    } else if changes.any(|it| !noise.contains(&it.place)) {
        Some("its effect varies without faults; add a read that shows only the new item")
    } else {
        Some("no read shows its effect; add one that does")
    }
}

fn failure(model: &WriteModel<'_>, rule: WriteRule, trial: &Trial) -> Invariant {
    let write = &model.write.write;
    let closest = match rule {
        WriteRule::Atomic => model.effect(1).map(|it| it.compare(trial)),
        _ => model.comparisons(trial).into_iter().next(),
    };
    let closest = closest.unwrap_or_default();
    let successes = model.successes(trial);
    let condition = trial.condition.text();

    let (detail, evidence) = match (model.evaluate(trial), model.stale_update(trial)) {
        (TrialResult::Stale, Some(update)) if model.write.is_delete => {
            let read = &update.place.read;
            (
                format!("{read} still returns the item after {write}"),
                vec![format!("{read}   unchanged")],
            )
        }
        (TrialResult::Stale, Some(update)) => {
            let read = &update.place.read;
            let text = format!("still {}, expected {}", update.old, update.new);
            let path = update.place.path.trim_start_matches("[].").to_owned();
            (
                format!("{read} returns an old value after {write}"),
                table([[read.clone(), path, text]]),
            )
        }
        (TrialResult::TooManySuccesses, _) => {
            let limit = model.successes_in_sequence(trial.replies.len()).unwrap_or_default();
            let detail =
                format!("{write} succeeded {successes} times, but only {limit} in sequence");
            (detail, [vec![format!("with {condition}")], rows(&closest)].concat())
        }
        _ if rule == WriteRule::Isolated => {
            let detail = format!("{write} has another effect concurrently than in sequence");
            (
                detail,
                [vec![format!("{successes} succeeded of {condition}")], rows(&closest)].concat(),
            )
        }
        _ => {
            let response = match trial.replies[0].result {
                HttpResult::Status(status) => format!("returned {status}"),
                _ => "got no response".to_owned(),
            };
            let effect = match (closest.missing.len(), closest.present.len(), successes) {
                (0, ..) => "has its effect more than once",
                _ if !closest.excess.is_empty() => "has another effect",
                (_, 0, _) => "has no effect",
                (.., 0) => "part of its effect remains",
                _ => "part of its effect is missing",
            };
            let detail = format!("{write} {response}, and {effect}");
            (detail, [vec![format!("when {condition}")], rows(&closest)].concat())
        }
    };

    Invariant {
        name: rule.check_name(write),
        passed: Some(false),
        detail,
        evidence,
        blames: trial.replies.iter().map(|it| it.request).chain([trial.last_read]).collect(),
        ..Invariant::default()
    }
}

/// Returns one line for each change. The fields of a new item are represented by the item.
fn rows(Comparison { present, missing, excess, .. }: &Comparison<'_>) -> Vec<String> {
    let all = present.iter().chain(excess).copied().chain(missing.iter().map(|it| it.example));
    let items =
        Vec::from_iter(all.filter(|it| it.kind == ChangeKind::Added && it.value.is_empty()));
    let is_shown = |change: &ReadChange| {
        let is_parent = |it: &&ReadChange| {
            let path = &it.place.path;
            it.place.read == change.place.read
                && change.place.path.len() > path.len()
                && change.place.path.starts_with(path)
        };
        change.kind != ChangeKind::Added || !items.iter().any(is_parent)
    };
    let has_whole_items =
        missing.iter().map(|it| it.example).chain(excess.iter().copied()).any(is_shown);

    let mut excess =
        Vec::from_iter(excess.iter().copied().filter(|it| is_shown(it) || !has_whole_items));
    let mut rows = Vec::new();
    for ExpectedChange { example, .. } in
        missing.iter().filter(|it| is_shown(it.example) || !has_whole_items)
    {
        let is_same = |it: &&ReadChange| it.place == example.place && it.item == example.item;
        let position = excess.iter().position(is_same);
        // The items of a sample have other ids, so the sign is the only hint at which one this is.
        let candidates = (0..excess.len()).filter(|it| excess[*it].place == example.place);
        let sign = |it: &ReadChange| it.value.chars().next();
        let position =
            position.or_else(|| candidates.min_by_key(|it| sign(excess[*it]) != sign(example)));
        rows.push(match (position.map(|index| excess.remove(index)), example.kind) {
            (Some(change), _) => {
                row(change, format!("{}, expected {}", value(change), value(example)))
            }
            (None, ChangeKind::Added) => {
                row(example, format!("{} not added", example.value).trim_start().to_owned())
            }
            (None, ChangeKind::Removed) => row(example, "not removed".to_owned()),
            (None, _) => row(example, format!("unchanged, expected {}", example.value)),
        });
    }
    rows.extend(excess.iter().map(|it| row(it, format!("{} again", value(it)))));
    let present = present.iter().filter(|it| is_shown(it));
    rows.extend(present.map(|it| row(it, format!("{} as expected", value(it)))));
    table(rows)
}

fn row(change: &ReadChange, text: String) -> [String; 3] {
    [change.place.read.clone(), subject(change), text]
}

/// Returns the path of a change. It names its item if that is not a generated id.
fn subject(ReadChange { place, item, kind, .. }: &ReadChange) -> String {
    let is_named = !item.is_empty()
        && item.chars().all(|c| c.is_alphabetic() || " _-".contains(c))
        && matches!(kind, ChangeKind::By | ChangeKind::Set);
    let path = if is_named {
        place.path.replacen("[]", &format!(".{item}"), 1)
    } else {
        place.path.clone()
    };
    match path.trim_start_matches("[].").trim_start_matches('.') {
        "" => "the resource".to_owned(),
        "[]" => "an item".to_owned(),
        path => path.to_owned(),
    }
}

fn value(ReadChange { kind, value, .. }: &ReadChange) -> String {
    match kind {
        ChangeKind::Added => format!("{value} added").trim_start().to_owned(),
        ChangeKind::Removed => "removed".to_owned(),
        ChangeKind::Set => format!("set to {value}"),
        ChangeKind::By => value.clone(),
    }
}

/// Aligns the rows, and counts those that are equal.
fn table(rows: impl IntoIterator<Item = [String; 3]>) -> Vec<String> {
    let mut counted: Vec<([String; 3], usize)> = Vec::new();
    for row in rows {
        match counted.iter_mut().find(|(other, _)| *other == row) {
            Some((_, count)) => *count += 1,
            None => counted.push((row, 1)),
        }
    }
    counted.truncate(EVIDENCE_MAX);

    let width = |column: usize| counted.iter().map(|(row, _)| row[column].chars().count()).max();
    let [reads, subjects] = [0, 1].map(|column| width(column).unwrap_or_default());
    let lines = counted.iter().map(|([read, subject, text], count)| {
        let times = if *count > 1 { format!(" ({count} times)") } else { String::new() };
        format!("{read:reads$}   {subject:subjects$}   {text}{times}")
    });
    lines.collect()
}

//! Who was missed: what became of the requests while somebody was away, and how soon all was well again.
//!
//! Only of those who were away as a whole. Whatever else was wrong in that time counts, too.

use squall_record::{Event, Happening, RunRecord, Sample};

use crate::time::span;

/// The most absences that are told.
pub(crate) const MAX: usize = 20;

/// Somebody who was away, and what that meant.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Missed {
    /// `without db`
    pub(crate) who: String,
    /// `35% of the requests fail, all is well 0.6 s after its return`
    pub(crate) what: String,
    /// Whether anybody asked for it.
    pub(crate) is_shown: bool,
}

/// Each absence in the order of the run.
pub(crate) fn missed(record: &RunRecord) -> Vec<Missed> {
    let faults = record.happenings.iter().enumerate();
    let away = faults.filter(|(_, one)| one.is_fault() && one.event.stops_processes());
    away.map(|(place, fault)| of(record, place, fault)).collect()
}

fn of(record: &RunRecord, place: usize, fault: &Happening) -> Missed {
    let later = &record.happenings[place + 1..];
    let back_us = later.iter().find(|one| brings_back(one, fault)).map(|one| one.at_us);
    let who = match back_us {
        Some(_) => format!("without {}", fault.host),
        // It may have come back by itself.
        None => format!("{} {}", fault.host, fault.event),
    };
    let is_shown = !is_unnoticed(record, fault);
    let what = if !is_shown {
        "nobody asked it for anything, so this shows nothing".to_owned()
    } else {
        let next = later.iter().find(|one| one.is_fault() && one.at_us > fault.at_us);
        effect(record, fault.at_us, back_us, next.map(|one| one.at_us))
    };
    Missed { who, what, is_shown }
}

/// Whether a step brings back those whom this fault took away. Not every repair of the same host does.
fn brings_back(step: &Happening, fault: &Happening) -> bool {
    step.host == fault.host
        && match step.event {
            Event::Started | Event::ToldToRestart | Event::Scaled(_) => true,
            Event::Uncordoned => fault.event == Event::Drained,
            _ => step.is_repair() && fault.begins.is_some_and(|it| step.ends.contains(&it)),
        }
}

fn is_unnoticed(record: &RunRecord, fault: &Happening) -> bool {
    let mut phases = record.summary.phases.iter();
    let phase = phases.find(|phase| (phase.from_ms..phase.to_ms).contains(&(fault.at_us / 1000)));
    phase.is_some_and(|phase| {
        let mut all = phase.unnoticed.iter();
        all.any(|one| one.what == fault.host.as_str())
    })
}

/// What the clients saw between a fault and the next one.
fn effect(record: &RunRecord, from_us: u64, back_us: Option<u64>, next_us: Option<u64>) -> String {
    let between = |from_us: u64, to_us: Option<u64>| -> &[Sample] {
        let place = |us: u64| record.samples.partition_point(|one| one.sent_us < us);
        let to = to_us.map_or(record.samples.len(), place);
        &record.samples[place(from_us).min(to)..to]
    };
    let meanwhile = between(from_us, back_us.or(next_us));
    let failed = meanwhile.iter().filter(|one| !one.is_ok()).count();
    let Some(slowest_us) = meanwhile.iter().map(|one| one.latency_us).max() else {
        return "no request was sent meanwhile".to_owned();
    };
    let seen = match failed {
        0 => format!("no request fails, the slowest takes {}", span(slowest_us)),
        failed => format!("{} of the requests fail", percent(failed, meanwhile.len())),
    };
    let Some(back_us) = back_us else {
        return seen;
    };
    // What was on its way at the next fault says nothing of this one.
    let is_over = |one: &&Sample| next_us.is_none_or(|next| one.sent_us + one.latency_us < next);
    let after: Vec<&Sample> = between(back_us, next_us).iter().filter(is_over).collect();
    let Some(last) = after.iter().rposition(|one| !one.is_ok()) else {
        return match failed {
            0 => seen,
            _ => format!("{seen}, none after its return"),
        };
    };
    match after.get(last + 1) {
        Some(well) => {
            let well = span(well.sent_us.saturating_sub(back_us));
            format!("{seen}, all is well {well} after its return")
        }
        None => format!("{seen}, and still after its return"),
    }
}

/// Never nothing, nor all, unless it is so.
fn percent(part: usize, of: usize) -> String {
    match (100.0 * part as f64 / of as f64).round() {
        0.0 => "less than 1%".to_owned(),
        100.0 if part < of => "more than 99%".to_owned(),
        percent => format!("{percent}%"),
    }
}

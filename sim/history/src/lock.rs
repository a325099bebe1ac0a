//! Checks mutual exclusion. A process holds a lock from the completion of a successful `acquire`
//! until it invokes its next `release`, or an `acquire` that does not fail.

use std::collections::BTreeMap;

use squall_record::Outcome;

use crate::budget::Budget;
use crate::text::seconds;
use crate::violations::{Violations, spans_sources};
use crate::{Entry, Finding, History, Limits};

/// The functions that the checker reads.
pub const FUNCTIONS: &[&str] = &["acquire", "release"];

/// The parameters of the lock checker.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockOptions {
    /// The start of the first fault. From then on, a holder that does not release the lock may have
    /// crashed or lost its session, so another process may acquire it.
    pub first_fault_us: Option<u64>,
}

/// Finds `two-holders` of one lock at the same time.
pub fn check(history: &History<'_>, options: LockOptions, limits: Limits) -> Finding {
    try_check(history, options, &mut Budget::new(limits)).unwrap_or_else(Finding::Inconclusive)
}

/// An interval in which a process holds a lock.
#[derive(Clone, Copy)]
struct Hold<'a> {
    acquire: Entry<'a>,
    /// The operation of the process that ends the interval.
    next: Option<Entry<'a>>,
}

impl<'a> Hold<'a> {
    fn release(&self) -> Option<Entry<'a>> {
        self.next.filter(|next| next.f.as_str() == "release")
    }

    fn end_index(&self) -> u64 {
        self.next.map_or(u64::MAX, |next| next.invoke_index)
    }
}

fn try_check(
    history: &History<'_>,
    options: LockOptions,
    budget: &mut Budget,
) -> Result<Finding, String> {
    let mut two_holders = Violations::new("two-holders");
    let (mut count, mut unreleased_count, mut is_contended) = (0, 0, false);
    for entries in history.by_key(FUNCTIONS) {
        budget.spend(entries.len(), entries.len() * size_of::<Hold<'_>>())?;
        let first = entries[0];
        is_contended |= entries
            .iter()
            .any(|one| (&one.source, &one.process) != (&first.source, &first.process));
        // Of the earlier holds with and without a release, the one that ends last.
        let (mut released, mut unreleased) = (None::<Hold<'_>>, None::<Hold<'_>>);
        for hold in holds(&entries, options) {
            let acquire = hold.acquire;
            let may_have_crashed =
                options.first_fault_us.is_some_and(|at_us| at_us <= acquire.completed_us);
            let earlier = released.into_iter().chain(unreleased.filter(|_| !may_have_crashed));
            if let Some(other) =
                earlier.into_iter().find(|one| acquire.end_index() < one.end_index())
            {
                report(&mut two_holders, other, acquire);
            }
            count += 1;
            unreleased_count += usize::from(hold.release().is_none());
            let latest = if hold.release().is_some() { &mut released } else { &mut unreleased };
            *latest = latest.iter().copied().chain([hold]).max_by_key(Hold::end_index);
        }
    }
    if let Some(finding) = Violations::finding([two_holders]) {
        return Ok(finding);
    }
    let mut detail = format!("{count} acquisitions, with one holder at a time");
    if unreleased_count > 0 {
        detail += &format!("; {unreleased_count} were not released");
    }
    if count == 0 {
        Err("no `acquire` succeeded".to_owned())
    } else if !is_contended {
        Err("no lock was used by more than one process".to_owned())
    } else if options.first_fault_us.is_some() && unreleased_count * 2 > count {
        Err(format!("{unreleased_count} of {count} acquisitions have no `release`"))
    } else {
        Ok(Finding::Valid(detail))
    }
}

/// Returns the holds of one lock, in the order in which they start.
fn holds<'a>(entries: &[Entry<'a>], options: LockOptions) -> Vec<Hold<'a>> {
    let (mut holds, mut next_by_process) = (Vec::new(), BTreeMap::new());
    for entry in entries.iter().rev() {
        // After a fault, another attempt may come from a process that has restarted.
        let may_have_restarted =
            options.first_fault_us.is_some_and(|at_us| at_us <= entry.invoked_us);
        if entry.f.as_str() == "acquire" && entry.outcome == Outcome::Failed && !may_have_restarted
        {
            continue;
        }
        let next = next_by_process.insert((&entry.source, &entry.process), *entry);
        if entry.f.as_str() == "acquire" && entry.is_ok() {
            holds.push(Hold { acquire: *entry, next });
        }
    }
    holds.sort_by_key(|hold| hold.acquire.end_index());
    holds
}

fn report(violations: &mut Violations, hold: Hold<'_>, acquire: Entry<'_>) {
    let operations: Vec<_> = [hold.acquire, acquire].into_iter().chain(hold.release()).collect();
    violations.add(None, &operations, spans_sources(&operations), || {
        let until = match hold.release() {
            Some(release) => format!("until {}", seconds(release.invoked_us)),
            None => "and did not release it".to_owned(),
        };
        format!(
            "{acquire} succeeded at {}, but {}/{} held the lock from {} {until}",
            seconds(acquire.completed_us),
            hold.acquire.source,
            hold.acquire.process,
            seconds(hold.acquire.completed_us)
        )
    });
}

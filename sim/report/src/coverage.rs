//! The lines beside a verdict that state what it has verified, and which requests it has not checked.

use squall_record::sweep::{SweepSummary, SweepVerdict};
use squall_record::untrusted::{list_names, one_line};
use squall_record::{RunRecord, Scope, Verdict};

/// The limits of [`Coverage::brief`].
const BRIEF_LINES: usize = 6;
const BRIEF_NAMES: usize = 6;

const TEXT_CHARS_MAX: usize = 400;

#[derive(Clone, Copy)]
pub(crate) struct Coverage<'a> {
    scope: &'a Scope,
    has_passed: bool,
}

impl<'a> Coverage<'a> {
    pub(crate) fn of_run(record: &'a RunRecord) -> Self {
        Self { scope: record.scope(), has_passed: record.verdict() == Verdict::Passed }
    }

    pub(crate) fn of_sweep(summary: &'a SweepSummary) -> Self {
        Self { scope: &summary.scope, has_passed: summary.verdict() == SweepVerdict::Passed }
    }

    /// Returns what a pass has verified, without a label.
    pub(crate) fn verified(self) -> Option<String> {
        self.scope.verified.as_ref().filter(|_| self.has_passed).map(ToString::to_string)
    }

    /// Returns each line as its label and its text.
    pub(crate) fn lines(self) -> Vec<(&'static str, String)> {
        self.limited(usize::MAX, usize::MAX)
    }

    /// Like [`Self::lines`], for one screen.
    pub(crate) fn brief(self) -> Vec<(&'static str, String)> {
        self.limited(BRIEF_LINES, BRIEF_NAMES)
    }

    fn limited(self, lines_max: usize, names_max: usize) -> Vec<(&'static str, String)> {
        let mut groups: Vec<(&str, Vec<String>)> = Vec::new();
        for one in &self.scope.unchecked {
            let request = one_line(&one.request, TEXT_CHARS_MAX);
            match groups.iter_mut().find(|(reason, _)| *reason == one.reason) {
                Some((_, requests)) => requests.push(request),
                None => groups.push((&one.reason, vec![request])),
            }
        }
        let omitted = groups.split_off(groups.len().min(lines_max));
        let omitted = Vec::from_iter(omitted.into_iter().flat_map(|(_, requests)| requests));
        groups.extend((!omitted.is_empty()).then_some(("`--verbose` has the reasons", omitted)));

        let unchecked = groups.into_iter().map(|(reason, requests)| {
            let requests = list_names(requests.into_iter(), names_max);
            (NOT_CHECKED, format!("{requests}: {}", one_line(reason, TEXT_CHARS_MAX)))
        });
        let unrun = "the tests after the accepted failure, because it has ended their command";
        let unrun = self.scope.has_unrun_tests.then(|| (NOT_CHECKED, unrun.to_owned()));
        self.verified()
            .map(|it| ("verified", it))
            .into_iter()
            .chain(unrun)
            .chain(unchecked)
            .collect()
    }
}

pub(crate) const NOT_CHECKED: &str = "not checked";

//! The result of an experiment as a label and one line.

use squall_record::untrusted::one_line;
use squall_record::{Experiment, Verdict};

use crate::time::tenths;

const REASON_CHARS_MAX: usize = 300;

/// Returns the label, and the result of a check that is shown in the same colour.
pub(crate) fn label(experiment: &Experiment) -> (&'static str, Option<bool>) {
    match experiment.verdict {
        Verdict::Failed => ("FAIL", Some(false)),
        Verdict::Inconclusive => ("????", None),
        Verdict::Passed if experiment.is_accepted => ("known", None),
        Verdict::Passed if experiment.has_no_effect() => ("skip", None),
        Verdict::Passed if experiment.recovers_slowly() || experiment.has_slow_request() => {
            ("slow", None)
        }
        Verdict::Passed => ("ok", Some(true)),
    }
}

/// Returns why the experiment did not pass, or else its effect on clients. Empty if it had none.
pub(crate) fn detail(experiment: &Experiment) -> String {
    let Experiment { verdict, reason, requests, errors, recovery_us, latency_max_us, .. } =
        experiment;
    let reason =
        reason.as_ref().map(|it| one_line(it.lines().next().unwrap_or_default(), REASON_CHARS_MAX));
    match reason {
        Some(reason) if *verdict == Verdict::Inconclusive => format!("inconclusive: {reason}"),
        Some(reason) => reason,
        None => {
            let waits = experiment
                .has_slow_request()
                .then(|| format!("requests wait up to {}", tenths(*latency_max_us)));
            let until = match recovery_us {
                50_000.. => format!(", until {} after the fault ends", tenths(*recovery_us)),
                _ => String::new(),
            };
            let failures =
                (*errors > 0).then(|| format!("{errors} of {requests} requests fail{until}"));
            Vec::from_iter(failures.into_iter().chain(waits)).join("; ")
        }
    }
}

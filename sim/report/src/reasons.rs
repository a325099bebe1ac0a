//! The reasons why clients rejected responses, which a request's outcome alone does not show.

use squall_record::{Failure, Summary};

use crate::evidence::LINE_CHARS_MAX;
use squall_record::untrusted::one_line;

/// Maximum number of reasons in a report.
const REASONS_MAX: usize = 4;

/// Returns the first distinct reasons: `unexpected response: the final URL is /login, not /home`.
pub(crate) fn first(summary: &Summary) -> Vec<String> {
    let mut reasons = Vec::new();
    for failure in [Failure::Unexpected, Failure::Tls].map(|failure| failure.to_string()) {
        for text in summary.phases.iter().filter_map(|phase| phase.answers.get(&failure)).flatten()
        {
            let reason = one_line(&format!("{failure}: {text}"), LINE_CHARS_MAX);
            if reasons.len() < REASONS_MAX && !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
    }
    reasons
}

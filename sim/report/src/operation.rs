//! Names and labels of operations: `tests/0`, `write 3`, `read → 4`.

use serde_json::Value;
use squall_record::{Operation, Outcome, RequestRecord};

use squall_record::untrusted::one_line;

/// Maximum length of a label in a chart or diagram, in characters.
pub(crate) const LABEL_MAX: usize = 40;

/// Maximum length of a process name, in characters.
const PROCESS_MAX: usize = 60;

/// Returns `operation` if all of these are reported operations, otherwise `request`.
pub(crate) fn noun(requests: &[RequestRecord]) -> &'static str {
    if !requests.is_empty() && requests.iter().all(RequestRecord::is_reported) {
        "operation"
    } else {
        "request"
    }
}

/// Returns the process of an operation as `source/process`, or the client of any other request.
pub(crate) fn process(request: &RequestRecord) -> String {
    match &request.operation {
        Some(one) => one_line(&format!("{}/{}", one.source, one.process), PROCESS_MAX),
        None => one_line(request.client.as_str(), PROCESS_MAX),
    }
}

/// Returns the invocation time. For a retried operation, this is the time of the first attempt.
pub(crate) fn invoked_us(request: &RequestRecord) -> u64 {
    request.operation.as_ref().map_or(request.sent_us, |one| one.invoked_us.min(request.sent_us))
}

/// Returns the outcome of a request's operation, which covers all attempts, or else its own.
pub(crate) fn outcome(request: &RequestRecord) -> Outcome {
    request.operation.as_ref().map_or_else(|| request.classify(), |one| one.outcome)
}

/// Returns true for a successful read. Its output is a result even if it is null.
pub(crate) fn has_result(operation: &Operation) -> bool {
    operation.outcome == Outcome::Ok
        && matches!(operation.f.as_str(), "read" | "get" | "dequeue" | "drain" | "poll")
}

/// Returns a label such as `write 3`, `read x → 4` or `cas [1,2] failed`. The outcome is appended
/// after the label is truncated to `chars_max`.
pub(crate) fn label(operation: &Operation, chars_max: usize) -> String {
    let Operation { f, key, input, output, outcome, .. } = operation;
    let mut words = vec![f.to_string()];
    words.extend((!key.is_null()).then(|| unquoted(key)));
    match micro_operations(output, true).or_else(|| micro_operations(input, false)) {
        Some(transaction) => words.push(transaction),
        None => {
            words.extend((!input.is_null()).then(|| input.to_string()));
            if has_result(operation) || (!output.is_null() && output != input) {
                words.push(format!("→ {output}"));
            }
        }
    }
    let suffix = match outcome {
        Outcome::Ok => "",
        Outcome::Failed => " failed",
        Outcome::Indeterminate => " ?",
    };
    one_line(&words.join(" "), chars_max) + suffix
}

/// Formats a transaction such as `[["append", 4, 3], ["r", 5, [1]]]` as `append 4 3; r 5 → [1]`.
/// Returns `None` for any other value.
fn micro_operations(value: &Value, is_output: bool) -> Option<String> {
    let steps = value.as_array().filter(|steps| !steps.is_empty())?.iter().map(|step| {
        let [f, key, value] = step.as_array()?.as_slice() else { return None };
        let key = unquoted(key);
        match f.as_str()? {
            "r" if is_output => Some(format!("r {key} → {value}")),
            "r" => Some(format!("r {key}")),
            f @ ("append" | "w") => Some(format!("{f} {key} {value}")),
            _ => None,
        }
    });
    Some(steps.collect::<Option<Vec<_>>>()?.join("; "))
}

fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

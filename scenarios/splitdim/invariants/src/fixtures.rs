//! Builders of transfers and balance reads for tests.

pub(crate) use squall_check::fixtures::*;
use squall_record::{Failure, HttpResult, RequestRecord};

/// Returns a transfer that is acknowledged after one millisecond.
pub(crate) fn transfer(at_s: u64, sender: &str, receiver: &str, amount: i64) -> RequestRecord {
    let request = format!(r#"{{"sender":"{sender}","receiver":"{receiver}","amount":{amount}}}"#);
    RequestRecord { client: "transfers".into(), request: Some(request.into()), ..ok(at_s) }
}

pub(crate) fn refused(at_s: u64, sender: &str, receiver: &str, amount: i64) -> RequestRecord {
    RequestRecord { outcome: HttpResult::Status(503), ..transfer(at_s, sender, receiver, amount) }
}

pub(crate) fn unknown(at_s: u64, sender: &str, receiver: &str, amount: i64) -> RequestRecord {
    RequestRecord {
        outcome: HttpResult::Failure(Failure::Timeout),
        ..transfer(at_s, sender, receiver, amount)
    }
}

pub(crate) fn balances(at_s: u64, held: &[(&str, i64)]) -> RequestRecord {
    let held = held
        .iter()
        .map(|(holder, balance)| format!(r#"{{"holder":"{holder}","balance":{balance}}}"#));
    let held: Vec<String> = held.collect();
    RequestRecord { body: Some(format!("[{}]", held.join(",")).into()), ..empty(at_s, "accounts") }
}

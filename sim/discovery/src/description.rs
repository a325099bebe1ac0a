//! Describes the default scenario.

use squall_record::untrusted::{list_names, one_line, sentence};
use squall_scenario::Scenario;
use squall_scenario::file::HttpUrl;

use crate::{Discovery, SelectedRequest};

const LINE_CHARS_MAX: usize = 1_000;

/// Maximum number of requests of each kind in the first line.
const NAMED_MAX: usize = 2;

/// Maximum number of unchecked requests in one line.
const UNCHECKED_MAX: usize = 10;

/// Returns a paragraph with the requests and what limits the result, and one with the details.
pub(crate) fn describe(found: &Discovery, written: &Scenario) -> String {
    let mut summary = Vec::new();
    if !written.is_starter {
        summary.extend(written.description.iter().map(|it| it.replace('\n', " ")));
    }
    if found.has_examples || !written.has_own_load() {
        summary.push(requests(found, written));
    }
    if !written.clients.is_empty() {
        let names = written.clients.iter().map(|it| it.name.as_str());
        summary.push(format!("Sends the requests of {}.", list_names(names, NAMED_MAX)));
    }
    if let Some(workload) = &written.generated_workload {
        let checker = workload.generate.checker();
        summary.push(format!("Generates operations for `{}`.", checker.name()));
    }
    summary.extend(written.default_workload().map(|exec| {
        let failures = if exec.tolerates_faults {
            "It must succeed even during a fault"
        } else {
            "Its failures between a fault and the recovery are not checked"
        };
        format!("Repeats the workload in {}. {failures}.", exec.target.value)
    }));
    summary.extend(found.notes.iter().cloned());
    let details = found.requests.iter().map(|SelectedRequest { url, host, services, .. }| {
        let host = host.as_ref().map(|host| format!(" (Host: {host})")).unwrap_or_default();
        match services.len() {
            0 => format!("GET {url}{host} is not known to work."),
            _ => format!("GET {url}{host} reaches {}.", services.join(", ")),
        }
    });
    let details = details.chain(found.workload.notes.iter().map(|note| sentence(note, &[])));
    // A file that `squall init` writes has no other record of them.
    let unchecked = found.workload.unchecked.chunk_by(|one, other| one.reason == other.reason);
    let details = details.chain(unchecked.map(|group| {
        let requests = list_names(group.iter().map(|it| &*it.request), UNCHECKED_MAX);
        format!("Not checked: {requests}: {}.", group[0].reason)
    }));
    let lines = summary.into_iter().chain([String::new()]).chain(details);
    Vec::from_iter(lines.map(|line| one_line(&line, LINE_CHARS_MAX)))
        .join("\n")
        .trim_end()
        .to_owned()
}

/// Returns `Writes with POST /orders, reads with GET /orders.`
fn requests(found: &Discovery, written: &Scenario) -> String {
    let collections = &found.workload.collections;
    let mut flow = found.workload.flow_writes.clone();
    flow.dedup();
    if flow.len() > collections.len() {
        // An upgrade has no trials.
        let verb = if written.system.version.is_some() { "Sends" } else { "Checks the effects of" };
        return format!("{verb} {}.", list_names(flow.into_iter(), NAMED_MAX));
    }
    let writes = list_names(collections.iter().map(|(write, _)| &**write), NAMED_MAX);
    let reads = list_names(collections.iter().map(|(_, read)| &**read), NAMED_MAX);
    if !writes.is_empty() {
        return format!("Writes with {writes}, reads with {reads}.");
    }
    let urls = found.requests.iter().filter_map(|it| HttpUrl::parse(&it.url).ok());
    let reads = Vec::from_iter(urls.map(|url| format!("GET {}", url.path_only())));
    let writes = if found.withholds_writes { "No write is sent." } else { "No write is known." };
    match list_names(reads.into_iter(), NAMED_MAX) {
        reads if reads.is_empty() => writes.to_owned(),
        reads => format!("Reads with {reads}. {writes}"),
    }
}

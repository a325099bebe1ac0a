//! Finds the reads among the examples that the scenario does not send as they were given.

use squall_learn::source::SourceRequest;
use squall_record::{HttpResult, UncheckedRequest};
use squall_scenario::ScenarioPlan;

use crate::entry::{EntryPoint, is_valid_path};
use crate::examples::candidates;
use crate::probe::ProbedPath;
use crate::select::is_unsuitable;
use crate::transport::{IS_NEW, may_be_new};
use crate::{Discovery, Examples};

/// The headers without which a request is the same for most servers.
const GENERIC_HEADERS: [&str; 6] =
    ["accept", "accept-language", "content-type", "origin", "referer", "user-agent"];

/// Adds such reads to the requests that `found` does not check. `paths` are those that discovery has tried.
pub(crate) fn add_reads(
    found: &mut Discovery,
    plan: &ScenarioPlan,
    examples: &Examples,
    (entries, paths): (&[EntryPoint], &[ProbedPath]),
) {
    for SourceRequest { origin, request } in examples.requests.iter().filter(|it| !it.is_write()) {
        let indices = candidates(entries, origin);
        let is_load = indices.iter().any(|index| {
            let url = format!("{}{}", entries[*index].origin, request.path);
            found.requests.iter().any(|it| it.url == url)
        });
        let probed =
            paths.iter().filter(|it| indices.contains(&it.entry) && it.path == request.path);
        let has_headers =
            request.headers.iter().any(|(name, _)| !GENERIC_HEADERS.contains(&&**name));

        let reason = match probed.max_by_key(|it| it.works()) {
            // A GraphQL query.
            _ if !request.method.is_safe() => {
                let workload = &found.workload;
                let is_sent = workload.read_paths.contains(&request.path)
                    || workload.collections.iter().any(|(_, read)| *read == request.name());
                if is_sent {
                    continue;
                }
                "a GraphQL query is sent only to check a write".to_owned()
            }
            _ if found.workload.read_paths.contains(&request.path) => continue,
            _ if request.method != http::Method::GET => {
                format!("{} requests are not sent", request.method)
            }
            _ if is_load && !has_headers => continue,
            _ if is_load => "it is sent without its headers".to_owned(),
            _ if request.response.is_some() => {
                "a recorded read is sent only to check a write".to_owned()
            }
            Some(ProbedPath { result: Some(result), .. })
                if plan.scenario.system.version.is_some()
                    && may_be_new(*result)
                    && !has_headers =>
            {
                IS_NEW.to_owned()
            }
            Some(path @ ProbedPath { result: Some(result), .. }) if !path.works() => {
                let status = if let HttpResult::Status(_) = result { "status " } else { "" };
                let headers = if has_headers { ", without its headers" } else { "" };
                format!(
                    "it checks no write, and fails before the first write{headers}: {status}{result}"
                )
            }
            Some(path) if is_unsuitable(path) => {
                "it takes more than 1 s, or is rate-limited".to_owned()
            }
            _ if !is_valid_path(plan, &request.path) => {
                "it checks no write, and its URL has a variable, a secret or a special character"
                    .to_owned()
            }
            _ => "its address is not that of exactly one entry point that users call".to_owned(),
        };

        let one = UncheckedRequest::new(request.name(), reason);
        if !found.workload.unchecked.contains(&one) {
            found.workload.unchecked.push(one);
        }
    }
}

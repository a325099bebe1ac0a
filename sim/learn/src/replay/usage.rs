//! Compares the examples with the derived workload, to find those that it does not check.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use squall_record::UncheckedRequest;

use super::effects::Omissions;
use super::exchange::Exchange;
use crate::ExampleRequest;
use crate::collection::{NOT_A_CREATION, VerifiedCollection};
use crate::flow::EffectFlow;
use crate::probe::ProbeResponse;
use crate::step::RequestStep;

pub(super) const UNLIKELY: &str =
    "a request with a password or without data is checked only if no other example writes";

const PREPARES: &str = "it only prepares other writes, and its own effect is not read";

/// What became of the first example of a route.
pub(super) enum Attempt {
    Verified,
    Failed(String),
    Skipped(String),
}

#[derive(Default)]
pub(super) struct ExampleUsage {
    /// See [`crate::DerivedWorkload::unchecked`].
    pub(super) unchecked: Vec<UncheckedRequest>,
    /// See [`crate::DerivedWorkload::read_paths`].
    pub(super) read_paths: Vec<String>,
}

impl ExampleUsage {
    /// The keys of `attempts` are routes.
    pub(super) fn new(
        examples: &[ExampleRequest],
        variables: &BTreeMap<String, String>,
        (attempts, omissions): (&BTreeMap<String, Attempt>, &Omissions),
        collections: &[VerifiedCollection],
        flow: Option<&EffectFlow>,
    ) -> Self {
        let route =
            |step: &RequestStep| Exchange::new(step.clone(), ProbeResponse::default()).route;
        let reads = Vec::from_iter(collections.iter().map(|it| route(&it.read_back.step)));
        let logins = collections.iter().flat_map(|it| it.login.iter().chain(&it.write.preceding));
        let logins = Vec::from_iter(logins.map(route));

        let writes = examples.iter().filter(|it| !it.is_read());
        let usable = writes.clone().filter(|it| Exchange::parse(it, variables).is_some());
        let usable = BTreeSet::from_iter(usable.map(ExampleRequest::name));
        let is_written =
            |word: &str| writes.clone().any(|it| it.path.contains(word) || it.body.contains(word));

        let mut usage = Self::default();
        let mut seen = BTreeSet::new();
        for example in examples {
            let name = example.name();
            let parsed = Exchange::parse(example, variables).map(|it| it.route);
            let is_among = |all: &[String]| {
                parsed
                    .as_ref()
                    .is_some_and(|route| all.iter().any(|it| matches(it, route, &is_written)))
            };
            let is_in_flow =
                flow.zip(parsed.as_ref()).is_some_and(|(flow, it)| flow.routes.contains(it));
            if example.is_read() {
                let is_sent = is_in_flow || is_among(&reads) || is_among(&logins);
                usage.read_paths.extend(is_sent.then(|| example.path.clone()));
                continue;
            }

            // A recording repeats a route many times, and some of those requests fail.
            let is_first = seen.insert((parsed.clone(), parsed.is_none().then(|| name.clone())));
            if example.response.is_some()
                && (!is_first || (parsed.is_none() && usable.contains(&name)))
            {
                continue;
            }
            let omission = parsed.as_ref().and_then(|it| omissions.get(it));
            let reason = match parsed.as_ref().map(|route| attempts.get(route)) {
                Some(_) if is_in_flow && has_file(example) => {
                    "it is sent without its file".to_owned()
                }
                // The flow has another example of its route.
                Some(_)
                    if is_in_flow
                        && !is_first
                        && let Some(reason) = omission =>
                {
                    reason.clone()
                }
                Some(_) if is_in_flow => continue,
                None => match &example.response {
                    Some(it) if it.status > 304 => {
                        format!("it was recorded with status {}", it.status)
                    }
                    _ => format!("{} requests are not sent", example.method),
                },
                Some(Some(Attempt::Verified)) if !is_first => {
                    "only the first example with this method and path is checked".to_owned()
                }
                Some(Some(Attempt::Verified)) if has_file(example) => {
                    "it is sent without its file".to_owned()
                }
                Some(Some(Attempt::Verified)) => {
                    let what = format!("that {name} is atomic and isolated");
                    usage.unchecked.extend(omission.map(|it| UncheckedRequest::new(what, it)));
                    continue;
                }
                _ if is_among(&reads) => continue,
                _ if flow.is_some_and(|it| it.login.iter().any(|it| Some(route(it)) == parsed)) => {
                    PREPARES.to_owned()
                }
                _ if let Some(reason) = flow.and(omission) => reason.clone(),
                Some(Some(Attempt::Failed(reason))) => reason.clone(),
                _ if let Some(reason) = omission => reason.clone(),
                _ if is_among(&logins) => PREPARES.to_owned(),
                Some(Some(Attempt::Skipped(reason))) => reason.clone(),
                Some(None) if example.method == Method::POST => UNLIKELY.to_owned(),
                Some(None) => NOT_A_CREATION.to_owned(),
            };
            let one = UncheckedRequest::new(name, reason);
            if !usage.unchecked.contains(&one) {
                usage.unchecked.push(one);
            }
        }
        usage
    }
}

/// Returns true if a client's route is that of an example. The client has a variable in place of a key, which
/// `is_written` recognizes.
fn matches(client: &str, example: &str, is_written: &dyn Fn(&str) -> bool) -> bool {
    let is_same = |(own, other): (&str, &str)| {
        own == other || ((own == "*" || own.contains("${")) && is_written(other))
    };
    client.split('/').count() == example.split('/').count()
        && client.split('/').zip(example.split('/')).all(is_same)
}

fn has_file(example: &ExampleRequest) -> bool {
    let is_multipart = example.headers.iter().any(|(_, value)| value.starts_with("multipart/"));
    is_multipart && example.body.contains("filename=")
}

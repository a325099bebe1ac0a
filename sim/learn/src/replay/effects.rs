//! Turns the examples into one flow that works on fresh items each time, so that its effects can be checked.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use squall_scenario::file::client::WriteKind;

use super::Search;
use super::chain::Chain;
use super::exchange::Exchange;
use super::fields::{Place, apply, uses};
use super::references::References;
use crate::ApiTransport;
use crate::collection::VerifiedCollection;
use crate::flow::EffectFlow;
use crate::names::{is_in, is_password, is_unsafe, words};
use crate::probe::ProbeResponse;
use crate::read_back::Paging;
use crate::step::{CaptureSource, RequestStep};

const WRITES_MAX: usize = 10;
const READS_MAX: usize = 12;

/// Words in the paths of writes that would end the session, or affect the items of other users.
const GLOBAL_WORDS: &str = "logout signout reset flush shutdown restart kill crash seed";

/// The last words of the paths that change the state of an item.
const ITEM_ACTIONS: &str = "cancel close archive refund disable deactivate approve reject publish";

pub(super) const NOT_OWN: &str =
    "it changes an item that no earlier example creates; add the request that creates it";

const NO_EFFECT: &str = "no read shows its effect; add one that does";

/// The routes of the writes that are not in the flow, each with the reason.
pub(super) type Omissions = BTreeMap<String, String>;

impl<T: ApiTransport> Search<'_, T> {
    /// Returns the flow, or why there is none. `other_reads` are those at other entry points.
    pub(super) async fn learn_flow(
        &mut self,
        collections: &[VerifiedCollection],
        other_reads: &[RequestStep],
        omissions: &mut Omissions,
    ) -> Result<EffectFlow, String> {
        let examples = self.examples;
        let mut order = select(examples, omissions);
        let mut unique =
            BTreeSet::from_iter((0..examples.len()).filter(|it| has_natural_key(examples, *it)));
        let is_creation = |at: &usize| collections.iter().any(|it| it.route == examples[*at].route);
        let creations = BTreeSet::from_iter((0..examples.len()).filter(is_creation));
        let keyed = collections
            .iter()
            .filter(|it| it.write.method == Method::PUT && it.write.url.contains("${id}"));
        let keyed = Vec::from_iter(keyed.map(|it| &it.route));
        loop {
            let mut chain = Chain::default();
            let failure =
                match self.replay_all(&mut chain, &order, (&unique, &keyed), omissions).await {
                    Ok(()) => {
                        add_read_backs(&mut chain, collections, examples);
                        let others = other_reads.iter().map(|it| apply(it, &chain.known));
                        let (flow, indexes) =
                            assemble(&chain, examples, Vec::from_iter(others)).ok_or(NO_EFFECT)?;
                        match flow.verify(&mut self.probe).await {
                            Ok(true) => return Ok(flow),
                            // A set does not change if it has the example's value already.
                            Ok(false) if !unique.is_superset(&creations) => {
                                unique.extend(&creations);
                                continue;
                            }
                            Ok(false) => return Err(NO_EFFECT.to_owned()),
                            Err((position, reason)) => match position.and_then(|it| indexes[it]) {
                                Some(index) => (index, reason),
                                None => return Err(reason),
                            },
                        }
                    }
                    Err(failure) => failure,
                };

            // A value may have to be unique. If that does not help, the flow continues without the write.
            let (index, reason) = failure;
            if !unique.insert(index) {
                order.retain(|it| *it != index);
                omissions.insert(examples[index].route.clone(), reason);
            }
        }
    }

    /// Replays the examples of `order`. The error has the first write that fails.
    async fn replay_all(
        &mut self,
        chain: &mut Chain,
        order: &[usize],
        (unique, keyed): (&BTreeSet<usize>, &[&String]),
        omissions: &mut Omissions,
    ) -> Result<(), (usize, String)> {
        let has_other_writes = order.iter().any(|it| is_plain_write(&self.examples[*it]));
        let mut references = References::default();
        for &index in order {
            let example = &self.examples[index];
            let is_own = references.bind(chain, example);
            // A PUT that has created the items of a collection does so with a unique key.
            let key =
                example.fields.iter().rfind(|it| it.place == Place::Path && !it.value.is_empty());
            let key = key.filter(|_| !is_own && keyed.contains(&&example.route));
            chain.bound.extend(key.map(|it| (it.clone(), "sq${id}".to_owned())));
            if changes_an_item(example) && !is_own && key.is_none() {
                omissions.insert(example.route.clone(), NOT_OWN.to_owned());
                continue;
            }

            self.replay(chain, index, unique.contains(&index)).await;
            let Some((live, _)) = chain.steps.last() else { continue };
            // A sign-up succeeds only once.
            let is_login = example.has_password() && has_other_writes;
            if !example.step.is_read() && !is_login && chain.rejected.contains(&index) {
                return Err((
                    index,
                    format!("on a fresh item, {}", live.response.describe(&live.step)),
                ));
            }
        }
        Ok(())
    }
}

/// Returns the examples to replay. The reads of items follow the writes that create them, and precede the deletes.
fn select(examples: &[Exchange], omissions: &mut Omissions) -> Vec<usize> {
    let mut routes = BTreeSet::new();
    let mut order = Vec::new();
    let mut counts = [0, 0];
    for (index, example) in examples.iter().enumerate() {
        let is_read = example.step.is_read();
        // A recording repeats a route many times.
        let is_new = routes.insert(&example.route)
            || (example.is_given() && !is_read)
            || (example.is_given() && examples[..index].iter().all(|it| it.step != example.step));
        let is_global = words(&example.step.name()).iter().any(|word| is_in(GLOBAL_WORDS, word));
        let count = &mut counts[usize::from(is_read)];

        let reason =
            if !is_new || (is_read && (*count == READS_MAX || is_unsafe(&example.step.url))) {
                continue;
            } else if !is_read && (is_global || changes_a_password(example)) {
                "it could change the login, or the items of other users".to_owned()
            } else if !is_read && *count == WRITES_MAX {
                format!("at most {WRITES_MAX} writes are checked")
            } else {
                *count += usize::from(!example.has_password());
                order.push(index);
                continue;
            };
        omissions.insert(example.route.clone(), reason);
    }

    order.sort_by_key(|index| {
        let example = &examples[*index];
        let has_key = example.has_id() || example.step.url.contains('?') || !example.is_get();
        let has_parent = examples.iter().any(|it| it.is_parent_of(example));
        (is_delete(example), example.step.is_read() && (has_key || has_parent))
    });
    order
}

fn is_plain_write(example: &Exchange) -> bool {
    !example.step.is_read() && !example.has_password()
}

pub(super) fn is_delete(example: &Exchange) -> bool {
    !example.step.is_read() && WriteKind::of(&example.step.name()) == WriteKind::Delete
}

/// Returns true if a write changes an item that exists, instead of adding one to it.
pub(super) fn changes_an_item(example: &Exchange) -> bool {
    let name = example.step.name();
    let is_on_item = example.route.trim_end_matches('/').ends_with("/*")
        || (example.has_id() && words(&name).last().is_some_and(|word| is_in(ITEM_ACTIONS, word)));
    !example.step.is_read() && (is_on_item || WriteKind::of(&name) != WriteKind::Other)
}

/// Returns true if a write has an old and a new password, or is named after one.
fn changes_a_password(example: &Exchange) -> bool {
    let passwords =
        example.fields.iter().filter(|it| it.place == Place::Body && is_password(&it.name));
    let is_named = words(&example.step.name()).iter().any(|word| is_in("password passwd", word));
    let is_login =
        words(&example.step.name()).iter().any(|word| is_in("login signin auth token with", word));
    BTreeSet::from_iter(passwords.map(|it| &it.value)).len() > 1
        || (example.has_password() && (changes_an_item(example) || (is_named && !is_login)))
}

/// Returns true if a later example has a value of this write in its URL. The value then identifies an item.
fn has_natural_key(examples: &[Exchange], index: usize) -> bool {
    let write = &examples[index];
    let mut sent = write
        .fields
        .iter()
        .filter(|it| it.place == Place::Body && it.value.parse::<f64>().is_err());
    let later = examples[index + 1..].iter().filter(|it| write.is_parent_of(it));
    let keys = later.flat_map(|it| &it.fields).filter(|it| it.place == Place::Path);
    is_plain_write(write) && sent.any(|one| keys.clone().any(|key| key.value == one.value))
}

/// Adds the reads that were found for the collections, with the credentials and the ids of the chain.
fn add_read_backs(chain: &mut Chain, collections: &[VerifiedCollection], examples: &[Exchange]) {
    for VerifiedCollection { route, read_back, .. } in collections {
        let is_write = |(_, index): &(Exchange, Option<usize>)| {
            index.is_some_and(|it| examples[it].route == *route)
        };
        let Some(position) = chain.steps.iter().position(is_write) else { continue };
        let mut url = read_back.step.url.clone();
        // Its other variables belong to the login of the collection.
        let mut variables = url.matches("${").count();
        if let Paging::ById(name, source @ (CaptureSource::Json(_) | CaptureSource::Header(..))) =
            &read_back.paging
            && let Some(id) = chain.capture(position, "id", source.clone())
        {
            url = url.replace(&format!("${{{name}}}"), &id);
            variables = variables.saturating_sub(1);
        }

        let step = chain.steps[position].0.step.read(&url);
        let read = Exchange::new(step, ProbeResponse { status: 200, ..ProbeResponse::default() });
        let is_known = chain.steps.iter().any(|(live, _)| live.route == read.route);
        if variables == 0 && read_back.step.method == Method::GET && !is_known {
            chain.steps.push((read, None));
        }
    }
}

/// Divides the steps of a chain into the login, the writes and the reads. Also returns the example of each write.
fn assemble(
    chain: &Chain,
    examples: &[Exchange],
    mut reads: Vec<RequestStep>,
) -> Option<(EffectFlow, Vec<Option<usize>>)> {
    let mut chain = chain.clone();
    chain.prune(&RequestStep { preceding: reads.clone(), ..RequestStep::default() });
    let steps = &chain.steps;
    let has_other_writes = steps.iter().any(|(live, _)| is_plain_write(live));

    let mut is_login = vec![false; steps.len()];
    for (position, (live, _)) in steps.iter().enumerate().rev() {
        let is_needed = |name: &String| {
            steps.iter().zip(&is_login).any(|((other, _), is_login)| {
                let is_credential = other
                    .step
                    .header("authorization")
                    .is_some_and(|it| it.contains(&format!("${{{name}}}")));
                is_credential || (*is_login && uses_variable(&other.step, name))
            })
        };
        is_login[position] = (live.has_password() && has_other_writes)
            || live.step.captures.iter().any(|(name, _)| is_needed(name));
    }

    let mut flow = EffectFlow { name: "effects".to_owned(), ..EffectFlow::default() };
    let mut indexes = Vec::new();
    for ((live, index), is_login) in steps.iter().zip(is_login) {
        let mut step = live.step.with_unique_headers();
        let status = live.response.status;
        let route =
            index.filter(|_| !is_login && status < 400).map(|it| examples[it].route.clone());
        flow.routes.extend(route);
        if is_login {
            let is_sign_up = live.has_password() && step.captures.is_empty();
            step.statuses = Some((
                200,
                if is_sign_up && is_followed_by_login(steps, live) { 599 } else { 399 },
            ));
            flow.login.push(step);
        } else if !step.is_read() || !step.captures.is_empty() {
            // A form that redirects after a success is rejected with status 200.
            step.statuses = (status / 100 == 3).then_some((300, 399));
            flow.steps.push(step);
            indexes.push(*index);
        } else if live.response.is_success() && !flow.reads.contains(&step) {
            flow.reads.push(step);
        }
    }

    flow.reads.append(&mut reads);
    (flow.steps.iter().any(|it| !it.is_read()) && !flow.reads.is_empty()).then_some((flow, indexes))
}

/// Returns true if a request with a password is not the last one, or has failed because it succeeds only once.
fn is_followed_by_login(steps: &[(Exchange, Option<usize>)], request: &Exchange) -> bool {
    let last = steps.iter().rfind(|(live, _)| live.has_password());
    request.response.status >= 400 || last.is_some_and(|(live, _)| live.step != request.step)
}

fn uses_variable(step: &RequestStep, name: &str) -> bool {
    uses(step, &format!("${{{name}}}"))
}

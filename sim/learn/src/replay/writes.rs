//! Turns an example into a write with markers, and a login that every client can repeat.

use std::collections::BTreeSet;

use super::Search;
use super::chain::Chain;
use super::effects::changes_an_item;
use super::exchange::Exchange;
use super::fields::{Place, RequestField, Templates, apply, fields, markings};
use super::flows::{is_id, is_named_after, prerequisites};
use super::reads::{ReadCandidate, ReadFailure};
use super::references::References;
use crate::ApiTransport;
use crate::collection::{self, VerifiedCollection};
use crate::names::words;
use crate::probe::{ProbeResponse, ProbeSession};
use crate::read_back::{Paging, ReadBack, WrittenItems};
use crate::step::{CaptureSource, RequestStep};
use crate::url::path_only;

/// Maximum number of logins that are tried for one write, and of searches for a read with each.
const ROUNDS_MAX: usize = 4;
const SEARCHES_MAX: usize = 3;

/// The number of times that a request is repeated to show that it fails only sometimes. If half of
/// the attempts fail at random, that is missed with a probability of 0.3%.
const REPETITIONS: usize = 12;

impl<T: ApiTransport> Search<'_, T> {
    pub(super) async fn learn(&mut self, index: usize) -> Result<VerifiedCollection, String> {
        let mut indexes = Vec::from_iter(prerequisites(self.examples, index));
        indexes.push(index);
        let mut rejected = BTreeSet::<usize>::new();
        let mut unique = BTreeSet::<usize>::new();
        let mut error = None;
        for round in 0..ROUNDS_MAX {
            let mut chain = Chain::default();
            let mut references = References::default();
            for other in &indexes {
                let example = &self.examples[*other];
                let is_update = *other != index
                    && example.is_given()
                    && example.has_id()
                    && changes_an_item(example);
                if !is_update || references.bind(&mut chain, example) {
                    self.replay(&mut chain, *other, unique.contains(other)).await;
                }
                (chain.bound, chain.literal) = Default::default();
            }
            match self.verify(&mut chain, index).await {
                Err(reason) if !chain.is_sufficient => error = error.or(Some(reason)),
                result => return result,
            }
            // A sign-up that also logs in hides the login's flows the first time. If they are not
            // found in the next round either, each login needs other names.
            rejected.extend(chain.rejected);
            let Some(last) = rejected.difference(&unique).last().copied() else { break };
            unique.extend((round > 0).then_some(last));
        }
        Err(error.unwrap_or_default())
    }

    /// Verifies the last step of the chain as a write.
    async fn verify(
        &mut self,
        chain: &mut Chain,
        index: usize,
    ) -> Result<VerifiedCollection, String> {
        let mut suspects = Vec::new();
        let reason = match self.try_verify(chain, index, &mut suspects).await {
            // Most GET requests are not writes, and that needs no explanation.
            Err(reason) if !self.examples[index].is_get() => reason,
            result => return result,
        };

        // An intermittent failure invalidates what was concluded from single responses.
        for step in suspects {
            if let Some(failure) = self.intermittent_failure(&step, &mut chain.session).await {
                (chain.is_sufficient, self.probe.is_unreliable) = (true, true);
                return Err(failure);
            }
        }
        Err(reason)
    }

    /// Repeats a request, and describes a failure after which it succeeded. A conflict or a rate
    /// limit also follows successes, but then persists.
    async fn intermittent_failure(
        &mut self,
        step: &RequestStep,
        session: &mut ProbeSession,
    ) -> Option<String> {
        let mut failures = Vec::new();
        let mut has_recovered = false;
        for _ in 0..REPETITIONS {
            match self.probe.write(step, session).await {
                Ok(_) => has_recovered |= !failures.is_empty(),
                Err(failure) => failures.push(failure),
            }
        }
        let first = failures.first().filter(|_| has_recovered)?;
        let count = failures.iter().filter(|it| *it == first).count();
        Some(format!(
            "it works only sometimes without faults: {first} in {count} of {REPETITIONS} attempts"
        ))
    }

    /// Like [`Self::verify`]. Sets `suspects` to the requests whose failure may explain an error.
    async fn try_verify(
        &mut self,
        chain: &mut Chain,
        index: usize,
        suspects: &mut Vec<RequestStep>,
    ) -> Result<VerifiedCollection, String> {
        let (mut write, mut reads, read_back, mut items) =
            self.mark(chain, index, suspects).await?;
        let again = |reason: String| format!("after another login, {reason}");
        let mut session = self.repeat_login(chain).await.map_err(again)?;

        // Later searches start with the read that has worked.
        let paging = Some(read_back.paging.clone()).filter(|it| !it.is_list());
        reads.insert(0, (read_back.step.clone(), paging.unwrap_or(Paging::None)));
        let is_new = |name: &String| {
            read_back.step.url.contains(&format!("${{{name}}}"))
                && session.variables.get(name) != chain.session.variables.get(name)
        };
        let parent = chain.steps.iter().enumerate().find_map(|(position, (live, _))| {
            let (name, _) = live.step.captures.iter().find(|(name, _)| is_new(name))?;
            Some((position, format!("${{{name}}}")))
        });
        if let Some((position, parent)) = parent.filter(|_| read_back.paging.is_list()) {
            // Each login has another parent item, so the reader requests all of them. With one for
            // each write, no page size can truncate them.
            let moved = chain.steps.split_off(chain.forms_start(position));
            write
                .preceding
                .splice(0..0, Vec::from_iter(moved.into_iter().map(|(live, _)| live.step)));
            let url = read_back.step.url.replace(&parent, &format!("${{item_{index}}}"));
            let paging = Paging::ById(format!("item_{index}"), CaptureSource::Value(parent));
            reads = vec![(RequestStep { url, ..read_back.step.clone() }, paging)];
            items.responses.clear();
        }

        items.responses.push(self.probe.write(&write, &mut session).await.map_err(again)?);
        self.find_read(&reads, &items, &mut session, &[1, 15, 45])
            .await
            .map_err(|_| again("no read returns the items".to_owned()))?;
        chain.is_sufficient = true;
        self.access.is_exclusive |= self.probe.write(&write, &mut chain.session).await.is_err();

        let login = chain.requests();
        let is_slow = self.examples[index].has_password();
        collection::fill(&login, &write, is_slow, &mut items, &mut session, &mut self.probe)
            .await?;
        let read_back = self
            .find_read(&reads, &items, &mut session, &[1, 15, 45])
            .await
            .map_err(|it| it.to_string())?;

        let name = write.graphql().map_or(self.examples[index].route.clone(), |it| it.to_string());
        let name = words(&name).into_iter().skip(1).take(4);
        let name = Some(Vec::from_iter(name).join("-"))
            .filter(|name| !name.is_empty())
            .unwrap_or("items".into());
        let session = &mut session;
        let probe = &mut self.probe;
        let lag =
            collection::measure_lag(&write, &login, &read_back, &mut items, session, probe).await?;
        let mut verified =
            VerifiedCollection::new(name, login, write, is_slow, read_back, items, lag);
        self.shorten_login(chain, &mut verified).await;
        self.confirm(&mut verified, session).await.map(|()| verified)
    }

    /// Removes the last step from the chain, and finds markers for it that a read returns.
    async fn mark(
        &mut self,
        chain: &mut Chain,
        index: usize,
        suspects: &mut Vec<RequestStep>,
    ) -> Result<(RequestStep, Vec<ReadCandidate>, ReadBack, WrittenItems), String> {
        let failed =
            chain.steps.iter().filter(|(live, _)| !(200..400).contains(&live.response.status));
        let failed =
            String::from_iter(failed.map(|(live, _)| live.response.describe(&live.step) + "; "));
        let (Exchange { step: mut base, response, .. }, _) =
            chain.steps.pop().ok_or("it was not sent")?;
        let has_errors = response.has_graphql_errors(&base);
        let has_worked = (200..400).contains(&response.status) && !has_errors;
        let mut error = match response.status {
            200..400 if has_errors => format!("{failed}{}", response.describe(&base)),
            200..400 => format!("{failed}none of its fields can have a unique value"),
            _ => failed.trim_end_matches("; ").to_owned(),
        };

        // A form that redirects after a success is rejected with status 200.
        base.statuses = Some((if response.status / 100 == 3 { 300 } else { 200 }, 399));
        chain.rejected.remove(&index);
        chain.steps.retain(|(live, _)| live.response.status != 0);
        chain.prune(&base);
        let forms = chain.steps.split_off(chain.forms_start(chain.steps.len()));
        base.preceding = forms.into_iter().map(|(live, _)| live.step).collect();

        let others = chain.steps.iter().filter(|(live, _)| live.step.url != base.url);
        let sent = others.flat_map(|(live, _)| live.fields.clone());
        let shared =
            BTreeSet::from_iter(sent.filter(|it| it.place == Place::Body).map(|it| it.value));
        let mut overwritten = Templates::new();
        let mut searches = 0;
        // A marker in place of another item's id would change arbitrary items.
        let creations = Vec::from_iter(
            chain
                .steps
                .iter()
                .map(|(live, _)| live)
                .filter(|it| !it.step.is_read() && it.step.url != base.url),
        );
        let is_reference = |(field, _): &(RequestField, String)| {
            field.place == Place::Body
                && field.value.parse::<u64>().is_ok()
                && creations.iter().any(|it| is_named_after(field, it))
        };
        let mut sets = markings(&base, "squall", &shared);
        sets.retain(|set| !set.iter().any(is_reference));
        for (position, marks) in sets.into_iter().enumerate() {
            if searches == SEARCHES_MAX || marks.iter().all(|mark| overwritten.contains(mark)) {
                continue;
            }

            let mut write = apply(&base, &marks);
            let first = self.probe.write(&write, &mut chain.session).await;
            if position == 0 || first.is_ok() {
                *suspects = vec![write.clone()];
            }
            let responses = match first {
                Ok(first) => {
                    self.probe.write(&write, &mut chain.session).await.map(|it| (first, it))
                }
                Err(rejection) => Err(rejection),
            };
            let (first, second) = match responses {
                Ok(responses) => responses,
                Err(rejection) if position == 0 && has_worked => {
                    error =
                        format!("{failed}it works as given, but with unique values {rejection}");
                    continue;
                }
                Err(_) => continue,
            };
            write.statuses =
                Some((first.status.min(second.status), first.status.max(second.status)));
            write.final_url = final_url(&first, &second);
            let markers = fields(&write).into_iter().filter(|field| field.value.contains("${id}"));
            let markers = markers.map(|field| (field.name, field.value)).collect();
            let items = WrittenItems { markers, responses: vec![first, second] };

            let reads = self.read_candidates(chain, index, &write, &marks, &items);
            let pauses_s: &[u64] = if searches == 0 && failed.is_empty() { &[1, 15] } else { &[1] };
            searches += 1;
            suspects.extend(reads.first().map(|(read, _)| read.clone()));
            match self.find_read(&reads, &items, &mut chain.session, pauses_s).await {
                Ok(read_back) => {
                    chain.is_sufficient = false;
                    return Ok((write, reads, read_back, items));
                }
                Err(ReadFailure::Missing) if chain.is_sufficient => {}
                Err(failure) => {
                    error = format!(
                        "{failed}it got status {}, but {failure}",
                        items.responses[0].status
                    );
                    chain.is_sufficient |= failure != ReadFailure::Missing;
                    overwritten
                        .extend(marks.into_iter().filter(|_| failure == ReadFailure::Overwritten));
                }
            }
        }
        Err(error)
    }

    /// Logs in again, and lets each step accept the statuses that it got. A sign-up may fail now.
    async fn repeat_login(&mut self, chain: &mut Chain) -> Result<ProbeSession, String> {
        let mut session = ProbeSession::default();
        for (live, index) in &mut chain.steps {
            let response = self.probe.send(&live.step, &mut session).await;
            chain.rejected.extend(index.filter(|_| response.status != live.response.status));
            live.response.status = live.response.status.max(response.status);
            live.step.statuses = Some((200, if live.response.status < 400 { 399 } else { 599 }));
            if !live.step.accepts(&response) {
                return Err(response.describe(&live.step));
            }
        }
        Ok(session)
    }

    /// Removes the steps without which an item is still stored. That experiment cannot show that a
    /// step is needed once, on empty volumes, so sign-ups and parent items remain.
    async fn shorten_login(&mut self, chain: &mut Chain, verified: &mut VerifiedCollection) {
        let write = Exchange::new(verified.write.clone(), ProbeResponse::default());
        for position in (0..chain.steps.len()).rev() {
            let (live, index) = &chain.steps[position];

            let is_once = index.is_some_and(|index| chain.rejected.contains(&index));
            let is_sign_up =
                chain.steps[position..].iter().any(|(later, _)| live.shares_account(later));
            let is_setup =
                is_once || is_sign_up || live.is_parent_of(&write) || live.shares_account(&write);
            if !live.step.captures.is_empty() || (is_setup && !live.is_get() && !live.has_id()) {
                continue;
            }
            let mut shorter = chain.clone();
            shorter.steps.remove(position);
            shorter.prune(&write.step);
            if let Ok(mut session) = self.probe.log_in(&shorter.requests()).await
                && let Ok(response) = self.probe.write(&write.step, &mut session).await
                && self.is_stored(verified, response, &mut session).await
            {
                *chain = shorter;
            }
        }
        verified.login = chain.requests();
        let errors =
            chain.steps.iter().map(|(live, _)| live.response.status).filter(|it| *it >= 500);
        self.access.conflict_status = self.access.conflict_status.max(errors.max());
    }
}

/// Returns the pattern for the targets of two redirects.
fn final_url(first: &ProbeResponse, second: &ProbeResponse) -> Option<String> {
    let (one, other) = first.location().zip(second.location()).filter(|_| !first.is_success())?;
    let pairs = path_only(&one).split('/').zip(path_only(&other).split('/'));
    let constant = pairs.take_while(|(one, other)| one == other && !is_id(one));
    let start = Vec::from_iter(constant.map(|(segment, _)| segment)).join("/");
    Some(if start == path_only(&one) { start } else { format!("{start}/*") })
}

//! Finds what distinguishes the response to a stored write from a rejection with the same status. A
//! false acknowledgement would be reported as a lost write.

use std::cmp::Reverse;

use regex::Regex;

use super::Search;
use super::reads::marker_prefix;
use crate::ApiTransport;
use crate::collection::{VerifiedCollection, open_session};
use crate::probe::{ProbeResponse, ProbeSession, fill_generated};
use crate::read_back::{Paging, WrittenItems};
use crate::step::CaptureSource;

impl<T: ApiTransport> Search<'_, T> {
    /// Sets the confirmation of a collection. A redirect is followed only if its target has one.
    pub(super) async fn confirm(
        &mut self,
        verified: &mut VerifiedCollection,
        session: &mut ProbeSession,
    ) -> Result<(), String> {
        let write = &verified.write;
        let first = &verified.items.responses[0];
        if self.access.is_exclusive {
            *session = open_session(&verified.login, write, &mut self.probe).await?;
        }

        // A fault may end the session.
        let mut lost =
            ProbeSession { variables: session.variables.clone(), ..ProbeSession::default() };
        lost.variables
            .retain(|name, _| write.headers.iter().all(|(_, value)| !value.contains(name)));
        let mut others = Vec::new();
        if !verified.login.is_empty()
            && let Ok(response) = self.probe.write(write, &mut lost).await
            && !self.is_stored(verified, response.clone(), session).await
        {
            others.push(response);
        }

        let is_ambiguous = !others.is_empty();
        let is_redirect = !first.is_success();
        let mut texts = Vec::from_iter(verified.confirmation.clone());
        if first.json.is_null() {
            let page = first.location().filter(|_| is_redirect).unwrap_or(first.url.clone());
            others.push(self.probe.send(&write.read(&page), session).await);
            texts = marker_texts(verified);
        }
        texts.extend(write.graphql().and_then(|_| graphql_result(&first.text)));
        if is_ambiguous || is_redirect || first.status == 200 {
            texts.extend(constant_texts(&first.text));
        }

        // The `location` header is lost if a client follows it.
        let needs_location =
            matches!(verified.read_back.paging, Paging::ById(_, CaptureSource::Header(..)));
        let text = texts.into_iter().filter(|_| !(is_redirect && needs_location)).find(|text| {
            let has = |one: &ProbeResponse| one.text.contains(&fill_generated(text, one.id));
            verified.items.responses.iter().all(has) && !others.iter().any(has)
        });

        if is_ambiguous && text.is_none() {
            return Err(
                "its response is the same without a login, although no item is added".into()
            );
        }
        verified.write.statuses.take_if(|_| is_redirect && text.is_some());
        verified.confirmation = text;
        Ok(())
    }

    /// Returns true if `session` can read both the item of `response` and an earlier one.
    pub(super) async fn is_stored(
        &mut self,
        verified: &VerifiedCollection,
        response: ProbeResponse,
        session: &mut ProbeSession,
    ) -> bool {
        self.probe.wait(verified.lag).await;
        let responses = vec![verified.items.responses[0].clone(), response];
        let items = WrittenItems { markers: Vec::new(), responses };
        verified.read_back.verify(&items, session, &mut self.probe).await.is_ok()
    }
}

/// Returns the markers with their surrounding text, because a rejected form has them in its inputs.
fn marker_texts(verified: &VerifiedCollection) -> Vec<String> {
    let WrittenItems { markers, responses } = &verified.items;
    let first = &responses[0];
    let last = &responses[responses.len() - 1];
    let [oldest, newest] = [first.id, last.id].map(|id| last.text.find(&id.to_string()));
    // The first page of a long list will lack new items if the oldest come first.
    let paging = &verified.read_back.paging;
    let is_filling =
        paging.is_list() && *paging != Paging::None && oldest.is_some() && oldest < newest;
    let mut texts = Vec::new();
    for prefix in markers.iter().filter(|_| !is_filling).map(|(_, marker)| marker_prefix(marker)) {
        let Some((before, after)) = first.text.split_once(&format!("{prefix}{}", first.id)) else {
            continue;
        };
        for length in [4, 1] {
            let before = &before[before.floor_char_boundary(before.len().saturating_sub(length))..];
            let after = &after[..after.floor_char_boundary(1)];
            texts.extend(is_constant(before).then(|| format!("{before}{prefix}${{id}}{after}")));
        }
    }
    texts
}

/// Returns the start of a mutation's result. That of a failed mutation is null, with status 200.
fn graphql_result(body: &str) -> Option<String> {
    let start = Regex::new(r#""data"\s*:\s*\{\s*"\w+"\s*:\s*([{\["]|true)"#);
    Some(start.expect("a valid pattern").find(body)?.as_str().to_owned())
}

/// Returns the texts of a page or the members of a JSON value, the longest first.
fn constant_texts(body: &str) -> Vec<String> {
    let nodes = body.split('<').filter_map(|part| part.rsplit('>').next());
    let texts = nodes.flat_map(|node| node.split([',', '{', '}', '\n'])).map(str::trim);
    let mut texts =
        Vec::from_iter(texts.filter(|text| (2..80).contains(&text.len()) && is_constant(text)));
    texts.sort_by_key(|text| Reverse(text.len()));
    texts.into_iter().map(str::to_owned).collect()
}

/// Returns false if `text` may contain an id, a time, a token or a placeholder.
fn is_constant(text: &str) -> bool {
    !text.contains(|c: char| c.is_ascii_digit() || c == '$')
}

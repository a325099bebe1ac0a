//! Replays examples in one session, and replaces their stale values with captures.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::Search;
use super::effects::changes_an_item;
use super::exchange::Exchange;
use super::fields::{Place, RequestField, Templates, apply, markings, rewrite, uses};
use super::flows::{self, is_id, is_named_after, is_token};
use crate::ApiTransport;
use crate::names::{is_in, is_password, is_unsafe, words};
use crate::probe::ProbeSession;
use crate::step::{BodyEncoding, CaptureSource, FORM_TYPE, RequestStep};
use crate::url::{decode, parent, path_only};

/// Maximum number of values that are tried for one field, and of requests for one example.
const GUESSES_MAX: usize = 4;
const VARIANTS_MAX: usize = 16;

#[derive(Clone, Default)]
pub(super) struct Chain {
    /// The requests that were sent, with their live responses and the indexes of their examples.
    pub(super) steps: Vec<(Exchange, Option<usize>)>,
    pub(super) session: ProbeSession,
    /// The stale values that have been replaced.
    pub(super) known: Templates,
    /// The templates for the next example that take precedence over what its values suggest.
    pub(super) bound: Templates,
    /// The fields of the next example that keep their values.
    pub(super) literal: Vec<RequestField>,
    /// The examples that succeed only once, or not at all.
    pub(super) rejected: BTreeSet<usize>,
    /// Whether a read has returned a marker, so that another login cannot help.
    pub(super) is_sufficient: bool,
}

impl Chain {
    pub(super) fn requests(&self) -> Vec<RequestStep> {
        self.steps.iter().map(|(live, _)| live.step.clone()).collect()
    }

    /// Returns the start of the requests for forms that directly precede the step at `end`.
    pub(super) fn forms_start(&self, end: usize) -> usize {
        let is_other = |live: &Exchange| !live.is_get() || live.step.captures.is_empty();
        self.steps[..end].iter().rposition(|(live, _)| is_other(live)).map_or(0, |last| last + 1)
    }

    /// Removes the captures that neither a later step nor `write` uses.
    pub(super) fn prune(&mut self, write: &RequestStep) {
        let all = RequestStep {
            preceding: [self.requests(), write.preceding.clone()].concat(),
            ..write.clone()
        };
        for (live, _) in &mut self.steps {
            live.step.captures.retain(|(name, _)| uses(&all, &format!("${{{name}}}")));
        }
    }

    /// Returns the template that has replaced the same value. A short one must have the same name.
    pub(super) fn lookup(&self, field: &RequestField) -> Option<String> {
        let is_same = |other: &RequestField| {
            other.value == field.value
                && (other.name == field.name || field.value.parse::<u32>().is_err())
        };
        Some(self.known.iter().rfind(|(other, _)| is_same(other))?.1.clone())
    }

    /// Adds a capture to a step, and returns its placeholder if the live response has a value.
    pub(super) fn capture(
        &mut self,
        position: usize,
        name: &str,
        source: CaptureSource,
    ) -> Option<String> {
        let (live, _) = &mut self.steps[position];
        let value = live.response.extract(&source)?;
        if let Some((name, _)) = live.step.captures.iter().find(|(_, other)| *other == source) {
            return Some(format!("${{{name}}}"));
        }
        let name = words(name).pop().filter(|word| word.starts_with(char::is_alphabetic));
        let name =
            format!("{}{}", name.as_deref().unwrap_or("value"), self.session.variables.len() + 1);
        live.step.captures.push((name.clone(), source));
        self.session.variables.insert(name.clone(), value);
        Some(format!("${{{name}}}"))
    }

    /// Captures the value of `field` where a recorded or else a live response has it.
    fn capture_equal(&mut self, field: &RequestField, examples: &[Exchange]) -> Option<String> {
        let recorded =
            self.steps.iter().map(|(live, index)| index.map_or(live, |at| &examples[at]));
        let live = Vec::from_iter(self.steps.iter().map(|(live, _)| live));
        let (position, found) = flows::source(field, &Vec::from_iter(recorded))
            .or_else(|| flows::source(field, &live))?;
        // A recorded token must not remain, even if there is no live one.
        let placeholder = is_token(&field.value).then(|| format!("<{}>", found.name));
        self.capture(position, &found.name, found.source).or(placeholder)
    }

    /// Returns the values to try for a field of `example` that may be stale, the likeliest first.
    fn guesses(&mut self, example: &Exchange, field: &RequestField) -> Vec<Option<String>> {
        // A mutation must not change an item that a query happens to list.
        let may_use_reads = field.place == Place::Header
            || example.step.graphql().is_none()
            || !changes_an_item(example);
        let is_unknown = field.value.starts_with(['<', '{', ':']) || field.name == "authorization";
        let is_stale = is_unknown
            || is_token(&field.value)
            || (field.place == Place::Path && is_id(&field.value));
        let mut found = Vec::new();
        for (position, (live, _)) in self.steps.iter().enumerate() {
            let is_source = live.response.status < 400 && (may_use_reads || !live.step.is_read());
            for one in live.values.iter().filter(|_| is_stale && is_source) {
                let is_named =
                    ends_with(&field.name, &one.name) || ends_with(&one.name, &field.value);
                let is_header = matches!(one.source, CaptureSource::Header(..));
                let rank = match field.place {
                    Place::Header if one.value.chars().all(|c| c.is_ascii_graphic()) => (
                        is_named,
                        (live.has_password() || live.step.basic_auth.is_some()) && !is_header,
                        is_token(&one.value),
                        position,
                        one.value.len(),
                    ),
                    Place::Path if is_id(&one.value) => {
                        (is_named_after(field, live), !live.is_get(), is_named, position, 0)
                    }
                    Place::Query | Place::Body if is_named => {
                        (is_named_after(field, live), !live.is_get(), true, position, 0)
                    }
                    _ => continue,
                };
                found.push((rank, one.clone()));
            }
        }
        found.sort_by_key(|(rank, _)| Reverse(*rank));
        let found = found.into_iter().take(GUESSES_MAX);
        let mut all =
            Vec::from_iter(found.map(|(rank, one)| self.capture(rank.3, &one.name, one.source)));
        all.insert(if is_unknown { all.len() } else { 0 }, None);
        all
    }
}

impl<T: ApiTransport> Search<'_, T> {
    /// Adds an example to the chain, in the first variant that the server accepts. If `is_unique`,
    /// its values differ each time.
    pub(super) async fn replay(&mut self, chain: &mut Chain, index: usize, is_unique: bool) {
        let examples = self.examples;
        let example = &examples[index];
        let mut best: Option<(u8, Exchange, Templates)> = None;
        for (step, templates) in self.variants(chain, index, is_unique).await {
            let forms = chain.requests().split_off(chain.forms_start(chain.steps.len()));
            let _ = self.probe.run(&forms, &mut chain.session).await;
            let response = self.probe.send(&step, &mut chain.session).await;
            let rank = match (response.status, example.response.status) {
                (200..=299, _) if !step.is_read() && response.has_graphql_errors(&step) => 1,
                (200..=399, 0) | (200..=299, 200..=299 | 304) | (300..=399, 300..=399) => 0,
                (0 | 401 | 403 | 415, _) => 2,
                _ => 1,
            };
            if best.as_ref().is_none_or(|best| rank < best.0) {
                best = Some((rank, Exchange::new(step, response), templates));
            }
            if rank == 0 {
                break;
            }
        }
        let Some((rank, live, templates)) = best else { return };
        chain.rejected.extend((rank > 0 && !live.is_get()).then_some(index));
        chain.steps.push((live, Some(index)));
        for (field, template) in templates {
            // `${id}` has another value in each iteration.
            let source = template.contains("${id}").then(|| CaptureSource::Value(template.clone()));
            let captured =
                source.and_then(|it| chain.capture(chain.steps.len() - 1, &field.name, it));
            chain.known.push((field, captured.unwrap_or(template)));
        }
    }

    /// Returns the requests to try for an example, each with the values that it replaces.
    async fn variants(
        &mut self,
        chain: &mut Chain,
        index: usize,
        is_unique: bool,
    ) -> Vec<(RequestStep, Templates)> {
        let examples = self.examples;
        let example = &examples[index];
        let mut fixed = std::mem::take(&mut chain.bound);
        let literal = std::mem::take(&mut chain.literal);
        let mut open = example.fields.clone();
        open.retain(|field| {
            !literal.contains(field) && fixed.iter().all(|(other, _)| other != field)
        });
        open.retain(|field| !field.value.contains("${") && !is_browser_header(field));
        open.retain(|field| {
            let template = chain.capture_equal(field, examples);
            let is_open = template.as_ref().is_none_or(|text| text.starts_with('<'));
            fixed.extend(template.map(|template| (field.clone(), template)));
            is_open
        });
        chain.known.extend(fixed.clone());
        let hidden = self.fetch_form(chain, index, &open).await;
        open.retain(|field| hidden.iter().all(|(other, _)| other != field));

        let mut choices = vec![[fixed, hidden].concat()];
        for field in open {
            let known = chain.lookup(&field).filter(|text| text.contains("${"));
            let options =
                if known.is_some() { vec![known] } else { chain.guesses(example, &field) };
            let options = Vec::from_iter(
                options.into_iter().map(|it| Vec::from_iter(it.map(|it| (field.clone(), it)))),
            );
            let product = options.iter().flat_map(|one| {
                choices.iter().map(move |other| [other.clone(), one.clone()].concat())
            });
            choices = product.take(VARIANTS_MAX / 2).collect();
        }

        if is_unique {
            let sets = markings(&apply(&example.step, &choices[0]), "sq", &BTreeSet::new());
            choices.splice(
                0..0,
                Vec::from_iter(sets.into_iter().map(|set| [choices[0].clone(), set].concat())),
            );
        }

        // Other headers and stale cookies remain only if the request fails without them.
        let mut variants: Vec<(RequestStep, Templates)> = Vec::new();
        for is_minimal in [true, false] {
            for choice in choices.iter().take(VARIANTS_MAX / 2) {
                let step = with_headers(apply(&example.step, choice), is_minimal, &chain.session);
                if variants.iter().all(|(other, _)| *other != step) {
                    variants.push((step, choice.clone()));
                }
            }
        }
        variants
    }

    /// Adds the request for a page that has a token for some of `open`, and returns those fields.
    async fn fetch_form(
        &mut self,
        chain: &mut Chain,
        index: usize,
        open: &[RequestField],
    ) -> Templates {
        let examples = self.examples;
        let example = &examples[index];
        let path = path_only(&examples[index].step.url);
        let is_form = example.is_given()
            && matches!(example.step.encoding, BodyEncoding::Form | BodyEncoding::Multipart);
        // A path segment has no name of its own that could match a token's.
        let open = Vec::from_iter(open.iter().filter(|one| one.place != Place::Path));
        let has_token = open.iter().any(|one| {
            let is_credential = one.name == "authorization" || is_password(&one.name);
            !is_credential && (is_token(&one.value) || one.value.starts_with('<'))
        });

        let mut pages = Vec::from_iter(example.referer().into_iter().chain([path.to_owned()]));
        let reads = Vec::from_iter(
            examples[..index]
                .iter()
                .rev()
                .filter(|one| one.is_get())
                .take(2)
                .map(|one| one.step.url.clone()),
        );
        pages.extend(reads.into_iter().chain([parent(path), "/".to_owned()]));
        let is_needed = !example.is_get() && (is_form || has_token);
        let mut seen = BTreeSet::new();
        pages.retain(|url| is_needed && !is_unsafe(url) && seen.insert(url.clone()));

        let cookies = decode(example.step.header("cookie").unwrap_or_default());
        for url in pages {
            let step = rewrite(&RequestStep::get(url), |field| chain.lookup(&field));
            let response = self.probe.send(&step, &mut chain.session).await;
            let page = Exchange::new(step, response);
            let mut found = Templates::new();
            let mut values =
                if page.response.is_success() { page.values.clone() } else { continue };
            // A list is empty when a run starts.
            values.retain(|one| match &one.source {
                CaptureSource::Json(path) => path.0.iter().all(|step| step != "0"),
                _ => true,
            });

            chain.steps.push((page, None));
            for &field in &open {
                let matches = values.iter().filter(|one| {
                    let is_cookie =
                        cookies.split("; ").any(|it| it == format!("{}={}", one.name, field.value));
                    is_token(&one.value)
                        && (is_cookie || (one.name.len() > 2 && ends_with(&field.name, &one.name)))
                });
                let best = matches.min_by_key(|one| (one.name != field.name, one.action != path));
                let template = best.and_then(|one| {
                    chain.capture(chain.steps.len() - 1, &one.name, one.source.clone())
                });
                found.extend(template.map(|template| (field.clone(), template)));
            }

            if !found.is_empty() {
                return found;
            }
            chain.steps.pop();
        }
        Templates::new()
    }
}

fn with_headers(mut step: RequestStep, is_minimal: bool, session: &ProbeSession) -> RequestStep {
    let is_json = step.encoding == BodyEncoding::Json;
    step.headers.retain_mut(|(name, value)| match name.as_str() {
        // curl declares JSON as a form by default.
        "content-type" => is_minimal || !is_json || value != FORM_TYPE,
        "accept" => value != "*/*",
        "cookie" => {
            let is_stale = |pair: &&str| {
                pair.split_once('=').is_some_and(|(name, _)| !session.cookies.contains_key(name))
            };
            *value = Vec::from_iter(value.split("; ").filter(is_stale)).join("; ");
            !value.is_empty() && (!is_minimal || value.contains("${"))
        }
        name => {
            value.contains("${")
                || !(is_minimal || name.starts_with("sec-") || name.starts_with("if-"))
        }
    });
    step
}

fn is_browser_header(field: &RequestField) -> bool {
    field.place == Place::Header
        && is_in(
            "accept accept-language content-type cookie origin referer user-agent",
            &field.name,
        )
}

/// Compares names without case and separators: `X-CSRFToken` ends with `csrf_token`.
fn ends_with(name: &str, suffix: &str) -> bool {
    let suffix = words(suffix).concat();
    suffix.len() > 1 && words(name).concat().ends_with(&suffix)
}

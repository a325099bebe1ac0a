//! Binds the ids in an example to the items that earlier examples have created.

use squall_scenario::is_credential_name;

use super::chain::Chain;
use super::exchange::Exchange;
use super::fields::{Place, RequestField};
use super::flows::{self, ResponseValue, is_id};
use crate::json::scalars;
use crate::names::{is_in, words};
use crate::step::CaptureSource;

/// The keys that may identify an item, in order of preference.
const ID_KEYS: [&str; 6] = ["id", "uuid", "pk", "key", "code", "slug"];

/// The keys that number the items of one parent, such as the issues of a repository.
const NUMBER_KEYS: &str = "number iid index";

/// The id that the examples use for each item, by the position of its creation in the chain.
#[derive(Default)]
pub(super) struct References(Vec<(usize, String)>);

impl References {
    /// Sets the values of the ids in `example`. Returns true if its target is an item that the chain has created, other
    /// than its user. The target is the last id in the path, or else the field `id`, or else another id that
    /// may select it.
    pub(super) fn bind(&mut self, chain: &mut Chain, example: &Exchange) -> bool {
        (chain.bound, chain.literal) = Default::default();
        let mut is_target_own = None;
        let mut has_own = false;
        for field in example.fields.iter().filter(|it| it.place != Place::Header) {
            // Rails appends the format to an id.
            let format = [".json", ".xml"]
                .into_iter()
                .find(|it| field.place == Place::Path && field.value.ends_with(it));
            let format = format.unwrap_or_default();
            let whole = field;
            let field = &RequestField {
                value: whole.value.trim_suffix(format).to_owned(),
                ..whole.clone()
            };

            let mut is_own = field.place != Place::Body && is_unique_value(chain, field);
            if let Some((position, id)) = self.creation(chain, example, field) {
                is_own = !is_sign_up(&chain.steps[position].0, example);
                self.0.push((position, field.value.clone()));
                let template = chain.capture(position, &id.name, id.source);
                chain.bound.extend(template.map(|template| (whole.clone(), template + format)));
            } else if field.value.parse::<u64>().is_ok() && example.is_given() && !is_own {
                // Small ids are equal by coincidence, except for that of the user.
                let logins = Vec::from_iter(
                    chain.steps.iter().map(|(live, _)| live).filter(|it| it.has_password()),
                );
                if flows::source(field, &logins).is_none() {
                    chain.literal.push(field.clone());
                }
            }

            // `PATCH /user {"team_id": 1}` does not change the team.
            let may_select = example.step.method == http::Method::POST
                || field.place != Place::Body
                || noun(field).zip(resource(example)).is_some_and(|(a, b)| is_same_noun(&a, &b));
            has_own |= is_own && may_select;
            if (field.place == Place::Path && (is_own || is_id(&field.value)))
                || (field.name == "id" && is_target_own.is_none())
            {
                is_target_own = Some(is_own);
            }
        }
        is_target_own.unwrap_or(has_own)
    }

    /// Returns the position of the write that has created the item to which a field refers, and its id.
    fn creation(
        &self,
        chain: &Chain,
        example: &Exchange,
        field: &RequestField,
    ) -> Option<(usize, ResponseValue)> {
        let is_slug =
            field.place == Place::Path && field.value.contains('-') && !is_id(&field.value);
        if !(is_id(&field.value) || is_slug)
            || field.value.contains("${")
            || is_unique_value(chain, field)
        {
            return None;
        }

        let name = noun(field).or_else(|| resource(example))?;
        let mut creations = chain.steps.iter().enumerate().filter_map(|(position, (live, _))| {
            // `mutation adjustLine(line: 1)` is a POST request too.
            let has_item = live.step.graphql().is_some()
                && live.fields.iter().filter(|it| is_id(&it.value)).any(|it| {
                    noun(it).or_else(|| resource(live)).is_some_and(|it| is_same_noun(&it, &name))
                });
            let is_creation =
                live.step.method == http::Method::POST && !live.step.is_read() && !has_item;
            let is_named = resource(live).is_some_and(|it| is_same_noun(&it, &name));
            let id = item_id(live, is_slug, field).filter(|_| is_creation && is_named)?;
            (live.response.status < 400).then_some((position, id))
        });
        let id_of = |position: usize| self.0.iter().find(|it| it.0 == position).map(|it| &it.1);
        let known = creations.clone().find(|(position, _)| id_of(*position) == Some(&field.value));
        // A placeholder such as `<id>` may have another name in each example.
        let mut unused = creations.clone().filter(|(position, _)| id_of(*position).is_none());
        known.or_else(|| unused.next()).or_else(|| creations.rfind(|_| is_placeholder(field)))
    }
}

/// Returns true if a creation has a password, or if it returns a token and only `later` has a credential.
fn is_sign_up(creation: &Exchange, later: &Exchange) -> bool {
    let has_credential = |request: &Exchange| {
        request.fields.iter().any(|it| {
            it.place != Place::Body && it.place != Place::Path && is_credential_name(&it.name)
        })
    };
    let has_token = creation.values.iter().any(|it| {
        matches!(it.source, CaptureSource::Json(_))
            && words(&it.name).iter().any(|word| is_in("token jwt", word))
    });
    creation.has_password() || (has_token && !has_credential(creation) && has_credential(later))
}

/// Returns true if the value of a field is one that an earlier write has sent, and has become unique.
fn is_unique_value(chain: &Chain, field: &RequestField) -> bool {
    let Some(template) = chain.lookup(field) else { return false };
    let captures = chain
        .steps
        .iter()
        .filter(|(live, _)| !live.has_password())
        .flat_map(|(live, _)| &live.step.captures);
    captures.into_iter().any(|(name, source)| {
        matches!(source, CaptureSource::Value(_)) && template == format!("${{{name}}}")
    })
}

/// Returns what the name of a field refers to: `product` for `product_id`, but `count` for `product_count`.
fn noun(field: &RequestField) -> Option<String> {
    let mut name = words(&field.name);
    name.pop_if(|word| is_in("id ids uuid pk", word));
    name.pop()
}

/// Returns the last noun in the name of a request: `bookings` for `POST /shows/1/bookings/new`.
fn resource(request: &Exchange) -> Option<String> {
    let name = squall_scenario::file::template::fill(&request.step.name(), |_| Some(""));
    let mut all = words(&name).into_iter().skip(1);
    all.rfind(|word| word.chars().all(char::is_alphabetic) && !is_in("new create add json", word))
}

/// Compares nouns without their plural endings.
fn is_same_noun(one: &str, other: &str) -> bool {
    let stem = |word: &str| word.trim_end_matches(['s', 'e', 'i', 'y']).to_owned();
    stem(one) == stem(other)
}

fn is_placeholder(field: &RequestField) -> bool {
    field.value.starts_with(['<', '{', ':'])
}

/// Returns the value in the response to a creation that has the form of the id in `field`.
fn item_id(creation: &Exchange, is_slug: bool, field: &RequestField) -> Option<ResponseValue> {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let paths = Vec::from_iter(
        scalars(&creation.response.json).into_iter().map(|it| it.0.with_first_elements()),
    );
    let values = creation.values.iter().filter_map(|value| {
        let name = words(&value.name);
        let key = name.last()?;
        // Such a number precedes the id. They are equal in a new system, and differ after a rollback.
        let is_linked = field.place == Place::Path
            && is_in(NUMBER_KEYS, key)
            && creation.response.text.contains(&format!("/{}/{}\"", field.name, value.value));
        let rank = if is_linked { 0 } else { 1 + ID_KEYS.iter().position(|it| it == key)? };

        let is_foreign = name.len() > 1
            && name[0] != "object"
            && !resource(creation).is_some_and(|it| is_same_noun(&it, &name[0]));
        let is_in_response =
            matches!(value.source, CaptureSource::Json(_) | CaptureSource::Header(..));
        // A nested id is that of another item, such as the author.
        let depth = if let CaptureSource::Json(path) = &value.source { path.0.len() } else { 1 };
        let is_unlike = if is_placeholder(field) {
            !is_linked && words(&field.value).last() != Some(key)
        } else {
            is_number(&value.value) != is_number(&field.value)
        };
        // A creation may return the whole list, whose other items the run has not created.
        let is_among_others = matches!(&value.source, CaptureSource::Json(path) if paths.iter().filter(|it| *it == path).count() > 1);
        (is_in_response && !is_foreign && !is_among_others && (!is_slug || key == "slug"))
            .then_some(((depth, is_unlike, rank), value))
    });
    values.min_by_key(|(rank, _)| *rank).map(|(_, value)| value.clone())
}

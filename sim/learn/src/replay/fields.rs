//! The values in a request, and how they are replaced with markers.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_scenario::file::client::GraphqlLiteral;

use crate::json::to_text;
use crate::names::is_password;
use crate::step::{RequestStep, UUID};
use crate::url::{decode, split_url};

/// The marker of a field that consists of digits. In a JSON number it becomes `${id}`.
const DIGITS: &str = "7000${id}";

/// Fields, each with the template that replaces its value.
pub(super) type Templates = Vec<(RequestField, String)>;

#[derive(Clone, PartialEq)]
pub(super) struct RequestField {
    pub(super) place: Place,
    /// For a path segment, the preceding segment. For a literal in a GraphQL document, its argument.
    pub(super) name: String,
    /// Decoded, and without the scheme of `authorization`.
    pub(super) value: String,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Place {
    Path,
    Query,
    Header,
    Body,
}

pub(super) fn fields(step: &RequestStep) -> Vec<RequestField> {
    let mut all = Vec::new();
    rewrite(step, |field| {
        all.push(field);
        None
    });
    all
}

/// Returns true if a request or its preceding steps contain `text`.
pub(super) fn uses(step: &RequestStep, text: &str) -> bool {
    step.preceding.iter().chain([step]).flat_map(fields).any(|field| field.value.contains(text))
}

/// Replaces fields with their templates. Of several for one field, the last one applies.
pub(super) fn apply(step: &RequestStep, templates: &Templates) -> RequestStep {
    rewrite(step, |field| Some(templates.iter().rfind(|(other, _)| *other == field)?.1.clone()))
}

/// Replaces each value for which `change` returns another.
pub(super) fn rewrite(
    step: &RequestStep,
    mut change: impl FnMut(RequestField) -> Option<String>,
) -> RequestStep {
    let mut visit = |place: Place, name: &str, value: &str| {
        change(RequestField { place, name: name.to_owned(), value: value.to_owned() })
    };

    let (path, query) = step.url.split_once('?').unwrap_or((step.url.as_str(), ""));
    let mut step = RequestStep { url: String::new(), ..step.clone() };
    for (previous, segment) in path.split('/').zip(path.split('/').skip(1)) {
        let new = visit(Place::Path, previous, &decode(segment));
        step.url += &format!("/{}", new.as_deref().unwrap_or(segment));
    }
    for (index, pair) in query.split_terminator('&').enumerate() {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let new = visit(Place::Query, name, &decode(&value.replace('+', " ")));
        step.url.push(if index == 0 { '?' } else { '&' });
        step.url += &new.map_or_else(|| pair.to_owned(), |new| format!("{name}={new}"));
    }

    let basic =
        step.basic_auth.iter_mut().flat_map(|(user, pass)| [("user", user), ("password", pass)]);
    for (name, value) in
        step.headers.iter_mut().map(|(name, value)| (name.as_str(), value)).chain(basic)
    {
        let start = value.find(' ').filter(|_| name == "authorization").map_or(0, |at| at + 1);
        if let Some(new) = visit(Place::Header, name, &value[start..]) {
            value.replace_range(start.., &new);
        }
    }

    let is_graphql = step.graphql().is_some();
    let mut pending = Vec::new();
    match (is_graphql, &mut step.body) {
        (true, Value::String(document)) => rewrite_literals(document, &mut visit),
        // The other parameters select the operation, and are not data.
        (true, Value::Object(parameters)) => {
            for (name, value) in parameters {
                match (name.as_str(), value) {
                    ("query", Value::String(document)) => rewrite_literals(document, &mut visit),
                    ("variables", variables) => pending.push(("variables", variables)),
                    _ => {}
                }
            }
        }
        (_, body) => pending.push(("", body)),
    }
    while let Some((name, json)) = pending.pop() {
        match json {
            Value::Array(items) => pending.extend(items.iter_mut().map(|item| (name, item))),
            Value::Object(all) => {
                pending.extend(all.iter_mut().rev().map(|(key, item)| (key.as_str(), item)))
            }
            Value::Null | Value::Bool(_) => {}
            scalar => {
                if let Some(new) = visit(Place::Body, name, &to_text(scalar)) {
                    let new = if scalar.is_number() { new.replace(DIGITS, "${id}") } else { new };
                    *scalar = Value::from(new);
                }
            }
        }
    }
    step
}

/// Replaces each literal of a GraphQL document for which `visit` returns another value.
fn rewrite_literals(
    document: &mut String,
    visit: &mut impl FnMut(Place, &str, &str) -> Option<String>,
) {
    let mut replacements = Vec::new();
    for literal in GraphqlLiteral::all(document) {
        if let Some(new) = visit(Place::Body, &literal.argument, &literal.value) {
            let new = if literal.is_string { new } else { new.replace(DIGITS, "${id}") };
            replacements.push((literal.encode(&new), literal.range));
        }
    }
    for (text, range) in replacements.into_iter().rev() {
        document.replace_range(range, &text);
    }
}

/// Returns the sets of markers to try, the likeliest first: a server may reject a marker in one field
/// and require it in another. Values in `shared` are marked only on their own.
pub(super) fn markings(
    step: &RequestStep,
    prefix: &str,
    shared: &BTreeSet<String>,
) -> Vec<Templates> {
    let mut all = fields(step);
    // Braces belong to a placeholder or to nested JSON.
    all.retain(|field| !field.value.contains('{') && !is_password(&field.name));
    let segment = all.iter().rfind(|field| field.place == Place::Path && !field.value.is_empty());
    let segment =
        segment.filter(|field| !field.name.is_empty() || step.method == http::Method::PUT);
    let segment = segment.and_then(|field| Some((field.clone(), mark(&field.value, prefix)?)));
    all.retain(|field| matches!(field.place, Place::Query | Place::Body));
    // Fields have different markers, so that a pattern finds only one. Equal values remain equal.
    let marks = all.iter().filter_map(|field| {
        let position = all.iter().position(|other| other.value == field.value)?;
        let letters = ["", "b", "c", "d", "e", "f", "g", "h"][position % 8];
        Some((field.clone(), mark(&field.value, &format!("{prefix}{letters}"))?))
    });
    let (numbers, texts): (Templates, Templates) = marks.take(10).partition(|one| one.1 == DIGITS);
    let free = Vec::from_iter(texts.iter().filter(|one| !shared.contains(&one.0.value)).cloned());
    let without = |is_omitted: &dyn Fn(&RequestField) -> bool| {
        Vec::from_iter(free.iter().filter(|one| !is_omitted(&one.0)).cloned())
    };
    // A single word may belong to an enumeration.
    let mut sets =
        vec![free.clone(), without(&|field| field.value.chars().all(char::is_alphabetic))];
    sets.extend(free.iter().map(|one| without(&|field| *field == one.0)));
    sets.extend(
        numbers.iter().chain(&segment).map(|one| [vec![one.clone()], free.clone()].concat()),
    );
    sets.extend(texts.iter().chain(&numbers).map(|one| vec![one.clone()]));
    let mut seen = BTreeSet::new();
    sets.retain(|set| {
        set.iter().any(|one| one.1.contains("${id}"))
            && seen.insert(format!("{:?}", apply(step, set)))
    });
    sets
}

/// Returns a template for unique values of the same shape. Dates and decimals have none.
fn mark(value: &str, prefix: &str) -> Option<String> {
    let marker = format!("{prefix}${{id}}");
    let (origin, _) = split_url(value);
    Some(match value.split_once('@') {
        _ if value.parse::<u64>().is_ok() => DIGITS.to_owned(),
        _ if value.chars().all(|c| !c.is_alphabetic() || "TZ".contains(c)) => return None,
        _ if value.len() == 36 && value.matches('-').count() == 4 => UUID.to_owned(),
        _ if value.contains(' ') && value.len() > 20 => {
            format!("{marker}-{}", value.replace(|c: char| !c.is_ascii_alphanumeric(), "-"))
        }
        _ if !origin.is_empty() => format!("{origin}/{marker}"),
        Some((_, domain)) if !domain.contains(' ') => format!("{marker}@{domain}"),
        _ if !value.contains(char::is_lowercase) => format!("{}${{id}}", prefix.to_uppercase()),
        _ => marker,
    })
}

//! Provides values that refer to existing data: the current user in a path, and foreign keys in a
//! body. Each value is captured by an additional step of the login.

use std::collections::BTreeMap;

use http::Method;
use serde_json::{Value, json};

use super::auth::{generated_post, is_profile};
use super::body::{self, BodyStyle, is_id};
use super::document::ApiOperation;
use super::writes::singular;
use crate::access::ApiAccess;
use crate::json::{find_key, scalars};
use crate::names::{is_in, words};
use crate::probe::{ApiProbe, ProbeSession};
use crate::step::{CaptureSource, RequestStep};
use crate::{ApiDocument, ApiTransport};

const USER_WORDS: &str = "user owner author creator account";

/// Maximum number of foreign keys that are resolved for one body.
const REFERENCES_MAX: usize = 4;

/// The login of one collection's clients, and the values that it provides.
pub(crate) struct References {
    pub(crate) login: Vec<RequestStep>,
    pub(crate) session: ProbeSession,
    /// The template for each path parameter and property, by name.
    pub(crate) known: BTreeMap<String, Value>,
}

impl References {
    /// Resolves what `create` refers to. Fails if a path parameter has no value.
    pub(crate) async fn resolve(
        document: &ApiDocument,
        create: &ApiOperation,
        (access, session): (&ApiAccess, &ProbeSession),
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> Result<Self, String> {
        let mut references =
            Self { login: access.login.clone(), session: session.clone(), known: BTreeMap::new() };
        let segments = create.segments();
        for (index, segment) in segments.iter().enumerate() {
            let Some(name) = parameter_name(segment) else { continue };
            let owner =
                index.checked_sub(1).map_or(String::new(), |index| singular(segments[index]));
            let keys = user_keys(name).or_else(|| user_keys(&format!("{owner} {name}")));
            let keys = keys.ok_or_else(|| format!("no value is known for `{segment}`"))?;
            let steps = profile_steps(document, access);
            if !references.capture(name, keys, steps, probe).await {
                let user = access.user.as_ref().filter(|_| keys != "id");
                let user =
                    user.ok_or_else(|| format!("no operation returns the user's `{name}`"))?;
                references.known.insert(name.to_owned(), json!(user));
            }
        }
        let properties = create.body.iter().flat_map(body::properties);
        let keys = properties.filter(|(name, is_required)| {
            *is_required && is_id(name) && *name != "id" && !name.ends_with('s')
        });
        let names: Vec<&str> = keys.map(|(name, _)| name).take(REFERENCES_MAX).collect();
        for name in names {
            let mut steps = user_keys(name).map_or(Vec::new(), |_| profile_steps(document, access));
            steps.extend(parent_steps(document, access, name));
            references.capture(name, "id", steps, probe).await;
        }
        Ok(references)
    }

    /// Returns the operation's absolute path with all known parameters substituted.
    pub(crate) fn path(&self, document: &ApiDocument, operation: &ApiOperation) -> String {
        let path = document.path(operation);
        let segments = path.split('/').map(|segment| {
            parameter_name(segment)
                .and_then(|name| self.known.get(name)?.as_str())
                .unwrap_or(segment)
        });
        Vec::from_iter(segments).join("/")
    }

    /// Adds the first of `steps` whose response has one of `keys` to the login.
    async fn capture(
        &mut self,
        name: &str,
        keys: &str,
        steps: Vec<RequestStep>,
        probe: &mut ApiProbe<'_, impl ApiTransport>,
    ) -> bool {
        let variable = format!("ref_{}", words(name).join("_"));
        for mut step in steps {
            let response = probe.send(&step, &mut self.session).await;
            let path = find_key(&response.json, keys).or_else(|| {
                let mut paths = scalars(&response.json).into_iter().map(|(path, _)| path);
                Some(paths.find(|path| is_in(keys, path.key()))?.with_first_elements())
            });
            if let Some(path) = path.filter(|_| response.is_success()) {
                step.captures.push((variable.clone(), CaptureSource::Json(path)));
                self.session.update(&step, &response);
                self.login.push(step);
                self.known.insert(name.to_owned(), json!(format!("${{{variable}}}")));
                return true;
            }
        }
        false
    }
}

/// Returns `id` for the segment `{id}`.
pub(crate) fn parameter_name(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

/// Returns the keys in the user's profile that may have the value for `name`.
fn user_keys(name: &str) -> Option<&'static str> {
    match &words(name)[..] {
        [owner, last] if is_in(USER_WORDS, owner) && last == "id" => Some("id"),
        [.., last] if is_in("username login", last) => Some("username login"),
        [owner] | [owner, _] if is_in(USER_WORDS, owner) => Some("username login name"),
        _ => None,
    }
}

fn profile_steps(document: &ApiDocument, access: &ApiAccess) -> Vec<RequestStep> {
    let reads = document.reads().filter(|read| is_profile(read)).take(3);
    reads.map(|read| access.apply(RequestStep::get(document.path(read)))).collect()
}

/// Returns the requests that create or list the items that a foreign key refers to.
fn parent_steps(document: &ApiDocument, access: &ApiAccess, name: &str) -> Vec<RequestStep> {
    let parent = words(name).split_last().map(|(_, stem)| stem.concat()).unwrap_or_default();
    let is_parent = |one: &&ApiOperation| {
        !one.path.contains('{') && singular(&one.last_segment()) == singular(&parent)
    };
    let create = document.with_method(Method::POST).find(is_parent);
    let create =
        create.map(|one| generated_post(document, one, BodyStyle::Required, &BTreeMap::new()));
    let list = document.reads().find(is_parent).map(|one| RequestStep::get(document.path(one)));
    create.into_iter().chain(list).map(|step| access.apply(step)).collect()
}

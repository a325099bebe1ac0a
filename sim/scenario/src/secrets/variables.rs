//! Replaces the credentials in a scenario with `${NAME}`, so that its file can be committed.
//!
//! A request gets its variables before it runs, and sends the same bytes. A command gets them only
//! when it is saved, and planning restores its text, so that its check keeps its name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use http::{HeaderValue, header};
use serde_json::Value;

use super::Secrets;
use super::forms::tokens;
use super::http::{CredentialMasker, is_key_field, request_credentials};
use super::names::{is_common_word, is_credential_name, is_secret_name, words};
use crate::ScenarioPlan;
use crate::file::client::{BodyTemplate, ClientEnvironment, FlowRequest, is_environment_name};
use crate::file::generate::is_name;
use crate::file::{Scenario, ScenarioStep, StepAction};

/// A shorter value may equal that of an unrelated variable, or a part of ordinary data.
const DISTINCT_BYTES_MIN: usize = 6;

/// The fields of an object such as `password` that have its value.
const PART_NAMES: [&str; 8] =
    ["value", "plain", "first", "second", "old", "current", "new", "confirm"];

/// The position of a credential in a text, and the name of its header, parameter or field.
pub(super) type Credential = (Range<usize>, String);

impl ScenarioPlan {
    /// Replaces the credentials in the requests of `scenario`, except for the `invented` password.
    /// Their values move to [`Scenario::supplied`].
    pub fn conceal_requests(&self, scenario: &mut Scenario, invented: &str) {
        let mut concealer = RequestConcealer {
            variables: Variables::new(self, scenario),
            masker: CredentialMasker::new(),
            secrets: &self.secrets,
            invented,
        };
        for request in scenario.clients.iter_mut().flat_map(|client| client.requests_mut()) {
            concealer.request(request);
        }
        let used = concealer.variables.used;
        if let Some(description) = &mut scenario.description {
            Secrets::of_variables(&used).mask(description);
        }
        scenario.supplied.extend(used);
    }

    /// Returns a curl command with variables in place of the credentials of its `requests`, which are given as for
    /// [`Secrets::of_requests`]. Their values move to [`Scenario::supplied`].
    pub fn conceal_example<'a>(
        &self,
        scenario: &mut Scenario,
        example: &str,
        requests: impl IntoIterator<Item = (&'a [(String, String)], [&'a str; 2])>,
    ) -> String {
        let mut found = Vec::new();
        for (value, field) in request_credentials(requests) {
            let matches = example.match_indices(&value).filter(|_| !value.contains('$'));
            found.extend(matches.map(|(start, _)| (start..start + value.len(), field.clone())));
        }

        let mut variables = Variables::new(self, scenario);
        let mut text = example.to_owned();
        variables.replace(&mut text, found);
        scenario.supplied.extend(variables.used);
        text
    }

    /// Replaces the secrets in the commands of `scenario`, which is derived from this plan's. Their
    /// values move to [`Scenario::supplied`].
    pub fn conceal_commands(&self, scenario: &mut Scenario) {
        let mut variables = Variables::new(self, scenario);
        // A shrunk scenario has fewer commands, but the same names as its source.
        for scenario in [&mut Scenario::clone(&self.scenario), scenario] {
            let mut commands = scenario.commands_mut();
            let words = commands.iter().flat_map(|(_, words)| words.iter());
            // The container's shell expands these.
            variables.reserved.extend(words.flat_map(|word| references(word)).map(str::to_owned));

            variables.used.clear();
            for (name, words) in &mut commands {
                variables.command(name, words, &self.secrets);
            }
            scenario.secrets = variables.used.keys().cloned().map(Into::into).collect();
            scenario.supplied.extend(variables.used.clone());
        }
    }

    /// Returns the values of the variables in the files that are saved from this plan.
    pub fn credentials(&self) -> ClientEnvironment {
        let mut scenario = Scenario::clone(&self.scenario);
        self.conceal_commands(&mut scenario);
        scenario.supplied
    }

    /// Describes a step without its secrets. The text is the same for a step of this plan and for its saved copy.
    pub fn masked_step(&self, mut step: ScenarioStep) -> String {
        if let StepAction::Exec(exec) = &mut step.action {
            for (name, value) in self.credentials().iter() {
                for word in exec.command.iter_mut().chain(&mut exec.undo) {
                    *word = word.replace(&format!("${{{name}}}"), value);
                }
            }
            exec.command.iter_mut().chain(&mut exec.undo).for_each(|word| self.secrets.mask(word));
        }
        self.secrets.masked(&step.to_string())
    }

    /// Returns how to set the variables of a concealed scenario, unless the project has them all.
    pub fn missing_variables_help(&self, scenario: &Scenario) -> Option<String> {
        let defined = self.client_variables(&self.inputs.directory);
        let clients = scenario.clients.iter().flat_map(|client| client.environment_names());
        let mut names = BTreeSet::from_iter(clients);
        names.extend(scenario.secrets.iter().map(|name| name.value.clone()));
        for example in scenario.default_experiments.iter().flat_map(|it| &it.requests) {
            names.extend(references(example).map(str::to_owned));
        }
        names.retain(|name| scenario.supplied.get(name).is_some() && !defined.contains_key(name));
        let options = Vec::from_iter(names.iter().map(|name| format!("--allow-env {name}")));
        let them = if names.len() == 1 { "it" } else { "them" };
        let names = Vec::from_iter(names).join(", ");
        (!names.is_empty()).then(|| {
            let options = options.join(" ");
            format!("set {names} in `.env`, or export {them} and pass `{options}`")
        })
    }
}

/// Returns the names of the `${NAME}` in a text.
fn references(text: &str) -> impl Iterator<Item = &str> {
    text.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// Assigns a variable to each credential.
struct Variables {
    /// The variables of the project, and those that have been assigned.
    defined: BTreeMap<String, String>,
    used: BTreeMap<String, String>,
    reserved: BTreeSet<String>,
}

impl Variables {
    fn new(plan: &ScenarioPlan, scenario: &Scenario) -> Self {
        let supplied = scenario.supplied.iter().map(|(name, value)| (name.clone(), value.clone()));
        let mut defined = BTreeMap::from_iter(supplied);
        defined.extend(plan.client_variables(&plan.inputs.directory));
        Self { defined, used: BTreeMap::new(), reserved: BTreeSet::new() }
    }

    /// Returns the placeholder of a variable that has `value`. A new one is named after `field`.
    fn placeholder(&mut self, field: &str, value: &str) -> String {
        let stem = variable_name(field);
        let is_distinct = value.len() >= DISTINCT_BYTES_MIN && !is_common_word(value);
        let equal = self.defined.iter().filter(|(_, other)| *other == value).map(|(name, _)| name);
        let usable = equal.filter(|name| {
            is_name(name)
                && is_environment_name(name)
                && !self.reserved.contains(*name)
                && (is_distinct || is_secret_name(name) || name.starts_with(&stem))
        });
        let existing = usable.min_by_key(|name| (**name != stem, !is_secret_name(name))).cloned();
        let name = existing.unwrap_or_else(|| {
            let numbered = (2_u32..).map(|number| format!("{stem}_{number}"));
            let mut names = [stem.clone()].into_iter().chain(numbered);
            let is_free =
                |name: &String| !self.defined.contains_key(name) && !self.reserved.contains(name);
            names.find(is_free).expect("fewer variables than numbers")
        });
        self.defined.insert(name.clone(), value.to_owned());
        self.used.insert(name.clone(), value.to_owned());
        format!("${{{name}}}")
    }

    /// Replaces credentials in `text`. Of those that overlap, it takes the first and longest.
    fn replace(&mut self, text: &mut String, mut found: Vec<Credential>) {
        found.sort_by_key(|(range, _)| (range.start, usize::MAX - range.end));
        let mut replaced = String::new();
        let mut copied = 0;
        for (range, field) in found {
            if range.start >= copied && !range.is_empty() {
                replaced += &text[copied..range.start];
                replaced += &self.placeholder(&field, &text[range.clone()]);
                copied = range.end;
            }
        }
        *text = replaced + &text[copied..];
    }

    fn command(&mut self, name: &str, words: &mut [String], secrets: &Secrets) {
        // A common word is a secret only after an option such as `--password`.
        let found = secrets.find(&words.join(" "), false);
        let mut start = 0;
        for word in words {
            let end = start + word.len();
            let within = found.iter().filter(|(it, _)| it.start < end && start < it.end);
            let within = within.map(|(it, _)| it.start.max(start) - start..it.end.min(end) - start);
            self.replace(word, within.map(|range| (range, name.to_owned())).collect());
            start = end + 1;
        }
    }
}

struct RequestConcealer<'a> {
    variables: Variables,
    masker: CredentialMasker,
    secrets: &'a Secrets,
    invented: &'a str,
}

impl RequestConcealer<'_> {
    fn request(&mut self, request: &mut FlowRequest) {
        let path = &mut request.url.value.path;
        self.replace(path, self.masker.in_url(path));

        for (name, value) in request.headers.iter_mut().filter(|(name, _)| name != header::HOST) {
            let Ok(mut text) = String::from_utf8(value.as_bytes().to_vec()) else { continue };
            let found = self.masker.in_header(name.as_str(), &text);
            self.replace(&mut text, found);
            *value = HeaderValue::try_from(text).expect("a placeholder is valid in a header");
        }

        if let Some((user, password)) = &mut request.auth {
            // Some APIs take their key as the user name.
            let is_key = password.is_empty() || tokens(user).next().is_some();
            self.field(if is_key { "api-key" } else { "user" }, user);
            self.field("password", password);
        }

        // A variable in `json` is always a string.
        if let BodyTemplate::Json(json) = &request.body
            && has_numeric_credential("", json)
            && !json.to_string().contains("${")
        {
            request.body = BodyTemplate::Text(json.to_string());
            if request.headers.iter().all(|(name, _)| name != header::CONTENT_TYPE) {
                let json = HeaderValue::from_static("application/json");
                request.headers.push((header::CONTENT_TYPE, json));
            }
        }
        match &mut request.body {
            BodyTemplate::Text(text) => self.replace(text, self.masker.in_body(text)),
            BodyTemplate::Json(json) => self.json("", json),
            BodyTemplate::Form(fields) => {
                fields.iter_mut().for_each(|(name, value)| self.field(name, value));
            }
        }
    }

    fn json(&mut self, key: &str, json: &mut Value) {
        match json {
            Value::String(text) => self.field(key, text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.json(key, item)),
            Value::Object(all) => {
                for (field, item) in all {
                    let is_part = is_credential_name(key) && PART_NAMES.contains(&field.as_str());
                    self.json(if is_part { key } else { field }, item);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn field(&mut self, name: &str, value: &mut String) {
        if is_credential_name(name) || is_key_field(name, value) {
            return self.replace(value, vec![(0..value.len(), name.to_owned())]);
        }
        // The value may be a GraphQL document, in which `password: String` is a declaration.
        let mut found = self.masker.in_text(value);
        found.retain(|(range, _)| {
            let is_in_url = value[range.end..].starts_with('@');
            is_in_url || !value[..range.start].trim_end().ends_with(':')
        });
        self.replace(value, found);
    }

    /// Replaces the credentials in `found` and the project's secrets, unless they are placeholders.
    fn replace(&mut self, text: &mut String, mut found: Vec<Credential>) {
        let known = self.secrets.find(text, false).into_iter();
        let known = known.filter(|(range, _)| range.len() >= 2 * DISTINCT_BYTES_MIN);
        found.extend(known.map(|(range, _)| (range, "secret".to_owned())));
        found.retain(|(range, _)| {
            let value = &text[range.clone()];
            let is_in_placeholder =
                text[..range.start].rsplit_once("${").is_some_and(|(_, rest)| !rest.contains('}'));
            // An example may have `<TOKEN>` for a value that the server does not check.
            let is_unknown = value.starts_with('<') && value.ends_with('>');
            !is_in_placeholder && !is_unknown && !value.contains("${") && value != self.invented
        });
        self.variables.replace(text, found);
    }
}

fn has_numeric_credential(key: &str, json: &Value) -> bool {
    match json {
        Value::Number(_) => is_credential_name(key),
        Value::Array(items) => items.iter().any(|item| has_numeric_credential(key, item)),
        Value::Object(all) => all.iter().any(|(key, item)| has_numeric_credential(key, item)),
        Value::Null | Value::Bool(_) | Value::String(_) => false,
    }
}

/// Returns `API_KEY` for `X-Api-Key` or `apiKey`.
fn variable_name(field: &str) -> String {
    let words = words(&field.replace("%5B", " ").replace("%5D", " "));
    let name = words.join("_").to_ascii_uppercase();
    match name.trim_prefix("X_") {
        "" | "AUTHORIZATION" => "API_TOKEN".to_owned(),
        name => name.to_owned(),
    }
}

//! Builds a client's next request, including its generated values.
//!
//! The random generator is seeded once from the operating system, which the engine intercepts, so
//! the run's seed determines the requests. Clients without generated values have no generator and
//! consume no entropy.

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderName, HeaderValue};
use rand::rngs::{StdRng, SysRng};
use rand::{RngExt as _, SeedableRng as _};
use squall_host::Mutex;
use squall_record::Name;

use squall_scenario::file::generate::VariableValues;
use squall_scenario::file::{ScenarioClient, template};

#[derive(Clone, Debug)]
pub(super) struct RequestDraft {
    pub(super) path: String,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
    pub(super) body: Bytes,
    pub(super) kept: Option<Name>,
}

/// Generates the requests of one client.
pub(super) struct RequestGenerator {
    client: Arc<ScenarioClient>,
    random: Option<Mutex<StdRng>>,
}

impl RequestGenerator {
    /// Creates a generator, seeded from the entropy of the current host.
    ///
    /// # Panics
    ///
    /// Panics if the operating system provides no entropy.
    pub(super) fn new(client: Arc<ScenarioClient>) -> Self {
        let random = (!client.generated.is_empty()).then(|| {
            let seeded = StdRng::try_from_rng(&mut SysRng);
            Mutex::new(seeded.unwrap_or_else(|error| panic!("no entropy: {error}")))
        });
        Self { client, random }
    }

    pub(super) fn next(&self) -> RequestDraft {
        let client = &self.client;
        let Some(random) = &self.random else {
            return RequestDraft {
                path: client.url.value.path.clone(),
                headers: client.headers.clone(),
                body: Bytes::from(client.body.clone()),
                kept: None,
            };
        };
        let drawn = generate_values(client, &mut random.lock());
        let value_of = |name: &str| {
            let mut all = drawn.iter();
            all.find_map(|(other, value)| (*other == name).then_some(value.as_str()))
        };
        let header = |(name, value): &(HeaderName, HeaderValue)| {
            let text = std::str::from_utf8(value.as_bytes()).ok();
            let filled = text.map(|text| HeaderValue::try_from(template::fill(text, value_of)));
            // The scenario parser has verified that every value is valid in a header.
            let filled = filled.and_then(Result::ok);
            (name.clone(), filled.unwrap_or_else(|| value.clone()))
        };
        let path = template::fill(&client.url.value.path, value_of);
        let body = template::fill(&client.body, value_of);
        let kept = if body.is_empty() { &path } else { &body };
        RequestDraft {
            kept: Some(Name::from(kept.as_str())),
            headers: client.headers.iter().map(header).collect(),
            path,
            body: Bytes::from(body),
        }
    }
}

/// Generates a value for each variable, uniformly among the combinations that `distinct` allows, by
/// rejection sampling.
fn generate_values<'a>(client: &'a ScenarioClient, random: &mut StdRng) -> Vec<(&'a str, String)> {
    let draws = &client.generated;
    loop {
        let drawn: Vec<(&str, String)> = draws
            .variables
            .iter()
            .map(|variable| {
                let value = match &variable.values {
                    VariableValues::Range(low, high) => {
                        random.random_range(*low..=*high).to_string()
                    }
                    VariableValues::Texts(texts) => {
                        texts[random.random_range(0..texts.len())].clone()
                    }
                };
                (variable.name.as_str(), value)
            })
            .collect();
        let must_differ = |name: &str| draws.distinct.iter().any(|other| other == name);
        let chosen = drawn.iter().filter(|(name, _)| must_differ(name));
        let chosen: Vec<&String> = chosen.map(|(_, value)| value).collect();
        let differ = chosen.iter().enumerate().all(|(at, value)| !chosen[..at].contains(value));
        if differ {
            return drawn;
        }
    }
}

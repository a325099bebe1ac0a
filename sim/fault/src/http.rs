//! Faults that delay, modify or abort a host's inbound HTTP requests and their responses (Chaos
//! Mesh's HTTPChaos, Istio's fault injection).

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Percent, RuleHit};

/// An HTTP fault and the messages that it affects. Effects apply in the order abort, delay,
/// replace, patch. Conditions and message parts are not serialized, because they may contain
/// credentials.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HttpRule {
    /// The listening port that the rule affects. `None` selects all of the program's ports, as
    /// service mesh faults do.
    pub port: Option<u16>,
    /// Whether the rule acts on the request or the response.
    pub side: MessageSide,
    /// The exchanges that the rule affects.
    #[serde(skip)]
    pub matches: HttpMatch,
    /// Exchanges that are excluded because an earlier route matches them.
    #[serde(skip)]
    pub unless: Vec<HttpMatch>,
    /// Probability that a matching exchange is affected, from 0 to 1.
    pub probability: f64,
    pub effect: HttpEffect,
    #[serde(skip)]
    pub hit: RuleHit,
}

/// The HTTP message that a fault acts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MessageSide {
    /// The request, before it reaches the service.
    Request,
    /// The response, after the service has handled the request.
    Response,
}

/// Conditions on an HTTP exchange. All conditions that are set must match.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpMatch {
    /// Pattern for the request path (see `squall_host::pattern::text`).
    pub path: Option<String>,
    pub method: Option<String>,
    /// Response status. Only for rules on responses.
    pub status: Option<u16>,
    /// Request headers that must have exactly these values.
    pub request_headers: Vec<(String, String)>,
    /// Response headers that must have exactly these values. Only for rules on responses.
    pub response_headers: Vec<(String, String)>,
    /// Exact, prefix or regex conditions on parts of the request.
    pub parts: Vec<(RequestPart, TextMatch)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestPart {
    Path,
    /// The request method, such as `GET`.
    Method,
    /// The value of the named header.
    Header(String),
}

/// A condition on a string (Istio's `StringMatch`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextMatch {
    Exact(String),
    Prefix(String),
    /// The whole string matches this regular expression.
    Regex(TextRegex),
}

impl TextMatch {
    pub fn matches(&self, text: &str) -> bool {
        match self {
            Self::Exact(exact) => text == exact,
            Self::Prefix(start) => text.starts_with(start.as_str()),
            Self::Regex(TextRegex(anchored)) => anchored.is_match(text),
        }
    }
}

/// A compiled regular expression, anchored at both ends. Clones share the compiled form.
#[derive(Clone, Debug)]
pub struct TextRegex(Arc<Regex>);

impl FromStr for TextRegex {
    type Err = String;

    /// Compiles `text`. The error describes the syntax problem.
    fn from_str(text: &str) -> Result<Self, String> {
        let anchored = Regex::new(text).and_then(|_| Regex::new(&format!("^(?:{text})$")));
        anchored.map(|anchored| Self(Arc::new(anchored))).map_err(|error| {
            // Only the last line is the message; the earlier lines show the position.
            let error = error.to_string();
            let why = error.lines().last().unwrap_or_default();
            why.trim_start_matches("error: ").to_owned()
        })
    }
}

impl PartialEq for TextRegex {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for TextRegex {}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HttpEffect {
    /// Closes the connection instead of delivering the message.
    pub abort: bool,
    pub delay: Option<Duration>,
    /// Responds with this status without forwarding the request (Istio's abort).
    pub respond: Option<u16>,
    /// Parts of the message to replace.
    #[serde(skip)]
    pub replace: MessageParts,
    /// Parts to add to the message.
    #[serde(skip)]
    pub patch: MessageParts,
}

/// Parts of an HTTP message. Some apply only to requests or only to responses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageParts {
    pub path: Option<String>,
    pub method: Option<String>,
    pub status: Option<u16>,
    /// The message body. In a patch, a JSON object that is merged into the body.
    pub body: Option<Vec<u8>>,
    pub queries: Vec<(String, String)>,
    pub headers: Vec<(String, String)>,
}

impl fmt::Display for HttpRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effect = &self.effect;
        let unchanged = MessageParts::default();
        let port = self.port.map_or("every port".to_owned(), |port| format!("port {port}"));
        let words = [
            self.matches.method.clone(),
            self.matches.path.clone(),
            Some(format!("on {port}:")),
            effect.abort.then(|| "aborted".to_owned()),
            effect.delay.map(|delay| format!("{delay:?} later")),
            effect.respond.map(|status| format!("answered {status}")),
            (effect.replace != unchanged).then(|| "replaced".to_owned()),
            (effect.patch != unchanged).then(|| "patched".to_owned()),
            (self.probability < 1.0).then(|| format!("({})", Percent(self.probability))),
        ];
        f.write_str(&Vec::from_iter(words.into_iter().flatten()).join(" "))
    }
}

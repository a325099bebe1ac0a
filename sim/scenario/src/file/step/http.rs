//! The `http` step: delays, modifies or aborts HTTP messages. It has the features of Chaos Mesh's
//! HTTPChaos, with simpler key names.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use squall_fault::HostFault;
use squall_fault::http::{self, HttpMatch, HttpRule, MessageSide};
use squall_yaml::{InvalidValue, OrderedMap};

use super::StepAction;
use crate::file::values::{BoundedInteger, RawNames, is_default, non_default};
use crate::units::{Share, Time};

type Status = BoundedInteger<100, 599>;
type Pairs = OrderedMap<String, String>;

/// A fault that delays, modifies or aborts HTTP messages.
#[derive(Deserialize, Serialize, JsonSchema)]
pub(in crate::file) struct RawHttpFault {
    /// The port that the target listens on.
    port: BoundedInteger<1, 65_535>,
    /// Whether the fault applies to the `request` or the `response`. Default: `request`.
    side: Option<MessageSide>,
    /// Match only requests with this path, which may contain `*`. Default: any path.
    path: Option<String>,
    /// Match only requests with this method. Default: any method.
    method: Option<String>,
    /// Match only responses with this status. Requires `side: response`. Default: any status.
    status: Option<Status>,
    /// Match only requests with these header values. Default: any headers.
    #[serde(default, skip_serializing_if = "is_default")]
    request_headers: Pairs,
    /// Match only responses with these header values. Requires `side: response`. Default: any
    /// headers.
    #[serde(default, skip_serializing_if = "is_default")]
    response_headers: Pairs,
    /// Percentage of matching messages that are affected. Default: 100%.
    percent: Option<Share>,
    /// Close the connection instead of delivering the message. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    abort: bool,
    /// Delay the message by this duration. Default: no delay.
    delay: Option<Time>,
    /// Respond with this status without forwarding the request. Not allowed with `side: response`.
    /// Default: none.
    respond: Option<Status>,
    /// Parts of the message to replace. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    replace: Parts,
    /// Parts to add to the message. A JSON `body` is merged into the existing body. Default: none.
    #[serde(default, skip_serializing_if = "is_default")]
    patch: Parts,
    /// Services, containers, pods or roles that receive the affected requests.
    target: RawNames,
}

/// Parts of an HTTP message. Omitted parts are left unchanged.
#[derive(Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
struct Parts {
    /// Request path. Only in `replace`.
    path: Option<String>,
    /// Request method. Only in `replace`.
    method: Option<String>,
    /// Response status. Only in `replace`.
    status: Option<Status>,
    /// Message body.
    body: Option<String>,
    /// Query parameters of the request, by name.
    #[serde(skip_serializing_if = "is_default")]
    queries: Pairs,
    /// Message headers, by name.
    #[serde(skip_serializing_if = "is_default")]
    headers: Pairs,
}

fn number(status: Option<Status>) -> Option<u16> {
    status.map(|status| status.0 as u16)
}

fn status(number: Option<u16>) -> Option<Status> {
    number.map(|number| BoundedInteger(number.into()))
}

impl From<Parts> for http::MessageParts {
    fn from(parts: Parts) -> Self {
        Self {
            path: parts.path,
            method: parts.method,
            status: number(parts.status),
            body: parts.body.map(String::into_bytes),
            queries: parts.queries.0,
            headers: parts.headers.0,
        }
    }
}

impl From<http::MessageParts> for Parts {
    fn from(parts: http::MessageParts) -> Self {
        let text = |body: Vec<u8>| String::from_utf8_lossy(&body).into_owned();
        Self {
            path: parts.path,
            method: parts.method,
            status: status(parts.status),
            body: parts.body.map(text),
            queries: OrderedMap(parts.queries),
            headers: OrderedMap(parts.headers),
        }
    }
}

impl RawHttpFault {
    pub(super) fn into_action(self) -> Result<StepAction, InvalidValue> {
        let side = self.side.unwrap_or(MessageSide::Request);
        let matches_responses = self.status.is_some() || !self.response_headers.0.is_empty();
        if side == MessageSide::Request && matches_responses {
            let message = "`status` and `response_headers` only match responses";
            return Err(InvalidValue::new(message, "write `side: response`"));
        }
        self.check_actions(side)?;
        let effect = http::HttpEffect {
            abort: self.abort,
            delay: self.delay.map(|delay| delay.0),
            respond: number(self.respond),
            replace: self.replace.into(),
            patch: self.patch.into(),
        };
        if effect == http::HttpEffect::default() {
            return Err(InvalidValue::new(
                "the `http` fault has no effect, because it specifies no action",
                "write `abort: true`, `delay: 1s`, `respond: 503`, `replace: …` or `patch: …`",
            ));
        }
        let rule = HttpRule {
            port: Some(self.port.0 as u16),
            side,
            matches: HttpMatch {
                path: self.path,
                method: self.method,
                status: number(self.status),
                request_headers: self.request_headers.0,
                response_headers: self.response_headers.0,
                parts: Vec::new(),
            },
            unless: Vec::new(),
            probability: self.percent.map_or(1.0, |share| share.0),
            effect,
            hit: Default::default(),
        };
        Ok(StepAction::on_hosts(HostFault::Http(vec![rule]), self.target.0))
    }

    pub(super) fn new(target: RawNames, rule: &HttpRule) -> Self {
        let HttpRule { matches, effect, .. } = rule.clone();
        Self {
            // Only Istio documents omit the port, and those are serialized from their source.
            port: BoundedInteger(rule.port.unwrap_or(80).into()),
            side: non_default(MessageSide::Request, rule.side, |is| is),
            path: matches.path,
            method: matches.method,
            status: status(matches.status),
            request_headers: OrderedMap(matches.request_headers),
            response_headers: OrderedMap(matches.response_headers),
            percent: non_default(1.0, rule.probability, Share),
            abort: effect.abort,
            delay: effect.delay.map(Time),
            respond: status(effect.respond),
            replace: effect.replace.into(),
            patch: effect.patch.into(),
            target,
        }
    }

    /// Rejects actions that would leave the matching messages unchanged.
    fn check_actions(&self, side: MessageSide) -> Result<(), InvalidValue> {
        let Self { replace, patch, .. } = self;
        if patch.path.is_some() || patch.method.is_some() || patch.status.is_some() {
            let message = "`patch` cannot change `path`, `method` or `status`";
            return Err(InvalidValue::new(message, "use `replace`"));
        }
        let needs_request = self.respond.is_some()
            || replace.path.is_some()
            || replace.method.is_some()
            || !replace.queries.0.is_empty()
            || !patch.queries.0.is_empty();
        match side {
            MessageSide::Request if replace.status.is_some() => Err(InvalidValue::new(
                "`replace.status` only applies to responses",
                "write `side: response`, or use `respond`",
            )),
            MessageSide::Response if needs_request => Err(InvalidValue::new(
                "`respond`, `replace.path`, `replace.method` and `queries` only apply to requests",
                "remove `side: response`, or change the response with `replace: {status: 503}`",
            )),
            _ => Ok(()),
        }
    }
}

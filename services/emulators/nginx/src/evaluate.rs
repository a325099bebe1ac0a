//! Evaluates variable templates for a request.

mod builtin;

use std::fmt::{Display, Write};

use http::HeaderMap;
use http::header::{COOKIE, HeaderName, HeaderValue};

use crate::app::NginxInstance;
use crate::config::names::VariableDefinition;
use crate::request::ActiveRequest;
use crate::template::{VariableTemplate, VariableTemplatePart};
use crate::uri;
use crate::variables::RequestVariable;

/// Maximum nesting depth of maps that reference maps. nginx detects a cycle at evaluation time.
const DEPTH_MAX: u8 = 16;

/// Length at which a value stops growing. Bounds a series of `set $a $a$a`.
const VALUE_MAX_BYTES: usize = 1 << 20;

/// The context in which variables are evaluated.
#[derive(Clone, Copy)]
pub(crate) struct VariableScope<'a> {
    pub(crate) app: &'a NginxInstance,
    pub(crate) request: &'a ActiveRequest,
    depth: u8,
}

impl NginxInstance {
    pub(crate) fn scope<'a>(&'a self, request: &'a ActiveRequest) -> VariableScope<'a> {
        VariableScope { app: self, request, depth: 0 }
    }

    /// Evaluates a template for a request.
    pub(crate) fn text(&self, template: &VariableTemplate, request: &ActiveRequest) -> String {
        let mut out = String::new();
        self.scope(request).write(template, &mut out);
        out
    }

    /// Evaluates a template as a header value. Returns `None` if the result is empty or not a valid
    /// header value.
    pub(crate) fn header(
        &self,
        template: &VariableTemplate,
        request: &ActiveRequest,
    ) -> Option<HeaderValue> {
        let value = HeaderValue::try_from(self.text(template, request)).ok();
        value.filter(|value| !value.is_empty())
    }

    /// Returns true if a condition such as `access_log … if=` is neither empty nor `0`.
    pub(crate) fn is_truthy(&self, template: &VariableTemplate, request: &ActiveRequest) -> bool {
        !matches!(self.text(template, request).as_str(), "" | "0")
    }
}

impl VariableScope<'_> {
    pub(crate) fn write(&self, template: &VariableTemplate, out: &mut String) {
        for part in template.parts() {
            if out.len() > VALUE_MAX_BYTES {
                return tracing::warn!("a value is truncated: it exceeds {VALUE_MAX_BYTES} bytes");
            }
            match part {
                VariableTemplatePart::Text(text) => out.push_str(text),
                VariableTemplatePart::Variable(variable) => {
                    self.value(variable, out);
                }
            }
        }
    }

    /// Appends a variable's value to `out`. Returns false if the variable is unset.
    pub(crate) fn value(&self, variable: &RequestVariable, out: &mut String) -> bool {
        use RequestVariable as V;
        let request = self.request;
        match variable {
            V::Named(named) => builtin::value(*named, self, out),
            V::Argument(name) => {
                let args = request.args.as_deref().unwrap_or_default();
                optional(out, uri::argument(args, name))
            }
            V::Cookie(name) => cookie(out, &request.head.headers, name),
            V::RequestHeader(name) => header(out, &request.head.headers, name),
            V::SentHeader(name) => header(out, &request.sent_headers, name),
            V::UpstreamHeader(name) => header(out, &request.upstream_headers, name),
            V::Capture(at) => {
                let capture = request.captures.get(usize::from(*at));
                optional(out, capture.map(String::as_str))
            }
            V::Slot(slot) => match self.app.config.slots[*slot].definition {
                Some(VariableDefinition::Map(map)) if self.depth < DEPTH_MAX => {
                    let depth = self.depth + 1;
                    VariableScope { depth, ..*self }.mapped(map, out);
                    true
                }
                Some(VariableDefinition::Map(_)) => {
                    let name = &self.app.config.slots[*slot].name;
                    tracing::warn!("cycle while evaluating variable \"{name}\"");
                    false
                }
                _ => text(out, request.slots[*slot].as_deref().unwrap_or_default()),
            },
        }
    }

    fn mapped(&self, map: usize, out: &mut String) {
        let map = &self.app.config.maps[map];
        let mut key = String::new();
        self.write(&map.key, &mut key);
        let (value, pattern) = map.find(&key);
        let matched = pattern.and_then(|pattern| Some((pattern, pattern.regex.captures(&key)?)));
        let Some((pattern, captures)) = matched else {
            return self.write(value, out);
        };
        for part in value.parts() {
            match part {
                VariableTemplatePart::Text(text) => out.push_str(text),
                // The value may reference captures of the matching regular expression.
                VariableTemplatePart::Variable(variable) => match pattern.group(variable) {
                    Some(group) => out.push_str(captures.get(group).map_or("", |m| m.as_str())),
                    None => {
                        self.value(variable, out);
                    }
                },
            }
        }
    }
}

// These helpers return true if they appended a value.

pub(crate) fn text(out: &mut String, value: &str) -> bool {
    out.push_str(value);
    true
}

pub(crate) fn put(out: &mut String, value: impl Display) -> bool {
    // Writing to a string cannot fail.
    write!(out, "{value}").is_ok()
}

pub(crate) fn optional(out: &mut String, value: Option<&str>) -> bool {
    value.is_some_and(|value| text(out, value))
}

/// Appends all values of a header, joined as in nginx 1.23 and later.
pub(crate) fn header(out: &mut String, headers: &HeaderMap, name: &HeaderName) -> bool {
    let separator = if *name == COOKIE { "; " } else { ", " };
    let mut found = false;
    for value in headers.get_all(name) {
        if found {
            out.push_str(separator);
        }
        found = text(out, &String::from_utf8_lossy(value.as_bytes()));
    }
    found
}

fn cookie(out: &mut String, headers: &HeaderMap, name: &str) -> bool {
    let values = headers.get_all(COOKIE).into_iter();
    let mut pairs =
        values.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(';'));
    let found = pairs.find_map(|pair| {
        let (key, value) = pair.trim_start().split_once('=')?;
        key.eq_ignore_ascii_case(name).then_some(value)
    });
    optional(out, found)
}

//! Directives that control request and response processing in `mode http` (configuration.txt 4.2).

use std::collections::BTreeMap;
use std::sync::Arc;

use http::HeaderName;
use squall_http1::{IpNetwork, MessageError};

use super::context::{ConfigResult, unsupported};
use super::logs::{self, LogFormat};
use super::responses::BufferedResponse;

/// A proxy's HTTP settings.
#[derive(Clone, Debug, Default)]
pub(crate) struct HttpConfig {
    /// Which connections stay open after a response.
    pub(crate) connections: ConnectionMode,
    /// Which requests may reuse an idle server connection.
    pub(crate) reuse: ConnectionReuse,
    /// Settings of `option forwardfor`, if enabled.
    pub(crate) forwarded_for: Option<ForwardedFor>,
    /// `http-request` header rules.
    pub(crate) request_rules: Vec<HeaderRule>,
    /// `http-response` header rules.
    pub(crate) response_rules: Vec<HeaderRule>,
    pub(crate) retry_on: RetryOn,
    pub(crate) cookie: Option<CookieConfig>,
    /// Custom responses that replace the built-in ones, by status.
    pub(crate) custom_responses: BTreeMap<u16, Arc<BufferedResponse>>,
    pub(crate) monitor_uri: Option<String>,
    pub(crate) ignore_probes: bool,
}

/// Selects which connections stay open after a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionMode {
    #[default]
    KeepAlive,
    ServerClose,
    Close,
}

/// The `http-reuse` policy for idle server connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ConnectionReuse {
    Never,
    /// Reuse for every request except the first on a client connection.
    #[default]
    Safe,
    /// Also reuse for a first request, if the server connection has been used twice.
    Aggressive,
    Always,
}

/// Settings of `option forwardfor`.
#[derive(Clone, Debug)]
pub(crate) struct ForwardedFor {
    pub(crate) header: HeaderName,
    /// The header is not added for clients in this network.
    pub(crate) except: Option<IpNetwork>,
    /// Add the header only if the request does not already have it.
    pub(crate) if_none: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct HeaderRule {
    pub(crate) name: HeaderName,
    pub(crate) action: HeaderAction,
}

#[derive(Clone, Debug)]
pub(crate) enum HeaderAction {
    Set(LogFormat),
    Add(LogFormat),
    Delete,
}

with_defaults! {
    /// The failures that trigger a retry (`retry-on`).
    RetryOn {
        /// Retry if the connection could not be established.
        conn_failure: bool = true,
        /// Retry if the server closed the connection without a response.
        empty_response: bool,
        /// Retry if the response was not valid HTTP.
        junk_response: bool,
        /// Retry if `timeout server` expired.
        response_timeout: bool,
        statuses: Vec<u16>,
    }
}

/// Cookie-based persistence (`cookie NAME insert`).
#[derive(Clone, Debug)]
pub(crate) struct CookieConfig {
    pub(crate) name: String,
    pub(crate) indirect: bool,
    /// Attributes appended to the cookie value, such as `path=/`.
    pub(crate) attributes: String,
}

impl ConnectionMode {
    /// Applies an `option` line that selects a connection mode.
    pub(super) fn read(&mut self, option: &str, negated: bool) {
        let chosen = match option {
            "http-keep-alive" => Self::KeepAlive,
            "http-server-close" => Self::ServerClose,
            _ => Self::Close,
        };
        if !negated {
            *self = chosen;
        } else if *self == chosen {
            *self = Self::KeepAlive;
        }
    }
}

impl ConnectionReuse {
    pub(super) fn read(words: &[&str]) -> ConfigResult<Self> {
        match words {
            ["never"] => Ok(Self::Never),
            ["safe"] => Ok(Self::Safe),
            ["aggressive"] => Ok(Self::Aggressive),
            ["always"] => Ok(Self::Always),
            _ => Err(invalid!("'http-reuse' expects never, safe, aggressive or always")),
        }
    }
}

impl ForwardedFor {
    pub(super) fn read(words: &[&str]) -> ConfigResult<Self> {
        let mut option = Self {
            header: HeaderName::from_static("x-forwarded-for"),
            except: None,
            if_none: false,
        };
        let mut words = words.iter().copied();
        while let Some(word) = words.next() {
            let mut value = || words.next().unwrap_or_default();
            match word {
                "if-none" => option.if_none = true,
                "header" => option.header = header_name(value())?,
                "except" => {
                    let word = value();
                    let bad = || invalid!("'except' expects an address or a network, got '{word}'");
                    option.except = Some(IpNetwork::parse(word).ok_or_else(bad)?);
                }
                other => {
                    return Err(invalid!("unknown argument '{other}' for 'option forwardfor'"));
                }
            }
        }
        Ok(option)
    }
}

fn header_name(word: &str) -> ConfigResult<HeaderName> {
    HeaderName::from_bytes(word.as_bytes())
        .map_err(|_| invalid!("'{word}' is not a valid header name"))
}

/// Evaluates a rule condition statically, given that clients never use TLS. Returns `None` if the
/// result depends on the request.
pub(super) fn applies(condition: &[&str]) -> Option<bool> {
    match condition {
        [] | ["if", "TRUE"] | ["unless", "FALSE"] => Some(true),
        ["if", "FALSE"] | ["unless", "TRUE"] => Some(false),
        ["if", "{", "ssl_fc", "}"] => Some(false),
        ["unless", "{", "ssl_fc", "}"]
        | ["if", "!{", "ssl_fc", "}"]
        | ["if", "!", "{", "ssl_fc", "}"] => Some(true),
        _ => None,
    }
}

/// Splits a rule's arguments into the action and the `if` or `unless` condition.
pub(super) fn split_condition<'a, 'b>(words: &'a [&'b str]) -> (&'a [&'b str], &'a [&'b str]) {
    let end = words.iter().position(|word| matches!(*word, "if" | "unless"));
    words.split_at(end.unwrap_or(words.len()))
}

impl HeaderRule {
    /// Parses an `http-request` or `http-response` rule. Returns `None` if its condition is always
    /// false.
    pub(super) fn read(keyword: &str, words: &[&str]) -> ConfigResult<Option<Self>> {
        let (rule, condition) = split_condition(words);
        let parse = match keyword {
            "http-request" => logs::parse_format,
            _ => logs::parse_late_format,
        };
        let (name, action) = match *rule {
            ["set-header", name, value] => (name, HeaderAction::Set(parse(value)?)),
            ["add-header", name, value] => (name, HeaderAction::Add(parse(value)?)),
            ["del-header", name] => (name, HeaderAction::Delete),
            [rule @ ("set-header" | "add-header" | "del-header"), ..] => {
                return Err(invalid!("'{keyword} {rule}' expects a name, and a value to set"));
            }
            [] => return Err(invalid!("'{keyword}' expects a rule")),
            [other, ..] => {
                let lost = "the rule's effect on requests and responses";
                return Err(unsupported(&format!("{keyword} {other}"), lost));
            }
        };
        let name = header_name(name)?;
        let Some(applies) = applies(condition) else {
            let what = format!("{keyword} … {}", condition.join(" "));
            return Err(unsupported(&what, "conditional header rules"));
        };
        Ok(applies.then_some(Self { name, action }))
    }
}

impl RetryOn {
    pub(super) fn read(words: &[&str]) -> ConfigResult<Self> {
        let mut all = Self { conn_failure: false, ..Self::default() };
        for word in words {
            match *word {
                "none" if words.len() == 1 => {}
                "conn-failure" => all.conn_failure = true,
                "empty-response" => all.empty_response = true,
                "junk-response" => all.junk_response = true,
                "response-timeout" => all.response_timeout = true,
                // Applies only to TLS early data, which never occurs here.
                "0rtt-rejected" => {}
                "all-retryable-errors" => {
                    all = Self {
                        conn_failure: true,
                        empty_response: true,
                        junk_response: true,
                        response_timeout: true,
                        statuses: vec![500, 502, 503, 504],
                    };
                }
                "401" | "403" | "404" | "408" | "425" | "500" | "501" | "502" | "503" | "504" => {
                    all.statuses.extend(word.parse::<u16>());
                }
                other => return Err(invalid!("unknown argument '{other}' for 'retry-on'")),
            }
        }
        match words {
            [] => Err(invalid!("'retry-on' expects at least one failure type")),
            _ => Ok(all),
        }
    }

    /// Returns true if this response error triggers a retry.
    pub(crate) fn covers(&self, broken: &MessageError) -> bool {
        match broken {
            MessageError::Closed | MessageError::Failed(_) => self.empty_response,
            MessageError::TimedOut => self.response_timeout,
            _ => self.junk_response,
        }
    }
}

impl CookieConfig {
    pub(super) fn read(words: &[&str]) -> ConfigResult<Self> {
        let lost = "session persistence";
        let Some((name, options)) = words.split_first() else {
            return Err(invalid!("'cookie' expects a name"));
        };
        let mut cookie =
            Self { name: (*name).to_owned(), indirect: false, attributes: "path=/".to_owned() };
        let mut inserts = false;
        let mut options = options.iter().copied();
        while let Some(option) = options.next() {
            let mut value = || options.next().unwrap_or_default();
            match option {
                "insert" => inserts = true,
                "indirect" => cookie.indirect = true,
                // Affects only caches between the client and HAProxy.
                "nocache" => {}
                "httponly" => cookie.attributes += "; HttpOnly",
                "secure" => cookie.attributes += "; Secure",
                "domain" => cookie.attributes += &format!("; domain={}", value()),
                "attr" => cookie.attributes += &format!("; {}", value()),
                other => return Err(unsupported(&format!("cookie … {other}"), lost)),
            }
        }
        if inserts { Ok(cookie) } else { Err(unsupported("cookie without 'insert'", lost)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_on_parses_failure_types_and_statuses() {
        let retry_on = RetryOn::read(&["503", "empty-response"]).unwrap();
        assert!(!retry_on.conn_failure);
        assert!(
            retry_on.covers(&MessageError::Closed) && !retry_on.covers(&MessageError::TimedOut)
        );
        assert_eq!(retry_on.statuses, [503]);
        assert!(RetryOn::read(&["none"]).is_ok_and(|none| !none.conn_failure));
        assert!(RetryOn::read(&["none", "503"]).is_err());
        assert!(RetryOn::read(&["200"]).is_err());
    }

    #[test]
    fn ssl_fc_conditions_are_evaluated_at_config_load() {
        assert_eq!(applies(&["if", "{", "ssl_fc", "}"]), Some(false));
        assert_eq!(applies(&["if", "!{", "ssl_fc", "}"]), Some(true));
        assert_eq!(applies(&["if", "is_api"]), None);
    }
}

//! Parses `proxy_pass` and the `proxy_…` directives that take more than one value.

use std::sync::Arc;

use http::header::{CONNECTION, HOST};
use squall_host::{Diagnostic, Origin};

use super::builder::ConfigBuilder;
use super::errors::{invalid, unsupported, wrong_count};
use super::listen::HTTP_PORT;
use super::settings::{NextUpstream, ProxyRedirect, Raw, SetHeader};
use super::upstream;
use super::values::{header_name, once, one};
use crate::syntax::Directive;
use crate::template::VariableTemplate;

/// Where `proxy_pass` sends requests.
#[derive(Clone, Debug)]
pub(crate) enum ProxyTarget {
    /// A target without variables, resolved when the configuration is loaded.
    Fixed {
        /// Index into the list of upstreams.
        upstream: usize,
        host: Arc<str>,
        port: u16,
        /// The URI part of `proxy_pass`, which replaces the location's prefix in the request URI.
        uri: Option<Arc<str>>,
        /// The full `proxy_pass` argument, for `proxy_redirect default`.
        url: Arc<str>,
    },
    Variable(VariableTemplate),
}

pub(super) fn next_upstream(d: &Directive) -> Result<NextUpstream, Diagnostic> {
    if d.args.is_empty() {
        return Err(wrong_count(d));
    }
    let mut conditions = NextUpstream::OFF;
    for word in &d.args {
        let condition = match word.as_str() {
            "error" => NextUpstream::ERROR,
            "timeout" => NextUpstream::TIMEOUT,
            "invalid_header" => NextUpstream::INVALID_HEADER,
            "non_idempotent" => NextUpstream::NON_IDEMPOTENT,
            // `off` disables all conditions, regardless of its position.
            "off" => return Ok(NextUpstream::OFF),
            "updating" => return Err(invalid(d, word)),
            word => {
                let code = word.strip_prefix("http_");
                let status = code.and_then(|code| code.parse().ok());
                let condition = status.and_then(NextUpstream::from_status);
                condition.ok_or_else(|| invalid(d, word))?
            }
        };
        conditions = conditions.with(condition);
    }
    Ok(conditions)
}

pub(super) fn set_header(
    b: &mut ConfigBuilder,
    raw: &mut Raw,
    d: &Directive,
) -> Result<(), Diagnostic> {
    let [name, value] = d.args.as_slice() else {
        return Err(wrong_count(d));
    };
    let header =
        SetHeader { name: header_name(d, name)?, value: b.names.template(value, &d.origin)? };
    Arc::make_mut(raw.proxy_set_headers.get_or_insert_default()).push(header);
    Ok(())
}

/// Adds nginx's default `Host` and `Connection` headers, unless the user has set them.
pub(super) fn add_default_headers(headers: &mut Vec<SetHeader>, sends_close: bool) {
    let close = sends_close.then_some((CONNECTION, "close"));
    for (name, value) in std::iter::once((HOST, "$proxy_host")).chain(close) {
        if headers.iter().all(|header| header.name != name) {
            let value = VariableTemplate::literal(value);
            headers.push(SetHeader { name, value });
        }
    }
}

pub(super) fn redirect(
    b: &mut ConfigBuilder,
    raw: &mut Raw,
    d: &Directive,
) -> Result<(), Diagnostic> {
    match d.args.as_slice() {
        [word] if word == "off" => once(d, &mut raw.proxy_redirect, ProxyRedirect::Off),
        [word] if word == "default" => once(d, &mut raw.proxy_redirect, ProxyRedirect::Default),
        [from, _] if from.starts_with('~') => Err(unsupported(d, from)
            .help("write the text that \"Location\" starts with instead of a regular expression")),
        [from, to] => {
            let rule = (b.names.template(from, &d.origin)?, b.names.template(to, &d.origin)?);
            match raw.proxy_redirect.get_or_insert(ProxyRedirect::Rules(Arc::default())) {
                ProxyRedirect::Rules(rules) => Arc::make_mut(rules).push(rule),
                _ => return Err(unsupported(d, "default").help("write the default as a rule")),
            }
            Ok(())
        }
        _ => Err(wrong_count(d)),
    }
}

/// The `proxy_pass` argument before upstream names are resolved.
#[derive(Clone, Debug)]
pub(super) enum RawTarget {
    Fixed { host: String, port: Option<u16>, uri: Option<Arc<str>>, url: Arc<str> },
    Variable(VariableTemplate),
}

pub(super) fn pass(
    b: &mut ConfigBuilder,
    d: &Directive,
    uri_allowed: bool,
) -> Result<RawTarget, Diagnostic> {
    let word = one(d)?;
    if word.contains('$') {
        return Ok(RawTarget::Variable(b.names.template(word, &d.origin)?));
    }
    let url = split_url(word).map_err(|problem| match problem {
        UrlProblem::Prefix => {
            d.error("invalid URL prefix").help("write \"http://HOST[:PORT][/URI]\"")
        }
        UrlProblem::Unsupported(what) => unsupported_target(what, &d.origin),
        UrlProblem::Port => d.error(format!("invalid port in upstream \"{word}\"")),
        UrlProblem::Host => d.error(format!("no host in upstream \"{word}\"")),
    })?;
    if url.uri.is_some() && !uri_allowed {
        let message = "\"proxy_pass\" cannot have URI part in location given by regular \
                       expression, or inside named location";
        return Err(d.error(message).help("remove what follows the host and port"));
    }
    Ok(RawTarget::Fixed {
        host: url.host.to_ascii_lowercase(),
        port: url.port,
        uri: url.uri.map(Into::into),
        url: word.into(),
    })
}

/// Builds the error for a `proxy_pass` target that the emulator does not support.
fn unsupported_target(what: &str, at: &Origin) -> Diagnostic {
    let message = format!("the nginx emulator does not support \"proxy_pass {what}\"");
    Diagnostic::at(at.clone(), message)
        .unsupported()
        .help("only HTTP/1 upstreams without TLS are supported")
}

/// Resolves a fixed target to its upstream, creating an implicit single-server upstream if needed.
pub(super) fn finish(
    b: &mut ConfigBuilder,
    raw: RawTarget,
    origin: &Origin,
) -> Option<ProxyTarget> {
    match raw {
        RawTarget::Variable(template) => {
            for (text, at) in b.names.possible_prefixes(&template) {
                if let Err(UrlProblem::Unsupported(what)) = split_url(text) {
                    b.diagnostics.push(unsupported_target(what, at));
                }
            }
            Some(ProxyTarget::Variable(template))
        }
        RawTarget::Fixed { host, port, uri, url } => Some(ProxyTarget::Fixed {
            upstream: upstream::find_or_add(b, &host, port, origin)?,
            host: proxy_host(&host, port),
            port: port.unwrap_or(HTTP_PORT),
            uri,
            url,
        }),
    }
}

pub(crate) fn proxy_host(host: &str, port: Option<u16>) -> Arc<str> {
    match port {
        None | Some(HTTP_PORT) => host.into(),
        Some(port) => format!("{host}:{port}").into(),
    }
}

/// The parsed components of `http://HOST[:PORT][/URI]`.
pub(crate) struct Url<'a> {
    pub(crate) host: &'a str,
    pub(crate) port: Option<u16>,
    pub(crate) uri: Option<&'a str>,
}

pub(crate) enum UrlProblem {
    Prefix,
    Unsupported(&'static str),
    Port,
    Host,
}

pub(crate) fn split_url(url: &str) -> Result<Url<'_>, UrlProblem> {
    let starts =
        |prefix: &str| url.get(..prefix.len()).is_some_and(|s| s.eq_ignore_ascii_case(prefix));
    if starts("https://") {
        return Err(UrlProblem::Unsupported("https://"));
    }
    if !starts("http://") {
        return Err(UrlProblem::Prefix);
    }
    let rest = &url["http://".len()..];
    if rest.starts_with("unix:") {
        return Err(UrlProblem::Unsupported("unix:"));
    }
    let end = rest.find(['/', '?']).unwrap_or(rest.len());
    let (authority, uri) = rest.split_at(end);
    if authority.starts_with('[') {
        return Err(UrlProblem::Unsupported("an IPv6 address"));
    }
    let (host, port) = match authority.split_once(':') {
        None => (authority, None),
        Some((host, port)) => {
            let port = port.parse().ok().filter(|port| *port > 0);
            (host, Some(port.ok_or(UrlProblem::Port)?))
        }
    };
    if host.is_empty() {
        return Err(UrlProblem::Host);
    }
    let uri = (!uri.is_empty()).then_some(uri);
    Ok(Url { host, port, uri })
}

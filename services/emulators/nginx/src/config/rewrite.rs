//! Parses the rewrite module's directives: `set`, `return`, `rewrite`, `break` and `if`.

use http::StatusCode;
use squall_host::Diagnostic;

use super::builder::ConfigBuilder;
use super::content::RawIf;
use super::contexts::{IF, SERVER_IF};
use super::errors::{invalid, unsupported, wrong_count};
use super::names::VariableDefinition;
use super::pattern::{self, CapturePattern};
use super::simple;
use super::values::block;
use crate::syntax::Directive;
use crate::template::VariableTemplate;

#[derive(Clone, Debug)]
pub(crate) enum RewriteStep {
    Set {
        slot: usize,
        value: VariableTemplate,
    },
    Return(ReturnDirective),
    Rewrite(Box<RewriteDirective>),
    Break,
    If {
        condition: RewriteCondition,
        then: Vec<RewriteStep>,
        /// Index of this block's settings in the location's `if_blocks`.
        block: Option<usize>,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct ReturnDirective {
    pub(crate) status: u16,
    /// The response body or the redirect URL.
    pub(crate) text: Option<VariableTemplate>,
}

/// A parsed `rewrite PATTERN REPLACEMENT [FLAG]` directive.
#[derive(Clone, Debug)]
pub(crate) struct RewriteDirective {
    pub(crate) pattern: CapturePattern,
    pub(crate) replacement: VariableTemplate,
    /// True if the original query string is appended.
    pub(crate) keeps_args: bool,
    pub(crate) then: RewriteFlag,
}

/// The action after a `rewrite` matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RewriteFlag {
    Continue,
    Last,
    Break,
    Redirect(u16),
}

/// The condition of an `if` directive.
#[derive(Clone, Debug)]
pub(crate) enum RewriteCondition {
    /// True if the value is neither empty nor `0`.
    Truthy(VariableTemplate),
    Equal(VariableTemplate, VariableTemplate, bool),
    Match(VariableTemplate, CapturePattern, bool),
}

/// Parses a rewrite module directive. In a location, `blocks` collects the settings of `if` blocks.
pub(super) fn read(
    b: &mut ConfigBuilder,
    d: &Directive,
    blocks: Option<&mut Vec<RawIf>>,
) -> Result<RewriteStep, Diagnostic> {
    match d.name.as_str() {
        "set" => {
            let [name, value] = d.args.as_slice() else {
                return Err(wrong_count(d));
            };
            let slot = b.names.define(name, VariableDefinition::Assigned, &d.origin)?;
            let value = b.names.template(value, &d.origin)?;
            let given = (VariableDefinition::Set(slot), value.clone(), d.origin.clone());
            b.names.values.push(given);
            Ok(RewriteStep::Set { slot, value })
        }
        "return" => returns(b, d),
        "rewrite" => rewrite(b, d),
        "break" if d.args.is_empty() => Ok(RewriteStep::Break),
        "break" => Err(wrong_count(d)),
        "if" => {
            let condition = condition(b, d)?;
            then(b, d, condition, blocks)
        }
        other => unreachable!("\"{other}\" is not a directive of the rewrite module"),
    }
}

fn returns(b: &mut ConfigBuilder, d: &Directive) -> Result<RewriteStep, Diagnostic> {
    let (code, text) = match d.args.as_slice() {
        [url] if ["http://", "https://", "$scheme"].iter().any(|start| url.starts_with(start)) => {
            ("302", Some(url))
        }
        [code] => (code.as_str(), None),
        [code, text] => (code.as_str(), Some(text)),
        _ => return Err(wrong_count(d)),
    };
    let status = code.parse().ok().filter(|code: &u16| *code <= 999);
    let status = status.ok_or_else(|| d.error(format!("invalid return code \"{code}\"")))?;
    if StatusCode::from_u16(status).is_err() || status < 200 {
        return Err(invalid(d, code).help("codes are 200 to 999"));
    }
    let text = text.map(|text| b.names.template(text, &d.origin));
    let text = text.transpose()?;
    Ok(RewriteStep::Return(ReturnDirective { status, text }))
}

fn rewrite(b: &mut ConfigBuilder, d: &Directive) -> Result<RewriteStep, Diagnostic> {
    let (expression, replacement, flag) = match d.args.as_slice() {
        [expression, replacement] => (expression, replacement, None),
        [expression, replacement, flag] => (expression, replacement, Some(flag.as_str())),
        _ => return Err(wrong_count(d)),
    };
    let absolute =
        ["http://", "https://", "$scheme"].iter().any(|prefix| replacement.starts_with(prefix));
    let then = match flag {
        Some("last") => RewriteFlag::Last,
        Some("break") => RewriteFlag::Break,
        Some("redirect") => RewriteFlag::Redirect(302),
        Some("permanent") => RewriteFlag::Redirect(301),
        None if absolute => RewriteFlag::Redirect(302),
        None => RewriteFlag::Continue,
        Some(other) => return Err(invalid(d, other)),
    };
    let bare = replacement.strip_suffix('?');
    Ok(RewriteStep::Rewrite(Box::new(RewriteDirective {
        pattern: pattern::compile(&mut b.names, expression, false, &d.origin)?,
        replacement: b.names.template(bare.unwrap_or(replacement), &d.origin)?,
        keeps_args: bare.is_none(),
        then,
    })))
}

fn condition(b: &mut ConfigBuilder, d: &Directive) -> Result<RewriteCondition, Diagnostic> {
    let bad = || d.error(format!("invalid condition \"{}\"", d.args.join(" ")));
    // The parentheses may be separate tokens or attached to the adjacent words.
    let mut words: Vec<&str> = d.args.iter().map(String::as_str).collect();
    let first = words.first_mut().ok_or_else(bad)?;
    *first = first.strip_prefix('(').ok_or_else(bad)?;
    let last = words.last_mut().ok_or_else(bad)?;
    *last = last.strip_suffix(')').ok_or_else(bad)?;
    if words.last() == Some(&"") {
        words.pop();
    }
    if words.first() == Some(&"") {
        words.remove(0);
    }
    Ok(match words.as_slice() {
        [test, _] if test.starts_with('-') || test.starts_with("!-") => {
            return Err(unsupported(d, test).help("use \"try_files\" to look for files"));
        }
        [value, ..] if !value.starts_with('$') => return Err(bad()),
        [value] => RewriteCondition::Truthy(b.names.template(value, &d.origin)?),
        [left, operator, right] => {
            let value = b.names.template(left, &d.origin)?;
            match *operator {
                "=" | "!=" => {
                    let right = b.names.template(right, &d.origin)?;
                    RewriteCondition::Equal(value, right, *operator == "=")
                }
                "~" | "~*" | "!~" | "!~*" => {
                    let ignore_case = operator.ends_with('*');
                    let pattern = pattern::compile(&mut b.names, right, ignore_case, &d.origin)?;
                    RewriteCondition::Match(value, pattern, !operator.starts_with('!'))
                }
                _ => return Err(bad()),
            }
        }
        _ => return Err(bad()),
    })
}

fn then(
    b: &mut ConfigBuilder,
    d: &Directive,
    condition: RewriteCondition,
    blocks: Option<&mut Vec<RawIf>>,
) -> Result<RewriteStep, Diagnostic> {
    let mut then = Vec::new();
    let context = if blocks.is_some() { IF } else { SERVER_IF };
    let mut inner = RawIf::default();
    for line in block(d)? {
        b.attempt(|b| {
            if b.check_directive(line, context)? {
                return Ok(());
            }
            match line.name.as_str() {
                "set" | "return" | "rewrite" | "break" => then.push(read(b, line, None)?),
                "proxy_pass" => inner.content.read(b, line, false)?,
                _ => simple::read(b, &mut inner.raw, line)?,
            }
            Ok(())
        });
    }
    let block = blocks.map(|blocks| {
        blocks.push(inner);
        blocks.len() - 1
    });
    Ok(RewriteStep::If { condition, then, block })
}

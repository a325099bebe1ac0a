//! Parses `nginx.conf` (words, quotes, escapes, comments and blocks) into a tree of directives with
//! source locations.
//!
//! The grammar follows nginx's parser (`ngx_conf_file.c`). Directive semantics are in
//! `crate::config`, and file inclusion is in [`include`].

pub(crate) mod include;
mod lexer;

use std::sync::Arc;

use squall_host::{Diagnostic, Origin};

use lexer::{DirectiveLexer, DirectiveToken};

/// Maximum block nesting depth. nginx has no limit, but a malicious file must not overflow the
/// stack.
const DEPTH_MAX: usize = 64;

/// A directive with its arguments and optional block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directive {
    pub name: String,
    /// The arguments, with quotes and escapes resolved.
    pub args: Vec<String>,
    /// The directives in this directive's `{ … }` block, if it has one.
    pub block: Option<Vec<Directive>>,
    pub origin: Origin,
}

impl Directive {
    pub(crate) fn error(&self, message: impl Into<String>) -> Diagnostic {
        Diagnostic::at(self.origin.clone(), message)
    }
}

/// Parses the text of one file. `shown_as` is the file name for diagnostics.
pub fn parse(shown_as: &Arc<str>, text: &str) -> Result<Vec<Directive>, Diagnostic> {
    let mut parser = Parser { lexer: DirectiveLexer::new(shown_as.clone(), text) };
    parser.block(0)
}

struct Parser<'a> {
    lexer: DirectiveLexer<'a>,
}

impl Parser<'_> {
    /// Parses directives up to the closing brace, or up to the end of the file at depth 0.
    fn block(&mut self, depth: usize) -> Result<Vec<Directive>, Diagnostic> {
        let mut directives = Vec::new();
        loop {
            let (token, origin) = self.lexer.next()?;
            match token {
                DirectiveToken::Word(name) => directives.push(self.directive(name, origin, depth)?),
                DirectiveToken::Close if depth > 0 => return Ok(directives),
                DirectiveToken::End if depth == 0 => return Ok(directives),
                DirectiveToken::End => {
                    let message = "unexpected end of file, expecting \"}\"";
                    return Err(Diagnostic::at(origin, message));
                }
                DirectiveToken::Close => return Err(Diagnostic::at(origin, "unexpected \"}\"")),
                DirectiveToken::Semicolon => {
                    return Err(Diagnostic::at(origin, "unexpected \";\""));
                }
                DirectiveToken::Open => return Err(Diagnostic::at(origin, "unexpected \"{\"")),
            }
        }
    }

    fn directive(
        &mut self,
        name: String,
        origin: Origin,
        depth: usize,
    ) -> Result<Directive, Diagnostic> {
        let mut args = Vec::new();
        let block = loop {
            let (token, at) = self.lexer.next()?;
            match token {
                DirectiveToken::Word(word) => args.push(word),
                DirectiveToken::Semicolon => break None,
                DirectiveToken::Open if depth >= DEPTH_MAX => {
                    return Err(Diagnostic::at(at, "blocks are nested too deeply"));
                }
                // Lua code has its own syntax, so skip it.
                DirectiveToken::Open if name.ends_with("_by_lua_block") => {
                    self.lexer.skip_lua_block()?;
                    break Some(Vec::new());
                }
                DirectiveToken::Open => break Some(self.block(depth + 1)?),
                DirectiveToken::Close => return Err(Diagnostic::at(at, "unexpected \"}\"")),
                DirectiveToken::End => {
                    let message = "unexpected end of file, expecting \";\" or \"}\"";
                    return Err(Diagnostic::at(at, message)
                        .help(format!("end the directive \"{name}\" with \";\"")));
                }
            }
        };
        Ok(Directive { name, args, block, origin })
    }
}

#[cfg(test)]
mod tests;

//! Tokenizer for `nginx.conf`.

use std::sync::Arc;

use squall_host::{Diagnostic, Origin};

/// Maximum token length in bytes, the same as nginx's configuration buffer.
const WORD_MAX: usize = 4096;

pub(super) enum DirectiveToken {
    Word(String),
    Semicolon,
    Open,
    Close,
    End,
}

pub(super) struct DirectiveLexer<'a> {
    file: Arc<str>,
    rest: std::iter::Peekable<std::str::Chars<'a>>,
    line: u32,
}

impl<'a> DirectiveLexer<'a> {
    pub(super) fn new(file: Arc<str>, text: &'a str) -> Self {
        Self { file, rest: text.chars().peekable(), line: 1 }
    }

    /// Returns the next token and its location.
    pub(super) fn next(&mut self) -> Result<(DirectiveToken, Origin), Diagnostic> {
        self.skip_blank();
        let origin = self.here();
        let token = match self.rest.peek() {
            None => DirectiveToken::End,
            Some(';') => self.punctuation(DirectiveToken::Semicolon),
            Some('{') => self.punctuation(DirectiveToken::Open),
            Some('}') => self.punctuation(DirectiveToken::Close),
            Some('"' | '\'') => DirectiveToken::Word(self.quoted(&origin)?),
            Some(_) => DirectiveToken::Word(self.bare(&origin)?),
        };
        Ok((token, origin))
    }

    /// Skips Lua code up to the brace that closes its block.
    pub(super) fn skip_lua_block(&mut self) -> Result<(), Diagnostic> {
        let start = self.here();
        let mut open = 1;
        while let Some(c) = self.bump() {
            match c {
                '{' => open += 1,
                '}' if open == 1 => return Ok(()),
                '}' => open -= 1,
                '-' if self.rest.peek() == Some(&'-') => {
                    while self.bump().is_some_and(|c| c != '\n') {}
                }
                '"' | '\'' => {
                    while let Some(inner) = self.bump().filter(|inner| *inner != c) {
                        if inner == '\\' {
                            self.bump();
                        }
                    }
                }
                _ => {}
            }
        }
        let message = "unexpected end of file: this Lua block is never closed";
        Err(Diagnostic::at(start, message))
    }

    fn here(&self) -> Origin {
        Origin::new(self.file.clone(), self.line)
    }

    fn bump(&mut self) -> Option<char> {
        let c = self.rest.next();
        if c == Some('\n') {
            self.line += 1;
        }
        c
    }

    fn punctuation(&mut self, token: DirectiveToken) -> DirectiveToken {
        self.bump();
        token
    }

    /// Skips whitespace and comments. `#` starts a comment only at the start of a token.
    fn skip_blank(&mut self) {
        while let Some(&c) = self.rest.peek() {
            match c {
                ' ' | '\t' | '\r' | '\n' => {
                    self.bump();
                }
                '#' => while self.bump().is_some_and(|c| c != '\n') {},
                _ => return,
            }
        }
    }

    fn quoted(&mut self, origin: &Origin) -> Result<String, Diagnostic> {
        let quote = self.bump();
        let mut word = String::new();
        loop {
            match self.bump() {
                None => {
                    return Err(Diagnostic::at(
                        origin.clone(),
                        "unexpected end of file: this quote is never closed",
                    ));
                }
                c if c == quote => break,
                Some('\\') => self.escape(&mut word),
                Some(c) => word.push(c),
            }
            check_length(&word, origin)?;
        }
        match self.rest.peek() {
            None | Some(' ' | '\t' | '\r' | '\n' | ';' | '{' | ')') => Ok(word),
            Some(c) => {
                let message = format!("unexpected \"{c}\" after a quoted word");
                Err(Diagnostic::at(self.here(), message).help("put a space between them"))
            }
        }
    }

    fn bare(&mut self, origin: &Origin) -> Result<String, Diagnostic> {
        let mut word = String::new();
        let mut after_dollar = false;
        while let Some(&c) = self.rest.peek() {
            match c {
                // The brace in `${name}` is part of the word.
                '{' if after_dollar => word.push('{'),
                ' ' | '\t' | '\r' | '\n' | ';' | '{' => break,
                '\\' => {
                    self.bump();
                    self.escape(&mut word);
                    after_dollar = false;
                    continue;
                }
                c => word.push(c),
            }
            self.bump();
            after_dollar = c == '$';
            check_length(&word, origin)?;
        }
        Ok(word)
    }

    /// Handles a backslash escape: quotes, backslash, `t`, `r` and `n`. Any other character is kept
    /// with the backslash.
    fn escape(&mut self, word: &mut String) {
        match self.bump() {
            Some(c @ ('"' | '\'' | '\\')) => word.push(c),
            Some('t') => word.push('\t'),
            Some('r') => word.push('\r'),
            Some('n') => word.push('\n'),
            Some(c) => {
                word.push('\\');
                word.push(c);
            }
            None => word.push('\\'),
        }
    }
}

fn check_length(word: &str, origin: &Origin) -> Result<(), Diagnostic> {
    if word.len() <= WORD_MAX {
        return Ok(());
    }
    let start: String = word.chars().take(20).collect();
    Err(Diagnostic::at(origin.clone(), format!("too long parameter \"{start}...\" started")))
}

//! Shell parser: lists of pipelines, `until`/`while … do … done` and `if … then … fi`.

use super::words::{OutputRedirection, ShellToken, ShellWord, tokens};
use super::{
    CommandNode, CommandNodeKind, ErrorDestination, OutputDestinations, PipelineCondition,
    ShellPipeline, ShellScript, SimpleCommand,
};

const COMMANDS_MAX: usize = 64;
/// Maximum nesting depth of loops and conditionals.
const DEPTH_MAX: usize = 16;
/// Reserved words, which cannot be command names.
const RESERVED: &[&str] =
    &["do", "done", "then", "else", "elif", "fi", "for", "case", "esac", "select", "function"];

/// Parses a script with `args` as `$0`, `$1`, … The error describes the unsupported syntax.
pub(in super::super) fn parse(line: &str, args: &[&str]) -> Result<ShellScript, String> {
    let mut parser = Parser { tokens: tokens(line, args)?, at: 0, commands: 0, depth: 0 };
    parser.list(&[])
}

struct Parser {
    tokens: Vec<ShellToken>,
    at: usize,
    commands: usize,
    depth: usize,
}

impl Parser {
    fn operator(&self) -> Option<&'static str> {
        match self.tokens.get(self.at) {
            Some(ShellToken::Operator(operator)) => Some(operator),
            _ => None,
        }
    }

    /// Returns the next token if it is one of `words`.
    fn reserved(&self, words: &[&'static str]) -> Option<&'static str> {
        let Some(ShellToken::Word(word)) = self.tokens.get(self.at) else {
            return None;
        };
        words.iter().find(|text| word.is(text)).copied()
    }

    fn expect(&mut self, word: &'static str) -> Result<(), String> {
        match self.reserved(&[word]) {
            Some(_) => {
                self.at += 1;
                Ok(())
            }
            None => Err(format!("syntax error: `{word}` is missing")),
        }
    }

    /// Parses pipelines up to the end of input or a word in `ends`, which is not consumed.
    fn list(&mut self, ends: &[&'static str]) -> Result<ShellScript, String> {
        let mut script = ShellScript(Vec::new());
        let mut link = PipelineCondition::Always;
        loop {
            while self.operator() == Some(";") {
                self.at += 1;
            }
            if self.at == self.tokens.len() || self.reserved(ends).is_some() {
                break;
            }
            script.0.push((link, self.pipeline()?));
            link = match self.operator() {
                Some("&&") => PipelineCondition::And,
                Some("||") => PipelineCondition::Or,
                Some(_) => PipelineCondition::Always,
                None if self.at == self.tokens.len() || self.reserved(ends).is_some() => {
                    return Ok(script);
                }
                None => return Err("`;` is missing between two commands".to_owned()),
            };
            self.at += 1;
        }
        if link != PipelineCondition::Always || script.0.is_empty() {
            Err("syntax error: expected a command".to_owned())
        } else {
            Ok(script)
        }
    }

    fn pipeline(&mut self) -> Result<ShellPipeline, String> {
        let mut pipeline = ShellPipeline::default();
        while self.reserved(&["!"]).is_some() {
            pipeline.negated = !pipeline.negated;
            self.at += 1;
        }
        loop {
            pipeline.commands.push(self.command()?);
            if self.operator() != Some("|") {
                return Ok(pipeline);
            }
            self.at += 1;
        }
    }

    fn command(&mut self) -> Result<CommandNode, String> {
        self.commands += 1;
        if self.commands > COMMANDS_MAX {
            return Err(format!(
                "the script has more than {COMMANDS_MAX} commands, which is the shell emulator's limit"
            ));
        }
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!(
                "the script has more than {DEPTH_MAX} levels of nesting, which is the shell emulator's limit"
            ));
        }
        let mut outputs = OutputDestinations::default();
        let does = match self.reserved(&["until", "while", "if"]) {
            Some("if") => self.condition()?,
            Some(word) => self.repetition(word == "until")?,
            None => self.simple(&mut outputs)?,
        };
        // Redirections after `done` or `fi`.
        while let Some(ShellToken::Redirection(redirection)) = self.tokens.get(self.at) {
            outputs.redirect(*redirection);
            self.at += 1;
        }
        self.depth -= 1;
        Ok(CommandNode { kind: does, outputs })
    }

    fn repetition(&mut self, until: bool) -> Result<CommandNodeKind, String> {
        self.at += 1;
        let condition = self.list(&["do"])?;
        self.expect("do")?;
        let body = self.list(&["done"])?;
        self.expect("done")?;
        Ok(CommandNodeKind::Loop { until, condition, body })
    }

    fn condition(&mut self) -> Result<CommandNodeKind, String> {
        let mut branches = Vec::new();
        let mut otherwise = None;
        loop {
            self.at += 1; // `if`, `elif`
            let condition = self.list(&["then"])?;
            self.expect("then")?;
            branches.push((condition, self.list(&["elif", "else", "fi"])?));
            match self.reserved(&["elif", "else"]) {
                Some("elif") => {}
                Some(_) => {
                    self.at += 1;
                    otherwise = Some(self.list(&["fi"])?);
                    break;
                }
                None => break,
            }
        }
        self.expect("fi")?;
        Ok(CommandNodeKind::If { branches, otherwise })
    }

    fn simple(&mut self, outputs: &mut OutputDestinations) -> Result<CommandNodeKind, String> {
        if let Some(word) = self.reserved(RESERVED) {
            return Err(format!(
                "the shell keyword `{word}` is not supported at this position in the script"
            ));
        }
        let mut words: Vec<ShellWord> = Vec::new();
        let mut variables = Vec::new();
        loop {
            match self.tokens.get(self.at) {
                Some(ShellToken::Word(word)) => match word.assignment() {
                    Some((name, value)) if words.is_empty() => variables.push((name, Some(value))),
                    _ => words.push(word.clone()),
                },
                Some(ShellToken::Redirection(redirection)) => outputs.redirect(*redirection),
                Some(ShellToken::Operator(_)) | None if !variables.is_empty() => break,
                Some(ShellToken::Operator(operator)) if words.is_empty() => {
                    return Err(format!("missing command before `{operator}`"));
                }
                None if words.is_empty() => {
                    return Err("syntax error: expected a command".to_owned());
                }
                Some(ShellToken::Operator(_)) | None => break,
            }
            self.at += 1;
        }
        let exports = !words.is_empty();
        if words.first().is_some_and(|word| word.is("export")) {
            let exported = words.drain(..).skip(1);
            variables.extend(exported.map(|word| match word.assignment() {
                Some((name, value)) => (name, Some(value)),
                None => (word.with_placeholders(), None),
            }));
        }
        if words.is_empty() && self.depth > 1 {
            return Err("assignments in loops and conditionals are not supported".to_owned());
        }
        Ok(CommandNodeKind::Simple(SimpleCommand { variables, exports, words }))
    }
}

impl OutputDestinations {
    fn redirect(&mut self, redirection: OutputRedirection) {
        match redirection {
            OutputRedirection::OutputNowhere => self.silent = true,
            OutputRedirection::ErrorsNowhere => self.errors = Some(ErrorDestination::Nowhere),
            OutputRedirection::ErrorsToOutput => self.errors = Some(ErrorDestination::ToOutput),
            OutputRedirection::Same => {}
        }
    }
}

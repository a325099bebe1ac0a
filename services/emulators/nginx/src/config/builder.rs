//! The state that the parsers of all blocks share.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_host::{Diagnostic, ProgramInfo};

use super::contexts::{self, DirectiveContexts, NO_VISIBLE_EFFECT};
use super::directives::{self, DirectiveSupport};
use super::names::VariableNames;
use super::release::Release;
use super::settings::{AccessLogFormat, ResolverConf};
use super::upstream_conf::UpstreamConf;
use super::values::check_arguments;
use super::variable_map::VariableMap;
use crate::syntax::Directive;

/// State accumulated while reading the directive tree.
#[derive(Default)]
pub(super) struct ConfigBuilder {
    pub(super) diagnostics: Vec<Diagnostic>,
    pub(super) facts: ProgramInfo,
    pub(super) release: Release,
    pub(super) names: VariableNames,
    pub(super) formats: BTreeMap<String, Arc<AccessLogFormat>>,
    pub(super) upstreams: Vec<UpstreamConf>,
    pub(super) maps: Vec<VariableMap>,
    pub(super) resolvers: Vec<Arc<ResolverConf>>,
}

impl ConfigBuilder {
    /// Runs `step` and records its error, if any.
    pub(super) fn attempt(&mut self, step: impl FnOnce(&mut Self) -> Result<(), Diagnostic>) {
        if let Err(diagnostic) = step(self) {
            self.diagnostics.push(diagnostic);
        }
    }

    /// Checks that the directive is allowed in `context`. Returns true if it is ignored and needs
    /// no further parsing.
    pub(super) fn check_directive(
        &mut self,
        d: &Directive,
        context: DirectiveContexts,
    ) -> Result<bool, Diagnostic> {
        let name = &d.name;
        match directives::find(name) {
            None => Err(d
                .error(format!("unknown directive \"{name}\""))
                .help("nginx also rejects it, unless a third-party module provides it")
                .suggest(name, directives::known())),
            Some((DirectiveSupport::Unsupported(lost), _)) => Err(d
                .error(format!("the nginx emulator does not support \"{name}\""))
                .unsupported()
                .help(format!("without it, the run does not cover {lost}"))),
            Some((_, contexts)) if contexts & context == 0 => {
                let places = contexts::describe(contexts);
                let message = format!("\"{name}\" directive is not allowed here");
                Err(d.error(message).help(format!("it is allowed in {places}")))
            }
            Some(_) if d.block.is_some() && !directives::has_block(name, context) => {
                Err(d.error(format!("directive \"{name}\" is not terminated by \";\"")))
            }
            Some((DirectiveSupport::Ignored(usage), contexts)) => {
                check_arguments(d, usage)?;
                if contexts & NO_VISIBLE_EFFECT == 0 {
                    self.record_ignored(d);
                }
                Ok(true)
            }
            Some((DirectiveSupport::Handled, _)) => Ok(false),
        }
    }

    /// Records an ignored directive for `squall validate`.
    pub(super) fn record_ignored(&mut self, directive: &Directive) {
        let entry = (directive.name.clone(), directive.origin.clone());
        self.facts.without_effect.push(entry);
    }
}

//! Parses the directives that select the content of a block, such as `proxy_pass` and `try_files`.

use squall_host::{Diagnostic, Origin};

use super::builder::ConfigBuilder;
use super::errors::wrong_count;
use super::proxy::{self, RawTarget};
use super::settings::Raw;
use super::simple;
use super::values::once;
use crate::syntax::Directive;
use crate::template::VariableTemplate;

#[derive(Clone, Debug)]
pub(crate) struct TryFiles {
    pub(crate) files: Vec<VariableTemplate>,
    pub(crate) last: LastTry,
}

#[derive(Clone, Debug)]
pub(crate) enum LastTry {
    Status(u16),
    /// Internal redirect to a URI or an `@name` location.
    Uri(VariableTemplate),
}

/// The settings in an `if` block of a location.
#[derive(Default)]
pub(super) struct RawIf {
    pub(super) raw: Raw,
    pub(super) content: RawContent,
}

/// The directives of a location that nested blocks do not inherit.
#[derive(Default)]
pub(super) struct RawContent {
    pub(super) pass: Option<(RawTarget, Origin)>,
    pub(super) stub_status: bool,
    pub(super) alias: Option<VariableTemplate>,
    pub(super) try_files: Option<TryFiles>,
    pub(super) internal: bool,
}

impl RawContent {
    pub(super) fn read(
        &mut self,
        b: &mut ConfigBuilder,
        d: &Directive,
        uri_allowed: bool,
    ) -> Result<(), Diagnostic> {
        match d.name.as_str() {
            "proxy_pass" => {
                let target = proxy::pass(b, d, uri_allowed)?;
                once(d, &mut self.pass, (target, d.origin.clone()))
            }
            // nginx before 1.7.5 required an argument.
            "stub_status" if d.args.len() <= 1 => {
                self.stub_status = true;
                Ok(())
            }
            "alias" => {
                let alias = simple::directory(b, d)?;
                once(d, &mut self.alias, alias)
            }
            "internal" if d.args.is_empty() => {
                self.internal = true;
                Ok(())
            }
            "try_files" => {
                let files = try_files(b, d)?;
                once(d, &mut self.try_files, files)
            }
            _ => Err(wrong_count(d)),
        }
    }
}

fn try_files(b: &mut ConfigBuilder, d: &Directive) -> Result<TryFiles, Diagnostic> {
    let (last, files) = match d.args.split_last() {
        Some((last, files)) if !files.is_empty() => (last, files),
        _ => return Err(wrong_count(d)),
    };
    let last = match last.strip_prefix('=') {
        Some(code) => {
            let code = code.parse().ok().filter(|code| (200..=999).contains(code));
            let bad = || d.error(format!("invalid code \"{last}\""));
            LastTry::Status(code.ok_or_else(bad)?)
        }
        None => LastTry::Uri(b.names.template(last, &d.origin)?),
    };
    let files = files.iter();
    let files = files.map(|file| b.names.template(file, &d.origin));
    let files = files.collect::<Result<_, _>>()?;
    Ok(TryFiles { files, last })
}

//! Emulates envsubst(1), which entrypoint scripts use to render a configuration template.
//!
//! A program's configuration is loaded before anything runs, so the file is also rendered at load
//! time ([`Envsubst::render_file`]).

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use squall_host::command::CommandOutput;
use squall_host::environment::expand_variables;
use squall_host::launch::MountedFile;
use squall_host::{Diagnostic, Files};

use crate::files::absolute;
use crate::tool::{ShellTool, ToolContext};

pub(crate) const NAME: &str = "envsubst";

/// A parsed `envsubst ['$A $B'] [< FILE] [> FILE]` command.
#[derive(Clone, Debug, Default)]
pub(crate) struct Envsubst {
    /// The variables to substitute. `None` means all.
    only: Option<Vec<String>>,
    from: Option<String>,
    to: Option<String>,
}

pub(crate) fn envsubst(args: &[&str]) -> Result<Envsubst, String> {
    let mut fill = Envsubst::default();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let place = match *arg {
            "<" => &mut fill.from,
            ">" => &mut fill.to,
            format if fill.only.is_none() && !format.starts_with('-') => {
                let only = fill.only.insert(Vec::new());
                expand_variables(format, |name| {
                    only.push(name.to_owned());
                    None
                });
                continue;
            }
            other => return Err(format!("envsubst: unsupported argument `{other}`")),
        };
        let path = args.next().ok_or("envsubst: missing file name after the redirection")?;
        *place = absolute(NAME, &[*path])?.pop();
    }
    Ok(fill)
}

impl Envsubst {
    fn text(&self, template: &str, env: &BTreeMap<String, String>) -> String {
        let is_meant = |name: &str| {
            let only = self.only.as_ref();
            only.is_none_or(|only| only.iter().any(|one| one == name))
        };
        // Unset variables expand to nothing, a common problem with nginx's `$host`.
        expand_variables(template, |name| {
            is_meant(name).then(|| env.get(name).map_or("", String::as_str))
        })
    }

    /// Renders the template and adds the result to the files that a program can load.
    pub(crate) fn render_file(
        &self,
        files: &mut Files,
        env: &BTreeMap<String, String>,
    ) -> Result<(), Diagnostic> {
        let (Some(from), Some(to)) = (&self.from, &self.to) else {
            return Ok(());
        };
        let template = files.read(from)?;
        let made = MountedFile {
            shown_as: template.shown_as.clone(),
            content: self.text(&template.content, env).into(),
        };
        files.add(to, made);
        Ok(())
    }
}

impl ShellTool for Envsubst {
    fn run<'a>(
        &'a self,
        ToolContext { host, env, input }: ToolContext<'a>,
    ) -> BoxFuture<'a, CommandOutput> {
        Box::pin(async move {
            let read = match &self.from {
                Some(from) => host.disk.read(from).await,
                None => Ok(input.to_owned().into()),
            };
            let Ok(template) = read else {
                return CommandOutput::status(1);
            };
            let text = self.text(&String::from_utf8_lossy(&template), env);
            let Some(to) = &self.to else {
                return CommandOutput::with_stdout(0, text);
            };
            let _ = host.disk.remove(to).await; // it may not be there yet
            CommandOutput::from_bool(host.disk.append(to, text.into()).await.is_ok())
        })
    }
}

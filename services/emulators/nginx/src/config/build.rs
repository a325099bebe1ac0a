//! Builds a [`Config`] from the directive tree, checking contexts, duplicates and order.
//!
//! All errors are collected, so the user sees them in one run.

use std::sync::Arc;

use squall_host::{Diagnostic, Diagnostics, Origin, ProcessSpec, ProgramInfo};

use super::builder::ConfigBuilder;
use super::contexts::{EVENTS, HTTP, MAIN};
use super::errors::duplicate;
use super::release::Release;
use super::server::RawServer;
use super::settings::Raw;
use super::values::{block, number};
use super::{
    Config, NginxConfig, consistency, hash, image, listen, log, map, server, simple, upstream,
};
use crate::syntax::Directive;

/// nginx's default for `worker_connections`.
const WORKER_CONNECTIONS: usize = 512;

/// Builds the configuration. `file` is the location for errors that belong to no directive.
pub(crate) fn build(
    tree: &[Directive],
    file: &str,
    prefix: &str,
    launch: &ProcessSpec,
) -> Result<(Config, ProgramInfo), Diagnostics> {
    let mut builder = ConfigBuilder {
        release: Release::from_image(&launch.topology.base),
        ..ConfigBuilder::default()
    };
    let mut raw = RawMain::default();
    raw.main(&mut builder, tree, file);
    consistency::check(tree, &mut builder.diagnostics);
    hash::check(tree, &mut builder.diagnostics);
    image::check(tree, prefix, launch, &mut builder.diagnostics);
    raw.finish(builder)
}

/// The values read from the `events` and `http` blocks.
#[derive(Default)]
struct RawMain {
    servers: Vec<RawServer>,
    http: Raw,
    worker_connections: Option<usize>,
}

impl RawMain {
    fn main(&mut self, b: &mut ConfigBuilder, tree: &[Directive], file: &str) {
        let mut seen = Vec::new();
        for directive in tree {
            b.attempt(|b| {
                if b.check_directive(directive, MAIN)? {
                    return Ok(());
                }
                if seen.contains(&directive.name.as_str()) {
                    return Err(duplicate(directive));
                }
                seen.push(&directive.name);
                match directive.name.as_str() {
                    "events" => self.events(b, block(directive)?),
                    _ => self.http(b, block(directive)?),
                }
                Ok(())
            });
        }
        // Do not report a section as missing if it may have been rejected or misspelt.
        let has_errors = !b.diagnostics.is_empty();
        for section in ["events", "http"] {
            if !seen.contains(&section) && !has_errors {
                let origin = Origin::new(file, 0);
                let message = format!("no \"{section}\" section in configuration");
                let help = format!("add \"{section} {{ }}\" at the top level");
                b.diagnostics.push(Diagnostic::at(origin, message).help(help));
            }
        }
    }

    fn events(&mut self, b: &mut ConfigBuilder, tree: &[Directive]) {
        for directive in tree {
            b.attempt(|b| {
                if b.check_directive(directive, EVENTS)? {
                    return Ok(());
                }
                let value = number(directive)? as usize;
                if self.worker_connections.replace(value).is_some() {
                    return Err(duplicate(directive));
                }
                Ok(())
            });
        }
    }

    fn http(&mut self, b: &mut ConfigBuilder, tree: &[Directive]) {
        // nginx resolves log formats while reading, so order matters. Upstreams are resolved at the
        // end.
        for directive in tree {
            b.attempt(|b| {
                if b.check_directive(directive, HTTP)? {
                    return Ok(());
                }
                match directive.name.as_str() {
                    "server" => server::read(b, directive).map(|server| self.servers.push(server)),
                    "upstream" => upstream::read(b, directive),
                    "map" => map::read(b, directive),
                    "log_format" => log::read_format(b, directive),
                    _ => simple::read(b, &mut self.http, directive),
                }
            });
        }
    }

    fn finish(self, mut b: ConfigBuilder) -> Result<(Config, ProgramInfo), Diagnostics> {
        let mut raw = self.http;
        if raw.access_logs.is_none() {
            raw.access_logs = Some(log::default());
        }
        let declared = self.servers.iter().map(|server| (&server.listens[..], &server.names[..]));
        let listens = listen::collect(&mut b, &declared.collect::<Vec<_>>());
        let mut servers = Vec::new();
        for server in self.servers {
            servers.push(Arc::new(server::finish(&mut b, server, &raw)));
        }
        upstream::finish(&mut b, &raw);
        if b.diagnostics.is_empty() {
            // Check only without other errors: a rejected directive may have defined the variable.
            b.diagnostics.extend(b.names.undefined());
        }
        Diagnostics::check(b.diagnostics)?;
        let config = Config(Arc::new(NginxConfig {
            listens,
            servers,
            upstreams: b.upstreams,
            maps: b.maps,
            resolvers: b.resolvers,
            keeps_reply_headers: b.names.keeps_reply_headers,
            slots: b.names.slots,
            worker_connections: self.worker_connections.unwrap_or(WORKER_CONNECTIONS),
        }));
        Ok((config, b.facts))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::config::directives;
    use crate::syntax;

    fn load(text: &str) -> Result<(Config, ProgramInfo), Diagnostics> {
        let tree = syntax::parse(&"f".into(), text).map_err(Diagnostics::from)?;
        build(&tree, "f", "", &ProcessSpec::default())
    }

    #[test]
    fn listed_directives_never_panic_in_any_context() {
        for name in directives::names() {
            for arguments in ["", "a", "on", "1", "/a b", "1 2 3"] {
                for end in [";", "{}", "{ a b; }"] {
                    let line = format!("{name} {arguments} {end}");
                    let text = format!(
                        "{line} events {{ {line} }} http {{ {line} upstream u {{ {line} }} server {{ {line} \
                         if ($uri) {{ {line} }} location /a {{ {line} }} }} }}"
                    );
                    // Most of these are invalid, so only check that loading does not panic.
                    let _ = load(&text);
                }
            }
        }
    }

    #[test]
    fn listen_backlog_matches_nginx() {
        for (parameter, expected) in [("", 511), ("backlog=9", 9)] {
            let text = format!("events {{}} http {{ server {{ listen 80 {parameter}; }} }}");
            let (config, _) = load(&text).unwrap();
            assert_eq!(config.0.listens[0].backlog, expected);
        }
    }

    proptest! {
        #[test]
        fn parser_never_panics_on_directive_sequences(
            words in prop::collection::vec((0..400_usize, 0..24_usize), 0..40)
        ) {
            let names: Vec<&str> = directives::names().collect();
            let others = [
                "{", "}", ";", "on", "off", "10", "1s", "8k", "=", "~", "/", "@a", "$uri", "$x", "http://a:1/b",
                "127.0.0.1:80", "a=b", "weight=2", "default_server", "\"\"", "${", "($a", "b)", "*",
            ];
            let mut text = String::from("events {} http { server { ");
            for (name, other) in words {
                text += names.get(name).copied().unwrap_or(";");
                text.push(' ');
                text += others[other];
                text.push(' ');
            }
            text += "; } }";
            let _ = load(&text);
        }
    }
}

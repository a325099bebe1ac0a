//! Parses the `log_format` and `access_log` directives.

use std::sync::Arc;

use squall_host::Diagnostic;

use super::builder::ConfigBuilder;
use super::errors::{invalid, wrong_count};
use super::settings::{AccessLog, AccessLogFormat, LogEscape, Raw};
use crate::syntax::Directive;
use crate::template::VariableTemplate;

/// nginx's predefined format `combined`.
const COMBINED: &str = "$remote_addr - $remote_user [$time_local] \"$request\" $status \
                        $body_bytes_sent \"$http_referer\" \"$http_user_agent\"";

fn combined() -> Arc<AccessLogFormat> {
    Arc::new(AccessLogFormat {
        template: VariableTemplate::literal(COMBINED),
        escape: LogEscape::Default,
    })
}

/// Returns nginx's default access log configuration.
pub(super) fn default() -> Arc<Vec<AccessLog>> {
    Arc::new(vec![AccessLog { format: combined(), condition: None }])
}

pub(super) fn read_format(b: &mut ConfigBuilder, d: &Directive) -> Result<(), Diagnostic> {
    let (name, mut rest) = d.args.split_first().ok_or_else(|| wrong_count(d))?;
    let mut escape = LogEscape::Default;
    if let Some((word, after)) = rest.split_first()
        && let Some(kind) = word.strip_prefix("escape=")
    {
        rest = after;
        escape = match kind {
            "default" => LogEscape::Default,
            "json" => LogEscape::Json,
            "none" => LogEscape::None,
            _ => return Err(invalid(d, word)),
        };
    }
    if rest.is_empty() {
        return Err(wrong_count(d));
    }
    if name == "combined" || b.formats.contains_key(name) {
        return Err(d
            .error(format!("duplicate \"log_format\" name \"{name}\""))
            .help("give it another name"));
    }
    let template = b.names.template(&rest.concat(), &d.origin)?;
    let format = Arc::new(AccessLogFormat { template, escape });
    b.formats.insert(name.clone(), format);
    Ok(())
}

pub(super) fn read_access_log(
    b: &mut ConfigBuilder,
    raw: &mut Raw,
    d: &Directive,
) -> Result<(), Diagnostic> {
    let (path, rest) = d.args.split_first().ok_or_else(|| wrong_count(d))?;
    // `access_log off` applies to the whole block, regardless of its position.
    let is_off = raw.access_logs.as_ref().is_some_and(|logs| logs.is_empty());
    if let ("off", Some(word)) = (path.as_str(), rest.first()) {
        return Err(invalid(d, word));
    }
    if path == "off" || is_off {
        raw.access_logs = Some(Arc::default());
        return Ok(());
    }
    let mut format = None;
    let mut condition = None;
    for (at, word) in rest.iter().enumerate() {
        match word.split_once('=') {
            None if at == 0 && word == "combined" => format = Some(combined()),
            None if at == 0 => {
                let known = b.formats.get(word).cloned().ok_or_else(|| {
                    d.error(format!("unknown log format \"{word}\""))
                        .help("define it with \"log_format\" above this line")
                })?;
                format = Some(known);
            }
            Some(("if", value)) => condition = Some(b.names.template(value, &d.origin)?),
            // Lines are never buffered.
            Some(("buffer" | "flush", _)) => {}
            _ => return Err(invalid(d, word)),
        }
    }
    let log = AccessLog { format: format.unwrap_or_else(combined), condition };
    Arc::make_mut(raw.access_logs.get_or_insert_default()).push(log);
    Ok(())
}

//! `stats` lines of a proxy (configuration.txt 4.2 `stats …`).

use std::time::Duration;

use super::context::{ConfigResult, ParseContext, unsupported};
use super::value;

with_defaults! {
    /// Settings of a proxy's statistics page.
    StatsConfig {
        uri: String = "/haproxy?stats".to_owned(),
        /// Interval at which the browser reloads the page.
        refresh: Option<Duration>,
        /// Show addresses and identifiers on the page.
        show_legends: bool,
        /// Omit the HAProxy version from the page.
        hide_version: bool,
        /// Accepted `user:password` credentials. If empty, no authentication is required.
        auth: Vec<String>,
        /// Realm for HTTP Basic authentication.
        realm: String = "HAProxy Statistics".to_owned(),
        /// Node name, shown with the description next to the process information.
        node: Option<String>,
        description: Option<String>,
    }
}

/// Parses the arguments of `stats`.
pub(super) fn read(
    words: &[&str],
    stats: &mut Option<StatsConfig>,
    notes: &mut ParseContext,
) -> ConfigResult {
    let page = stats.get_or_insert_default();
    let Some((keyword, rest)) = words.split_first() else {
        return Err(invalid!("'stats' expects a keyword"));
    };
    let argument = rest.first().copied().unwrap_or_default();
    match *keyword {
        "enable" => {}
        "uri" if argument.starts_with('/') => argument.clone_into(&mut page.uri),
        "uri" => return Err(invalid!("'stats uri' expects a path that starts with '/'")),
        "refresh" => {
            // Unlike all other times, a number without a unit is in seconds here.
            let bare = !argument.is_empty() && argument.bytes().all(|b| b.is_ascii_digit());
            let text = format!("{argument}{}", if bare { "s" } else { "" });
            page.refresh = Some(value::time(&text)?);
        }
        "show-legends" => page.show_legends = true,
        "show-modules" => notes.record_ignored("stats show-modules"),
        "hide-version" => page.hide_version = true,
        "auth" if argument.contains(':') => page.auth.push(argument.to_owned()),
        "auth" => return Err(invalid!("'stats auth' expects user:password")),
        "realm" => argument.clone_into(&mut page.realm),
        "show-node" => page.node = Some(argument.to_owned()),
        "show-desc" => page.description = Some(rest.join(" ")),
        other => {
            return Err(unsupported(&format!("stats {other}"), "this part of the page"));
        }
    }
    Ok(())
}

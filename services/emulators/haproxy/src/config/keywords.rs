//! Keywords and options of proxy sections, classified as supported, ignored (no observable effect
//! in a simulation) or rejected.

use squall_host::diagnostic::Diagnostic;

use super::context::{ConfigResult, ParseContext, unsupported};

/// The keywords that HAProxy accepts in one context, by support status.
pub(super) struct KeywordTable {
    /// Supported keywords. They are parsed elsewhere and listed here for typo suggestions.
    pub(super) implemented: &'static [&'static str],
    /// Keywords that are accepted but ignored, with their argument syntax.
    pub(super) ignored: &'static [(&'static str, &'static str)],
    /// Rejected keywords, each with a description of what goes untested if the user removes the
    /// keyword.
    pub(super) rejected: &'static [(&'static str, &'static str)],
}

/// Builds a table of rejected keywords, each with a description of what goes untested if the user
/// removes the keyword.
macro_rules! refused {
    ($($($word:literal)|+ => $lost:literal,)*) => { &[$($(($word, $lost),)+)*] };
}
pub(super) use refused;

impl KeywordTable {
    /// Looks up a keyword that the emulator does not implement, and returns its argument syntax if
    /// the keyword is ignored. Returns an "unsupported" error that names `shown` for a rejected
    /// keyword, and the error `unknown` for an unrecognized one.
    pub(super) fn check_unimplemented(
        &self,
        word: &str,
        shown: &str,
        unknown: Diagnostic,
        notes: &mut ParseContext,
    ) -> ConfigResult<&'static str> {
        if let Some((_, usage)) = self.ignored.iter().find(|(known, _)| *known == word) {
            notes.record_ignored(shown);
            return Ok(usage);
        }
        match self.rejected.iter().find(|(refused, _)| *refused == word) {
            Some((_, lost)) => Err(unsupported(shown, lost)),
            None => Err(unknown.suggest(word, self.keywords())),
        }
    }

    /// Lists each keyword, prefixed with `place`, with its support status.
    pub(super) fn supported(&self, place: &str) -> impl Iterator<Item = (String, String)> {
        let implemented = self.implemented.iter().map(|word| (*word, "supported".to_owned()));
        let accepted = self.ignored.iter();
        let accepted = accepted.map(|(word, _)| (*word, "ignored".to_owned()));
        let refused = self.rejected.iter();
        let refused = refused
            .map(|(word, lost)| (*word, format!("unsupported: the run does not cover {lost}")));
        let words = implemented.chain(accepted).chain(refused);
        words.map(move |(word, here)| (format!("{place}{word}"), here))
    }

    pub(super) fn keywords(&self) -> impl Iterator<Item = &'static str> {
        let refused = self.rejected.iter().map(|(word, _)| *word);
        let accepted = self.ignored.iter().map(|(word, _)| *word);
        self.implemented.iter().copied().chain(accepted).chain(refused)
    }
}

pub(super) const SECTIONS: &[&str] =
    &["backend", "defaults", "frontend", "global", "listen", "resolvers"];

pub(super) const KEYWORDS: KeywordTable = KeywordTable {
    implemented: &[
        "backlog",
        "balance",
        "bind",
        "clitcpka-cnt",
        "clitcpka-idle",
        "clitcpka-intvl",
        "cookie",
        "default-server",
        "default_backend",
        "disabled",
        "enabled",
        "errorfile",
        "errorloc",
        "errorloc302",
        "errorloc303",
        "fullconn",
        "hash-type",
        "http-check",
        "http-request",
        "http-response",
        "http-reuse",
        "log",
        "log-format",
        "maxconn",
        "mode",
        "monitor-uri",
        "option",
        "retries",
        "retry-on",
        "server",
        "server-template",
        "srvtcpka-cnt",
        "srvtcpka-idle",
        "srvtcpka-intvl",
        "stats",
        "tcp-check",
        "timeout",
        "use_backend",
    ],
    ignored: &[
        ("bind-process", "[all|odd|even|1]"),
        (
            "capture",
            "request|response header <word> len <positive> or cookie <word> len <positive>",
        ),
        ("compression", "algo|type <word>… or offload"),
        ("description", "<word>…"),
        ("email-alert", "from|to|mailers|myhostname <word> or level <word>"),
        ("id", "<positive>"),
        ("load-server-state-from-file", "global|local|none"),
        ("log-format-sd", "<word>"),
        ("log-tag", "<word> [<word>…]"),
        ("max-keep-alive-queue", "<number>|-<number> [<word>…]"),
        ("server-state-file-name", "[<word>]"),
        ("unique-id-format", "<word>"),
        ("unique-id-header", "<word> [<word>…]"),
    ],
    rejected: refused! {
        "acl" => "rules that depend on this ACL",
        "declare" => "captured values",
        "dispatch" => "connections to this address; use a 'server' line instead",
        "error-log-format" => "this error log format",
        "errorfiles" | "http-error" => "custom error pages; use 'errorfile' instead",
        "external-check" => "external health checks",
        "filter" => "the filter",
        "force-persist" => "persistence to servers that are down",
        "http-after-response" => "the rule's effect on responses",
        "http-send-name-header" => "the server name header",
        "ignore-persist" => "exceptions to session persistence",
        "monitor" => "conditional monitor responses",
        "monitor-net" => "monitor responses by source network",
        "persist" => "session persistence",
        "rate-limit" => "session rate limiting",
        "redirect" => "redirects",
        "source" => "connections from this address",
        "stick" => "stickiness; use 'balance source' or 'cookie … insert' instead",
        "stick-table" => "stickiness and per-client limits",
        "tcp-request" => "which connections the rule rejects or delays",
        "tcp-response" => "which responses the rule rejects or delays",
        "transparent" => "connections to the client's original destination",
        "use-fcgi-app" => "FastCGI applications",
        "use-server" => "which server the rule chooses",
    },
};

/// Option names of `option` lines.
pub(super) const OPTIONS: KeywordTable = KeywordTable {
    implemented: &[
        "abortonclose",
        "allbackups",
        "clitcpka",
        "dontlog-normal",
        "dontlognull",
        "forwardfor",
        "http-ignore-probes",
        "http-keep-alive",
        "http-server-close",
        "httpchk",
        "httpclose",
        "httplog",
        "log-health-checks",
        "persist",
        "pgsql-check",
        "redispatch",
        "srvtcpka",
        "tcp-check",
        "tcpka",
        "tcplog",
    ],
    ignored: &[
        ("accept-invalid-http-request", ""),
        ("accept-invalid-http-response", ""),
        ("contstats", ""),
        ("disable-h2-upgrade", ""),
        ("h1-case-adjust-bogus-client", ""),
        ("h1-case-adjust-bogus-server", ""),
        ("http-buffer-request", ""),
        ("http-no-delay", ""),
        ("http-pretend-keepalive", ""),
        ("http-restrict-req-hdr-names", "preserve|delete|reject"),
        ("http-use-proxy-header", ""),
        ("idle-close-on-response", ""),
        ("log-separate-errors", ""),
        ("logasap", ""),
        ("nolinger", ""),
        ("originalto", "[except|header] [<word>] [except|header] [<word>]"),
        ("prefer-last-server", ""),
        ("socket-stats", ""),
        ("splice-auto", ""),
        ("splice-request", ""),
        ("splice-response", ""),
        ("tcp-smart-accept", ""),
        ("tcp-smart-connect", ""),
    ],
    rejected: refused! {
        "checkcache" => "blocking of cacheable responses",
        "external-check" => "external health checks",
        "http_proxy" => "forward proxying",
        "independent-streams" => "independent timeouts for each direction",
        "ldap-check" => "LDAP health checks; 'option tcp-check' tests the connection",
        "mysql-check" => "MySQL health checks; 'option tcp-check' tests the connection",
        "redis-check" => "Redis health checks; use 'tcp-check send' and 'expect' instead",
        "smtpchk" => "SMTP health checks; use 'tcp-check expect' instead",
        "spop-check" => "SPOP health checks",
        "ssl-hello-chk" => "TLS health checks",
        "transparent" => "connections to the client's original destination",
    },
};

#[cfg(test)]
mod tests {
    use super::super::lines::SectionParser;
    use super::super::proxy::SectionKind;
    use super::*;

    #[test]
    fn parser_recognizes_every_listed_keyword() {
        let options = OPTIONS.keywords().map(|name| vec!["option", name]);
        let keywords = KEYWORDS.keywords().map(|name| vec![name]);
        for words in keywords.chain(options) {
            let mut notes = ParseContext::new(squall_host::Files::none());
            let mut lines = SectionParser::default();
            lines.proxy.section = SectionKind::Listen;
            let read = lines.read(&words, &mut notes);
            let output = read.err().map(|why| why.message).unwrap_or_default();
            assert!(!output.starts_with("unknown"), "{output}");
        }
    }
}

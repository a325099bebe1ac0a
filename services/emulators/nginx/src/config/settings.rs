//! Values inherited through `http`, `server` and `location`. `Raw` holds them as parsed (each
//! optional), and `Settings` holds the effective values with nginx's defaults.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderName, Method};
use squall_host::Origin;
use squall_http1::IpNetwork;

use super::contexts::{DirectiveContexts, HS, HSL, UPSTREAM};
use crate::template::VariableTemplate;

macro_rules! settings {
    ($(
        $(#[$doc:meta])*
        $name:ident: $type:ty = $default:expr $(, $syntax:ident in $contexts:expr)?;
    )*) => {
        /// Directives that set the field of the same name, with their allowed contexts.
        pub(super) const DIRECTIVES: &[(&str, DirectiveContexts)] =
            &[$($((stringify!($name), $contexts),)?)*];

        /// The settings given in one configuration block, before inheritance from enclosing blocks.
        #[derive(Clone, Debug, Default)]
        pub(crate) struct Raw {
            $(pub(crate) $name: Option<$type>,)*
            /// Headers from `proxy_hide_header`. Combined with `proxy_show` into
            /// `proxy_hide_headers`.
            pub(crate) proxy_hide: Option<Vec<HeaderName>>,
            /// Headers from `proxy_pass_header`.
            pub(crate) proxy_show: Option<Vec<HeaderName>>,
        }

        impl Raw {
            /// Returns the field that directive `name` sets, if it is one of [`DIRECTIVES`].
            pub(super) fn field(&mut self, name: &str) -> Option<RawField<'_>> {
                $($(if name == stringify!($name) {
                    return Some(RawField::$syntax(&mut self.$name));
                })?)*
                None
            }

            /// Inherits from `outer` every value that this block does not set.
            pub(crate) fn inherit(&mut self, outer: &Raw) {
                $(if self.$name.is_none() {
                    self.$name.clone_from(&outer.$name);
                })*
                if self.proxy_hide.is_none() {
                    self.proxy_hide.clone_from(&outer.proxy_hide);
                }
                if self.proxy_show.is_none() {
                    self.proxy_show.clone_from(&outer.proxy_show);
                }
            }

            /// Builds the effective settings, using the default for each unset value.
            pub(crate) fn finish(self) -> Settings {
                Settings {
                    $($name: self.$name.unwrap_or_else(|| $default),)*
                }
            }
        }

        /// The settings of one configuration block, after inheritance and defaults are applied.
        #[derive(Clone, Debug)]
        pub(crate) struct Settings {
            $($(#[$doc])* pub(crate) $name: $type,)*
        }
    };
}

/// A reference to a field of [`Raw`], with one variant per directive argument syntax.
pub(super) enum RawField<'a> {
    Flag(&'a mut Option<bool>),
    Time(&'a mut Option<Duration>),
    Size(&'a mut Option<usize>),
    Length(&'a mut Option<usize>),
    Number(&'a mut Option<u32>),
    Word(&'a mut Option<Arc<str>>),
    NextUpstream(&'a mut Option<NextUpstream>),
}

const fn seconds(s: u64) -> Duration {
    Duration::from_secs(s)
}

// Each field has nginx's default. A field set only by the directive of the same name also lists its
// argument syntax and contexts.
settings! {
    root: VariableTemplate = VariableTemplate::literal("/etc/nginx/html");
    index: Arc<[String]> = Arc::new(["index.html".to_owned()]);
    types: Arc<[(String, String)]> = super::types::default();
    default_type: Arc<str> = "text/plain".into(), Word in HSL;
    etag: bool = true, Flag in HSL;
    error_pages: Arc<Vec<ErrorPage>> = Arc::default();
    recursive_error_pages: bool = false, Flag in HSL;
    add_headers: Arc<Vec<AddHeader>> = Arc::default();
    access_logs: Arc<Vec<AccessLog>> = Arc::default();
    access_rules: Arc<Vec<AccessRule>> = Arc::default();
    resolver: Option<Arc<ResolverConf>> = None;
    resolver_timeout: Duration = seconds(30), Time in HSL | UPSTREAM;
    /// Maximum request body size in bytes. 0 means unlimited.
    client_max_body_size: usize = 1 << 20, Length in HSL;
    client_body_timeout: Duration = seconds(60), Time in HSL;
    client_header_timeout: Duration = seconds(60), Time in HS;
    /// Header buffer size in bytes. A longer line uses one of the large buffers.
    client_header_buffer_size: usize = 1 << 10, Size in HS;
    /// Number of large header buffers, and the size of each in bytes.
    large_client_header_buffers: (usize, usize) = (4, 8 << 10);
    keepalive_timeout: Duration = seconds(75);
    keepalive_requests: u32 = 1000, Number in HSL | UPSTREAM;
    /// Maximum connection age. An older connection is closed after its next response.
    keepalive_time: Duration = seconds(3600), Time in HSL | UPSTREAM;
    send_timeout: Duration = seconds(60), Time in HSL;
    underscores_in_headers: bool = false, Flag in HS;
    merge_slashes: bool = true, Flag in HS;
    absolute_redirect: bool = true, Flag in HSL;
    port_in_redirect: bool = true, Flag in HSL;
    proxy_http_1_1: bool = false;
    proxy_set_headers: Arc<Vec<SetHeader>> = Arc::default();
    proxy_connect_timeout: Duration = seconds(60), Time in HSL;
    proxy_read_timeout: Duration = seconds(60), Time in HSL;
    proxy_send_timeout: Duration = seconds(60), Time in HSL;
    proxy_next_upstream: NextUpstream = NextUpstream::default(), NextUpstream in HSL;
    /// Maximum number of upstream tries per request. 0 means unlimited.
    proxy_next_upstream_tries: u32 = 0, Number in HSL;
    /// Time limit for trying further upstream servers. Zero means unlimited.
    proxy_next_upstream_timeout: Duration = Duration::ZERO, Time in HSL;
    /// Buffer size in bytes, which must hold the upstream response headers.
    proxy_buffer_size: usize = 4 << 10, Size in HSL;
    proxy_intercept_errors: bool = false, Flag in HSL;
    proxy_hide_headers: Arc<Vec<HeaderName>> = default_hidden(&[], &[]);
    proxy_pass_request_headers: bool = true, Flag in HSL;
    proxy_pass_request_body: bool = true, Flag in HSL;
    proxy_redirect: ProxyRedirect = ProxyRedirect::Default;
    proxy_method: Option<Method> = None;
    proxy_request_buffering: bool = true, Flag in HSL;
    proxy_ignore_client_abort: bool = false, Flag in HSL;
    proxy_socket_keepalive: bool = false, Flag in HSL;
}

#[derive(Clone, Debug)]
pub(crate) struct ErrorPage {
    pub(crate) codes: Vec<u16>,
    pub(crate) status: ErrorPageStatus,
    pub(crate) target: VariableTemplate,
}

/// The status that an error page is sent with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorPageStatus {
    Same,
    /// `=`: use the status of the error page's own response.
    FromPage,
    /// `=200`: use the given status.
    Fixed(u16),
}

#[derive(Clone, Debug)]
pub(crate) struct AddHeader {
    pub(crate) name: HeaderName,
    pub(crate) value: VariableTemplate,
    pub(crate) always: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct SetHeader {
    pub(crate) name: HeaderName,
    pub(crate) value: VariableTemplate,
}

/// An `allow` or `deny` rule.
#[derive(Clone, Debug)]
pub(crate) struct AccessRule {
    pub(crate) allow: bool,
    /// The network that the rule matches, or `None` for `all`.
    pub(crate) network: Option<IpNetwork>,
}

impl AccessRule {
    pub(crate) fn matches(&self, ip: IpAddr) -> bool {
        self.network.is_none_or(|network| network.contains(ip))
    }
}

/// A parsed `resolver ADDRESS… [valid=TIME]` directive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResolverConf {
    /// Name server hosts and ports. Host names are resolved at startup.
    pub(crate) servers: Vec<(String, u16)>,
    pub(crate) valid: Option<Duration>,
    pub(crate) origin: Origin,
}

/// An `access_log` directive. Output always goes to stdout, regardless of the path.
#[derive(Clone, Debug)]
pub(crate) struct AccessLog {
    pub(crate) format: Arc<AccessLogFormat>,
    /// The `if=` condition. A request is logged only if the condition's value is neither empty nor
    /// `0`.
    pub(crate) condition: Option<VariableTemplate>,
}

/// A parsed `log_format` directive.
#[derive(Debug)]
pub(crate) struct AccessLogFormat {
    pub(crate) template: VariableTemplate,
    pub(crate) escape: LogEscape,
}

/// How variable values are escaped in a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogEscape {
    /// Escapes quotes, backslashes and non-printable bytes as `\xXX`.
    Default,
    Json,
    None,
}

/// Conditions of `proxy_next_upstream`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NextUpstream(u16);

impl NextUpstream {
    pub(super) const OFF: Self = Self(0);
    pub(crate) const ERROR: Self = Self(1);
    pub(crate) const TIMEOUT: Self = Self(1 << 1);
    pub(crate) const INVALID_HEADER: Self = Self(1 << 2);
    pub(crate) const NON_IDEMPOTENT: Self = Self(1 << 3);
    const STATUSES: [(u16, u16); 7] = [
        (500, 1 << 4),
        (502, 1 << 5),
        (503, 1 << 6),
        (504, 1 << 7),
        (403, 1 << 8),
        (404, 1 << 9),
        (429, 1 << 10),
    ];

    /// Returns the `http_NNN` condition for a status, or `None` if there is none.
    pub(crate) fn from_status(status: u16) -> Option<Self> {
        let found = Self::STATUSES.iter().find(|(code, _)| *code == status);
        found.map(|(_, bit)| Self(*bit))
    }

    pub(crate) fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns true if all conditions in `other` are set.
    pub(crate) fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

impl Default for NextUpstream {
    fn default() -> Self {
        Self::ERROR.with(Self::TIMEOUT)
    }
}

/// How the `Location` header of an upstream response is rewritten.
#[derive(Clone, Debug)]
pub(crate) enum ProxyRedirect {
    Off,
    Default,
    Rules(Arc<Vec<(VariableTemplate, VariableTemplate)>>),
}

/// Returns the upstream response headers to hide from the client (`proxy_hide_header`,
/// `proxy_pass_header`).
pub(super) fn default_hidden(hide: &[HeaderName], pass: &[HeaderName]) -> Arc<Vec<HeaderName>> {
    const ALWAYS: [&str; 8] = [
        "date",
        "server",
        "x-pad",
        "x-accel-expires",
        "x-accel-redirect",
        "x-accel-limit-rate",
        "x-accel-buffering",
        "x-accel-charset",
    ];
    let mut hidden: Vec<HeaderName> = ALWAYS.map(HeaderName::from_static).into();
    hidden.retain(|name| !pass.contains(name));
    hidden.extend(hide.iter().cloned());
    Arc::new(hidden)
}

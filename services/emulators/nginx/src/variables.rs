//! Names of nginx's built-in variables, as listed in each module's documentation.

use http::header::HeaderName;

/// A variable reference, resolved by name when the configuration is loaded.
#[derive(Clone, Debug)]
pub(crate) enum RequestVariable {
    /// A built-in variable with a fixed name, as opposed to a prefix family such as `$arg_…`.
    Named(Named),
    Argument(Box<str>),
    Cookie(Box<str>),
    RequestHeader(HeaderName),
    SentHeader(HeaderName),
    UpstreamHeader(HeaderName),
    /// A regular expression capture, `$1` to `$9`.
    Capture(u8),
    /// Slot index of a variable defined by `set`, `map` or a named capture.
    Slot(usize),
}

macro_rules! named {
    ($($name:ident)*) => {
        /// A built-in variable with a fixed name.
        #[allow(non_camel_case_types)] // The variants use nginx's names.
        #[derive(Clone, Copy, Debug)]
        pub(crate) enum Named {
            $($name,)*
        }

        const NAMED: &[(&str, Named)] = &[$((stringify!($name), Named::$name),)*];
    };
}

named! {
    args query_string binary_remote_addr body_bytes_sent bytes_sent connection connection_requests
    connection_time content_length content_type document_root realpath_root host hostname is_args
    msec nginx_version pid pipe proxy_add_x_forwarded_for proxy_host proxy_port remote_addr
    realip_remote_addr remote_port realip_remote_port request request_body request_completion
    request_filename request_id request_length request_method request_time request_uri scheme
    server_addr server_name server_port server_protocol status time_iso8601 time_local
    upstream_addr upstream_bytes_received upstream_bytes_sent upstream_connect_time
    upstream_header_time upstream_response_length upstream_response_time upstream_status uri
    document_uri gzip_ratio http2 https limit_rate proxy_protocol_addr remote_user ssl_cipher
    ssl_protocol tcpinfo_rcv_space tcpinfo_rtt tcpinfo_rttvar tcpinfo_snd_cwnd
    upstream_cache_status upstream_queue_time
}

pub(crate) fn names<'a>() -> impl Iterator<Item = &'a str> {
    NAMED.iter().map(|(name, _)| *name)
}

/// Returns the built-in variable with the lowercase `name`, if any.
pub(crate) fn builtin(name: &str) -> Option<RequestVariable> {
    use RequestVariable as V;
    let header = |name: &str| HeaderName::from_bytes(name.replace('_', "-").as_bytes()).ok();
    if let Some(rest) = name.strip_prefix("http_") {
        header(rest).map(V::RequestHeader)
    } else if let Some(rest) = name.strip_prefix("sent_http_") {
        header(rest).map(V::SentHeader)
    } else if let Some(rest) = name.strip_prefix("upstream_http_") {
        header(rest).map(V::UpstreamHeader)
    } else if let Some(rest) = name.strip_prefix("arg_") {
        Some(V::Argument(rest.into()))
    } else if let Some(rest) = name.strip_prefix("cookie_") {
        Some(V::Cookie(rest.into()))
    } else if let [digit @ b'1'..=b'9'] = name.as_bytes() {
        Some(V::Capture(digit - b'0'))
    } else {
        let found = NAMED.iter().find(|(known, _)| *known == name);
        found.map(|(_, named)| V::Named(*named))
    }
}

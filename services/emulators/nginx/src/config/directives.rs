//! The known nginx directives, their contexts and their support status.
//!
//! Contexts follow nginx's reference documentation. To support a directive that sets one inherited
//! value, move it to [`settings`]. Move any other to `HANDLED` and parse it with its context.

use squall_host::pattern;

use super::contexts::{
    DirectiveContexts, EVENTS, HS, HSL, HSLI, HTTP, IF, LOCATION, MAIN, NO_VISIBLE_EFFECT,
    REPEATABLE, REWRITE, SERVER, UPSTREAM,
};
use super::settings;

const SWITCH: &str = "on|off";
const TEMP_PATH: &str = "<word> [<positive>] [<positive>] [<positive>]";
const PROTOCOLS: &str = "SSLv2|SSLv3|TLSv1|TLSv1.1|TLSv1.2|TLSv1.3…";

/// How the emulator treats a directive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DirectiveSupport {
    Handled,
    /// The directive only tunes real nginx, so it is accepted and reported as ignored. Holds its
    /// argument syntax.
    Ignored(&'static str),
    /// Not supported. Holds the behaviour that goes untested if the directive is removed.
    Unsupported(&'static str),
}

/// Returns the support status and contexts of directive `name`, or `None` if nginx has no such
/// directive.
pub(super) fn find(name: &str) -> Option<(DirectiveSupport, DirectiveContexts)> {
    if let Some((_, contexts)) = handled().find(|(known, _)| *known == name) {
        return Some((DirectiveSupport::Handled, *contexts));
    }
    if let Some((_, contexts, usage)) = IGNORED.iter().find(|(known, ..)| *known == name) {
        return Some((DirectiveSupport::Ignored(usage), *contexts));
    }
    let refused = UNSUPPORTED.iter().find(|(known, _)| pattern::text(known, name));
    refused.map(|(_, lost)| (DirectiveSupport::Unsupported(lost), DirectiveContexts::MAX))
}

/// Returns true if the directive takes a block.
pub(super) fn has_block(name: &str, context: DirectiveContexts) -> bool {
    let blocks = ["events", "http", "if", "location", "map", "server", "types", "upstream"];
    blocks.contains(&name) && context != UPSTREAM
}

/// Returns true for an ignored directive that nginx allows only once per block. Duplicates of
/// supported directives are detected where they are parsed.
pub(super) fn is_unique_ignored(name: &str) -> bool {
    matches!(find(name), Some((DirectiveSupport::Ignored(_), contexts)) if contexts & REPEATABLE == 0)
}

fn handled() -> impl Iterator<Item = &'static (&'static str, DirectiveContexts)> {
    HANDLED.iter().chain(settings::DIRECTIVES).chain(DEFAULT_VALUE_ONLY)
}

/// Lists every directive with its support status, for documentation.
pub fn supported() -> Vec<(String, String)> {
    let handled = HANDLED.iter().chain(settings::DIRECTIVES).map(|(name, _)| (*name, "supported"));
    let switched_off = DEFAULT_VALUE_ONLY.iter().map(|(name, _)| (*name, "default value only"));
    let without_effect = IGNORED.iter().map(|(name, ..)| (*name, "ignored"));
    let accepted = handled.chain(switched_off).chain(without_effect);
    let refused = UNSUPPORTED.iter();
    let refused =
        refused.map(|(name, lost)| (*name, format!("unsupported: the run does not cover {lost}")));
    let accepted = accepted.map(|(name, here)| (name, here.to_owned()));
    accepted.chain(refused).map(|(name, here)| (name.to_owned(), here)).collect()
}

/// Directives with dedicated parsing code. Simple inherited values are declared in [`settings`].
const HANDLED: &[(&str, DirectiveContexts)] = &[
    ("events", MAIN),
    ("http", MAIN),
    ("worker_connections", EVENTS),
    ("server", HTTP | UPSTREAM),
    ("upstream", HTTP),
    ("map", HTTP),
    ("log_format", HTTP),
    ("types", HSL),
    ("listen", SERVER),
    ("server_name", SERVER),
    ("location", SERVER | LOCATION),
    ("internal", LOCATION),
    ("if", SERVER | LOCATION),
    ("set", REWRITE),
    ("return", REWRITE),
    ("rewrite", REWRITE),
    ("break", REWRITE),
    ("root", HSLI),
    ("alias", LOCATION),
    ("index", HSL),
    ("try_files", SERVER | LOCATION),
    ("error_page", HSLI),
    ("add_header", HSLI),
    ("access_log", HSLI),
    ("allow", HSL),
    ("deny", HSL),
    ("stub_status", SERVER | LOCATION),
    ("resolver", HSL | UPSTREAM),
    ("large_client_header_buffers", HS),
    ("keepalive_timeout", HSL | UPSTREAM),
    ("proxy_pass", LOCATION | IF),
    ("proxy_http_version", HSL),
    ("proxy_set_header", HSL),
    ("proxy_hide_header", HSL),
    ("proxy_pass_header", HSL),
    ("proxy_redirect", HSL),
    ("proxy_method", HSL),
    ("http2", HS),
    ("zone", UPSTREAM),
    ("keepalive", UPSTREAM),
    ("least_conn", UPSTREAM),
    ("ip_hash", UPSTREAM),
    ("hash", UPSTREAM),
];

/// Directives that are supported only with their default value.
const DEFAULT_VALUE_ONLY: &[(&str, DirectiveContexts)] = &[
    ("proxy_cache", HSL),
    ("proxy_store", HSL),
    ("if_modified_since", HSL),
    ("autoindex", HSL),
    ("ssi", HSLI),
    ("satisfy", HSL),
    ("limit_rate", HSLI),
    ("auth_request", HSL),
    ("auth_basic", HSL),
];

/// Ignored directives, with their contexts and argument syntax.
const IGNORED: &[(&str, DirectiveContexts, &str)] = &[
    ("user", MAIN | NO_VISIBLE_EFFECT, "<word> [<word>]"),
    ("daemon", MAIN | NO_VISIBLE_EFFECT, SWITCH),
    ("master_process", MAIN | NO_VISIBLE_EFFECT, SWITCH),
    ("pid", MAIN | NO_VISIBLE_EFFECT, "<word>"),
    ("env", MAIN | REPEATABLE, "<word>"),
    ("lock_file", MAIN | NO_VISIBLE_EFFECT, "<word>"),
    ("pcre_jit", MAIN | NO_VISIBLE_EFFECT, SWITCH),
    ("thread_pool", MAIN | REPEATABLE, "<word> threads=<positive> [max_queue=<number>]"),
    ("timer_resolution", MAIN, "<time>"),
    ("worker_processes", MAIN, "auto|<number>"),
    ("worker_priority", MAIN, "<number>|-<number>"),
    ("worker_cpu_affinity", MAIN, "auto [<mask>] or <mask>…"),
    ("worker_rlimit_core", MAIN, "<length>"),
    ("worker_rlimit_nofile", MAIN, "<number>"),
    ("worker_shutdown_timeout", MAIN, "<time>"),
    ("working_directory", MAIN | NO_VISIBLE_EFFECT, "<word>"),
    ("debug_points", MAIN | NO_VISIBLE_EFFECT, "stop|abort"),
    (
        "error_log",
        MAIN | HSL | NO_VISIBLE_EFFECT | REPEATABLE,
        "<word> [debug|info|notice|warn|error|crit|alert|emerg]",
    ),
    ("use", EVENTS, "epoll"),
    ("multi_accept", EVENTS, SWITCH),
    ("accept_mutex", EVENTS, SWITCH),
    ("accept_mutex_delay", EVENTS, "<time>"),
    ("debug_connection", EVENTS | REPEATABLE, "<word>"),
    ("worker_aio_requests", EVENTS, "<number>"),
    ("aio", HSL, "on|off|threads|threads=<word>"),
    ("aio_write", HSL, SWITCH),
    ("sendfile", HSLI | NO_VISIBLE_EFFECT, SWITCH),
    ("sendfile_max_chunk", HSL | NO_VISIBLE_EFFECT, "<size>"),
    ("tcp_nopush", HSL | NO_VISIBLE_EFFECT, SWITCH),
    ("tcp_nodelay", HSL, SWITCH),
    ("directio", HSL, "off|<length>"),
    ("directio_alignment", HSL, "<length>"),
    ("output_buffers", HSL, "<positive> <size>"),
    ("postpone_output", HSL, "<size>"),
    ("read_ahead", HSL, "<size>"),
    ("server_tokens", HSL | NO_VISIBLE_EFFECT, "on|off|build"),
    ("server_names_hash_max_size", HTTP | NO_VISIBLE_EFFECT, "<number>"),
    ("server_names_hash_bucket_size", HTTP | NO_VISIBLE_EFFECT, "<number>"),
    ("types_hash_max_size", HSL | NO_VISIBLE_EFFECT, "<positive>"),
    ("types_hash_bucket_size", HSL | NO_VISIBLE_EFFECT, "<positive>"),
    ("variables_hash_max_size", HTTP | NO_VISIBLE_EFFECT, "<positive>"),
    ("variables_hash_bucket_size", HTTP | NO_VISIBLE_EFFECT, "<positive>"),
    ("map_hash_max_size", HTTP | NO_VISIBLE_EFFECT, "<number>"),
    ("map_hash_bucket_size", HTTP | NO_VISIBLE_EFFECT, "<number>"),
    ("proxy_headers_hash_max_size", HSL | NO_VISIBLE_EFFECT, "<positive>"),
    ("proxy_headers_hash_bucket_size", HSL | NO_VISIBLE_EFFECT, "<positive>"),
    ("connection_pool_size", HS, "<size>"),
    ("request_pool_size", HS, "<size>"),
    ("ignore_invalid_headers", HS, SWITCH),
    ("server_name_in_redirect", HSL, SWITCH),
    ("chunked_transfer_encoding", HSL, SWITCH),
    ("client_body_buffer_size", HSL, "<size>"),
    ("client_body_in_file_only", HSL, "on|off|clean"),
    ("client_body_in_single_buffer", HSL, SWITCH),
    ("client_body_temp_path", HSL, TEMP_PATH),
    ("keepalive_disable", HSL | REPEATABLE, "none|msie6|safari…"),
    ("lingering_close", HSL, "on|off|always"),
    ("lingering_time", HSL, "<time>"),
    ("lingering_timeout", HSL, "<time>"),
    ("reset_timedout_connection", HSL, SWITCH),
    ("send_lowat", HSL, "<size>"),
    ("log_not_found", HSL | NO_VISIBLE_EFFECT, SWITCH),
    ("log_subrequest", HSL | NO_VISIBLE_EFFECT, SWITCH),
    ("msie_padding", HSL, SWITCH),
    ("msie_refresh", HSL, SWITCH),
    ("max_ranges", HSL, "<number>"),
    (
        "expires",
        HSLI,
        "off|max|epoch|<seconds>|-<seconds>|@<seconds>|$<word> or modified <seconds>|-<seconds>",
    ),
    ("charset", HSLI, "<word>"),
    ("source_charset", HSLI, "<word>"),
    (
        "open_file_cache",
        HSL,
        "off or max=<positive> [inactive=<seconds>] or inactive=<seconds> max=<positive>",
    ),
    ("open_file_cache_errors", HSL, SWITCH),
    ("open_file_cache_min_uses", HSL, "<number>"),
    ("open_file_cache_valid", HSL, "<seconds>"),
    (
        "open_log_file_cache",
        HSL,
        "off or max=<positive> [inactive=<seconds>|min_uses=<positive>|valid=<seconds>…]",
    ),
    ("rewrite_log", HSLI | NO_VISIBLE_EFFECT, SWITCH),
    ("uninitialized_variable_warn", HSLI | NO_VISIBLE_EFFECT, SWITCH),
    // These apply only to FastCGI and TLS, which are not supported.
    ("fastcgi_temp_path", HSL, TEMP_PATH),
    ("uwsgi_temp_path", HSL, TEMP_PATH),
    ("scgi_temp_path", HSL, TEMP_PATH),
    ("ssl_buffer_size", HS, "<size>"),
    ("ssl_ciphers", HS, "<word>"),
    ("ssl_ecdh_curve", HS, "<word>"),
    ("ssl_prefer_server_ciphers", HS, SWITCH),
    ("ssl_protocols", HS | REPEATABLE, PROTOCOLS),
    ("ssl_session_cache", HS | REPEATABLE, "off|none or builtin|builtin:<number>|shared:<zone>…"),
    ("ssl_session_tickets", HS, SWITCH),
    ("ssl_session_timeout", HS, "<seconds>"),
    ("proxy_ssl_ciphers", HSL, "<word>"),
    ("proxy_ssl_name", HSL, "<word>"),
    ("proxy_ssl_protocols", HSL | REPEATABLE, PROTOCOLS),
    ("proxy_ssl_server_name", HSL, SWITCH),
    ("proxy_ssl_session_reuse", HSL, SWITCH),
    ("proxy_ssl_verify", HSL, SWITCH),
    // Responses are sent uncompressed, which clients must accept.
    ("gzip", HSLI, SWITCH),
    ("gzip_buffers", HSL, "<positive> <size>"),
    ("gzip_comp_level", HSL, "1|2|3|4|5|6|7|8|9"),
    ("gzip_disable", HSL | REPEATABLE, "<word>…"),
    ("gzip_http_version", HSL, "1.0|1.1"),
    ("gzip_min_length", HSL, "<size>"),
    (
        "gzip_proxied",
        HSL | REPEATABLE,
        "off|expired|no-cache|no-store|private|no_last_modified|no_etag|auth|any…",
    ),
    ("gzip_static", HSL, "on|off|always"),
    ("gzip_types", HSL | REPEATABLE, "<word>…"),
    ("gzip_vary", HSL, SWITCH),
    // Responses always stream through bounded buffers, regardless of these settings.
    ("proxy_buffering", HSL, SWITCH),
    ("proxy_buffers", HSL, "<positive> <size>"),
    ("proxy_busy_buffers_size", HSL, "<size>"),
    ("proxy_max_temp_file_size", HSL, "<size>"),
    ("proxy_temp_file_write_size", HSL, "<size>"),
    ("proxy_temp_path", HSL, TEMP_PATH),
    (
        "proxy_ignore_headers",
        HSL | REPEATABLE,
        "X-Accel-Redirect|X-Accel-Expires|X-Accel-Limit-Rate|X-Accel-Buffering|X-Accel-Charset|Expires|Cache-Control|Set-Cookie|Vary…",
    ),
    ("proxy_send_lowat", HSL, "<size>"),
    (
        "proxy_cache_path",
        HTTP | REPEATABLE,
        "<word> keys_zone=<zone>|levels=<word>|use_temp_path=on|use_temp_path=off|inactive=<time>|max_size=<length>|min_free=<length>|<tuning>…",
    ),
    ("proxy_cache_key", HSL, "<word>"),
    ("proxy_cache_valid", HSL | REPEATABLE, "<seconds> or any|<status>… <seconds>"),
    ("proxy_cache_bypass", HSL | REPEATABLE, "<word>…"),
    ("proxy_no_cache", HSL | REPEATABLE, "<word>…"),
    (
        "proxy_cache_use_stale",
        HSL | REPEATABLE,
        "off|error|timeout|invalid_header|updating|http_403|http_404|http_429|http_500|http_502|http_503|http_504…",
    ),
    ("proxy_cache_lock", HSL, SWITCH),
    ("proxy_cache_methods", HSL | REPEATABLE, "GET|HEAD|POST…"),
    ("proxy_cache_min_uses", HSL, "<number>"),
];

macro_rules! refused {
    ($($($name:literal)|+ => $lost:literal,)*) => { &[$($(($name, $lost),)+)*] };
}

/// Unsupported directives, each with the behaviour that goes untested if it is removed. `*` is a
/// wildcard.
const UNSUPPORTED: &[(&str, &str)] = refused! {
    "ssl" | "ssl_*" | "proxy_ssl_*" => "TLS",
    "http2_*" | "http3_*" | "quic_*" => "HTTP/2 and HTTP/3",
    "fastcgi_*" | "uwsgi_*" | "scgi_*" | "grpc_*" | "memcached_*" =>
        "FastCGI, uwsgi, SCGI, gRPC and memcached",
    "stream" | "mail" => "proxying of TCP, UDP and mail",
    "proxy_cache_*" | "proxy_store_access" | "slice" => "caching",
    "limit_*" | "proxy_limit_rate" | "max_headers" => "limits on rates, requests and connections",
    "auth_*" | "secure_link*" | "userid_*" | "valid_referers" | "referer_hash_max_size"
    | "disable_symlinks" => "authentication and access checks",
    "realip_*" | "real_ip_header" | "real_ip_recursive" | "set_real_ip_from" =>
        "client addresses from other proxies",
    "health_*" | "match" | "least_time" | "sticky" | "sticky_*" | "queue" | "ntlm" | "state" | "api"
    | "api_*" | "status" | "status_*" | "zone_sync*" | "session_log*" | "f4f" | "hls"
    | "internal_redirect*" | "proxy_allow_upstream" | "proxy_request_dynamic" | "proxy_bind_dynamic"
    | "client_body_in_memory" => "health checks and other parts of NGINX Plus",
    "random" => "random load balancing",
    "mirror" | "mirror_*" | "post_action" => "request mirroring",
    "proxy_cookie_*" => "cookie rewriting",
    "ssi_*" | "sub_filter*" | "xslt_*" | "image_filter*" | "gunzip*" | "add_trailer"
    | "add_before_body" | "add_after_body" | "addition_types" | "charset_map" | "charset_types"
    | "override_charset" | "subrequest_output_buffer_size" | "proxy_set_body" =>
        "changes to bodies and trailers",
    "geo" | "geoip_*" | "split_clients" | "modern_browser" | "ancient_browser" =>
        "variables from geolocation, traffic splitting or browser detection",
    "perl" | "perl_*" | "js_*" | "lua_*" | "*_by_lua*" => "scripts",
    "load_module" | "otel_*" | "opentelemetry_*" | "google_perftools_profiles" => "other modules",
    "autoindex_*" | "random_index" | "random_*" | "dav_*" | "create_full_put_path"
    | "min_delete_depth" | "mp4" | "mp4_*" | "flv" | "empty_gif" =>
        "directory listings, uploads and video streaming",
    "proxy_bind" | "proxy_force_ranges" | "early_hints" | "server_rewrite" | "if_none_match"
    | "absolute_path" => "its behaviour",
};

/// Returns the names of all known directives, excluding wildcard patterns.
pub(super) fn known() -> impl Iterator<Item = &'static str> {
    let read = handled().map(|(name, _)| *name);
    let read = read.chain(IGNORED.iter().map(|(name, ..)| *name));
    let refused = UNSUPPORTED.iter().map(|(name, _)| *name);
    read.chain(refused.filter(|name| !name.contains('*')))
}

#[cfg(test)]
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    handled().map(|(name, _)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_directive_is_listed_twice() {
        let mut names: Vec<&str> = handled().map(|(name, _)| *name).collect();
        names.extend(IGNORED.iter().map(|(name, ..)| name));
        names.extend(UNSUPPORTED.iter().map(|(name, _)| name));
        names.sort_unstable();
        let duplicates: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
        assert!(duplicates.is_empty(), "{duplicates:?}");
    }

    #[test]
    fn directive_lookup_returns_support_status() {
        assert_eq!(find("internal"), Some((DirectiveSupport::Handled, LOCATION)));
        assert_eq!(find("sendfile").unwrap().0, DirectiveSupport::Ignored(SWITCH));
        assert_eq!(find("ssl_certificate").unwrap().0, DirectiveSupport::Unsupported("TLS"));
        assert_eq!(
            find("rewrite_by_lua_file").unwrap().0,
            DirectiveSupport::Unsupported("scripts")
        );
        assert_eq!(find("prox_pass"), None);
    }
}

//! The parsed `haproxy.cfg`, with defaults applied and all references validated.
//!
//! | module | purpose |
//! |---|---|
//! | `read` | parses files into a [`Config`]: sections, defaults, cross-section validation |
//! | `context` | diagnostics collected while parsing |
//! | `value` | times, addresses, numbers |
//! | `global`, `resolvers` | the sections of the same name |
//! | `proxy`, `lines`, `keywords` | proxy sections: parsed form, parser, keyword support |
//! | `bind`, `server`, `checks`, `logs`, `stats` | the larger directives |
//! | `http`, `responses` | `mode http` directives and built-in responses |
//!
//! Line parsers return a `Diagnostic` if HAProxy or Squall rejects the line; `read` adds the
//! location.

/// Builds the diagnostic for a rejected line: `invalid!("'{word}' is not a port")`.
macro_rules! invalid {
    ($($text:tt)*) => { squall_host::diagnostic::Diagnostic::new(format!($($text)*)) };
}

/// Defines a struct and its `Default` impl. A field's default follows `=`; without one, the type's
/// default applies.
macro_rules! with_defaults {
    (
        $(#[$of_struct:meta])*
        $name:ident { $($(#[$of_field:meta])* $field:ident: $type:ty $(= $value:expr)?,)* }
    ) => {
        $(#[$of_struct])*
        #[derive(Clone, Debug)]
        pub(crate) struct $name { $($(#[$of_field])* pub(crate) $field: $type,)* }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: with_defaults!(@value $($value)?),)* }
            }
        }
    };
    (@value) => { Default::default() };
    (@value $value:expr) => { $value };
}

pub(crate) mod bind;
pub(crate) mod checks;
pub(crate) mod context;
pub(crate) mod fields;
pub(crate) mod global;
pub(crate) mod http;
mod keywords;
mod lines;
pub(crate) mod logs;
pub(crate) mod proxy;
mod read;
pub(crate) mod resolvers;
pub(crate) mod responses;
pub(crate) mod server;
pub(crate) mod stats;
pub(crate) mod value;

pub(crate) use global::Global;
pub(crate) use proxy::{BalanceAlgorithm, HashFunction, ProxyConfig, ProxyMode, SectionKind};
pub(crate) use read::load;
pub(crate) use resolvers::ResolversConfig;
pub(crate) use server::ServerConfig;

/// Lists every configuration keyword with its support status, for documentation.
pub fn supported() -> Vec<(String, String)> {
    let proxies = keywords::KEYWORDS.supported("").chain(keywords::OPTIONS.supported("option "));
    let servers = server::OPTIONS.supported("server … ");
    proxies.chain(servers).chain(global::KEYWORDS.supported("global: ")).collect()
}

/// A validated HAProxy configuration.
#[derive(Clone, Debug)]
pub struct Config {
    pub(crate) global: Global,
    /// All `frontend`, `backend` and `listen` sections, in file order.
    pub(crate) proxies: Vec<ProxyConfig>,
    pub(crate) resolvers: Vec<ResolversConfig>,
}

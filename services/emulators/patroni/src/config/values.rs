//! Scalar value types of `patroni.yml`, with their validation.

use std::hash::Hash;
use std::net::SocketAddr;
use std::str::FromStr;

use indexmap::IndexMap;
use serde::{Deserialize, Deserializer};
use squall_etcd_client::EtcdEndpoints;
use squall_yaml::{InvalidValue, nearest, scalar};

use super::address::{self, ListenAddresses};
use super::options;

/// Unwraps a validated value into its plain Rust type, such as a `Flag` into a `bool`.
pub(super) trait PlainValue {
    type Of;

    fn plain(self) -> Self::Of;
}

/// Deserializes a value as `T` and unwraps it, for serde's `deserialize_with`.
pub(super) fn plain<'de, T: PlainValue + Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T::Of, D::Error> {
    T::deserialize(deserializer).map(T::plain)
}

impl<T: PlainValue> PlainValue for Option<T> {
    type Of = Option<T::Of>;

    fn plain(self) -> Self::Of {
        self.map(T::plain)
    }
}

impl<T: PlainValue> PlainValue for Vec<T> {
    type Of = Vec<T::Of>;

    fn plain(self) -> Self::Of {
        self.into_iter().map(T::plain).collect()
    }
}

impl<K: Hash + Eq, T: PlainValue> PlainValue for IndexMap<K, T> {
    type Of = IndexMap<K, T::Of>;

    fn plain(self) -> Self::Of {
        let plain = self.into_iter().map(|(key, value)| (key, value.plain()));
        plain.collect()
    }
}

/// Declares scalar value types, each with its parser.
macro_rules! values {
    ($($(#[$attribute:meta])* $name:ident($type:ty), $what:literal, $example:literal, $read:expr;)+) => {$(
        $(#[$attribute])*
        pub(super) struct $name(pub(super) $type);

        impl FromStr for $name {
            type Err = InvalidValue;

            fn from_str(text: &str) -> Result<Self, InvalidValue> {
                let read: fn(&str) -> Result<$type, String> = $read;
                Ok(Self(read(text)?))
            }
        }

        impl PlainValue for $name {
            type Of = $type;

            fn plain(self) -> $type {
                self.0
            }
        }

        scalar!(read $name, $what, [$example]);
    )+};
}

values! {
    /// A name that is used as part of an etcd key.
    Name(String), "a name", "pg-0", |text| if text.is_empty() || text.contains(['/', '\n', '\'', '\\', ',', ' ']) {
        Err(format!("invalid name `{text}`: a name must not be empty or contain spaces, line breaks, `/`, `\\`, `'` or `,`"))
    } else {
        Ok(text.to_owned())
    };
    /// One etcd endpoint, or a comma-separated list.
    Host(String), "an address", "etcd:2379", |text| match text.parse::<EtcdEndpoints>() {
        Ok(_) => Ok(text.to_owned()),
        Err(why) => Err(why.to_string()),
    };
    /// A boolean in any PostgreSQL or YAML spelling.
    #[derive(Clone, Copy, Default)]
    Flag(bool), "a boolean", "true", |text| match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "1" => Ok(true),
        "false" | "off" | "no" | "0" => Ok(false),
        _ => Err(format!("invalid boolean `{text}`: expected true or false")),
    };
    Positive(u64), "a whole number", "30", |text| match text.trim().parse() {
        Ok(0) => Err("the value must be at least 1".to_owned()),
        Ok(number) => Ok(number),
        Err(_) => Err(format!("invalid integer `{text}`")),
    };
    /// A command, split into arguments.
    Command(Vec<String>), "a command", "/bin/true", |text| {
        options::split_args(text).map_err(|why| format!("`{text}`: {why}"))
    };
    Line(String), "a line", "host all all 0.0.0.0/0 scram-sha-256", |text| if text.contains(['\n', '\0']) {
        Err("the value must be a single line".to_owned())
    } else {
        Ok(text.to_owned())
    };
    Directory(String), "a directory", "/data", |text| if text.starts_with('/') {
        Ok(text.trim_end_matches('/').to_owned())
    } else {
        Err("expected an absolute path".to_owned())
    };
    /// The name of a PostgreSQL parameter.
    Setting(String), "a setting", "max_connections", |text| {
        let odd = |c: char| !(c.is_ascii_alphanumeric() || c == '_' || c == '.');
        if text.is_empty() || text.contains(odd) || text.starts_with(|c: char| c.is_ascii_digit()) {
            Err(format!("`{text}` is not a valid PostgreSQL setting name"))
        } else {
            Ok(text.to_owned())
        }
    };
    /// A watchdog mode. `required` is rejected because the emulator has no watchdog.
    #[derive(Clone)]
    Watch(()), "a mode", "automatic", |text| match text {
        "off" | "false" | "automatic" => Ok(()),
        "required" => Err("the emulator has no watchdog".to_owned()),
        _ => Err("expected `off`, `automatic` or `required`".to_owned()),
    };
    /// The etcd key prefix that precedes the cluster name (`scope`), with leading and trailing
    /// slashes.
    Namespace(String), "a name", "service", |text| Ok(match text.trim_matches('/') {
        "" => "/".to_owned(),
        inner => format!("/{inner}/"),
    });
    /// An option of `CREATE ROLE`.
    RoleOption(String), "an option", "createdb", |text| {
        if text.contains(|c: char| !(c.is_ascii_alphanumeric() || c == ' ')) {
            Err("invalid option: expected a keyword such as `createdb`".to_owned())
        } else {
            Ok(text.to_uppercase())
        }
    };
    /// A user-defined tag. A near match of a built-in tag is rejected as a typo.
    OwnTag(String), "a tag", "datacenter", |text| match nearest(text, TAGS) {
        Some(near) => Err(format!("unknown tag\ndid you mean `{near}`?")),
        None => Ok(text.to_owned()),
    };
    ApiListen(SocketAddr), "an address", "0.0.0.0:8008", |text| Ok(address::listen(text, 8008)?.first);
    ApiConnect(String), "an address", "pg-0:8008", |text| address::connect(text, 8008);
    ListenOn(ListenAddresses), "an address", "0.0.0.0:5432", |text| address::listen(text, 5432);
    Connect(String), "an address", "pg-0:5432", |text| address::connect(text, 5432);
}

/// The built-in tags that the agent interprets.
const TAGS: [&str; 6] =
    ["nofailover", "failover_priority", "nosync", "noloadbalance", "clonefrom", "replicatefrom"];

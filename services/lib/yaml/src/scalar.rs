//! Support for types that are written as one scalar, such as `50/s`, `20s` or `5`.

use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

use serde::de::{Deserializer, Error, Unexpected, Visitor};

use crate::problems::InvalidValue;

/// Implements `Deserialize`, `Serialize` and `JsonSchema` for a type that is written as one scalar.
///
/// The type needs `FromStr`, with a string or an [`InvalidValue`](crate::InvalidValue) as its
/// error, and `Display`. Put `read` before the type to omit serialization. The description and
/// examples appear in errors and in the schema. Optional trailing closures for parsing and
/// formatting generate the two trait impls.
///
/// ```
/// #[derive(Debug)]
/// struct Rate(u32);
///
/// impl std::str::FromStr for Rate {
///     type Err = squall_yaml::InvalidValue;
///
///     fn from_str(text: &str) -> Result<Self, Self::Err> {
///         let per_s = text.strip_suffix("/s").and_then(|number| number.parse().ok());
///         per_s.map(Self).ok_or_else(Self::Err::default)
///     }
/// }
///
/// squall_yaml::scalar!(read Rate, "a rate", ["50/s"]);
///
/// let error = squall_yaml::read::<Rate>("a.yaml", "fast").unwrap_err();
/// assert_eq!(error.to_string(), "a.yaml:1: expected a rate such as `50/s`, found \"fast\"");
/// ```
#[macro_export]
macro_rules! scalar {
    (
        read $type:ty, $what:literal, [$($example:literal),+],
        |$text:ident| $read:expr $(,)?
    ) => {
        $crate::scalar!(read $type, $what, [$($example),+]);

        impl ::std::str::FromStr for $type {
            type Err = $crate::InvalidValue;

            fn from_str($text: &str) -> ::std::result::Result<Self, Self::Err> {
                $read
            }
        }
    };
    (
        $type:ty, $what:literal, [$($example:literal),+],
        |$text:ident| $read:expr, |$own:ident| $write:expr $(,)?
    ) => {
        $crate::scalar!(read $type, $what, [$($example),+], |$text| $read);

        impl ::std::fmt::Display for $type {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                let $own = self;
                ::std::write!(f, "{}", $write)
            }
        }

        $crate::scalar!(write $type);
    };
    (write $type:ty) => {
        impl $crate::private::Serialize for $type {
            fn serialize<S: $crate::private::Serializer>(
                &self,
                serializer: S,
            ) -> ::std::result::Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
    };
    (read $type:ty, $what:literal, [$($example:literal),+]) => {
        impl<'de> $crate::private::Deserialize<'de> for $type {
            fn deserialize<D: $crate::private::Deserializer<'de>>(
                deserializer: D,
            ) -> ::std::result::Result<Self, D::Error> {
                $crate::private::read_scalar(deserializer, $what, &[$($example),+])
            }
        }

        impl $crate::private::JsonSchema for $type {
            fn schema_name() -> ::std::borrow::Cow<'static, str> {
                ::std::stringify!($type).into()
            }

            fn json_schema(_: &mut $crate::private::SchemaGenerator) -> $crate::private::Schema {
                $crate::private::scalar_schema($what, &[$($example),+])
            }
        }
    };
    ($type:ty, $what:literal, [$($example:literal),+]) => {
        $crate::scalar!(read $type, $what, [$($example),+]);
        $crate::scalar!(write $type);
    };
}

/// Deserializes a scalar with `FromStr`. Used by [`scalar!`].
pub fn read_scalar<'de, T, D>(
    deserializer: D,
    what: &'static str,
    examples: &'static [&'static str],
) -> Result<T, D::Error>
where
    T: FromStr<Err: Into<InvalidValue>>,
    D: Deserializer<'de>,
{
    deserializer.deserialize_str(ScalarVisitor { what, examples, read: PhantomData })
}

/// Formats a description with examples: ``a rate such as `50/s` ``.
pub(crate) fn described(what: &str, examples: &[&str]) -> String {
    format!("{what} such as `{}`", examples.join("` or `"))
}

struct ScalarVisitor<T> {
    what: &'static str,
    examples: &'static [&'static str],
    read: PhantomData<T>,
}

impl<T: FromStr<Err: Into<InvalidValue>>> Visitor<'_> for ScalarVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&described(self.what, self.examples))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        text.parse().map_err(|error: T::Err| {
            let InvalidValue { message, help } = error.into();
            match (message.is_empty(), help.is_empty()) {
                (true, _) => E::invalid_value(Unexpected::Str(text), &self),
                (false, true) => E::custom(message),
                // The deserializer treats text after the first line as the help.
                (false, false) => E::custom(format!("{message}\n{help}")),
            }
        })
    }

    fn visit_bool<E: Error>(self, truth: bool) -> Result<T, E> {
        self.visit_str(&truth.to_string())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }
}

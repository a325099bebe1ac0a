//! Helper types that serde lacks: line numbers, one-or-many, alternatives, merged mappings and
//! ordered maps.
//!
//! The deserializer recognizes them by name, so they work only with this crate.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, SerializeTupleStruct, Serializer};

pub(crate) const LOCATED: &str = "squall_yaml::Located";
pub(crate) const MANY: &str = "squall_yaml::Many";
pub(crate) const EITHER: &str = "squall_yaml::Either";
pub(crate) const SUPPORTED: &str = "squall_yaml::SupportedValue";
pub(crate) const WITH: &str = "squall_yaml::With";
pub(crate) const WITHOUT_EFFECT: &str = "squall_yaml::WithoutEffect";

/// The field name that accepts extension keys.
pub(crate) const EXTENSIONS: &str = "x-*";

/// A value with its line number, for errors from later validation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Located<T> {
    /// The 1-based line of the value's key, or of the value if it has no key.
    pub line: u32,
    pub value: T,
}

impl<T> Deref for Located<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> From<T> for Located<T> {
    fn from(value: T) -> Self {
        Self { line: 0, value }
    }
}

/// One value or a list of values: `target: a` or `target: [a, b]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingleOrMany<T>(pub Vec<T>);

impl<T> Default for SingleOrMany<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

/// A value with two alternative forms. For three, use `Either<A, Either<B, C>>`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Either<A, B> {
    Left(A),
    Right(B),
}

/// The fields of two types in one mapping, as in `{at: 5s, kill: db}`. serde's `flatten` would lose
/// line numbers and unknown keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MergedFields<A, B> {
    /// A struct with the shared fields.
    pub common: A,
    /// A struct or enum that is read from the remaining entries.
    pub own: B,
}

/// A mapping with arbitrary keys, in file order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderedMap<K, V>(pub Vec<(K, V)>);

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

/// A value of which `T` accepts only the supported forms. A custom error of `T` is the reason why the
/// input is not supported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename = "squall_yaml::SupportedValue")]
pub struct SupportedValue<T>(pub T);

/// A key that is valid in the format but unsupported, so using it is an error. Several keys can
/// share a field with `#[serde(rename = "one", alias = "other")]`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnsupportedKey;

/// A key that is accepted with any value and ignored. [`FileProblems::without_effect`] lists its
/// location. A field renamed to `x-*` accepts all keys with that prefix without listing them.
///
/// [`FileProblems::without_effect`]: crate::FileProblems::without_effect
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WithoutEffect;

/// Defines types like [`UnsupportedKey`] with a reason and optional help text.
///
/// ```
/// squall_yaml::unsupported! { NoTls = "TLS is not emulated", "remove this key"; }
///
/// let error = squall_yaml::read::<NoTls>("a.yaml", "a.pem").unwrap_err();
/// assert_eq!(error.to_string(), "a.yaml:1: not supported: TLS is not emulated\n    help: remove this key");
/// ```
#[macro_export]
macro_rules! unsupported {
    ($($visible:vis $name:ident = $why:literal $(, $help:literal)?;)+) => {$(
        #[doc = ::std::concat!("Not supported: ", $why, ".")]
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        $visible struct $name;

        impl<'de> $crate::private::Deserialize<'de> for $name {
            fn deserialize<D: $crate::private::Deserializer<'de>>(
                deserializer: D,
            ) -> ::std::result::Result<Self, D::Error> {
                $crate::private::reject(deserializer, ::std::concat!($why $(, "\n", $help)?))
            }
        }
    )+};
}

/// Returns the error for an unsupported key. Further lines of `reason` are help.
pub fn reject<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    reason: &'static str,
) -> Result<T, D::Error> {
    struct Rejection<T>(&'static str, PhantomData<T>);

    impl<'de, T> Visitor<'de> for Rejection<T> {
        type Value = T;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("no value")
        }

        fn visit_newtype_struct<D: Deserializer<'de>>(self, _: D) -> Result<T, D::Error> {
            Err(D::Error::custom(self.0))
        }
    }

    deserializer.deserialize_newtype_struct(SUPPORTED, Rejection(reason, PhantomData))
}

/// A wrapper type such as [`Located`] or [`Either`]. The deserializer recognizes it by name and
/// supplies its components as a sequence.
trait Shape<'de>: Sized {
    const NAME: &'static str;

    fn from_parts<A: SeqAccess<'de>>(parts: A) -> Result<Self, A::Error>;

    fn read<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(Self::NAME, ShapeVisitor(PhantomData))
    }
}

struct ShapeVisitor<T>(PhantomData<T>);

impl<'de, T: Shape<'de>> Visitor<'de> for ShapeVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value that squall-yaml reads")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, parts: A) -> Result<T, A::Error> {
        T::from_parts(parts)
    }
}

fn next<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(parts: &mut A) -> Result<T, A::Error> {
    let part = parts.next_element()?;
    part.ok_or_else(|| A::Error::custom("the deserializer returned too few elements"))
}

impl<'de, T: Deserialize<'de>> Shape<'de> for Located<T> {
    const NAME: &'static str = LOCATED;

    fn from_parts<A: SeqAccess<'de>>(mut parts: A) -> Result<Self, A::Error> {
        Ok(Self { line: next(&mut parts)?, value: next(&mut parts)? })
    }
}

impl<'de, T: Deserialize<'de>> Shape<'de> for SingleOrMany<T> {
    const NAME: &'static str = MANY;

    fn from_parts<A: SeqAccess<'de>>(mut parts: A) -> Result<Self, A::Error> {
        let mut all = Vec::new();
        while let Some(one) = parts.next_element()? {
            all.push(one);
        }
        Ok(Self(all))
    }
}

impl<'de, A: Deserialize<'de>, B: Deserialize<'de>> Shape<'de> for Either<A, B> {
    const NAME: &'static str = EITHER;

    fn from_parts<P: SeqAccess<'de>>(mut parts: P) -> Result<Self, P::Error> {
        // The deserializer saves the first type's error.
        match next(&mut parts) {
            Ok(value) => Ok(Self::Left(value)),
            Err(_) => next(&mut parts).map(Self::Right),
        }
    }
}

impl<'de, A: Deserialize<'de>, B: Deserialize<'de>> Shape<'de> for MergedFields<A, B> {
    const NAME: &'static str = WITH;

    fn from_parts<P: SeqAccess<'de>>(mut parts: P) -> Result<Self, P::Error> {
        Ok(Self { common: next(&mut parts)?, own: next(&mut parts)? })
    }
}

impl<'de> Shape<'de> for WithoutEffect {
    const NAME: &'static str = WITHOUT_EFFECT;

    fn from_parts<P: SeqAccess<'de>>(_: P) -> Result<Self, P::Error> {
        Ok(Self)
    }
}

macro_rules! deserialize {
    ($($shape:ident<$($part:ident),*>)*) => {$(
        impl<'de, $($part: Deserialize<'de>),*> Deserialize<'de> for $shape<$($part),*> {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Self::read(deserializer)
            }
        }
    )*};
}

deserialize! { Located<T> SingleOrMany<T> Either<A, B> MergedFields<A, B> WithoutEffect<> }

struct MapVisitor<K, V>(PhantomData<(K, V)>);

impl<'de, K: Deserialize<'de>, V: Deserialize<'de>> Visitor<'de> for MapVisitor<K, V> {
    type Value = OrderedMap<K, V>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<OrderedMap<K, V>, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(OrderedMap(entries))
    }
}

impl<'de, K: Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de> for OrderedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MapVisitor(PhantomData))
    }
}

impl<'de> Deserialize<'de> for UnsupportedKey {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(D::Error::custom("this key is not supported"))
    }
}

impl<T: Serialize> Serialize for Located<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(serializer)
    }
}

impl<T: Serialize> Serialize for SingleOrMany<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.as_slice() {
            [one] => one.serialize(serializer),
            all => all.serialize(serializer),
        }
    }
}

impl<A: Serialize, B: Serialize> Serialize for Either<A, B> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Left(value) => value.serialize(serializer),
            Self::Right(value) => value.serialize(serializer),
        }
    }
}

impl<A: Serialize, B: Serialize> Serialize for MergedFields<A, B> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut parts = serializer.serialize_tuple_struct(WITH, 2)?;
        parts.serialize_field(&self.common)?;
        parts.serialize_field(&self.own)?;
        parts.end()
    }
}

impl<K: Serialize, V: Serialize> Serialize for OrderedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

//! Quantity wrappers for use as fields in file formats.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use squall_yaml::{InvalidValue, scalar};

use crate::{BANDWIDTHS, Comparison, QuantityKind, SIZES, text};

/// Declares quantity wrappers, each with its inner type, parser, formatter, description and
/// examples.
macro_rules! quantities {
    (derive $derives:tt; $(
        $(#[$doc:meta])*
        $name:ident($of:ty) = $read:expr, |$value:ident| $write:expr, $what:literal, [$($example:literal),+];
    )*) => {$(
        $(#[$doc])*
        #[derive $derives]
        pub struct $name(pub $of);

        scalar!($name, $what, [$($example),+]);

        impl FromStr for $name {
            type Err = InvalidValue;

            fn from_str(text: &str) -> Result<Self, InvalidValue> {
                $read(text).map(Self)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let $value = &self.0;
                f.pad(&$write)
            }
        }

        impl From<$name> for $of {
            fn from(quantity: $name) -> Self {
                quantity.0
            }
        }

        impl From<$of> for $name {
            fn from(value: $of) -> Self {
                Self(value)
            }
        }
    )*};
}

quantities! {
    derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd);

    /// A duration: `200us`, `1.5s`, `1m30s`.
    Time(Duration) = crate::duration, |time| text::duration(*time),
        "a time", ["20s", "1m30s"];

    /// A percentage such as `25%`, stored as a fraction from 0 to 1.
    Share(f64) = crate::percent, |share| text::percent(*share),
        "a percentage", ["25%", "12.5%"];

    /// A size in bytes: `1500B`, `64kB`, `1MiB`.
    Bytes(u64) = crate::bytes, |bytes| text::amount(*bytes, &SIZES),
        "a size", ["64kB", "1MiB"];

    /// A bandwidth such as `10mbit` or `2MB/s`, stored in bytes per second.
    Bandwidth(u64) = crate::bandwidth, |bytes| text::amount(*bytes, &BANDWIDTHS),
        "a bandwidth", ["10mbit", "2MB/s"];

    /// A request rate such as `50/s` or `600/m`, stored as the interval between requests.
    Every(Duration) = crate::rate, |period| text::rate(*period),
        "a rate", ["50/s", "600/m"];

    /// A signed duration such as `-5m`, stored in nanoseconds.
    Offset(i64) = crate::offset_ns, |ns| text::signed(*ns),
        "a clock offset", ["-5m", "200ms"];

    /// A clock drift in parts per million: `100ppm`.
    Drift(f64) = crate::drift_ppm, |ppm| format!("{ppm}ppm"),
        "a drift", ["100ppm", "-50ppm"];
}

quantities! {
    derive(Clone, Debug, PartialEq);

    /// A condition on a percentage: `>= 99%`.
    ShareIs(Comparison) = condition(QuantityKind::Share), |is| is.to_string(),
        "a comparison with a percentage", ["100%", "> 99%", "40%..60%"];

    /// A condition on a duration: `< 1s`.
    TimeIs(Comparison) = condition(QuantityKind::Time), |is| is.to_string(),
        "a comparison with a time", ["< 1s", "1s..2s"];

    /// A condition on a count: `>= 100`.
    CountIs(Comparison) = condition(QuantityKind::Count), |is| is.to_string(),
        "a comparison with a number", ["0", ">= 100", "5..9"];
}

fn condition(kind: QuantityKind) -> impl Fn(&str) -> Result<Comparison, InvalidValue> {
    move |text| Comparison::read(text, kind)
}

//! PostgreSQL's configuration parameters: their names, valid values and effect in the emulator.
//!
//! Also used by programs that write `postgresql.conf`.

mod ranges;
mod table;
mod value;

use std::borrow::Cow;
use std::sync::LazyLock;

use rustc_hash::FxHashMap;

pub use value::{
    format_amount, in_base_unit, parse_bool, parse_duration_ms, parse_enum, parse_int, parse_size,
    unit, values_equal, vartype,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingKind {
    Bool,
    Int(i64, i64),
    /// A size. The field is the base unit in bytes.
    Size(i64),
    /// A duration. The field is the base unit in milliseconds.
    Time(i64),
    Real,
    Text,
    Enum(&'static [&'static str]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingEffect {
    Used,
    Reported,
    /// A setting that tunes the real server's performance and has no effect in the emulator.
    Tuning,
}

/// When a setting may change (`pg_settings.context`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingContext {
    Internal,
    Postmaster,
    /// The setting can change when the configuration is reloaded.
    Sighup,
    Backend,
    Superuser,
    User,
}

impl SettingContext {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Internal => "internal",
            Self::Postmaster => "postmaster",
            Self::Sighup => "sighup",
            Self::Backend => "superuser-backend",
            Self::Superuser => "superuser",
            Self::User => "user",
        }
    }
}

#[derive(Debug)]
pub struct PostgresSetting {
    pub name: &'static str,
    pub kind: SettingKind,
    /// The default value.
    pub default: &'static str,
    pub effect: SettingEffect,
    pub context: SettingContext,
}

impl PostgresSetting {
    /// Returns the minimum and maximum in the setting's base unit (`pg_settings.min_val`,
    /// `max_val`).
    pub fn range(&self) -> (i64, i64) {
        match self.kind {
            SettingKind::Int(low, high) => (low, high),
            _ => ranges::lookup(self),
        }
    }
}

type Named = FxHashMap<String, &'static PostgresSetting>;

/// Settings by lower-case name. Looked up several times per statement.
static BY_NAME: LazyLock<Named> = LazyLock::new(by_name); // process-wide: constants

fn by_name() -> Named {
    let named = |setting: &'static PostgresSetting| (setting.name.to_ascii_lowercase(), setting);
    table::SETTINGS.iter().map(named).collect()
}

/// Looks up a setting by case-insensitive name.
pub fn find(name: &str) -> Option<&'static PostgresSetting> {
    BY_NAME.get(&*lower_case(name)).copied()
}

/// Converts a name to lower case, without allocating if it already is.
pub fn lower_case(name: &str) -> Cow<'_, str> {
    if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
        name.to_ascii_lowercase().into()
    } else {
        name.into()
    }
}

/// Returns all settings, sorted case-insensitively by name.
pub fn all() -> impl Iterator<Item = &'static PostgresSetting> {
    table::SETTINGS.iter()
}

/// Returns true if the server accepts this setting name. Any name with a dot is accepted as an
/// extension's.
pub fn is_known(name: &str) -> bool {
    name.contains('.') || find(name).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_lookup_is_case_insensitive() {
        for setting in all() {
            let found = find(&setting.name.to_ascii_uppercase());
            assert_eq!(found.map(|found| found.name), Some(setting.name));
        }
    }
}

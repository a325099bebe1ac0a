//! Configuration parameters (GUCs) in a session: looking up their values and validating changes.

use std::collections::BTreeMap;

pub use squall_postgres_settings::*;

use crate::error::{PgError, Result, bail, pg_error};

/// Returns the error for an unrecognized parameter (42704).
pub fn unknown(name: &str) -> PgError {
    pg_error!("42704": "unrecognized configuration parameter \"{name}\"")
}

/// Looks up a parameter, and fails if it is unknown. Returns `None` for a custom parameter, which
/// accepts any value.
pub fn known(name: &str) -> Result<Option<&'static PostgresSetting>> {
    if is_known(name) { Ok(find(name)) } else { Err(unknown(name)) }
}

/// Returns a parameter's current value. `values` holds the non-default values by lower-case name.
pub fn lookup(values: &BTreeMap<String, String>, name: &str) -> Option<String> {
    let key = lower_case(name);
    let value = values.get(&*key);
    // The transaction's parameters default to the session's `default_transaction_*` values.
    match (&*key, value) {
        ("transaction_isolation", None) => return lookup(values, "default_transaction_isolation"),
        ("transaction_read_only", None) => return lookup(values, "default_transaction_read_only"),
        _ => {}
    }
    match (value, find(&key)) {
        (Some(value), Some(setting)) => Some(shown(setting, value)),
        (Some(value), None) => Some(value.clone()),
        (None, setting) => setting.map(|s| s.default.to_owned()),
    }
}

/// Normalizes a value as SHOW prints it: `on` for 1, `5s` for 5000 ms.
fn shown(setting: &PostgresSetting, value: &str) -> String {
    let on_off = |on| (if on { "on" } else { "off" }).to_owned();
    match setting.kind {
        SettingKind::Bool => parse_bool(value).map(on_off),
        SettingKind::Enum(words) => parse_enum(words, value).map(str::to_owned),
        SettingKind::Size(_) | SettingKind::Time(_) => format_amount(setting, value),
        SettingKind::Text if setting.name == "client_encoding" => Some("UTF8".to_owned()),
        SettingKind::Int(..) | SettingKind::Real | SettingKind::Text => None,
    }
    .unwrap_or_else(|| value.to_owned())
}

/// Checks that a session may set the parameter to this value.
pub fn check(name: &str, value: &str) -> Result<()> {
    let Some(setting) = known(name)? else {
        return Ok(());
    };
    let how = match setting.context {
        SettingContext::Internal => "",
        SettingContext::Postmaster => " without restarting the server",
        SettingContext::Sighup => " now",
        SettingContext::Backend => " after connection start",
        SettingContext::Superuser | SettingContext::User => {
            check_value(setting, value)?;
            return check_session(setting, value);
        }
    };
    Err(pg_error!("55P02": "parameter \"{}\" cannot be changed{how}", setting.name))
}

/// Rejects values that PostgreSQL accepts but whose behaviour the emulator does not implement.
fn check_session(setting: &PostgresSetting, value: &str) -> Result<()> {
    let name = setting.name;
    let changes_meaning = match name {
        "array_nulls" | "standard_conforming_strings" => parse_bool(value) == Some(false),
        // Only the default interval style and the `public` schema are supported.
        "IntervalStyle" => !value.eq_ignore_ascii_case("postgres"),
        "search_path" => !value.split(',').any(|one| one.trim().trim_matches('"') == "public"),
        "transform_null_equals" => parse_bool(value) == Some(true),
        "extra_float_digits" => parse_int(value) < Some(1),
        "DateStyle" if !value.to_ascii_lowercase().contains("iso") => {
            bail!(unsupported: "the date style {value}")
        }
        "client_encoding" => {
            // PostgreSQL compares only letters and digits (`clean_encoding_name`).
            let clean: String = value.chars().filter(char::is_ascii_alphanumeric).collect();
            match clean.to_ascii_lowercase().as_str() {
                "utf8" | "unicode" => false,
                _ => bail!(unsupported: "the encoding {value}"),
            }
        }
        _ => false,
    };
    if changes_meaning { bail!(unsupported: "{name} = {value}") } else { Ok(()) }
}

fn is_utc(zone: &str) -> bool {
    ["utc", "etc/utc", "gmt", "etc/gmt", "0"].contains(&zone.trim().to_ascii_lowercase().as_str())
}

/// Returns true if the setting selects an isolation level stricter than READ COMMITTED.
fn is_stricter(name: &str, value: &str) -> bool {
    name.ends_with("transaction_isolation") && !value.to_ascii_lowercase().starts_with("read")
}

/// Checks that a value is valid for the parameter's type and range.
pub fn check_value(setting: &PostgresSetting, value: &str) -> Result<()> {
    let name = setting.name;
    let invalid = || pg_error!("22023": "invalid value for parameter \"{name}\": \"{value}\"");
    let in_range = |number: i64| {
        let (low, high) = setting.range();
        let unit = unit(setting).map_or_else(String::new, |unit| format!(" {unit}"));
        if (low..=high).contains(&number) {
            Ok(())
        } else {
            Err(pg_error!(
                "22023": "{number}{unit} is outside the valid range for parameter \"{name}\" ({low} .. {high})"
            ))
        }
    };
    let is_valid = match setting.kind {
        SettingKind::Int(..) | SettingKind::Size(_) | SettingKind::Time(_) => {
            let number = parse_int(&in_base_unit(setting, value)).ok_or_else(invalid)?;
            return in_range(number);
        }
        SettingKind::Bool => parse_bool(value).is_some(),
        SettingKind::Real => value.trim().parse::<f64>().is_ok(),
        SettingKind::Text if name == "TimeZone" && !is_utc(value) => {
            bail!(unsupported: "the time zone {value}")
        }
        SettingKind::Text => true,
        SettingKind::Enum(words) if parse_enum(words, value).is_none() => {
            return Err(invalid().hint(format!("Available values: {}.", words.join(", "))));
        }
        SettingKind::Enum(_) if is_stricter(name, value) => bail!(unsupported: "{name} = {value}"),
        SettingKind::Enum(_) => true,
    };
    is_valid.then_some(()).ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_parameter_values_are_rejected() {
        assert!(check("statement_timeout", "5s").is_ok());
        assert_eq!(check("statement_timeout", "soon").unwrap_err().code, "22023");
        assert_eq!(check("nonsense", "1").unwrap_err().code, "42704");
        assert_eq!(
            check("work_mem", "10").unwrap_err().message,
            "10 kB is outside the valid range for parameter \"work_mem\" (64 .. 2147483647)"
        );
        assert_eq!(check("max_connections", "10").unwrap_err().code, "55P02");
        assert!(check("my.setting", "x").is_ok());
        assert!(check("timezone", "Etc/UTC").is_ok());
        assert_eq!(check("timezone", "Europe/Berlin").unwrap_err().code, "0A000");
        assert!(check("client_encoding", "'utf-8'").is_ok());
        assert_eq!(check("client_encoding", "latin1").unwrap_err().code, "0A000");
    }

    #[test]
    fn show_normalizes_values_like_postgresql() {
        let cases = [
            ("synchronous_commit", "0", "off"),
            ("synchronous_commit", "true", "on"),
            ("synchronous_commit", "LOCAL", "local"),
            ("fsync", "no", "off"),
            ("shared_buffers", "8192", "64MB"),
            ("work_mem", "1.5MB", "1536kB"),
            ("statement_timeout", "5000", "5s"),
            ("idle_session_timeout", "0", "0"),
            ("max_connections", "100", "100"),
        ];
        for (name, written, expected) in cases {
            let setting = find(name).unwrap();
            assert!(check_value(setting, written).is_ok(), "{name}={written}");
            let values = BTreeMap::from([(name.to_owned(), written.to_owned())]);
            assert_eq!(lookup(&values, name).as_deref(), Some(expected), "{name}={written}");
        }
        for (name, wrong) in
            [("synchronous_commit", "2"), ("wal_sender_timeout", "-1"), ("work_mem", "-1kB")]
        {
            assert!(check_value(find(name).unwrap(), wrong).is_err(), "{name}");
        }
    }

    #[test]
    fn every_parameter_default_is_a_valid_value() {
        for setting in all() {
            assert!(check_value(setting, setting.default).is_ok(), "{}", setting.name);
        }
    }
}

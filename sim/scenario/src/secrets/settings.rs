//! Decides which parts of a setting are masked whatever its name, and which stay readable.

use super::forms::{is_location, is_version, tokens};

/// A shorter value is more likely a word or a code, such as `production` or `en_US.UTF-8`.
const LONG_VALUE_BYTES: usize = 12;

/// A run of this many letters or digits is neither a word nor a quantity.
const LONG_RUN_BYTES: usize = 16;

/// Returns the parts of a value from an environment file or a Secret that may be secret. Reports and
/// signatures need the others: words, numbers, addresses, paths, and the rest of a URL.
pub(super) fn opaque_parts(value: &str) -> Vec<&str> {
    let value = value.trim();
    let is_one_word = !value.contains(char::is_whitespace);
    if is_one_word && (value.contains("://") || dsn_password(value).is_some()) {
        let rest = value.split_once("://").map_or(value, |(_, rest)| rest);
        let path = rest.find(['/', '?']).map_or("", |start| &rest[start..]);
        let parts = path.split(['/', '?', '&', '=', ';', ',', '#']);
        return parts.filter(|part| is_random(part) || is_uuid(part) || is_encoded(part)).collect();
    }
    let is_readable = is_one_word && (is_word(value) || is_quantity(value) || is_address(value));
    Vec::from_iter((value.len() >= LONG_VALUE_BYTES && !is_readable).then_some(value))
}

/// Returns the password of a data source name without a scheme, such as `app:PASSWORD@tcp(db)/app`.
pub(super) fn dsn_password(word: &str) -> Option<&str> {
    let (userinfo, address) = word.rsplit_once('@').filter(|_| !word.contains("://"))?;
    let (user, password) = userinfo.split_once(':')?;
    let host = address.split(['/', '?']).next()?;
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let is_server = has_port || host.ends_with(')') || address[host.len()..].starts_with('/');
    let is_literal = !password.is_empty() && !password.starts_with(['$', '{', '%']);
    // In `DSN=app:…` and `"app:…`, the user name follows other text.
    let has_user = user.ends_with(|c: char| c.is_alphanumeric());
    (is_server && is_literal && has_user).then_some(password)
}

fn is_word(value: &str) -> bool {
    let is_one_case =
        !value.chars().skip(1).any(char::is_uppercase) || !value.chars().any(char::is_lowercase);
    value.len() < LONG_RUN_BYTES && value.chars().all(char::is_alphabetic) && is_one_case
}

/// Returns true for a number, a duration, a date or a version.
fn is_quantity(value: &str) -> bool {
    let is_numeric = value.starts_with(|c: char| c.is_ascii_digit() || c == '-')
        && value.chars().all(|c| c.is_ascii_digit() || "+-.,:_/dhmsTZ".contains(c));
    // A key may consist of groups of digits.
    let is_key = value.split('-').all(|it| it.parse::<u32>().is_ok())
        && value.matches(char::is_numeric).count() >= LONG_RUN_BYTES;
    (is_numeric || is_version(value)) && !has_long_run(value) && !is_key
}

/// Returns true for a path, a host name, an image, an email address, or a list of them.
fn is_address(value: &str) -> bool {
    let is_path = ["/", "./", "../", "~/"].iter().any(|start| value.starts_with(start));
    let is_login = value.split_once(':').is_some_and(|(user, password)| {
        !user.contains(['.', '/'])
            && password.len() >= LONG_VALUE_BYTES
            && !password.contains(['.', '/', ':', ','])
    });
    (is_path || (is_location(value) && (!is_login || value.starts_with("sha256:"))))
        && value.chars().all(|c| c.is_alphanumeric() || "-_./:,@*~[]".contains(c))
        && (value.contains("sha256:") || !is_random(value))
}

fn is_random(part: &str) -> bool {
    has_long_run(part) || tokens(part).next().is_some()
}

fn has_long_run(text: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric()).any(|run| run.len() >= LONG_RUN_BYTES)
}

/// Returns true for percent-encoded Base64, as in a signed URL.
fn is_encoded(part: &str) -> bool {
    part.len() >= LONG_RUN_BYTES
        && ["%2B", "%3D"].iter().any(|it| part.to_ascii_uppercase().contains(it))
}

pub(super) fn is_uuid(part: &str) -> bool {
    part.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

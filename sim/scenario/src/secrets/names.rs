//! Classifies the names of variables, options and keys, and recognizes values that are common words.

/// Endings of a word that make a name secret: `PGPASSWORD`, `SECRET_KEY_BASE`.
const SECRET_WORDS: &str = "password passwd passphrase secret token credential credentials apikey";

/// Last words of secret names.
const SECRET_LAST_WORDS: &str =
    "auth authorization cookie key keys pass passwords pin pw pwd salt secrets";

/// Words that make a following `key` or `tokens` secret, even without a separator: `MASTERKEY`.
const SECRET_QUALIFIERS: &str =
    "access account admin api app auth encryption license master private secret session signing";

/// Trailing words that name an environment, a version or an encoding: `API_KEY_PROD`, `KEY_B64`.
const SUFFIX_WORDS: &str = "b base current dev development encoded hex json live local new old pem \
    previous prod production qa stage staging test v value";

/// Last words of names that describe a secret but do not contain it: `PASSWORD_FILE`.
const METADATA_WORDS: &str = "age algorithm audience days dir disabled domain enabled encryption \
    endpoint expiration expire expires expiry field file format header hours id interval issuer \
    length lifetime limit max method min minutes mode name path policy prefix provider ref \
    required route scope seconds size timeout ttl type uri url";

/// Words that make a following `key` or `pass` an ordinary setting.
const ORDINARY_QUALIFIERS: &str = "cache fastcgi foreign grpc hash idempotency label lock \
    memcached partition primary proxy public routing scgi sort topology uwsgi";

/// Last words of the names of accounts, databases and hosts.
const PUBLIC_WORDS: &str = "database db host hostname image name phase scenario user username";

/// Default passwords and settings that also occur in ordinary output.
const COMMON_WORDS: &str = "12345678 123456 admin basic bearer changeme database debug default \
    demo development disabled docker elastic emulator enabled error example failed false grafana \
    guest image local localhost mariadb minio mongo mongodb mysql none null optional pass passed \
    passwd password postgres postgresql production rabbitmq real redis requests required root \
    secret session staging stub test testing token true trust user";

/// Endings of names that denote a credential in an HTTP message, but not in a configuration file.
const CREDENTIAL_ENDINGS: &str =
    "authorization csrf jwt otp sessid session sessionid signature tokens xsrf";

/// Returns true if a variable, option or key with this name holds a secret.
pub(crate) fn is_secret_name(name: &str) -> bool {
    let mut words = words(name);
    while words.pop_if(|word| is_in(SUFFIX_WORDS, word)).is_some() {}
    let Some((last, others)) = words.split_last() else {
        return false;
    };
    let has = |word: &str| words.iter().any(|other| other == word);
    if has("webhook") && (last == "url" || last == "webhook") {
        return true;
    }
    if is_in(METADATA_WORDS, last) {
        return false;
    }
    let is_ordinary = match others.last() {
        Some(qualifier) => is_in(ORDINARY_QUALIFIERS, qualifier),
        None => is_in("key keys pwd", last),
    };
    let is_compound = ["pass", "auth"].iter().any(|end| last.ends_with(end))
        && !is_in("bypass compass oauth", last);
    let joined = words.concat();
    let stem = ["key", "keys", "tokens"].iter().find_map(|end| joined.strip_suffix(end));
    let is_qualified =
        stem.is_some_and(|stem| SECRET_QUALIFIERS.split(' ').any(|word| stem.ends_with(word)));
    let is_secret_word = |word: &String| SECRET_WORDS.split(' ').any(|end| word.ends_with(end));
    // Kubernetes defines `NAME_SERVICE_HOST` and `NAME_PORT_80_TCP` for every Service.
    let mut after_address = words.iter().rev().take_while(|word| !is_in("host port", word));
    after_address.any(is_secret_word)
        || is_qualified
        || ((is_in(SECRET_LAST_WORDS, last) || is_compound) && !is_ordinary)
}

/// Returns true if `key` holds a secret because it is in a map of secrets, such as `api_keys`.
pub(super) fn is_secret_entry(map: &str, key: &str) -> bool {
    is_plural(map)
        && is_secret_name(map)
        && is_secret_name(&format!("secret_{key}"))
        && !is_identifier_name(key)
}

pub(super) fn is_plural(name: &str) -> bool {
    name.ends_with(['s', 'S']) && !name.to_ascii_lowercase().ends_with("ss")
}

/// Returns true if an HTTP header, parameter or field with this name holds a credential.
pub fn is_credential_name(name: &str) -> bool {
    // The brackets of a form field such as `user[password]`.
    let name = name.replace("%5B", " ").replace("%5D", " ");
    let joined = words(&name).concat();
    is_secret_name(&name)
        || is_in("sid sig", &joined)
        || CREDENTIAL_ENDINGS.split(' ').any(|ending| joined.ends_with(ending))
}

/// Returns true if `value` only repeats a word of `name`, as in `CART_COOKIE=cart`.
pub(super) fn is_word_of(name: &str, value: &str) -> bool {
    words(name).iter().any(|word| word == value)
}

/// Returns true if a variable or key with this name holds the name of an account, database or host.
pub(super) fn is_public_name(name: &str) -> bool {
    words(name).last().is_some_and(|last| is_in(PUBLIC_WORDS, last))
}

/// Returns true if a variable or key with this name holds an identifier, which may look random.
pub(super) fn is_identifier_name(name: &str) -> bool {
    is_public_name(name) || words(name).last().is_some_and(|last| last == "id")
}

pub(super) fn is_common_word(value: &str) -> bool {
    COMMON_WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(value))
}

/// Returns true if the text between `before` and `after` is used as a password: `PASSWORD=…`,
/// `"token": "…"`, `--password …`, `user:…@host`, `-p…`.
pub(super) fn is_password_position(before: &str, after: &str) -> bool {
    const CONTEXT_BYTES: usize = 96;
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    let before = &before[before.floor_char_boundary(before.len().saturating_sub(CONTEXT_BYTES))..];
    if after.starts_with(|c: char| c != '.' && is_name_char(c)) {
        return false;
    }
    if before.ends_with(':') {
        let option = before.rsplit(' ').nth(1);
        if after.starts_with('@') || matches!(option, Some("-u" | "--user")) {
            return true;
        }
    }
    let unquoted = before.trim_end_matches(['"', '\'', '\\']);
    if [" -p", " -p ", " -a", " -a ", "IDENTIFIED BY "]
        .iter()
        .any(|option| unquoted.ends_with(option))
    {
        return true;
    }
    let head = before.trim_end_matches(['=', ':', ' ', '"', '\'', '\\', ',']);
    let name = &head[head.trim_end_matches(is_name_char).len()..];
    let separator = &before[head.len()..];
    !separator.is_empty()
        && (!separator.contains(',') || name.starts_with("--"))
        && is_secret_name(name)
}

/// Splits a name into lowercase words at punctuation, digits and camel case.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for char in name.chars() {
        if follows_lowercase && char.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if char.is_ascii_alphabetic() { char.to_ascii_lowercase() } else { ' ' });
        follows_lowercase = char.is_ascii_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

//! Finds the environment variables that may hold credentials for the API, by their names.

use std::collections::BTreeMap;

use crate::names::{is_in, is_password, words};

/// Words in the names of credentials for other systems, which must not be sent to the API.
const OTHER_SYSTEMS: &str = "db database postgres postgresql pg pgpassword pgadmin mysql mariadb \
    mongo mongodb mssql sa redis valkey rabbitmq amqp kafka smtp mail mailer ldap minio s3 aws \
    azure gcp google github gitlab stripe openai anthropic slack sentry twilio sendgrid telegram \
    discord grafana gf elastic keystore ssl tls registry docker file hash hashed";

/// Maximum number of candidates of each kind.
const CANDIDATES_MAX: usize = 6;

/// Returns templates for user names and passwords, such as `${ADMIN_EMAIL}` and
/// `${ADMIN_PASSWORD}`.
pub(crate) fn users(environment: &BTreeMap<String, String>) -> Vec<(String, String)> {
    let mut pairs = Vec::new();
    for password in
        names(environment).filter(|name| words(name).last().is_some_and(|it| is_password(it)))
    {
        let stem = words(password).split_last().map(|(_, stem)| stem.concat()).unwrap_or_default();
        // `APP_USER_PASSWORD` may belong to `APP_USERNAME`.
        let stems = [stem.as_str(), stem.trim_end_matches("user")];
        let is_user = |name: &&String| {
            let name = words(name).concat();
            let mut suffixes = stems.iter().filter_map(|stem| name.strip_prefix(stem));
            name == stem || suffixes.any(|suffix| is_in("user username email login name", suffix))
        };
        let mut users: Vec<&String> = names(environment).filter(is_user).collect();
        users.sort_by_key(|name| name.ends_with("_NAME"));
        let mut users: Vec<String> = users.into_iter().map(|name| format!("${{{name}}}")).collect();
        if users.is_empty() {
            users.push("admin".to_owned());
        }
        pairs.extend(users.into_iter().map(|user| (user, format!("${{{password}}}"))));
    }
    pairs.sort_by_key(|(user, _)| user == "admin");
    pairs.truncate(CANDIDATES_MAX);
    pairs
}

/// Returns templates for API keys and static tokens, such as `${API_KEY}`.
pub(crate) fn keys(environment: &BTreeMap<String, String>) -> Vec<String> {
    let is_key = |name: &&String| {
        let name = words(name).concat();
        let suffixes =
            ["apikey", "apikeys", "token", "masterkey", "adminkey", "accesskey", "apisecret"];
        suffixes.iter().any(|suffix| name.ends_with(suffix))
    };
    let keys = names(environment).filter(is_key).take(CANDIDATES_MAX);
    keys.map(|name| format!("${{{name}}}")).collect()
}

/// Returns the variables that a client can use as `${NAME}`.
fn names(environment: &BTreeMap<String, String>) -> impl Iterator<Item = &String> {
    let usable = environment.iter().filter(|(name, value)| {
        !value.is_empty()
            && name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
            && !words(name).iter().any(|word| is_in(OTHER_SYSTEMS, word))
    });
    usable.map(|(name, _)| name)
}

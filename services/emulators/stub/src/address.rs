//! Finds server addresses in environment variables: `redis://cache`, `kafka1:9092,kafka2:9092`,
//! `REDIS_HOST=cache`, `Server=db;Port=3306`.

use std::collections::BTreeMap;

use http::Uri;

use crate::{protocol, variable};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// The URL scheme without driver names: `mysql` for `jdbc:mysql://…`.
    pub(crate) scheme: Option<String>,
    pub(crate) host: String,
    pub(crate) port: Option<u16>,
    /// The URL's userinfo: `:secret` or `user:secret`.
    login: Option<String>,
    text: String,
}

/// Suffixes of variable names whose values may be a bare host name.
const HOSTS: &[&str] = &[
    "ADDR", "ADDRESS", "BROKER", "BROKERS", "ENDPOINT", "HOST", "HOSTNAME", "HOSTS", "NODES",
    "SERVER", "SERVERS", "SERVICE", "URI", "URL",
];

/// Words that mark an environment variable as holding an address that the service advertises or
/// allows, but does not connect to.
const NOT_CALLED: &[&str] = &["ADVERTISED", "ALLOWED", "CALLBACK", "CORS", "ORIGIN", "PUBLIC"];

/// Returns each variable that contains server addresses, with those addresses.
pub(crate) fn all(env: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, Vec<Address>)> {
    env.iter().filter_map(|(name, value)| {
        let capitals = name.to_ascii_uppercase();
        if NOT_CALLED.iter().any(|word| capitals.contains(word)) {
            return None;
        }
        let named = match pairs(value) {
            Some(address) => vec![address],
            None => list(value),
        };
        let is_host = HOSTS.iter().any(|word| capitals.ends_with(word) && capitals != *word);
        let named = named.into_iter().filter_map(|mut address| {
            if is_host && address.login.is_none() {
                let password = related_variable(env, name, "PASSWORD");
                address.login = password.map(|it| format!(":{}", encoded(it)));
            }
            if address.scheme.is_none() && address.port.is_none() {
                address.port = is_host
                    .then(|| related_variable(env, name, "PORT")?.trim().parse().ok())
                    .flatten();
                return is_host.then_some(address);
            }
            Some(address)
        });
        let named: Vec<Address> = named.collect();
        (!named.is_empty()).then_some((name.as_str(), named))
    })
}

impl Address {
    /// Returns the explicit port, or the default port of the scheme.
    pub(crate) fn known_port(&self) -> Option<u16> {
        let usual = || protocol::default_port(self.scheme.as_deref()?);
        self.port.or_else(usual)
    }

    /// Returns the URI to call: HTTP, the protocol implied by the scheme or port, or plain TCP.
    pub(crate) fn call_uri(&self, port: u16, is_http: bool) -> Option<Uri> {
        let written = self.scheme.as_deref();
        if written == Some("http") {
            return self.text.parse().ok();
        }
        let known = written.filter(|scheme| protocol::default_port(scheme).is_some());
        let known = known.or_else(|| protocol::scheme_for_port(port));
        let scheme = if is_http { "http" } else { known.unwrap_or("tcp") };
        let login = self.login.as_ref().filter(|_| protocol::logs_in(scheme));
        let login = login.map(|login| format!("{login}@")).unwrap_or_default();
        format!("{scheme}://{login}{}:{port}", self.host).parse().ok()
    }
}

/// Parses a list such as `kafka1:9092,kafka2:9092`. The first entry's scheme applies to all.
fn list(value: &str) -> Vec<Address> {
    let mut scheme = None;
    // StackExchange.Redis format: `cache:6379,password=secret`.
    let mut parts = value.split(',').map(str::trim);
    let password = parts.find_map(|part| part.strip_prefix("password="));
    let parts = value.split(',').filter_map(|part| {
        let mut address = parse_address(part.trim(), scheme.as_deref())?;
        address.login = address.login.or(password.map(|it| format!(":{}", encoded(it))));
        scheme.clone_from(&address.scheme);
        Some(address)
    });
    parts.collect()
}

fn parse_address(text: &str, scheme: Option<&str>) -> Option<Address> {
    let (scheme, rest) = match text.split_once("://") {
        Some((scheme, rest)) => {
            // `jdbc:mysql`, `mysql+pymysql`
            let scheme = scheme.rsplit(':').next()?.split('+').next()?;
            (Some(scheme.to_ascii_lowercase()), rest)
        }
        None => (scheme.map(str::to_owned), text),
    };
    let authority = rest.split(['/', '?', ';']).next()?;
    let (login, authority) = match authority.rsplit_once('@') {
        Some((login, server)) => (Some(login.to_owned()), server),
        None => (None, authority),
    };
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) => (host, Some(port.parse().ok()?)),
        None => (authority, None),
    };
    let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    (!host.is_empty() && host.chars().all(is_name)).then(|| Address {
        scheme,
        host: host.to_owned(),
        port,
        login,
        text: text.to_owned(),
    })
}

/// Parses a .NET connection string: `Server=db;Port=3306;Database=shop` or `Server=tcp:db,1433`.
fn pairs(value: &str) -> Option<Address> {
    let get = |names: &[&str]| {
        let mut pairs = value.split(';').filter_map(|pair| pair.split_once('='));
        let found = pairs.find(|(name, _)| names.contains(&&*name.trim().to_ascii_lowercase()));
        found.map(|(_, value)| value.trim())
    };
    let server = get(&["server", "host", "data source"]).filter(|_| value.contains(';'))?;
    let server = server.trim_start_matches("tcp:").replace(',', ":");
    let mut address = parse_address(&server, None)?;
    let port = get(&["port"]).and_then(|port| port.parse().ok());
    address.port = address.port.or(port);
    Some(address)
}

fn encoded(password: &str) -> String {
    percent_encoding::utf8_percent_encode(password, percent_encoding::NON_ALPHANUMERIC).to_string()
}

/// Returns the value of a related variable, such as `REDIS_PORT` for `REDIS_HOST`.
fn related_variable<'a>(
    env: &'a BTreeMap<String, String>,
    name: &str,
    what: &str,
) -> Option<&'a str> {
    let end = variable::name_suffix(name);
    let mut owners = HOSTS.iter().filter_map(|word| end.strip_suffix(word));
    let wanted = format!("{}{what}", owners.next()?);
    Some(variable::find(env, |end| end == wanted)?.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_addresses_are_parsed_in_common_formats() {
        for (name, value, expected) in [
            ("CACHE", "redis://:pw@cache:6380/0", "redis cache 6380 :pw"),
            ("A", "rediss://cache", "rediss cache 6379"),
            ("A", "jdbc:mysql://db/shop?useSSL=false", "mysql db 3306"),
            ("A", "jdbc:sqlserver://db:1433;databaseName=x", "sqlserver db 1433"),
            ("A", "mysql+pymysql://u:p@db:3307/x", "mysql db 3307 u:p"),
            ("A", "mongodb+srv://u:p@m/x?w=1", "mongodb m 27017 u:p"),
            ("A", "mongodb://u:p@m1:1,m2:2/x", "mongodb m1 1 u:p, mongodb m2 2"),
            ("KAFKA_BROKERS", "a:9092, b:9092", "- a 9092, - b 9092"),
            ("ConnectionStrings__Cache", "redis:6379,password=x", "- redis 6379 :x"),
            ("ConnectionStrings__Db", "Server=db;Port=3306;Uid=x", "- db 3306"),
            ("ConnectionStrings__Db", "Server=tcp:db,1433;User=x", "- db 1433"),
            ("SPRING_DATA_REDIS_HOST", "cache", "- cache 7000 :p%40s"),
            ("MYSQL_HOST", "db", "- db 0"),
            ("MYSQL_USER", "db", ""),
            ("HOST", "db", ""),
            ("CORS_ORIGIN", "http://web:3000", ""),
            ("TIME", "12:30:15", ""),
        ] {
            let env = [(name, value), ("REDIS_PORT", "7000"), ("REDIS_PASSWORD", "p@s")];
            let env = env.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let env = env.into();
            let found = all(&env).flat_map(|(_, found)| found);
            let found = found.map(|address| {
                let port = address.known_port().unwrap_or_default();
                let scheme = address.scheme.as_deref().unwrap_or("-");
                let login = address.login.map(|login| format!(" {login}")).unwrap_or_default();
                format!("{scheme} {} {port}{login}", address.host)
            });
            let found: Vec<String> = found.collect();
            assert_eq!(found.join(", "), expected, "{name}={value}");
        }
    }
}

//! libpq connection strings, as used in `primary_conninfo`: `host=a port=5432 user='b c'`
//! (PostgreSQL manual, 34.1.1.1).

use std::time::Duration;

/// libpq keywords that are accepted but ignored: the emulator has no TLS and uses the kernel's TCP
/// defaults.
const IGNORED_KEYWORDS: &[&str] = &[
    "sslmode",
    "sslcompression",
    "sslsni",
    "sslcert",
    "sslkey",
    "sslrootcert",
    "sslcrl",
    "ssl_min_protocol_version",
    "gssencmode",
    "krbsrvname",
    "target_session_attrs",
    "channel_binding",
    "passfile",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "keepalives_count",
    "tcp_user_timeout",
    "fallback_application_name",
    "client_encoding",
    "options",
    "replication",
];

/// A parsed connection string: the primary's address and the credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conninfo {
    pub host: String,
    pub port: u16,
    pub user: String,
    pub password: Option<String>,
    /// The database name. Physical replication needs none.
    pub database: Option<String>,
    /// The standby's `application_name`, which `synchronous_standby_names` refers to.
    pub application: Option<String>,
    /// Timeout for the DNS lookup and the handshake. By default libpq has none, so the kernel's
    /// connect timeout applies.
    pub connect_timeout: Option<Duration>,
}

impl Default for Conninfo {
    /// Returns libpq's defaults, with an empty host.
    fn default() -> Self {
        Self {
            host: String::new(),
            port: 5432,
            user: "postgres".to_owned(),
            password: None,
            database: None,
            application: None,
            connect_timeout: None,
        }
    }
}

impl Conninfo {
    /// Parses a connection string. The error is a user-facing message.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut info = Self::default();
        for (name, value) in pairs(text)? {
            match name.as_str() {
                "host" | "hostaddr" => info.host = value,
                "port" => {
                    let port = value.parse();
                    info.port = port.map_err(|_| format!("invalid port number: \"{value}\""))?;
                }
                "user" => info.user = value,
                "password" => info.password = Some(value),
                "dbname" => info.database = Some(value),
                "application_name" => info.application = Some(value),
                "connect_timeout" => {
                    let seconds: u64 = value.parse().map_err(|_| {
                        format!("invalid integer value \"{value}\" for connection option \"connect_timeout\"")
                    })?;
                    // libpq raises the timeout to at least two seconds (fe-connect.c).
                    info.connect_timeout =
                        (seconds > 0).then(|| Duration::from_secs(seconds.max(2)));
                }
                name if IGNORED_KEYWORDS.contains(&name) => {}
                name => return Err(format!("invalid connection option \"{name}\"")),
            }
        }
        if info.host.is_empty() {
            Err("no host in the connection string, and the PostgreSQL emulator has no Unix socket"
                .into())
        } else {
            Ok(info)
        }
    }

    /// Formats the connection string, with every value quoted.
    pub fn text(&self) -> String {
        let mut text = String::new();
        let port = self.port.to_string();
        let all = [
            ("user", Some(&self.user)),
            ("password", self.password.as_ref()),
            ("host", Some(&self.host)),
            ("port", Some(&port)),
            ("application_name", self.application.as_ref()),
        ];
        for (name, value) in all {
            text.extend(value.map(|value| pair(name, value)));
        }
        text.truncate(text.trim_end().len());
        text
    }

    pub fn redacted(&self) -> String {
        let mut hidden = self.clone();
        hidden.password = self.password.as_ref().map(|_| "********".to_owned());
        hidden.text()
    }
}

/// Formats `name='value'`, followed by a space.
pub fn pair(name: &str, value: &str) -> String {
    let quoted = value.replace('\\', "\\\\").replace('\'', "\\'");
    format!("{name}='{quoted}' ")
}

/// Splits a string such as `name=value name='va lue'` into pairs.
fn pairs(text: &str) -> Result<Vec<(String, String)>, String> {
    let mut list = Vec::new();
    let mut chars = text.chars().peekable();
    loop {
        while chars.next_if(|c| c.is_whitespace()).is_some() {}
        let mut name = String::new();
        while let Some(c) = chars.next_if(|c| *c != '=' && !c.is_whitespace()) {
            name.push(c);
        }
        while chars.next_if(|c| c.is_whitespace()).is_some() {}
        if name.is_empty() && chars.peek().is_none() {
            return Ok(list);
        }
        if chars.next() != Some('=') {
            return Err(format!("missing \"=\" after \"{name}\" in connection info string"));
        }
        while chars.next_if(|c| c.is_whitespace()).is_some() {}
        let quoted = chars.next_if_eq(&'\'').is_some();
        let mut value = String::new();
        loop {
            match chars.next() {
                Some('\\') => value.extend(chars.next()),
                Some('\'') if quoted => break,
                Some(c) if !quoted && c.is_whitespace() => break,
                Some(c) => value.push(c),
                None if quoted => {
                    return Err("unterminated quoted string in connection info string".into());
                }
                None => break,
            }
        }
        list.push((name, value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn conninfo_is_unchanged_after_printing_and_parsing(host in "[a-z0-9.]{1,12}", user in "[^\0]{0,8}", password in "[^\0]{0,8}", port in 1..=u16::MAX) {
            let info = Conninfo {
                host,
                port,
                user,
                password: Some(password),
                database: None,
                application: Some("a'b\\c".to_owned()),
                connect_timeout: None,
            };
            proptest::prop_assert_eq!(Conninfo::parse(&info.text()), Ok(info));
        }
    }

    #[test]
    fn conninfo_parses_like_libpq() {
        let info =
            Conninfo::parse("host = pg1 user=repl password='it\\'s'  sslmode=prefer").unwrap();
        assert_eq!((info.host.as_str(), info.port), ("pg1", 5432));
        assert_eq!(info.password.as_deref(), Some("it's"));
        assert!(info.redacted().contains("********"));
        for wrong in ["host", "host=a port=x", "host=a nonsense=1", "user=a", "host='a"] {
            assert!(Conninfo::parse(wrong).is_err(), "{wrong}");
        }
    }
}

//! Client URLs.

use squall_yaml::{InvalidValue, scalar};

/// An `http://` URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpUrl {
    pub host: String,
    /// TCP port. Default: 80.
    pub port: u16,
    /// Path and query, starting with `/`.
    pub path: String,
}

impl HttpUrl {
    /// Parses `http://HOST[:PORT][/PATH]`. The error describes why the URL is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let uri: http::Uri = text.trim().parse().map_err(|error| format!("{error}"))?;
        match uri.scheme_str() {
            Some("http") => {}
            Some(other) => return Err(format!("only http is supported, not {other}")),
            None => return Err("it does not begin with http://".to_owned()),
        }
        let authority = uri.authority().ok_or("the host is missing")?;
        if authority.as_str().contains('@') {
            return Err("credentials in the URL are not supported".to_owned());
        }
        let after_host = &authority.as_str()[authority.host().len()..];
        let port = match after_host.strip_prefix(':') {
            Some(port) => port.parse().map_err(|_| "the port is not a number up to 65535")?,
            None => 80,
        };
        let host = authority.host().trim_matches(['[', ']']);
        if host.is_empty() {
            return Err("the host is missing".to_owned());
        }
        Ok(Self {
            host: host.to_owned(),
            port,
            path: uri.path_and_query().map_or("/", |path| path.as_str()).to_owned(),
        })
    }
}

scalar!(
    HttpUrl,
    "a URL",
    ["http://localhost:8080/data"],
    |text| Self::parse(text).map_err(|why| {
        let message = format!("`{text}` is not a valid client URL: {why}");
        InvalidValue::new(message, "write for example http://localhost:8080/data")
    }),
    |url| {
        let host =
            if url.host.contains(':') { format!("[{}]", url.host) } else { url.host.clone() };
        match url.port {
            80 => format!("http://{host}{}", url.path),
            port => format!("http://{host}:{port}{}", url.path),
        }
    }
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_splits_into_host_port_and_path() {
        let url = HttpUrl::parse("http://localhost:8080/data?x=1").unwrap();
        assert_eq!(
            (url.host.as_str(), url.port, url.path.as_str()),
            ("localhost", 8080, "/data?x=1")
        );
        let url = HttpUrl::parse("http://nginx").unwrap();
        assert_eq!((url.port, url.path.as_str()), (80, "/"));
        for bad in [
            "https://x/",
            "localhost:8080",
            "/data",
            "http://",
            "http://a:99999/",
            "http://u@a/",
            "",
        ] {
            assert!(HttpUrl::parse(bad).is_err(), "{bad}");
        }
    }
}

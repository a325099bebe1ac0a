//! Client URLs, and percent-encoding.

use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use squall_yaml::{InvalidValue, scalar};

/// An `http://` or `https://` URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpUrl {
    pub is_https: bool,
    pub host: String,
    /// TCP port. Default: 80, or 443 for HTTPS.
    pub port: u16,
    /// Path and query, starting with `/`.
    pub path: String,
}

impl HttpUrl {
    /// Parses `http[s]://HOST[:PORT][/PATH]`. The error describes why the URL is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if !text.contains("://") {
            return Err("it does not begin with http://".to_owned());
        }
        let uri: http::Uri = text.trim().parse().map_err(|error| format!("{error}"))?;
        let is_https = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            Some(other) => return Err(format!("only http and https are supported, not {other}")),
            None => return Err("it does not begin with http://".to_owned()),
        };
        let authority = uri.authority().ok_or("the host is missing")?;
        if authority.as_str().contains('@') {
            return Err("credentials in the URL are not supported".to_owned());
        }
        let after_host = &authority.as_str()[authority.host().len()..];
        let port = match after_host.strip_prefix(':') {
            Some(port) => port.parse().map_err(|_| "the port is not a number up to 65535")?,
            None => default_port(is_https),
        };
        let host = authority.host().trim_matches(['[', ']']);
        if host.is_empty() {
            return Err("the host is missing".to_owned());
        }
        Ok(Self {
            is_https,
            host: host.to_owned(),
            port,
            path: uri
                .query()
                .map_or(uri.path().to_owned(), |query| format!("{}?{query}", uri.path())),
        })
    }

    /// Returns the host, and the port unless it is the scheme's default.
    pub fn authority(&self) -> String {
        let Self { host, port, .. } = self;
        let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
        if *port == default_port(self.is_https) { host } else { format!("{host}:{port}") }
    }

    /// Returns the path without the query.
    pub fn path_only(&self) -> &str {
        self.path.split_once('?').map_or(&self.path, |(path, _)| path)
    }

    /// Returns the URL without its path: `http://localhost:8080`.
    pub fn origin(&self) -> String {
        format!("{}://{}", if self.is_https { "https" } else { "http" }, self.authority())
    }
}

/// Percent-encodes everything except unreserved characters (RFC 3986, 2.3).
pub fn encode_form_value(text: &str) -> String {
    const SET: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, SET).to_string()
}

/// Percent-encodes the bytes that are not valid in a path or query.
pub fn encode_url(text: &str) -> String {
    const SET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'<').add(b'>').add(b'`');
    utf8_percent_encode(text, SET).to_string()
}

fn default_port(is_https: bool) -> u16 {
    if is_https { 443 } else { 80 }
}

scalar!(
    HttpUrl,
    "a URL",
    ["http://localhost:8080/data"],
    |text| Self::parse(text).map_err(|why| {
        let message = format!("`{text}` is not a valid client URL: {why}");
        InvalidValue::new(message, "write for example http://localhost:8080/data")
    }),
    |url| format!("{}{}", url.origin(), url.path)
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
        assert_eq!(HttpUrl::parse("https://nginx").unwrap().port, 443);
        for bad in
            ["ftp://x/", "localhost:8080", "/data", "http://", "http://a:99999/", "http://u@a/", ""]
        {
            assert!(HttpUrl::parse(bad).is_err(), "{bad}");
        }
    }
}

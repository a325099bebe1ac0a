//! Masks the credentials in HTTP exchanges. Session cookies and tokens are created during a run, so
//! they are recognized by the name of their header, parameter or field.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use regex::Regex;
use squall_record::HttpExchange;
use squall_record::untrusted::printable;

use super::Secrets;
use super::collect::{SecretCollector, UNNAMED};
use super::forms::tokens;
use super::names::{is_credential_name, is_identifier_name};
use super::settings::is_uuid;
use super::variables::Credential;

/// Shorter credentials are masked only where they are named, because they may be ordinary text.
const REPEATED_BYTES_MIN: usize = 8;

/// The same for cookies, which also hold user names and preferences.
const REPEATED_COOKIE_BYTES_MIN: usize = 16;

/// In a request that is saved, a shorter cookie without a recognized name is a preference.
const SAVED_COOKIE_BYTES_MIN: usize = 8;

const SCHEMES: [&str; 4] = ["Basic ", "Bearer ", "Digest ", "Token "];

/// A name and the text before its value, in JSON (also escaped), YAML, a query or form, an XML
/// element, an HTML `input` or `meta` element, or a multipart body.
const FIELD: &str = r#"(?x-u)
    < (?<element> [\w:.-]+ ) >
    | (?<name> [\w.%\[\]-]+ )
      (?: \\*["']? [\ \t]* (?: : \s* | = [\ \t]* )
        | ["'] (?: \s+ [\w-]+ = "[\w\ -]*" )*? \s+ (?: value | content ) =
        | "\r?\n\r?\n )"#;

/// A JSON Web Token, or the password in a URL or in `app:PASSWORD@tcp(db)/app`.
const UNNAMED_CREDENTIAL: &str = r"(?-u:\b(eyJ[\w-]{8,}(?:\.[\w-]*){0,4}))|://[^\s/:@]*:([^\s/@]+)@|(?-u:\w):([^\s:]+)@(?:tcp|unix)\(";

/// The value of the field `key` of a form or of a JSON object.
const KEY_FIELD: &str = r#"(?:(?:^|&)key=|"key"\s*:\s*")([^&"]+)"#;

/// Replaces credentials with `***`, both where they are named and wherever else their values occur
/// in the exchanges. The project's own secrets are masked later, with the rest of the record.
pub fn mask_credentials(exchanges: &mut BTreeMap<usize, HttpExchange>) {
    if exchanges.is_empty() {
        return;
    }
    let mut masker = CredentialMasker::new();
    for exchange in exchanges.values_mut() {
        for (name, value) in exchange.contents_mut().flat_map(|content| &mut content.headers) {
            *value = masker.mask_header(name, value);
        }
        // Sanitize first, because an escape sequence can split a name.
        exchange.texts_mut().for_each(|text| *text = masker.mask_text(&printable(text)));
    }
    let secrets = Secrets::new(masker.found, BTreeSet::new());
    exchanges.values_mut().for_each(|exchange| secrets.mask(exchange));
}

/// Replaces the named credentials in response bodies with `***`.
pub fn mask_body_credentials<'a>(bodies: impl IntoIterator<Item = &'a mut String>) {
    let mut masker = None;
    for body in bodies.into_iter().filter(|body| may_have_credentials(body)) {
        *body = masker.get_or_insert_with(CredentialMasker::new).mask_text(body);
    }
}

/// A quick test that avoids compiling the patterns, which would slow down every run of a sweep.
pub(super) fn may_have_credentials(text: &str) -> bool {
    text.contains("eyJ")
        || text.contains('@')
        || text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c)).any(is_credential_name)
}

impl Secrets {
    /// Collects the credentials in the headers and in the paths and bodies of requests, except
    /// those that are `${NAME}`. Returns `None` if there are none.
    pub fn of_requests<'a>(
        requests: impl IntoIterator<Item = (&'a [(String, String)], [&'a str; 2])>,
    ) -> Option<Self> {
        let mut found = SecretCollector::default();
        for (value, _) in request_credentials(requests) {
            found.add(&value, UNNAMED);
        }
        (!found.values.is_empty()).then(|| Self::new(found, BTreeSet::new()))
    }
}

/// Returns each credential of some requests, with the name of its header, parameter or field.
pub(super) fn request_credentials<'a>(
    requests: impl IntoIterator<Item = (&'a [(String, String)], [&'a str; 2])>,
) -> Vec<(String, String)> {
    let masker = CredentialMasker::new();
    let mut all = Vec::new();
    for (headers, [path, body]) in requests {
        let headers = headers.iter().map(|(name, it)| (&**it, masker.in_header(name, it)));
        // Any random-looking field of a form may be a token, but a plain word is not.
        let mut in_body = opaque_parameters(body, body);
        in_body.retain(|(range, _)| !body[range.clone()].bytes().all(|it| it.is_ascii_lowercase()));
        in_body.extend(masker.in_body(body));
        let texts = [(path, masker.in_url(path)), (body, in_body)];
        for (text, found) in headers.chain(texts) {
            all.extend(found.into_iter().map(|(range, field)| (text[range].to_owned(), field)));
        }
    }

    for (value, field) in &mut all {
        let basic = STANDARD.decode(&value).ok().and_then(|it| String::from_utf8(it).ok());
        let parts = basic.as_deref().and_then(|it| it.trim_end_matches(':').split_once(':'));
        if let Some((_, password)) = parts {
            (*value, *field) = (password.to_owned(), "password".to_owned());
        }
    }
    all
}

pub(super) struct CredentialMasker {
    field: Regex,
    unnamed: Regex,
    key: Regex,
    /// The masked values that are long enough to be masked everywhere.
    found: SecretCollector,
}

impl CredentialMasker {
    pub(super) fn new() -> Self {
        let [field, unnamed, key] = [FIELD, UNNAMED_CREDENTIAL, KEY_FIELD]
            .map(|pattern| Regex::new(pattern).expect("a valid pattern"));
        Self { field, unnamed, key, found: SecretCollector::default() }
    }

    /// Returns the credentials in a header of a request.
    pub(super) fn in_header(&self, name: &str, value: &str) -> Vec<Credential> {
        if name == "cookie" {
            let cookies = value.split(';').filter_map(|pair| pair.trim().split_once('='));
            let cookies = cookies.filter(|(name, content)| {
                is_credential_name(name) || content.len() >= SAVED_COOKIE_BYTES_MIN
            });
            return cookies
                .map(|(name, it)| (range_in(value, it), format!("{name} cookie")))
                .collect();
        }
        if is_credential_name(name) && !is_literal(value) {
            return vec![(scheme_len(value)..value.len(), name.to_owned())];
        }
        let mut found = self.in_url(value);
        let is_code = name.starts_with("x-") && !is_identifier_name(name) && is_uuid(value);
        if is_code || (name != "content-type" && name != "user-agent" && is_opaque(name, value)) {
            found.push((0..value.len(), name.to_owned()));
        }
        found
    }

    /// Returns the credentials in a URL, including tokens in parameters such as `key`.
    pub(super) fn in_url(&self, url: &str) -> Vec<Credential> {
        let query = url.split_once('?').map_or("", |(_, query)| query);
        [self.in_text(url), opaque_parameters(url, query)].concat()
    }

    /// Returns the credentials in the body of a request.
    pub(super) fn in_body(&self, body: &str) -> Vec<Credential> {
        let values = self.key.captures_iter(body).filter_map(|it| it.get(1));
        let keys = values.filter(|it| is_key_field("key", it.as_str()));
        let mut found = self.in_text(body);
        found.extend(keys.map(|it| (it.range(), "key".to_owned())));
        found
    }

    /// Returns the named credentials in a text, and those that have a known form.
    pub(super) fn in_text(&self, text: &str) -> Vec<Credential> {
        let mut all = Vec::new();
        for found in self.unnamed.captures_iter(text) {
            all.extend(found.get(1).map(|it| (it.range(), "token".to_owned())));
            all.extend(found.get(2).or(found.get(3)).map(|it| (it.range(), "password".to_owned())));
        }
        let mut next = 0;
        while let Some(found) = self.field.captures_at(text, next) {
            next = found.get_match().end();
            let name = found.name("name").or(found.name("element")).map_or("", |it| it.as_str());
            if is_credential_name(name) {
                let value = value_range(&text[..next], &text[next..]);
                all.push((next + value.start..next + value.end, name.to_owned()));
                // The end of an unquoted value is uncertain, so other fields may be within it.
                if value.start > 0 {
                    next += value.end;
                }
            }
        }
        all.retain(|(range, _)| !range.is_empty());
        all.sort_by_key(|(range, _)| range.start);
        all
    }

    fn mask_header(&mut self, name: &str, value: &str) -> String {
        match name {
            "cookie" => {
                Vec::from_iter(value.split(';').map(|pair| self.mask_cookie(pair))).join(";")
            }
            "set-cookie" => {
                let (pair, attributes) = value.split_at(value.find(';').unwrap_or(value.len()));
                self.mask_cookie(pair) + attributes
            }
            _ if is_credential_name(name) && !is_literal(value) => {
                let (scheme, credentials) = value.split_at(scheme_len(value));
                self.remember(credentials, REPEATED_BYTES_MIN);
                [scheme, UNNAMED].concat()
            }
            _ => value.to_owned(),
        }
    }

    fn mask_cookie(&mut self, pair: &str) -> String {
        let (name, value) = pair.split_at(pair.find('=').map_or(0, |index| index + 1));
        self.remember(value, REPEATED_COOKIE_BYTES_MIN);
        [name, UNNAMED].concat()
    }

    fn mask_text(&mut self, text: &str) -> String {
        let mut masked = String::new();
        let mut copied = 0;
        for (range, _) in self.in_text(text) {
            self.remember(&text[range.clone()], REPEATED_BYTES_MIN);
            if range.start >= copied {
                masked.extend([&text[copied..range.start], UNNAMED]);
            }
            copied = copied.max(range.end);
        }
        masked + &text[copied..]
    }

    fn remember(&mut self, value: &str, bytes_min: usize) {
        let value = value.trim_end_matches('…');
        // A JSON Web Token is recognized everywhere, and a phrase is more likely an error message.
        if value.len() >= bytes_min && !value.starts_with("eyJ") && !value.contains(' ') {
            self.found.values.insert(value.to_owned(), UNNAMED.to_owned());
        }
    }
}

/// Returns the parameters that may be tokens. `query` is a part of `text`.
fn opaque_parameters(text: &str, query: &str) -> Vec<Credential> {
    let parameters = query.split('&').filter_map(|pair| pair.split_once('='));
    let opaque = parameters.filter(|(name, value)| *name == "key" || is_opaque(name, value));
    let opaque = opaque.filter(|(_, value)| value.len() >= REPEATED_BYTES_MIN);
    opaque.map(|(name, value)| (range_in(text, value), name.to_owned())).collect()
}

/// Returns true for a random-looking value whose name is not that of an id.
fn is_opaque(name: &str, value: &str) -> bool {
    !is_identifier_name(name) && !value.contains("://") && tokens(value).next().is_some()
}

/// Returns true for a field `key` whose value is a token, and not the key of an item.
pub(super) fn is_key_field(name: &str, value: &str) -> bool {
    name == "key" && is_opaque(name, value)
}

fn range_in(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

/// Returns the range of the value at the start of `text`, without its quotes. A value that is not
/// terminated extends to the end.
fn value_range(before: &str, text: &str) -> Range<usize> {
    let until = |start: usize, terminators: &[char]| {
        start..text[start..].find(terminators).map_or(text.len(), |length| start + length)
    };
    let escapes = text.len() - text.trim_start_matches('\\').len();
    match text.as_bytes().get(escapes) {
        _ if before.ends_with('>') => until(0, &['<']),
        _ if before.ends_with("\"\n\n") || before.ends_with("\"\r\n\r\n") => {
            until(0, &['\r', '\n'])
        }
        Some(b'"' | b'\'') => escapes + 1..string_end(text, escapes + 1),
        Some(b'[' | b'{') => 0..container_end(text),
        _ if before.ends_with('=') => until(0, &['&', ';', '"', '<', ' ', '\n']),
        _ => {
            let range = until(scheme_len(text), &[',', '}', '"', '<', '\n']);
            if is_literal(&text[range.clone()]) { 0..0 } else { range }
        }
    }
}

/// Returns the end of a string whose opening quote, with any backslashes, is `text[..start]`.
fn string_end(text: &str, start: usize) -> usize {
    let mut quotes = text[start..].match_indices(&text[..start]).map(|(index, _)| start + index);
    // At each level of nesting, a backslash is written as twice as many.
    let is_unescaped =
        |end: &usize| (end - text[..*end].trim_end_matches('\\').len()).is_multiple_of(2 * start);
    quotes.find(is_unescaped).unwrap_or(text.len())
}

/// Returns the end of the JSON array or object at the start of `text`.
fn container_end(text: &str) -> usize {
    let mut depth = 0;
    let mut index = 0;
    while let Some(byte) = text.as_bytes().get(index) {
        match byte {
            b'\\' => index += 1,
            b'"' => index += string_end(&text[index..], 1),
            b'[' | b'{' => depth += 1,
            b']' | b'}' if depth <= 1 => return index + 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        index += 1;
    }
    text.len()
}

/// Returns the length of the authentication scheme at the start of `value`, or 0.
fn scheme_len(value: &str) -> usize {
    let matches = |scheme: &&str| {
        value.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme))
    };
    SCHEMES.into_iter().find(matches).map_or(0, str::len)
}

fn is_literal(value: &str) -> bool {
    matches!(value.trim(), "" | "true" | "false" | "null")
}

#[cfg(test)]
mod tests {
    use squall_record::HttpContent;

    use super::*;

    fn masked(url: &str, headers: &[(&str, &str)], body: &str) -> HttpExchange {
        let headers = headers.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        let content =
            HttpContent { headers: headers.collect(), body: body.to_owned(), body_bytes: 0 };
        let exchange = HttpExchange { url: url.to_owned(), request: content, ..Default::default() };
        let mut exchanges = BTreeMap::from([(0, exchange)]);
        mask_credentials(&mut exchanges);
        exchanges.remove(&0).unwrap()
    }

    #[test]
    fn credentials_in_headers_are_masked() {
        for (name, value, expected) in [
            ("authorization", "bearer abc", "bearer ***"),
            ("authorization", "abc def", "***"),
            ("proxy-authorization", "Basic YTpi", "Basic ***"),
            ("x-api-key", "abc", "***"),
            ("x-csrftoken", "abc", "***"),
            ("x-session-id", "abc", "***"),
            ("cookie", "a=1; sid=x=y; z", "a=***; sid=***;***"),
            ("set-cookie", "sid=abc; Path=/; HttpOnly", "sid=***; Path=/; HttpOnly"),
            ("location", "https://a:b@c/?token=d&e=f", "https://a:***@c/?token=***&e=f"),
            ("access-control-allow-credentials", "true", "true"),
            ("idempotency-key", "abc", "abc"),
            ("www-authenticate", "Bearer", "Bearer"),
        ] {
            assert_eq!(masked("", &[(name, value)], "").request.headers[0].1, expected, "{name}");
        }
    }

    #[test]
    fn credentials_in_bodies_are_masked() {
        // Each `«…»` is masked, and all other text is unchanged.
        for template in [
            r#"{"access_token": "«a\"b\\»", "token_type": "bearer", "key": "k", "pin": «12»}"#,
            r#"{"credentials":«{"a":["]", 1]}»,"token":null,"author":"é"}"#,
            r#"{"data":"{\"password\":\"«a\\\"b»\",\"user\":\"u\"}"}"#,
            r#"{"refreshToken":"«truncated…»"#,
            r#"{"access":"«eyJhbGciOiJIUzI1NiJ9.e30.c2ln»"}"#,
            "username=u&password=«a%20b»&user%5Bpassword%5D=«c»&next=/",
            "<login><password>«a b»</password>text</login>",
            r#"<input name="_csrf" type="hidden" value="«a»"><meta name="csrf-token" content="«b»">"#,
            "Content-Disposition: form-data; name=\"password\"\n\n«a b»\n--boundary",
            "Authorization: Bearer «abc»\nsecret: «a b»\nname: {'apiKey': '«c»'}",
        ] {
            let parts = template.split(['«', '»']);
            let expected = parts.clone().step_by(2).collect::<Vec<_>>().join("***");
            assert_eq!(masked("", &[], &String::from_iter(parts)).request.body, expected);
        }
    }

    #[test]
    fn literal_credentials_of_a_request_are_secrets_but_variables_are_not() {
        let secrets = |authorization: &str, body: &str| {
            let headers = [("authorization".to_owned(), authorization.to_owned())];
            Secrets::of_requests([(&headers[..], ["/a", body])])
        };
        let basic = |user: &str| format!("Basic {}", STANDARD.encode(user));
        let found = secrets(&basic("ann:hunter2x"), r#"{"token":"5f0c1d7e"}"#).unwrap();
        assert_eq!(found.masked("ann hunter2x 5f0c1d7e"), "ann *** ***");
        assert!(secrets(&basic("api-key:"), "").is_some() && secrets("", "password=a").is_some());
        assert!(secrets(&basic("ann:${PASSWORD}"), "name=a&password=${PASSWORD}").is_none());
        assert!(secrets("Bearer ${TOKEN}", r#"{"password":"${PASSWORD}"}"#).is_none());
    }

    #[test]
    fn credential_is_also_masked_where_it_has_no_name() {
        let headers = [("authorization", "Bearer 5f0c1d7e9a3b"), ("cookie", "user=testuser1")];
        let exchange = masked("http://a/reset/5f0c1d7e9a3b", &headers, "testuser1: 5f0c1d7e9…");
        assert_eq!(exchange.url, "http://a/reset/***");
        assert_eq!(exchange.request.body, "testuser1: ***…");
    }
}

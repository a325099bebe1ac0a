//! Converts curl commands to the requests that curl would send, without its default headers.

use regex::Regex;

use super::{SourceRequest, basic_auth, header, shell};
use crate::names::is_in;
use crate::step::FORM_TYPE;
use crate::url::encode;

/// The long name of each short option.
const SHORT_OPTIONS: &str = "#=progress-bar 4=ipv4 6=ipv6 A=user-agent D=dump-header F=form G=get \
    H=header I=head L=location N=no-buffer O=remote-name S=show-error X=request b=cookie \
    c=cookie-jar d=data e=referer f=fail g=globoff i=include k=insecure m=max-time o=output \
    s=silent u=user v=verbose w=write-out";

/// The options without a value. Only `get` and `head` affect the request.
const FLAGS: &str = "basic compressed fail fail-with-body get globoff head http1.1 http2 include \
    insecure ipv4 ipv6 location no-buffer no-progress-meter path-as-is progress-bar remote-name \
    show-error silent verbose";

/// The options with a value that do not affect the request.
const IGNORED: &str = "cacert connect-timeout cookie-jar dump-header max-redirs max-time output \
    retry retry-delay write-out";

/// After one of these words, the name of a client is text or a package.
const MENTIONS: &str = "add echo install printf";

const BOUNDARY: &str = "squall-form-boundary";

type ReadFile<'a> = &'a mut dyn FnMut(&str) -> Result<String, String>;

/// Returns the requests of the curl commands in a script, and ignores its other commands. `read`
/// returns the contents of an `@FILE`. Errors quote no values, which may be credentials.
pub fn parse_curl(script: &str, read: ReadFile<'_>) -> Result<Vec<SourceRequest>, String> {
    // A prompt, and the start of `TOKEN=$(curl … | jq .token)`.
    let prefix = Regex::new(r"\A\s*\$ |(?m)^(\$ )?(export )?\w+=\$\(").expect("a valid pattern");
    let mut requests = Vec::new();
    for words in shell::split(&prefix.replace_all(script, ""))? {
        let words = Vec::from_iter(words.iter().map(String::as_str).skip_while(|it| *it == "$"));
        if words.first().is_some_and(|it| it.starts_with('-')) {
            return Err("a line starts with an option; end the line before it with `\\`".into());
        }
        match find_client(&words) {
            Some(("curl", arguments)) => {
                requests.push(request(&options(arguments.iter().copied())?, read)?);
            }
            Some((client, _)) => {
                return Err(format!("write the `{client}` command as a curl command"));
            }
            None => {}
        }
    }
    Ok(requests)
}

/// Returns the HTTP client that a command runs, and its arguments. It can follow any keyword or wrapper, such as
/// `do`, `timeout 5` or `docker compose exec api`.
fn find_client<'a>(words: &'a [&'a str]) -> Option<(&'a str, &'a [&'a str])> {
    let mut candidates = words.iter().take_while(|it| !is_in(MENTIONS, it)).enumerate();
    candidates.find_map(|(index, word)| {
        let command = word.rsplit('(').next().filter(|it| !it.contains('='))?;
        let client = command.rsplit('/').next()?.trim_end_matches(".exe");
        let arguments = &words[index + 1..];
        let has_option = |prefix: &str| arguments.iter().any(|it| it.starts_with(prefix));
        let has_url = arguments.iter().any(|it| it.contains(['/', ':', '$']) || *it == "localhost");
        let is_request = match client {
            // In `docker run curlimages/curl curl URL`, only the second is the command.
            "curl" if arguments.first() == Some(&"curl") => false,
            "curl" => index == 0 || has_url || has_option("-"),
            "http" | "https" | "xh" => command == client && (index == 0 || has_url),
            "wget" => has_option("--post-") || has_option("--method"),
            _ => false,
        };
        is_request.then_some((client, arguments))
    })
}

/// Returns the long name and the value of each option.
fn options<'a>(
    mut words: impl Iterator<Item = &'a str>,
) -> Result<Vec<(&'a str, &'a str)>, String> {
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        if let Some(name) = word.strip_prefix("--") {
            options.push((name, if is_in(FLAGS, name) { "" } else { words.next().unwrap_or("") }));
        } else if let Some(letters) = word.strip_prefix('-') {
            for (index, letter) in letters.char_indices() {
                let mut known = SHORT_OPTIONS.split_whitespace();
                let name = known.find_map(|pair| pair.strip_prefix(letter)?.strip_prefix('='));
                let name = name.ok_or_else(|| unsupported(&format!("-{letter}")))?;
                if !is_in(FLAGS, name) {
                    let attached = Some(&letters[index + 1..]).filter(|rest| !rest.is_empty());
                    options.push((name, attached.or_else(|| words.next()).unwrap_or("")));
                    break;
                }
                options.push((name, ""));
            }
        } else {
            options.push(("url", word));
        }
    }
    Ok(options)
}

fn request(options: &[(&str, &str)], read: ReadFile<'_>) -> Result<SourceRequest, String> {
    let last = |name: &str| options.iter().rfind(|one| one.0 == name).map(|one| one.1);
    let pair = |name: &str, value: &str| (name.to_ascii_lowercase(), value.trim().to_owned());

    let mut headers = Vec::new();
    let mut defaults = Vec::new();
    let mut urls = Vec::new();
    let mut data = None::<String>;
    let mut form = String::new();
    for &(name, value) in options {
        match name {
            "url" => urls.push(value),
            "header" => {
                let field = value.split_once([':', ';']).ok_or("`-H` needs `NAME: VALUE`")?;
                headers.push(pair(field.0, field.1));
            }
            "user-agent" | "referer" => defaults.push(pair(name, value)),
            "user" => defaults.push(basic_auth(value)),
            "oauth2-bearer" => defaults.push(pair("authorization", &format!("Bearer {value}"))),
            // Any other value names a cookie jar, and clients have their own.
            "cookie" => headers.extend(value.contains('=').then(|| pair(name, value))),
            "data" | "data-ascii" | "data-binary" | "data-raw" | "data-urlencode" | "json" => {
                let separator = if name == "json" { "" } else { "&" };
                let before = data.filter(|it| !it.is_empty()).map(|it| it + separator);
                data = Some(before.unwrap_or_default() + &data_part(name, value, read)?);
            }
            "form" | "form-string" => form += &form_part(name, value, read)?,
            _ if name == "request" || is_in(FLAGS, name) || is_in(IGNORED, name) => {}
            _ => return Err(unsupported(&format!("--{}", name.split('=').next().unwrap_or(name)))),
        }
    }

    let [url] = urls[..] else {
        return Err(format!(
            "the command has {} URLs instead of one; check its quotes",
            urls.len()
        ));
    };
    // Browsers escape the characters of curl's URL patterns.
    let unescape = |url: String, bracket: &&str| url.replace(&format!("\\{bracket}"), bracket);
    let mut url = ["[", "]", "{", "}"].iter().fold(url.to_owned(), unescape);
    if let Some(query) = data.take_if(|_| last("get").is_some()) {
        url = format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' });
    }

    if last("json").is_some() {
        defaults.extend(["content-type", "accept"].map(|name| pair(name, "application/json")));
    } else if !form.is_empty() {
        data = Some(format!("{form}--{BOUNDARY}--\r\n"));
        // curl adds its boundary to the `Content-Type` that Swagger UI writes.
        headers.retain(|(name, _)| name != "content-type");
        defaults.push(pair("content-type", &format!("multipart/form-data; boundary={BOUNDARY}")));
    } else if data.is_some() {
        defaults.push(pair("content-type", FORM_TYPE));
    }
    defaults.retain(|(name, _)| header(&headers, name).is_none());
    headers.extend(defaults);
    // `-H 'NAME:'` removes a header.
    headers.retain(|(_, value)| !value.is_empty());

    let method = last("request").or(last("head").and(Some("HEAD")));
    let method = method.unwrap_or(if data.is_some() { "POST" } else { "GET" });
    SourceRequest::new(method, &url, headers, data.unwrap_or_default())
}

fn data_part(option: &str, value: &str, read: ReadFile<'_>) -> Result<String, String> {
    if option == "data-urlencode" {
        let (name, content) = match (value.split_once('='), value.split_once('@')) {
            (Some((name, content)), _) => (name, content.to_owned()),
            (None, Some((name, file))) => (name, read(file)?),
            (None, None) => ("", value.to_owned()),
        };
        let encoded = encode(&content).replace("%20", "+");
        let variable = Regex::new(r"%24%7B(\w+)%7D").expect("a valid pattern");
        let equals = if name.is_empty() { "" } else { "=" };
        return Ok(format!("{name}{equals}{}", variable.replace_all(&encoded, "$${${1}}")));
    }
    match (option, value.strip_prefix('@')) {
        ("data-raw", _) | (_, None) => Ok(value.to_owned()),
        ("data" | "data-ascii", Some(file)) => Ok(read(file)?.replace(['\r', '\n'], "")),
        (_, Some(file)) => read(file),
    }
}

fn form_part(option: &str, value: &str, read: ReadFile<'_>) -> Result<String, String> {
    let (name, content) = value.split_once('=').ok_or("`-F` needs `NAME=VALUE`")?;
    let (source, media_type) = content.split_once(";type=").unwrap_or((content, "text/plain"));
    let (parameters, content) = match source.split_at_checked(1) {
        _ if option == "form-string" => (String::new(), content.to_owned()),
        Some(("@", file)) => {
            let file = file.trim_matches('"');
            let name = file.rsplit('/').next().unwrap_or(file);
            (format!("; filename=\"{name}\"\r\nContent-Type: {media_type}"), read(file)?)
        }
        Some(("<", file)) => (String::new(), read(file)?),
        _ => (String::new(), source.trim_matches('"').to_owned()),
    };
    let disposition = format!("Content-Disposition: form-data; name=\"{name}\"{parameters}");
    Ok(format!("--{BOUNDARY}\r\n{disposition}\r\n\r\n{content}\r\n"))
}

fn unsupported(option: &str) -> String {
    format!("the curl option `{option}` is not supported; remove it")
}

//! Finds the scripts and stylesheets of an HTML page, and checks the responses to them.

use bytes::Bytes;
use html5gum::{Token, Tokenizer};
use http::{HeaderValue, Method, Response, header};
use squall_scenario::file::HttpUrl;

use crate::client::redirect::resolve;
use crate::client::template::RequestDraft;

#[derive(Clone, Debug, PartialEq)]
pub struct Asset {
    pub(super) url: HttpUrl,
    is_script: bool,
}

/// Returns the assets with the origin of `page`, if its response is HTML.
pub fn find_assets(page: &HttpUrl, response: &Response<Bytes>) -> Vec<Asset> {
    let mut all = Vec::new();
    let html = if content_type(response).contains("html") { &response.body()[..] } else { &[] };
    let mut emitter = html5gum::DefaultEmitter::default();
    // The text of a script can contain tags.
    emitter.naively_switch_states(true);

    let mut base = page.clone();
    for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
        let Token::StartTag(tag) = token else { continue };
        let attribute =
            |name: &str| Some(String::from_utf8_lossy(tag.attributes.get(name.as_bytes())?));
        let url = |name| resolve(&base, &attribute(name)?);
        let relation = attribute("rel").unwrap_or_default().to_lowercase();

        let (url, is_script) = match (&tag.name[..], relation.as_str()) {
            (b"script", _) => (url("src"), true),
            (b"link", "stylesheet") => (url("href"), false),
            (b"link", "modulepreload") => (url("href"), true),
            (b"base", _) => {
                base = url("href").unwrap_or(base.clone());
                continue;
            }
            _ => continue,
        };
        all.extend(
            url.filter(|it| it.origin() == page.origin()).map(|url| Asset { url, is_script }),
        );
    }
    all
}

impl Asset {
    /// Returns a name that is the same in all versions, whose files commonly have a hash in theirs.
    pub(super) fn name(&self, page: &str) -> String {
        format!("a {} of {page}", if self.is_script { "script" } else { "stylesheet" })
    }

    /// Requests only the first byte, because a bundle can have megabytes.
    pub(super) fn request(&self, page: &RequestDraft) -> RequestDraft {
        let mut headers = page.headers.clone();
        headers.retain(|(name, _)| [header::HOST, header::AUTHORIZATION].contains(name));
        headers.push((header::RANGE, HeaderValue::from_static("bytes=0-0")));
        RequestDraft { method: Method::GET, url: self.url.clone(), headers, body: Bytes::new() }
    }

    /// Describes a successful response of the wrong type. Many servers respond to an unknown path with their page.
    pub(super) fn mismatch(&self, response: &Response<Bytes>) -> Option<String> {
        let actual = content_type(response);
        let is_right = actual.contains(if self.is_script { "script" } else { "css" });
        (response.status().is_success() && !is_right)
            .then(|| format!("{} has the type `{actual}`", self.url.path_only()))
    }
}

fn content_type(response: &Response<Bytes>) -> &str {
    response.headers().get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(content_type: &str, body: &'static str) -> Response<Bytes> {
        Response::builder().header("content-type", content_type).body(body.into()).unwrap()
    }

    #[test]
    fn page_has_the_scripts_and_stylesheets_of_its_origin() {
        let page = HttpUrl::parse("http://localhost/app/").unwrap();
        let html = r#"<LINK REL=StyleSheet href='a.css?v=1&amp;x=2'><link rel=icon href=/i.png>
            <!-- <script src=/old.js></script> --><script>"<script src=/text.js>"</script>
            <script src=//cdn.example/x.js></script><base href=/static/><script src=b.js></script>"#;

        let all = find_assets(&page, &response("text/html", html));
        let paths = Vec::from_iter(all.iter().map(|it| &*it.url.path));
        assert_eq!(paths, ["/app/a.css?v=1&x=2", "/static/b.js"]);
        assert_eq!(find_assets(&page, &response("application/json", html)), []);

        assert_eq!(all[1].mismatch(&response("text/javascript", "")), None);
        let mismatch = all[1].mismatch(&response("text/html", ""));
        assert_eq!(mismatch.unwrap(), "/static/b.js has the type `text/html`");
    }
}

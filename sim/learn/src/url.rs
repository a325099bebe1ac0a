//! Splits and resolves URLs, which may contain placeholders.

/// Splits a URL into its origin, which is empty for a relative URL, and the rest.
pub(crate) fn split_url(url: &str) -> (&str, &str) {
    let Some((scheme, rest)) = url.split_once("://") else {
        return ("", url);
    };
    url.split_at(scheme.len() + "://".len() + rest.find('/').unwrap_or(rest.len()))
}

/// Returns the path that `link` refers to on the page at `path`. The link's host is ignored.
pub(crate) fn resolve(path: &str, link: &str) -> String {
    let (origin, link) = split_url(link);
    if link.starts_with('/') || !origin.is_empty() {
        return format!("/{}", link.trim_start_matches('/'));
    }
    let mut directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
    let mut link = link.trim_start_matches("./");
    while let Some(rest) = link.strip_prefix("../") {
        (directory, link) = (directory.rsplit_once('/').map_or("", |(parent, _)| parent), rest);
    }
    format!("{directory}/{link}")
}

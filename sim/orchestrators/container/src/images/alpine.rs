//! Detects a health check that fails on Alpine images. BusyBox `wget` tries only the first address
//! of `localhost`, which is IPv6, and many configurations listen only on IPv4.

use super::NGINX;

/// The image's default site, unless a mount replaces it. The entrypoint script makes it listen on
/// IPv6 too.
const DEFAULT: &str = "/etc/nginx/conf.d/default.conf";

/// Returns true if a health check must fail because Alpine's `wget` connects to `localhost` over
/// IPv6 and `program` listens only on IPv4. `texts` are the mounted files by path, and
/// `has_default` is true if the image's default site is in place.
pub fn check_cannot_connect<'a>(
    image: &str,
    program: &str,
    check: &[String],
    has_default: bool,
    texts: impl Iterator<Item = (&'a str, &'a str)>,
) -> bool {
    let names = |word: &str| check.iter().any(|part| part.contains(word));
    let asks = names("wget") && names("//localhost");
    let texts: Vec<_> = texts.collect();
    // A custom main configuration file may not include the other files.
    let includes =
        |path: &str, text: &str| path != "/etc/nginx/nginx.conf" || text.contains("conf.d");
    let has_default = has_default && texts.iter().all(|(path, text)| includes(path, text));
    let description = |sign: &str| texts.iter().any(|(_, text)| text.contains(sign));
    let listens = match program {
        NGINX => has_default || description("[::]"),
        "haproxy" => description("::"),
        _ => true,
    };
    image.contains("alpine") && asks && !listens
}

/// Returns true if `path` is the image's default site configuration.
pub fn is_default(path: &str) -> bool {
    path == DEFAULT
}

pub const IPV6_ONLY_WARNING: &str =
    "Alpine's `wget` connects to localhost only over IPv6, where nothing listens: use 127.0.0.1";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alpine_wget_reaches_localhost_only_over_ipv6() {
        let line = ["sh", "-c", "wget -q http://localhost/ || exit 1"].map(str::to_owned);
        for (image, program, text, has_default, expected) in [
            ("nginx:alpine", "nginx", "listen 80;", false, true),
            ("nginx:alpine", "nginx", "listen 80; listen [::]:80;", false, false),
            ("nginx:alpine", "nginx", "listen 81;", true, true),
            ("nginx:alpine", "nginx", "listen 81; include conf.d/*;", true, false),
            ("nginx", "nginx", "listen 80;", false, false),
            ("haproxy:alpine", "haproxy", "bind *:80", false, true),
            ("haproxy:alpine", "haproxy", "bind :::80 v4v6", false, false),
            ("mine:alpine", "stub", "", false, false),
        ] {
            let texts = [("/etc/nginx/nginx.conf", text)].into_iter();
            let found = check_cannot_connect(image, program, &line, has_default, texts);
            assert_eq!(found, expected, "{image}: {text}");
        }
        let other = ["wget", "-q", "http://127.0.0.1/"].map(str::to_owned);
        assert!(!check_cannot_connect("nginx:alpine", "nginx", &other, false, std::iter::empty()));
    }
}

//! Infers the nginx version from an image's name and tag.

use squall_host::launch::plain_image;

/// An nginx version. A partial version such as `1.25` means its latest release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Release([u32; 3]);

/// The nginx version in Debian 13, assumed for all recent distributions.
const PACKAGED: Release = Release([1, 26, 3]);
/// The nginx version in Debian 12, assumed for all distributions that ship nginx 1.24 or older.
const PACKAGED_OLD: Release = Release([1, 22, 1]);
/// The last version of each distribution that ships an old nginx. `OLD_NAMES` lists such releases
/// by codename.
const LAST_OLD: [(&str, &str); 3] = [("debian", "12"), ("ubuntu", "24.04"), ("alpine", "3.19")];
const OLD_NAMES: [&str; 6] = ["buster", "bullseye", "bookworm", "focal", "jammy", "noble"];

impl Release {
    /// Returns the version in the tag of an nginx image. For other images, returns the version that
    /// the distribution packages.
    pub(super) fn from_image(image: &str) -> Self {
        let name = plain_image(image).rsplit('/').next().unwrap_or_default();
        let image = image.split('@').next().unwrap_or_default();
        let tag = image.rsplit_once(':').map_or("", |(_, tag)| tag);
        if name.contains("nginx") || name.contains("openresty") {
            return Self::from_tag(tag);
        }
        let is_up_to = |(distribution, last): &(&str, &str)| {
            name == *distribution && Self::from_tag(tag) <= Self::from_tag(last)
        };
        let is_old =
            LAST_OLD.iter().any(is_up_to) || tag.split('-').any(|word| OLD_NAMES.contains(&word));
        if is_old { PACKAGED_OLD } else { PACKAGED }
    }

    /// Parses the version in a tag. A tag without numbers means the latest version.
    fn from_tag(tag: &str) -> Self {
        let numbers = tag.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
        let mut release = [u32::MAX; 3];
        release.iter_mut().zip(numbers).for_each(|(part, number)| *part = number);
        Self(release)
    }

    /// Returns true if a cleartext `http2` port also accepts HTTP/1 clients.
    pub(super) fn accepts_http1_on_http2_port(self) -> bool {
        self >= Self([1, 25, 1])
    }

    /// Returns true if upstream keepalive is enabled by default.
    pub(super) fn has_default_keepalive(self) -> bool {
        self >= Self([1, 29, 7])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nginx_version_is_inferred_from_image_tag() {
        for (image, takes_both, keeps) in [
            ("nginx", true, true),
            ("nginx:latest", true, true),
            ("nginx:1", true, true),
            ("nginx:1.29-alpine", true, true),
            ("nginx:1.29.6", true, false),
            ("nginx:1.25-alpine", true, false),
            ("localhost:5000/nginx", true, true),
            ("nginx:1.25.0", false, false),
            ("nginx:1.24-alpine", false, false),
            ("localhost:5000/nginx:1.9.3@sha256:12", false, false),
            ("nginx:1.27-bookworm", true, false),
            ("nginxinc/nginx-unprivileged", true, true),
            ("openresty/openresty:1.21.4.1-jammy", false, false),
            ("", true, false),
            ("debian", true, false),
            ("debian:13", true, false),
            ("alpine:3.20", true, false),
            ("python:3.11", true, false),
            ("shop/frontend:1.0", true, false),
            ("debian:bookworm-slim", false, false),
            ("debian:12-slim", false, false),
            ("ubuntu:22.04", false, false),
            ("alpine:3.19.1", false, false),
            ("python:3.11-slim-bullseye", false, false),
        ] {
            let release = Release::from_image(image);
            assert_eq!(release.accepts_http1_on_http2_port(), takes_both, "{image}");
            assert_eq!(release.has_default_keepalive(), keeps, "{image}");
        }
    }
}

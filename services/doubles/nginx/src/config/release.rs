//! Which nginx an image has, as far as its name and tag say.

use squall_host::launch::plain_image;

/// A release's number. What stands for several, as `1.25` does, is the last of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Release([u32; 3]);

/// What Debian 13 has. It stands for the package of any new distribution.
const PACKAGED: Release = Release([1, 26, 3]);
/// What Debian 12 has. It stands for the packages of all that have nothing newer than 1.24.
const PACKAGED_BEFORE: Release = Release([1, 22, 1]);
/// The last of these distributions by their numbers, and some by the names that tags give them.
const LAST_OLD: [(&str, &str); 3] = [("debian", "12"), ("ubuntu", "24.04"), ("alpine", "3.19")];
const OLD_NAMES: [&str; 6] = ["buster", "bullseye", "bookworm", "focal", "jammy", "noble"];

impl Release {
    /// The tag of an image of nginx is its release. Any other image has the package of its distribution.
    pub(super) fn of(image: &str) -> Self {
        let name = plain_image(image).rsplit('/').next().unwrap_or_default();
        let image = image.split('@').next().unwrap_or_default();
        let tag = image.rsplit_once(':').map_or("", |(_, tag)| tag);
        if name.contains("nginx") || name.contains("openresty") {
            return Self::in_tag(tag);
        }
        let is_up_to = |(distribution, last): &(&str, &str)| {
            name == *distribution && Self::in_tag(tag) <= Self::in_tag(last)
        };
        let is_old =
            LAST_OLD.iter().any(is_up_to) || tag.split('-').any(|word| OLD_NAMES.contains(&word));
        if is_old { PACKAGED_BEFORE } else { PACKAGED }
    }

    /// The newest, for a tag without numbers.
    fn in_tag(tag: &str) -> Self {
        let numbers = tag.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
        let mut release = [u32::MAX; 3];
        release.iter_mut().zip(numbers).for_each(|(part, number)| *part = number);
        Self(release)
    }

    /// Whether a port with `http2` and without TLS takes clients of HTTP/1, too.
    pub(super) fn takes_both_protocols(self) -> bool {
        self >= Self([1, 25, 1])
    }

    /// Whether connections to the servers of an `upstream` are kept unless the file says otherwise.
    pub(super) fn keeps_connections(self) -> bool {
        self >= Self([1, 29, 7])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_says_how_old_it_is() {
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
            let release = Release::of(image);
            assert_eq!(release.takes_both_protocols(), takes_both, "{image}");
            assert_eq!(release.keeps_connections(), keeps, "{image}");
        }
    }
}

//! Images that have an interpreter and nothing else: what they run is the user's own, and lies beside the Compose file. So
//! the interpreter of this machine can run it as well.

use super::{file_name, plain};

/// By the last name of an image: the names of its interpreter, of which Debian may have only one.
const INTERPRETERS: [(&str, &[&str]); 4] = [
    ("node", &["node", "nodejs"]),
    ("perl", &["perl"]),
    ("python", &["python3", "python"]),
    ("ruby", &["ruby"]),
];

/// Whether an image is one of them, and this command begins with its interpreter.
pub(crate) fn interprets(image: &str, command: &[String]) -> bool {
    let known = INTERPRETERS.iter().find(|(name, _)| *name == plain(image));
    let program = command.first().map_or("", |program| file_name(program));
    known.is_some_and(|(_, names)| names.contains(&program))
}

/// Official images that have nothing of their own to do: without a command they wait for somebody who types, and if nobody
/// can, they end at once.
const PROMPTS: [&str; 17] = [
    "alpine",
    "amazoncorretto",
    "bash",
    "busybox",
    "debian",
    "eclipse-temurin",
    "fedora",
    "golang",
    "gradle",
    "maven",
    "node",
    "openjdk",
    "perl",
    "python",
    "ruby",
    "rust",
    "ubuntu",
];

pub(crate) fn prompts(image: &str) -> bool {
    PROMPTS.contains(&plain(image))
}

/// Other names of an interpreter, and this one.
pub(crate) fn siblings(program: &str) -> &'static [&'static str] {
    let mut all = INTERPRETERS.iter().map(|(_, names)| *names);
    all.find(|names| names.contains(&file_name(program))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plain_image_is_known() {
        let command = ["python", "app.py"].map(str::to_owned);
        for (image, is_one) in [
            ("python:3.12-slim", true),
            ("docker.io/library/python", true),
            ("mine/python:3", false),
            ("node:20", false),
        ] {
            assert_eq!(interprets(image, &command), is_one, "{image}");
        }
        assert!(!interprets("python", &["sh".to_owned()]));
    }
}

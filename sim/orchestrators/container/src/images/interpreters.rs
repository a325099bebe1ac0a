//! Images that contain only an interpreter. They run the user's own scripts from the project
//! directory, so a locally installed interpreter can run them too.

use super::{file_name, plain};

/// Interpreter images and the executable names of each. Debian may provide only one of the names.
const INTERPRETERS: [(&str, &[&str]); 4] = [
    ("node", &["node", "nodejs"]),
    ("perl", &["perl"]),
    ("python", &["python3", "python"]),
    ("ruby", &["ruby"]),
];

/// Returns true if `image` is an interpreter image and `command` starts with its interpreter.
pub(crate) fn runs_interpreter(image: &str, command: &[String]) -> bool {
    let known = INTERPRETERS.iter().find(|(name, _)| *name == plain(image));
    let program = command.first().map_or("", |program| file_name(program));
    known.is_some_and(|(_, names)| names.contains(&program))
}

/// Official images whose default command is an interactive prompt, which exits immediately without
/// a TTY or stdin.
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

pub(crate) fn is_interactive_image(image: &str) -> bool {
    PROMPTS.contains(&plain(image))
}

/// Returns all executable names of the interpreter `program`.
pub(crate) fn interpreter_names(program: &str) -> &'static [&'static str] {
    let mut all = INTERPRETERS.iter().map(|(_, names)| *names);
    all.find(|names| names.contains(&file_name(program))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_official_images_are_recognized_as_language_runtimes() {
        let command = ["python", "app.py"].map(str::to_owned);
        for (image, expected) in [
            ("python:3.12-slim", true),
            ("docker.io/library/python", true),
            ("mine/python:3", false),
            ("node:20", false),
        ] {
            assert_eq!(runs_interpreter(image, &command), expected, "{image}");
        }
        assert!(!runs_interpreter("python", &["sh".to_owned()]));
    }
}

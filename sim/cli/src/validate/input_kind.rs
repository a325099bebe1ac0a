//! Detects a file's type from its content, falling back to its name.

use std::path::Path;

use squall_scenario::file;

#[derive(Clone, Copy, Debug)]
pub(super) enum InputKind {
    Scenario,
    Faults,
    Manifests,
    Compose,
    Config(ProgramConfig),
    /// A file that no emulator reads. Holds the external command that validates it.
    Foreign(&'static str),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ProgramConfig {
    pub(super) program: &'static str,
    /// The program's arguments, with `FILE` as a placeholder for the path.
    pub(super) args: &'static [&'static str],
    pub(super) what: &'static str,
    /// If the file is a configuration fragment, the text of a main configuration file that includes
    /// it.
    pub(super) main_file: Option<&'static str>,
}

/// The path at which a fragment's main configuration file is mounted.
pub(super) const MAIN_FILE: &str = "/whole";

const fn config(
    program: &'static str,
    args: &'static [&'static str],
    what: &'static str,
) -> ProgramConfig {
    ProgramConfig { program, args, what, main_file: None }
}

const NGINX: ProgramConfig = config("nginx", &["-c", "FILE"], "an nginx configuration");
const NGINX_FRAGMENT: ProgramConfig = ProgramConfig {
    main_file: Some("events {}\nhttp { include \"FILE\"; }\n"),
    ..config(
        "nginx",
        &["-c", MAIN_FILE],
        "an nginx configuration fragment, for `include` in `http`",
    )
};
const HAPROXY: ProgramConfig = config("haproxy", &["-f", "FILE"], "an HAProxy configuration");
const POSTGRESQL: ProgramConfig =
    config("postgres", &["-c", "config_file=FILE"], "a PostgreSQL configuration");
const PATRONI: ProgramConfig = config("patroni", &["FILE"], "a Patroni configuration");
/// Keywords that start an HAProxy section.
const SECTIONS: [&str; 6] = ["global", "defaults", "frontend", "backend", "listen", "resolvers"];

impl InputKind {
    /// Detects the type of a file. Returns `None` if neither its content nor its name identifies
    /// it.
    pub(super) fn detect(path: &Path, text: &str) -> Option<Self> {
        Self::by_key(text).or_else(|| {
            let name = path.file_name()?.to_str()?;
            match path.extension().and_then(|extension| extension.to_str()) {
                Some("yaml" | "yml") => name.contains("compose").then_some(Self::Compose),
                extension => detect_config_syntax(text).map(Self::Config).or(match extension {
                    Some("conf") => Some(Self::Config(NGINX)),
                    Some("cfg") => Some(Self::Config(HAPROXY)),
                    _ => None,
                }),
            }
        })
    }

    fn by_key(text: &str) -> Option<Self> {
        let has = |key: &str| {
            let mut rest = text.lines().filter_map(|line| line.strip_prefix(key));
            rest.any(|rest| rest.trim_start().starts_with(':'))
        };
        if file::is_scenario(text) {
            return Some(Self::Scenario);
        }
        if has("apiVersion") && has("kind") {
            return Some(if squall_chaos::is_chaos(text) { Self::Faults } else { Self::Manifests });
        }
        if has("services") {
            return Some(Self::Compose);
        }
        let by_key = [
            ("phases", Self::Scenario),
            ("scrape_configs", Self::Foreign("promtool check config")),
            ("rule_files", Self::Foreign("promtool check config")),
            ("groups", Self::Foreign("promtool check rules")),
            ("receivers", Self::Foreign("amtool check-config")),
            ("scope", Self::Config(PATRONI)),
            ("restapi", Self::Config(PATRONI)),
        ];
        by_key.into_iter().find(|(key, _)| has(key)).map(|(_, kind)| kind)
    }
}

/// Detects HAProxy, nginx or PostgreSQL configuration syntax.
fn detect_config_syntax(text: &str) -> Option<ProgramConfig> {
    let lines = text.lines().filter_map(|line| line.split('#').next());
    let lines: Vec<&str> = lines.map(str::trim_end).collect();
    let starts_with_any = |line: &str, words: &[&str]| {
        let first = line.split_whitespace().next();
        first.is_some_and(|first| words.contains(&first))
    };
    let ends_statement = |line: &&str| line.ends_with([';', '{', '}']);
    let mut others = lines.iter().filter(|line| !ends_statement(line));
    if others.any(|line| starts_with_any(line, &SECTIONS)) {
        return Some(HAPROXY);
    }
    if !lines.iter().any(ends_statement) {
        let has_settings = lines.iter().any(|line| line.contains('='));
        return has_settings.then_some(POSTGRESQL);
    }
    let mut lines = lines.iter();
    let is_main_file = lines.any(|line| starts_with_any(line, &["http", "events", "stream"]));
    Some(if is_main_file { NGINX } else { NGINX_FRAGMENT })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_type_detection_accepts_space_before_colon() {
        let text = "version : '3'\nservices :\n  db: {environment: [A=1]}\n";
        let kind = InputKind::detect(Path::new("a.txt"), text);
        assert!(matches!(kind, Some(InputKind::Compose)), "{kind:?}");
    }

    #[test]
    fn unrelated_yaml_is_not_detected_as_nginx() {
        let text = "on: push\njobs:\n  all:\n    steps:\n      - run: |\n          f() {\n            echo x;\n          }\n";
        let kind = InputKind::detect(Path::new(".github/workflows/ci.yml"), text);
        assert!(kind.is_none(), "{kind:?}");
    }
}

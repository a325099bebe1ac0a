//! Parses a process's environment variables and collects errors.
//!
//! Each getter records an error for an invalid value and continues with the default, so that
//! [`Environment::check`] can report all errors at once. Unknown variables are ignored, since a
//! container has many.

use std::fmt::Display;
use std::net::{Ipv4Addr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::launch::ProcessSpec;

/// A process's environment variables and the errors found in them so far.
#[derive(Debug)]
pub struct Environment<'a> {
    launch: &'a ProcessSpec,
    problems: Vec<Diagnostic>,
}

impl<'a> Environment<'a> {
    /// Creates a parser for the process's environment.
    pub fn new(launch: &'a ProcessSpec) -> Self {
        Self { launch, problems: Vec::new() }
    }

    /// Like [`Environment::new`], for a program without arguments. Records an error if there are
    /// any.
    pub fn without_args(launch: &'a ProcessSpec, program: &str) -> Self {
        let mut environment = Self::new(launch);
        if let Some(extra) = launch.args.first() {
            let problem = Diagnostic::new(format!("unexpected argument `{extra}`"));
            let help =
                format!("{program} takes no arguments; configure it with environment variables");
            environment.report(problem.help(help));
        }
        environment
    }

    /// Parses flags like Go's `flag` package: one or two dashes, with the value after `=` or in the
    /// next argument. `help` is shown for unknown flags.
    pub fn flags(&mut self, known: &[&'static str], help: &str) -> Vec<(&'static str, &'a str)> {
        let mut flags = Vec::new();
        let mut args = self.launch.args.iter();
        while let Some(arg) = args.next() {
            let bare = arg.strip_prefix("--").or_else(|| arg.strip_prefix('-'));
            let (name, value) = match bare.and_then(|bare| bare.split_once('=')) {
                Some((name, value)) => (name, Some(value)),
                None => (bare.unwrap_or_default(), None),
            };
            let Some(name) = known.iter().find(|known| **known == name) else {
                let problem = Diagnostic::new(format!("unexpected argument `{arg}`"));
                self.report(problem.help(help));
                continue;
            };
            match value.or_else(|| args.next().map(String::as_str)) {
                Some(value) => flags.push((*name, value)),
                None => {
                    let problem = Diagnostic::new(format!("`{arg}` requires a value"));
                    self.report(problem.help(format!("write `-{name}=VALUE`")));
                }
            }
        }
        flags
    }

    /// Returns a variable's value, if it is set.
    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.launch.env.get(name).map(String::as_str)
    }

    /// Returns the value of the first variable in `names` that is set, or `default`.
    pub fn text(&self, names: &[&str], default: &str) -> String {
        let set = names.iter().find_map(|name| self.get(name));
        set.unwrap_or(default).to_owned()
    }

    /// Parses a variable with [`FromStr`]. Returns `default` if it is unset or invalid.
    pub fn parsed<T: FromStr<Err: Display>>(&mut self, name: &str, default: T) -> T {
        let Some(text) = self.get(name) else {
            return default;
        };
        text.parse().unwrap_or_else(|error: T::Err| {
            self.report_invalid(name, text, &error.to_string());
            default
        })
    }

    /// Like [`Environment::parsed`], but also records an error for 0.
    pub fn positive<T>(&mut self, name: &str, default: T) -> T
    where
        T: FromStr<Err: Display> + From<u8> + PartialEq,
    {
        let value = self.parsed(name, default);
        if value == T::from(0) {
            self.report_invalid(name, "0", "must be at least 1");
        }
        value
    }

    /// Parses a variable as a duration in milliseconds.
    pub fn milliseconds(&mut self, name: &str, default: u64) -> Duration {
        Duration::from_millis(self.parsed(name, default))
    }

    /// Selects one of two named options. The first is the default.
    pub fn choice<T>(&mut self, name: &str, [first, second]: [(&str, T); 2]) -> T {
        match self.get(name) {
            Some(text) if text == second.0 => return second.1,
            Some(text) if text != first.0 => {
                let expected = format!("expected `{}` or `{}`", first.0, second.0);
                self.report_invalid(name, text, &expected);
            }
            _ => {}
        }
        first.1
    }

    /// Records that a variable has an invalid value.
    pub fn report_invalid(&mut self, name: &str, value: &str, why: &str) {
        let problem = Diagnostic::new(format!("{name}=`{value}`: {why}"));
        self.report(problem.help(format!("correct or unset the environment variable {name}")));
    }

    /// Records any other error, such as an invalid argument.
    pub fn report(&mut self, problem: Diagnostic) {
        self.problems.push(problem);
    }

    /// Finishes parsing.
    ///
    /// # Errors
    ///
    /// Returns all recorded errors, if there are any.
    pub fn check(self) -> Result<(), Diagnostics> {
        Diagnostics::check(self.problems)
    }
}

/// Parses a Go-style listen address. An empty host (`:8080`) means all interfaces.
pub fn listen_address(text: &str) -> Option<SocketAddr> {
    match text.strip_prefix(':') {
        Some(port) => Some((Ipv4Addr::UNSPECIFIED, port.parse().ok()?).into()),
        None => text.parse().ok(),
    }
}

/// Expands `$NAME` and `${NAME}` like envsubst(1). Variables for which `value` returns `None` are
/// left unchanged.
pub fn expand_variables<'v>(text: &str, mut value: impl FnMut(&str) -> Option<&'v str>) -> String {
    let is_part = |c: char| c == '_' || c.is_ascii_alphanumeric();
    let is_name =
        |name: &str| name.chars().all(is_part) && !name.starts_with(|c: char| c.is_ascii_digit());
    let mut filled = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        filled.push_str(before);
        let braced = after.strip_prefix('{').and_then(|name| name.split_once('}'));
        let (name, behind) = braced.unwrap_or_else(|| {
            let end = after.find(|c| !is_part(c)).unwrap_or(after.len());
            after.split_at(end)
        });
        let value = if !name.is_empty() && is_name(name) { value(name) } else { None };
        filled.push_str(value.unwrap_or("$"));
        rest = if value.is_some() { behind } else { after };
    }
    filled + rest
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn launch(env: &[(&str, &str)]) -> ProcessSpec {
        let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        ProcessSpec { env: env.iter().map(pair).collect(), ..ProcessSpec::default() }
    }

    #[test]
    fn unset_variables_use_defaults() {
        let launch = launch(&[]);
        let mut environment = Environment::new(&launch);
        assert_eq!(environment.get("A"), None);
        assert_eq!(environment.text(&["A", "B"], "here"), "here");
        assert_eq!(environment.parsed("A", 5_u16), 5);
        assert_eq!(environment.positive("A", 5_usize), 5);
        assert_eq!(environment.milliseconds("A", 5), Duration::from_millis(5));
        assert!(!environment.choice("A", [("no", false), ("yes", true)]));
        environment.check().unwrap();
    }

    #[test]
    fn set_variables_override_defaults() {
        let launch = launch(&[("B", "7"), ("C", "8"), ("way", "yes"), ("usual", "no")]);
        let mut environment = Environment::new(&launch);
        assert_eq!(environment.get("B"), Some("7"));
        assert_eq!(environment.text(&["A", "B", "C"], "here"), "7");
        assert_eq!(environment.parsed("B", 5_u16), 7);
        assert_eq!(environment.positive("B", 5_u64), 7);
        assert_eq!(environment.milliseconds("B", 5), Duration::from_millis(7));
        assert!(environment.choice("way", [("no", false), ("yes", true)]));
        assert!(!environment.choice("usual", [("no", false), ("yes", true)]));
        environment.check().unwrap();
    }

    #[test]
    fn expansion_replaces_only_known_variables() {
        let value = |name: &str| match name {
            "PORT" => Some("81"),
            "PORT_B" => Some("82"),
            "1" => Some("a number is not a name"),
            _ => None,
        };
        let text = "listen $PORT; listen ${PORT_B}; return 200 $host$; # ${OTHER} $1 ${PORT-80} ${";
        let filled = "listen 81; listen 82; return 200 $host$; # ${OTHER} $1 ${PORT-80} ${";
        assert_eq!(expand_variables(text, value), filled);
    }

    #[test]
    fn invalid_values_are_all_reported_and_use_defaults() {
        let env = [("PORT", "70000"), ("MOST", "0"), ("WAIT_MS", "1s"), ("WAY", "maybe")];
        let launch = launch(&env);
        let mut environment = Environment::new(&launch);
        assert_eq!(environment.parsed("PORT", 5_u16), 5);
        environment.positive("MOST", 5_usize);
        assert_eq!(environment.milliseconds("WAIT_MS", 5).as_millis(), 5);
        assert!(!environment.choice("WAY", [("no", false), ("yes", true)]));
        environment.report(Diagnostic::new("unexpected argument `x`"));
        let text = environment.check().unwrap_err().to_string();
        for (name, value) in env {
            let help = format!("correct or unset the environment variable {name}");
            let problem = format!("{name}=`{value}`: ");
            assert!(text.contains(&problem) && text.contains(&help), "{text}");
        }
        for why in ["at least 1", "expected `no` or `yes`", "unexpected argument"] {
            assert!(text.contains(why), "{text}");
        }
    }
}

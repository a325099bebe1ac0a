//! Deliberately injected bugs, used to test that Squall finds them.
//!
//! A service calls `host.injected_bugs.has("NAME")` where a developer could plausibly have
//! introduced the bug. In debug builds, this returns true if the name is in the process's
//! comma-separated `SQUALL_INJECTED_BUGS` variable. In release builds it is always `false`, so the
//! buggy code is compiled out.
//!
//! This is not fault injection, which scenarios apply to correct systems.

use crate::ProcessSpec;

/// The environment variable that lists a process's injected bugs.
pub const VARIABLE: &str = "SQUALL_INJECTED_BUGS";

/// The injected bugs that are enabled for a process; see
/// [`Host::with_spec`](crate::Host::with_spec).
#[derive(Clone, Debug, Default)]
pub struct InjectedBugs {
    #[cfg(debug_assertions)]
    names: std::sync::Arc<std::collections::BTreeSet<String>>,
}

#[cfg(debug_assertions)]
impl InjectedBugs {
    /// Reads the bug names from the process's environment.
    pub fn from_spec(launch: &ProcessSpec) -> Self {
        let named = launch.env.get(VARIABLE).map(String::as_str);
        let names = named.unwrap_or_default().split(',').map(str::trim);
        let names = names.filter(|name| !name.is_empty()).map(str::to_owned);
        Self { names: std::sync::Arc::new(names.collect()) }
    }

    /// Returns true if the bug `name` is enabled.
    pub fn has(&self, name: &str) -> bool {
        self.names.contains(name)
    }
}

#[cfg(not(debug_assertions))]
impl InjectedBugs {
    /// Ignores the environment: release builds have no injected bugs.
    pub fn from_spec(_: &ProcessSpec) -> Self {
        Self {}
    }

    /// Always returns false in release builds.
    #[inline(always)]
    pub const fn has(&self, _: &str) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn launched(value: &str) -> InjectedBugs {
        InjectedBugs::from_spec(&ProcessSpec {
            env: [(VARIABLE.to_owned(), value.to_owned())].into(),
            ..ProcessSpec::default()
        })
    }

    #[test]
    fn injected_bug_requires_debug_build_and_exact_name() {
        let bugs = launched("nginx/never-forgives, postgres/leaks-slots");
        assert_eq!(bugs.has("postgres/leaks-slots"), cfg!(debug_assertions));
        assert!(!bugs.has("postgres/leaks"));
        assert!(!launched("").has(""));
        assert!(!InjectedBugs::default().has("postgres/leaks-slots"));
    }
}

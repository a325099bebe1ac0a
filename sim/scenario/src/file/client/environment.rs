//! The environment variables that clients and commands use as `${NAME}`. Their values are treated as secrets.

use std::collections::BTreeMap;
use std::fmt;

/// The values of the environment variables that a client uses. They are resolved when the scenario
/// is planned, and are never serialized.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ClientEnvironment {
    values: BTreeMap<String, String>,
}

impl ClientEnvironment {
    pub fn new(values: BTreeMap<String, String>) -> Self {
        Self { values }
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Adds variables, and replaces those with the same names.
    pub fn extend(&mut self, values: impl IntoIterator<Item = (String, String)>) {
        self.values.extend(values);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &String)> {
        self.values.iter()
    }
}

impl IntoIterator for ClientEnvironment {
    type Item = (String, String);
    type IntoIter = std::collections::btree_map::IntoIter<String, String>;

    fn into_iter(self) -> Self::IntoIter {
        self.values.into_iter()
    }
}

impl fmt::Debug for ClientEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// Returns true if an otherwise undefined `${name}` refers to the environment.
pub fn is_environment_name(name: &str) -> bool {
    !name.contains(|c: char| c.is_ascii_lowercase())
}

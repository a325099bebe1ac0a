//! The YAML tree, with line numbers.

/// A YAML value and its line number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlNode {
    /// The 1-based line number.
    pub line: u32,
    pub value: YamlValue,
}

impl YamlNode {
    /// Returns a string, number or boolean as text, and `None` for other values.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            YamlValue::Text(text) | YamlValue::Number(text) => Some(text),
            YamlValue::Bool(true) => Some("true"),
            YamlValue::Bool(false) => Some("false"),
            YamlValue::Null | YamlValue::List(_) | YamlValue::Map(_) => None,
        }
    }

    pub fn get(&self, key: &str) -> Option<&Self> {
        let YamlValue::Map(entries) = &self.value else {
            return None;
        };
        let found = entries.iter().find(|(known, _)| known.text == key);
        found.map(|(_, node)| node)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum YamlValue {
    /// An empty value, `~` or `null`.
    Null,
    /// Unquoted `true` or `false`.
    Bool(bool),
    /// A number in its shortest decimal form, as Compose renders it.
    Number(String),
    Text(String),
    List(Vec<YamlNode>),
    /// A mapping with unique keys, in file order.
    Map(Vec<(YamlKey, YamlNode)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlKey {
    /// The 1-based line number.
    pub line: u32,
    /// The key as written. Numbers and booleans are kept as text.
    pub text: String,
}

impl YamlValue {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Null => "nothing",
            Self::Bool(_) => "a boolean",
            Self::Number(_) => "a number",
            Self::Text(_) => "a string",
            Self::List(_) => "a list",
            Self::Map(_) => "a mapping",
        }
    }
}

//! Extracts part of a file as a separate document, for a parser that handles only that part.

use crate::tree::{YamlNode, YamlValue};

/// Serializes a tree with every value on its original line, so that errors in the excerpt have the
/// file's line numbers.
///
/// ```
/// let file = squall_yaml::parse("a.yaml", "programs:\n  api:\n    port: 80").unwrap();
/// let text = squall_yaml::excerpt(file.get("programs").unwrap());
/// let api = squall_yaml::parse("a.yaml", &text).unwrap();
/// assert_eq!(api.get("api").unwrap().get("port").unwrap().line, 3);
/// ```
pub fn excerpt(node: &YamlNode) -> String {
    let mut excerpt = Excerpt { text: String::new(), line: 1 };
    excerpt.node(node);
    excerpt.text
}

struct Excerpt {
    text: String,
    line: u32,
}

impl Excerpt {
    /// Inserts newlines up to `line`. Flow style allows them anywhere.
    fn go_to(&mut self, line: u32) {
        while self.line < line {
            self.text.push('\n');
            self.line += 1;
        }
    }

    fn node(&mut self, node: &YamlNode) {
        self.go_to(node.line);
        match &node.value {
            YamlValue::Null => self.text.push('~'),
            YamlValue::Bool(truth) => self.text.push_str(&truth.to_string()),
            YamlValue::Number(number) => self.text.push_str(number),
            YamlValue::Text(text) => self.quoted(text),
            YamlValue::List(items) => {
                self.text.push('[');
                for item in items {
                    self.node(item);
                    self.text.push_str(", ");
                }
                self.text.push(']');
            }
            YamlValue::Map(entries) => {
                self.text.push('{');
                for (key, value) in entries {
                    self.go_to(key.line);
                    self.quoted(&key.text);
                    self.text.push_str(": ");
                    self.node(value);
                    self.text.push_str(", ");
                }
                self.text.push('}');
            }
        }
    }

    /// Writes a JSON string, which is also valid YAML.
    fn quoted(&mut self, text: &str) {
        self.text.push_str(&serde_json::Value::from(text).to_string());
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::parse;

    #[test]
    fn excerpt_preserves_values_and_line_numbers() {
        let text = "\n\na: {b: [1, two, 'say \"x\"\\n'],\n  c: ~}\nd:\n\n  - true\n  - e: 5ms\n    f: 0.5\n  -\n";
        let tree = parse("a", text).unwrap();
        assert_eq!(parse("a", &excerpt(&tree)).unwrap(), tree);
    }
}

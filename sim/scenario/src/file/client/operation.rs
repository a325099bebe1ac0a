//! A request's `operation` key: how the request appears in the history that checkers read.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_yaml::{FileProblems, Located, YamlNode, YamlValue};

use super::ResponseExtractor;
use super::flow::to_yaml;

/// The operation that a request and its retries perform.
#[derive(Clone, Debug, PartialEq)]
pub struct OperationTemplate {
    /// The function: `add`, `read`.
    pub f: String,
    pub value: OperationValue,
    /// Null if the history has only one key. Strings may contain `${NAME}`.
    pub key: Value,
    /// The replica that the request is sent to.
    pub node: Option<String>,
    /// Text that the body contains if the operation succeeded. May contain `${NAME}`.
    pub confirmed_by: Option<String>,
}

/// The source of an operation's value.
#[derive(Clone, Debug, PartialEq)]
pub enum OperationValue {
    /// Known before the request is sent. Strings may contain `${NAME}`.
    Input(Value),
    /// Extracted from the response.
    Output(ResponseExtractor),
}

/// Functions whose value a checker needs even if there is no response.
const WRITES: [&str; 4] = ["add", "write", "cas", "enqueue"];

/// An operation in the history.
#[derive(Clone, Deserialize, Serialize, JsonSchema)]
#[schemars(rename = "ClientOperation")]
pub(super) struct RawOperation {
    /// The function that a checker reads, such as `add` or `read`.
    f: String,
    /// For a write, the value that is sent: `1`, `'${id}'`. For a read, where the result is in the
    /// response: `'$.orders[*].id'`, or any other form of the client's `value`. Default: null.
    value: Option<YamlNode>,
    /// The key that the operation acts on. May contain `${NAME}`. Default: none.
    key: Option<YamlNode>,
    /// The replica that the request is sent to. Default: none.
    node: Option<String>,
    /// Text that the body contains if the operation succeeded, for servers that report errors with
    /// status 200. Without it, the operation is indeterminate. Default: the status decides.
    pub(super) confirmed_by: Option<Located<String>>,
}

impl RawOperation {
    pub(super) fn read(self, problems: &mut FileProblems) -> Option<OperationTemplate> {
        let value = match &self.value {
            Some(node) if is_extractor(node) => {
                let extractor = problems.read(node)?;
                if WRITES.contains(&self.f.as_str()) {
                    let message = format!(
                        "the `value` of the operation `{}` must be known before the request is sent, because the response may be lost",
                        self.f
                    );
                    let help = "send `${id}` in the request, and write `value: '${id}'`";
                    problems.add_with_help(node.line, message, help);
                } else if matches!(extractor, ResponseExtractor::Log { .. }) {
                    let help = "write `value: $.KEY`, or `value: {header: NAME}`";
                    problems.add_with_help(node.line, "`log` is only valid in `database`", help);
                }
                OperationValue::Output(extractor)
            }
            node => OperationValue::Input(node.as_ref().map_or(Value::Null, Value::from)),
        };
        let key = self.key.as_ref().map_or(Value::Null, Value::from);
        let confirmed_by = self.confirmed_by.map(|text| text.value);
        Some(OperationTemplate { f: self.f, value, key, node: self.node, confirmed_by })
    }

    /// Returns the values that may contain `${NAME}`.
    pub(super) fn templates(&self) -> impl Iterator<Item = &YamlNode> {
        self.value.iter().filter(|node| !is_extractor(node)).chain(&self.key)
    }
}

impl From<&OperationTemplate> for RawOperation {
    fn from(operation: &OperationTemplate) -> Self {
        let unless_null = |value: &Value| (!value.is_null()).then(|| to_yaml(value));
        let value = match &operation.value {
            OperationValue::Input(value) => unless_null(value),
            OperationValue::Output(extractor) => squall_yaml::tree(extractor).ok(),
        };
        let f = operation.f.clone();
        let node = operation.node.clone();
        let confirmed_by = operation.confirmed_by.clone().map(Into::into);
        Self { f, value, key: unless_null(&operation.key), node, confirmed_by }
    }
}

fn is_extractor(node: &YamlNode) -> bool {
    match &node.value {
        YamlValue::Text(text) => is_json_path(text),
        value => matches!(value, YamlValue::Map(_)),
    }
}

/// Returns true if a scenario file reads `text` in an operation's `value` as a JSON path.
pub(super) fn is_json_path(text: &str) -> bool {
    text.starts_with('$') && !text.starts_with("${")
}

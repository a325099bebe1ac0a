//! Generates the book's scenario key reference from the JSON schema.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_scenario::file::schema;
use squall_testing::assert_snapshot;

const HEAD: &str = "\
# Scenario key reference

This page is generated from the scenario schema. `[]` denotes each list entry, and `NAME` a name that you choose.
[Scenario files](scenarios.md) has examples.

| key | description |
|---|---|
";

/// Builds the table rows depth first, with one row per key even if it occurs in several
/// alternatives.
struct Rows {
    schema: Value,
    seen: BTreeSet<String>,
    text: String,
}

impl Rows {
    fn add(&mut self, node: &Value, path: &str) {
        let definition = node["$ref"].as_str().map(|at| {
            let at = at.trim_start_matches('#').replace("%3C", "<").replace("%3E", ">");
            self.schema.pointer(&at).unwrap_or_else(|| panic!("no {at}")).clone()
        });
        // These have the same keys everywhere, so list them only once.
        let shared = node["$ref"]
            .as_str()
            .filter(|at| at.starts_with("#/definitions/Flow") || *at == "#/definitions/Explore");
        if shared.is_some_and(|at| !self.seen.insert(at.to_owned())) {
            return;
        }
        definition.iter().for_each(|node| self.add(node, path));
        for choice in ["allOf", "anyOf", "oneOf"] {
            let choices = node[choice].as_array().into_iter().flatten();
            choices.for_each(|node| self.add(node, path));
        }
        if node["items"].is_object() {
            self.add(&node["items"], &format!("{path}[]"));
        }
        if node["additionalProperties"].is_object() {
            self.add(&node["additionalProperties"], &format!("{path}.NAME"));
        }
        for (key, value) in node["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{key}");
            let path = path.trim_start_matches('.');
            if self.seen.insert(path.to_owned()) {
                // For an enum variant, the description is on the variant and not on its key.
                let doc = value["description"].as_str().or(node["description"].as_str());
                let doc = doc.unwrap_or_else(|| panic!("`{path}` has no doc comment"));
                let doc = doc.replace('\n', " ").replace('|', "\\|");
                self.text.push_str(&format!("| `{path}` | {doc} |\n"));
                self.add(value, path);
            }
        }
    }
}

#[test]
fn documented_scenario_keys_match_the_schema() {
    let stub = squall_stub::schema();
    let schema = schema(
        &[("stub", stub), ("run", squall_guest::schema())].into(),
        &squall_check::InvariantRegistry::default(),
    );
    let (seen, text) = (BTreeSet::new(), HEAD.to_owned());
    let mut rows = Rows { schema: schema.clone(), seen, text };
    rows.add(&schema, "");
    assert_snapshot(&squall_tests::root().join("docs/src/keys.md"), &rows.text);
}

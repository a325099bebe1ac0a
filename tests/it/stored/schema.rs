//! Fails if a stored format changes without a new number.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use schemars::{JsonSchema, schema_for};
use serde_json::Value;
use squall::strategies::SavedCase;
use squall_check::InvariantRegistry;
use squall_record::causality::Causality;
use squall_record::dump::CoreFile;
use squall_record::sweep::{SweepOutcome, SweepSummary};
use squall_record::{ActivityExcerpt, FORMAT, RunRecord};
use squall_report::failure::FailureExplanation;
use squall_report::json::ExperimentsOutput;

/// The types of the stored JSON files, and of the parts of `--format json`.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct Formats {
    record: RunRecord,
    run_output: ExperimentsOutput<'static>,
    saved_case: SavedCase,
    sweep_run: SweepOutcome,
    sweep_summary: SweepSummary,
    why_activity: ActivityExcerpt,
    why_causality: Causality,
    why_failure: FailureExplanation<'static>,
    written_core: CoreFile,
}

/// Lists the keys, types and values of a JSON schema, without the names and comments of its Rust types.
struct Outline<'a> {
    root: &'a Value,
    /// The path at which each definition is listed.
    listed: BTreeMap<&'a str, String>,
    lines: BTreeSet<String>,
}

impl<'a> Outline<'a> {
    fn of(root: &'a Value, path: &str) -> BTreeSet<String> {
        let mut outline = Self { root, listed: BTreeMap::new(), lines: BTreeSet::new() };
        outline.add(root, path);
        outline.lines
    }

    fn add(&mut self, schema: &'a Value, path: &str) {
        if let Some(name) = schema["$ref"].as_str() {
            let pointer = name[1..].replace("%3C", "<").replace("%3E", ">");
            let target = self.root.pointer(&pointer).unwrap();
            match self.listed.get(name) {
                Some(first) => drop(self.lines.insert(format!("{path} like {first}"))),
                None => {
                    self.listed.insert(name, path.to_owned());
                    self.add(target, path);
                }
            }
        }
        for key in
            ["type", "const", "enum", "required"].into_iter().filter(|it| !schema[it].is_null())
        {
            let values = schema[key].as_array().cloned().unwrap_or(vec![schema[key].clone()]);
            let texts = values.iter().map(|it| it.as_str().map_or(it.to_string(), str::to_owned));
            let mut texts = BTreeSet::from_iter(texts);
            texts.retain(|it| key != "type" || !["object", "array", "null"].contains(&it.as_str()));
            if !texts.is_empty() {
                self.lines.insert(format!("{path} {key} {}", Vec::from_iter(texts).join(" ")));
            }
        }

        for (key, suffix) in [("allOf", ""), ("anyOf", ""), ("oneOf", ""), ("prefixItems", "[]")] {
            for inner in schema[key].as_array().into_iter().flatten() {
                self.add(inner, &format!("{path}{suffix}"));
            }
        }
        let patterns =
            schema["patternProperties"].as_object().into_iter().flat_map(|it| it.values());
        for inner in patterns.chain(schema.get("additionalProperties")).filter(|it| it.is_object())
        {
            self.add(inner, &format!("{path}.*"));
        }
        schema.get("items").into_iter().for_each(|it| self.add(it, &format!("{path}[]")));
        for (key, inner) in
            BTreeMap::from_iter(schema["properties"].as_object().into_iter().flatten())
        {
            let count = self.lines.len();
            self.add(inner, &format!("{path}.{key}"));
            if self.lines.len() == count {
                self.lines.insert(format!("{path}.{key}"));
            }
        }
    }
}

#[test]
fn schema_changes_only_with_the_format_number() {
    let scenario =
        squall_scenario::file::schema(&squall_service::settings(), &InvariantRegistry::default());
    let mut lines = Outline::of(schema_for!(Formats).as_value(), "");
    lines.extend(Outline::of(&scenario, ".finding"));

    let path = squall_tests::root().join("tests/stored/schema.txt");
    let saved = fs::read_to_string(&path).unwrap();
    let (format, saved) = saved.split_once('\n').unwrap();
    if format.trim_prefix("format ").parse::<u32>().unwrap() < FORMAT {
        fs::write(&path, format!("format {FORMAT}\n{}\n", Vec::from_iter(lines).join("\n")))
            .unwrap();
        panic!("updated {}; commit it", path.display());
    }

    let saved = BTreeSet::from_iter(saved.lines().map(str::to_owned));
    assert!(
        saved == lines,
        "format {FORMAT} has changed; see \"Change a stored format\" in CONTRIBUTING.md\nremoved: {:#?}\nadded: {:#?}",
        &saved - &lines,
        &lines - &saved
    );
}

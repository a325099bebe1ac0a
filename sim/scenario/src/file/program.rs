//! An entry of `use`: an implementation, optionally with settings.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use squall_container::{EMULATOR, IMAGE, INSTALLED};
use squall_yaml::{Either, Located, OrderedMap, YamlNode, YamlValue};

/// The program that implements a service or image, and its settings.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "RawProgram", into = "RawProgram")]
pub struct ScenarioProgram {
    pub name: Located<String>,
    /// Program-specific settings. The program parses them itself.
    pub settings: Option<YamlNode>,
}

/// A program as written in a scenario file: `stub`, or `{stub: {port: 80}}`.
type RawProgram = Either<Located<String>, OrderedMap<Located<String>, YamlNode>>;

impl ScenarioProgram {
    pub fn named(line: u32, name: &str) -> Self {
        let value = name.to_owned();
        Self { name: Located { line, value }, settings: None }
    }
}

impl TryFrom<RawProgram> for ScenarioProgram {
    /// The error message on the first line, and a hint on how to fix the error on the second.
    type Error = &'static str;

    fn try_from(form: RawProgram) -> Result<Self, Self::Error> {
        let entries = match form {
            Either::Left(name) => {
                return Ok(Self { name, settings: None });
            }
            Either::Right(OrderedMap(entries)) => entries,
        };
        let [(name, settings)] = <[_; 1]>::try_from(entries).map_err(
            |_| "expected exactly one program\nwrite `PROGRAM`, or `{PROGRAM: {KEY: VALUE}}`",
        )?;
        let settings = Some(settings).filter(|settings| settings.value != YamlValue::Null);
        if settings.is_some() && [EMULATOR, IMAGE, INSTALLED].contains(&name.as_str()) {
            return Err(
                "`image`, `installed` and `emulator` have no settings\nto set the command of an installed program, write `{run: [PROGRAM, ARGUMENT]}`",
            );
        }
        Ok(Self { name, settings })
    }
}

impl From<ScenarioProgram> for RawProgram {
    fn from(program: ScenarioProgram) -> Self {
        match program.settings {
            None => Self::Left(program.name),
            Some(settings) => Self::Right(OrderedMap(vec![(program.name, settings)])),
        }
    }
}

impl JsonSchema for ScenarioProgram {
    fn schema_name() -> Cow<'static, str> {
        "Program".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [
            {"type": "string"},
            {"type": "object", "properties": {}, "minProperties": 1, "maxProperties": 1},
        ]})
    }
}

/// Adds each program's settings schema to the schema of a scenario file.
pub(super) fn add_settings(schema: &mut Json, settings: &BTreeMap<&str, Json>) {
    for (program, program_schema) in settings {
        let mut program_schema = program_schema.clone();
        // `$ref`s are relative to the schema root, so definitions must move there.
        let definitions = program_schema["definitions"].take();
        for (name, definition) in definitions.as_object().into_iter().flatten() {
            let known = &mut schema["definitions"][name];
            if known.is_null() {
                *known = definition.clone();
            }
        }
        if let Some(program_schema) = program_schema.as_object_mut() {
            program_schema
                .retain(|key, _| !["definitions", "$schema", "title"].contains(&key.as_str()));
        }
        schema["definitions"]["Program"]["anyOf"][1]["properties"][*program] = program_schema;
    }
}

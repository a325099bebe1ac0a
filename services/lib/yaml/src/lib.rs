//! YAML support for the whole workspace: typed parsing that reports all errors at once, and
//! serialization.
//!
//! To parse a format, define its types and derive `Deserialize`. Unknown keys are always rejected,
//! with a spelling suggestion. A key without a value counts as absent. Any scalar is accepted where
//! a string is expected.
//!
//! ```
//! # use serde::{Deserialize, Serialize}; use squall_yaml::*; use squall_diagnostic::Diagnostics;
//! #[derive(Deserialize, Serialize, schemars::JsonSchema)]
//! struct Scenario { clients: Vec<Client>, #[serde(default)] steps: Vec<MergedFields<When, Act>> }
//! #[derive(Deserialize, Serialize, schemars::JsonSchema)]
//! struct Client { name: String }
//! #[derive(Deserialize, Serialize, schemars::JsonSchema)]
//! struct When { #[serde(default)] at_s: u32 }
//! #[derive(Deserialize, Serialize, schemars::JsonSchema)]
//! #[serde(rename_all = "snake_case")]
//! enum Act { Kill(SingleOrMany<Located<String>>), HealAll } // - {at_s: 5, kill: db}
//!
//! fn load(file: &str, text: &str) -> Result<Scenario, Diagnostics> {
//!     let mut problems = FileProblems::new(file);
//!     let scenario: Option<Scenario> = problems.read(&parse(file, text)?);
//!     for step in scenario.iter().flat_map(|scenario| &scenario.steps) {
//!         let Act::Kill(names) = &step.own else { continue };
//!         for name in names.0.iter().filter(|name| name.len() > 20) {
//!             problems.add(name.line, InvalidValue::new("name is too long", "use at most 20 characters"));
//!         }
//!     }
//!     problems.finish(scenario)
//! }
//! # let error = load("f", "clients: [{nmae: a}]\nsteps:\n- {at_s: x, kill: db}\n- kil: db\n").err().unwrap().to_string();
//! # assert_eq!(error, "f:1: clients[0].nmae: unknown key\n    help: did you mean `name`?\nf:3: steps[0].at_s: expected a whole number, 0 or more, found \"x\"\nf:4: steps[1].kil: unknown key\n    help: did you mean `kill`?");
//! # let text = "clients:\n  - name: a\n\nsteps:\n  - {at_s: 5, kill: db}\n";
//! # assert_eq!(write(&load("f", text).unwrap()).unwrap(), text);
//! ```
//!
//! | for | use |
//! |---|---|
//! | a value with a unit: `50/s`, `20s` | `FromStr` and [`scalar!`] |
//! | an integer within bounds | [`BoundedInteger`] |
//! | a value whose line a later check needs | [`Located`] |
//! | `target: a` and `target: [a, b]` | [`SingleOrMany`] |
//! | one of several actions | an enum, selected by its key |
//! | keys shared by all variants, such as `at` | [`MergedFields`], not serde's `flatten`; the second type may be an `Option` |
//! | a short form and a long form | [`Either`], not serde's `untagged` |
//! | a mapping with arbitrary keys | [`OrderedMap`] |
//! | a valid key that the emulator does not support | [`UnsupportedKey`], or [`unsupported!`] to give a reason |
//! | a valid key that is ignored | [`WithoutEffect`] |
//! | an embedded document | [`YamlNode`] |
//!
//! [`write()`] serializes a value, and [`changes`] omits defaults. [`schema()`] generates a JSON
//! schema for editors. Out of scope: custom tags.

mod any;
mod bounded;
mod excerpt;
mod layout;
mod parse;
mod plain;
mod problems;
mod read;
mod scalar;
mod schema;
mod shapes;
mod tree;
mod write;

pub use bounded::BoundedInteger;
pub use excerpt::excerpt;
pub use layout::text;
pub use parse::{parse, parse_1_1, parse_all};
pub use problems::{FileProblems, InvalidValue, read, suggestion};
pub use read::read_strictly;
pub use schema::schema;
pub use shapes::{
    Either, Located, MergedFields, OrderedMap, SingleOrMany, SupportedValue, UnsupportedKey,
    WithoutEffect,
};
pub use squall_diagnostic::{KeyPath, nearest};
pub use tree::{YamlKey, YamlNode, YamlValue};
pub use write::{UnwritableValue, changes, tree, write};

/// Items used by the expansion of [`scalar!`].
#[doc(hidden)]
pub mod private {
    pub use schemars::{JsonSchema, Schema, SchemaGenerator};
    pub use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub use crate::scalar::read_scalar;
    pub use crate::schema::scalar_schema;
    pub use crate::shapes::reject;
}

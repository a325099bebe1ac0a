//! Maps invariant names to types, to parse a scenario's `invariants` and generate their schema.
//!
//! A list entry is a name with parameters, `- recovers: {within: 5s}`, or only a name, `- recovers`.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, EnumAccess, IgnoredAny, VariantAccess, Visitor};
use serde_json::{Value, json};
use squall_yaml::{FileProblems, InvalidValue, KeyPath, Located, YamlNode, YamlValue, nearest};

use crate::{Invariant, InvariantCheck};

/// The invariants that a scenario file can name. The default contains the generic invariants.
#[derive(Clone, Debug)]
pub struct InvariantRegistry(Vec<Registration>);

impl Default for InvariantRegistry {
    fn default() -> Self {
        let mut registry = Self(Vec::new());
        crate::register(&mut registry);
        registry
    }
}

impl InvariantRegistry {
    /// Returns the default registry with the types of `invariants` added. It can parse their
    /// serialized form.
    pub fn with_types_of(invariants: &[Invariant]) -> Self {
        let mut registry = Self::default();
        for invariant in invariants {
            invariant.0.register(&mut registry);
        }
        registry
    }

    /// Registers `T`, replacing any invariant with the same name.
    pub fn add<T: InvariantCheck>(&mut self) {
        self.0.retain(|known| known.name != T::NAME);
        let schema = squall_yaml::schema::<T>;
        self.0.push(Registration { name: T::NAME, parse: parse_as::<T>, schema });
    }

    /// Parses the `invariants` list of the scenario file `root`. Invalid entries are reported to
    /// `problems`.
    pub fn parse(&self, root: &YamlNode, problems: &mut FileProblems) -> Vec<Located<Invariant>> {
        let Some(YamlNode { value: YamlValue::List(entries), .. }) = root.get("invariants") else {
            return Vec::new();
        };
        let parsed = entries.iter().enumerate().filter_map(|(index, entry)| {
            let path = KeyPath::default().key("invariants").index(index);
            let value = self.parse_entry(path, entry, problems)?;
            Some(Located { line: entry.line, value })
        });
        parsed.collect()
    }

    /// Defines the entries of `invariants` in the JSON schema of a scenario file.
    pub fn add_to_schema(&self, schema: &mut Value) {
        let mut forms = Vec::new();
        for known in &self.0 {
            let mut parameters = (known.schema)();
            let mut take = |key| parameters.as_object_mut().and_then(|keys| keys.shift_remove(key));
            let [description, definitions, ..] =
                ["description", "definitions", "$schema", "title"].map(&mut take);
            if let Some(Value::Object(definitions)) = definitions {
                for (name, definition) in definitions {
                    schema["definitions"][name] = definition;
                }
            }
            if parameters.get("properties").is_none() {
                parameters = json!({"type": "object", "additionalProperties": false});
            }
            if parameters.get("required").is_none() {
                forms.push(json!({"description": description, "const": known.name}));
            }
            forms.push(json!({
                "description": description,
                "type": "object",
                "properties": {known.name: parameters},
                "additionalProperties": false,
                "required": [known.name],
            }));
        }
        schema["definitions"]["Invariant"] = json!({"anyOf": forms});
        schema["properties"]["invariants"]["items"] = json!({"$ref": "#/definitions/Invariant"});
    }

    fn parse_entry(
        &self,
        path: KeyPath,
        entry: &YamlNode,
        problems: &mut FileProblems,
    ) -> Option<Invariant> {
        let names: Vec<&str> = match &entry.value {
            YamlValue::Map(entries) => entries.iter().map(|(key, _)| key.text.as_str()).collect(),
            _ => entry.text().into_iter().collect(),
        };
        let find = |name: &&str| self.0.iter().find(|known| known.name == *name);
        if let Some(known) = names.iter().find_map(find) {
            return (known.parse)(path, entry, problems);
        }
        let message = match names.first() {
            Some(name) => format!("unknown invariant `{name}`"),
            None => "expected the name of an invariant".to_owned(),
        };
        // A prefix marks an invariant that is specific to one system.
        let has_prefix = names.first().is_some_and(|name| name.contains('/'));
        let known =
            self.0.iter().map(|it| it.name).filter(|name| has_prefix || !name.contains('/'));
        let help = match names.first().and_then(|name| nearest(name, known)) {
            Some(name) => format!("did you mean `{name}`?"),
            None => {
                "for example `set` or `counter` for lost writes or `linearizable`, whose clients need an \
                 `operation`, or `recovers`; `squall schema` lists all. To generate a scenario that \
                 finds lost writes, run `squall init --request 'curl -d BODY URL'`"
                    .to_owned()
            }
        };
        problems.add_with_path(entry.line, path, InvalidValue::new(message, help));
        None
    }
}

#[derive(Clone, Debug)]
struct Registration {
    name: &'static str,
    parse: fn(KeyPath, &YamlNode, &mut FileProblems) -> Option<Invariant>,
    schema: fn() -> Value,
}

fn parse_as<T: InvariantCheck>(
    path: KeyPath,
    entry: &YamlNode,
    problems: &mut FileProblems,
) -> Option<Invariant> {
    problems.read_with_path(path, entry).map(|Tagged::<T>(invariant)| invariant.into())
}

/// Deserializes like an enum whose only variant is named `T::NAME` and contains a `T`.
struct Tagged<T>(T);

impl<'de, T: InvariantCheck> Deserialize<'de> for Tagged<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("Invariant", const { &[T::NAME] }, TaggedVisitor(PhantomData))
    }
}

struct TaggedVisitor<T>(PhantomData<T>);

impl<'de, T: InvariantCheck> Visitor<'de> for TaggedVisitor<T> {
    type Value = Tagged<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`", T::NAME)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Tagged<T>, A::Error> {
        let (IgnoredAny, parameters) = access.variant()?;
        parameters.newtype_variant().map(Tagged)
    }
}

//! Generates the user-facing table of supported Kubernetes API fields.

use super::api::{
    Container, KINDS, LifecycleHandler, ObjectMeta, PodSpec, PodTemplateSpec, Probe,
    UNSUPPORTED_KINDS, Volume,
};
use super::fields::{ApiField, FieldHandling, ObjectFields};

/// Types that several kinds share. Their fields are listed once, under the type's name.
const SHARED: [ObjectFields; 7] = [
    ObjectMeta::TABLE,
    PodTemplateSpec::TABLE,
    PodSpec::TABLE,
    Container::TABLE,
    Probe::TABLE,
    LifecycleHandler::TABLE,
    Volume::TABLE,
];

/// Returns every kind and field with its support status.
pub fn supported() -> Vec<(String, String)> {
    let mut rows = Vec::new();
    for kind in KINDS {
        rows.push((kind.name.to_owned(), format!("{}: {}", kind.api, kind.description)));
        kind.table.fields.iter().for_each(|field| add(kind.name, field, &mut rows));
    }
    for table in SHARED {
        table.fields.iter().for_each(|field| add(table.name, field, &mut rows));
    }
    let unsupported = UNSUPPORTED_KINDS.iter();
    rows.extend(
        unsupported.map(|(kind, help)| ((*kind).to_owned(), format!("unsupported: {help}"))),
    );
    rows
}

fn add(object: &str, field: &ApiField, rows: &mut Vec<(String, String)>) {
    let is_list = matches!(field.handling, FieldHandling::List(_));
    let path = format!("{object}.{}{}", field.name, if is_list { "[]" } else { "" });
    let support = match field.handling {
        FieldHandling::Supported => "supported".to_owned(),
        FieldHandling::Only(values) => format!("only {}", values.join(", ")),
        FieldHandling::Ignored(reason) | FieldHandling::Irrelevant(reason) => {
            format!("ignored: {reason}")
        }
        FieldHandling::Unsupported(help) => format!("unsupported: {help}"),
        FieldHandling::Object(table) | FieldHandling::List(table) => {
            if !SHARED.iter().any(|shared| shared.name == table.name) {
                return table.fields.iter().for_each(|field| add(&path, field, rows));
            }
            format!("see {}", table.name)
        }
    };
    rows.push((path, support));
}

//! Checks the node paths of `hostPath` and `local` volumes. The simulation never mounts them, but
//! the node of a real cluster can be the local machine.

use std::path::Path;
use std::sync::Arc;

use squall_container::FileSource;
use squall_container::notes::PlanningNotes;
use squall_host::Origin;
use squall_yaml::{YamlNode, YamlValue};

/// Reports each such path in `node` that is outside the project, if it is for a real cluster.
pub(super) fn check(source: &FileSource, file: &Arc<str>, node: &YamlNode, notes: &PlanningNotes) {
    if !source.is_for_real_platform() {
        return;
    }
    for key in ["hostPath", "local"] {
        if let Some(path) = node.get(key).and_then(|volume| volume.get("path"))
            && let Some(text) = path.text()
            && let Err(error) = source.check(&Path::new("/").join(text))
        {
            let origin = Origin::new(file.clone(), path.line);
            notes.report_error(&origin, format!("{key}: {text}: {error}"), "");
        }
    }
    match &node.value {
        YamlValue::List(items) => items.iter().for_each(|item| check(source, file, item, notes)),
        YamlValue::Map(map) => map.iter().for_each(|(_, value)| check(source, file, value, notes)),
        _ => {}
    }
}

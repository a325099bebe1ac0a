//! Detects names in a scenario's `use` that match nothing in the system. A typo would
//! otherwise silently leave the container with another implementation.

use std::collections::BTreeMap;

use squall_host::Diagnostic;
use squall_yaml::nearest;

use crate::ChosenProgram;
use crate::images::{self, ALL_OTHERS};

/// Returns an error for each key of `programs` that matches neither `names` nor `images`. `units`
/// is the word that error messages use for the items in `names`.
pub fn unknown(
    programs: &BTreeMap<String, ChosenProgram>,
    units: &str,
    names: &[&str],
    images: &[&str],
) -> Vec<Diagnostic> {
    let is_known = |name: &str| {
        let is_image = |image: &&str| match name.strip_suffix('*') {
            Some(prefix) => image.starts_with(prefix) || images::plain(image).starts_with(prefix),
            None => *image == name || images::plain(image) == name,
        };
        name == ALL_OTHERS || names.contains(&name) || images.iter().any(is_image)
    };
    // Entries from the command line or a test have no origin and need not match this system.
    let by_scenario = programs.iter().filter(|(_, program)| program.origin.is_some());
    by_scenario
        .filter(|(name, _)| !is_known(name))
        .map(|(name, program)| {
            let plain = images.iter().map(|image| images::plain(image));
            let help = match nearest(name, names.iter().copied().chain(plain)) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("the {units}s are {}", names.join(", ")),
            };
            let mut problem =
                Diagnostic::new(format!("unknown {units} or image `{name}`")).help(help);
            problem.origin.clone_from(&program.origin);
            problem
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use squall_host::Origin;

    use super::*;

    #[test]
    fn misspelled_service_name_in_use_suggests_nearest_name() {
        let reported = |name: &str, origin: Option<Origin>| -> Vec<String> {
            let program = ChosenProgram { origin, ..ChosenProgram::from("stub") };
            let programs = BTreeMap::from([(name.to_owned(), program)]);
            let images = ["registry/mine/api:2", "postgres:15"];
            let problems = unknown(&programs, "service", &["api", "db"], &images);
            problems.iter().map(ToString::to_string).collect()
        };
        let line = || Some(Origin::new("a.yaml", 3));
        for known in ["api", "registry/mine/api", "postgres:15", "registry/*", "*"] {
            assert!(reported(known, line()).is_empty(), "{known}");
        }
        for (name, help) in [
            ("apl", "did you mean `api`?"),
            ("registry/mine/app", "did you mean `registry/mine/api`?"),
            ("frontend", "the services are api, db"),
            ("registri/*", "the services are api, db"),
        ] {
            let expected = format!("a.yaml:3: unknown service or image `{name}`\n    help: {help}");
            assert_eq!(reported(name, line()), [expected]);
        }
        assert!(reported("apl", None).is_empty(), "entries without an origin are not checked");
    }
}

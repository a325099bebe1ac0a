//! Finds settings that parse, but that probably do not mean what their author intended.

use std::collections::BTreeSet;

use squall_container::FileSource;
use squall_host::Diagnostic;
use squall_record::{Failure, Outcome};
use squall_yaml::{FileProblems, YamlNode, YamlValue, suggestion};

use crate::file::{ExpectedQuantity, Scenario};

const FAILURES: [Failure; 14] = [
    Failure::Timeout,
    Failure::NoSuchName,
    Failure::Refused,
    Failure::Reset,
    Failure::Unreachable,
    Failure::GaveUp,
    Failure::Closed,
    Failure::Malformed,
    Failure::TooLarge,
    Failure::Overload,
    Failure::NoPort,
    Failure::Unexpected,
    Failure::Tls,
    Failure::Other,
];

/// Rejects statuses that no request can have. Returns warnings for exact values that are usually
/// meant as bounds.
pub(super) fn expectations(scenario: &Scenario, problems: &mut FileProblems) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for expectation in scenario.phases.iter().flat_map(|phase| &phase.expect) {
        let exact = match &expectation.quantity {
            ExpectedQuantity::StatusShare(status, share) => {
                check_status(status, expectation.line, problems);
                Some(share).filter(|is| is.bare_value().is_some_and(|it| 0.0 < it && it < 1.0))
            }
            ExpectedQuantity::Failed(count) => {
                Some(count).filter(|is| is.bare_value().is_some_and(|it| it > 0.0))
            }
            _ => None,
        };
        warnings.extend(exact.map(|value| {
            let message = format!("`{}` must be exactly {value}", expectation.quantity.name());
            scenario
                .diagnostic(expectation.line, message)
                .help(format!("write `'<= {value}'` or `'>= {value}'` for a bound, or `= {value}`"))
        }));
    }
    warnings
}

/// Returns a warning if the scenario has expectations, and nothing in it sends requests. This is not
/// an error, because expectations also count the operations that any container reports.
pub(super) fn missing_clients(scenario: &Scenario) -> Option<Diagnostic> {
    let first = scenario.phases.iter().flat_map(|phase| &phase.expect).next()?;
    let has_commands = scenario.provides_sdk() || scenario.exec_commands().next().is_some();
    (scenario.clients.is_empty() && !has_commands).then(|| {
        scenario
            .diagnostic(first.line, "`expect` checks requests, but the scenario has no `clients`")
            .help("add a client, unless a container reports operations")
    })
}

/// Returns a warning for each active profile that no service has. `source` must have read the
/// Compose files.
pub(super) fn profiles(scenario: &Scenario, source: &FileSource) -> Vec<Diagnostic> {
    if scenario.system.profiles.is_empty() {
        return Vec::new();
    }
    let files = source.files_read();
    let roots = files.iter().filter_map(|(path, text)| squall_compose::parse_yaml(path, text).ok());
    let roots = roots.chain(scenario.system.over.clone());
    let known: BTreeSet<String> = roots.flat_map(|root| declared_profiles(&root)).collect();
    // The names are not interpolated here.
    if files.is_empty() || known.iter().any(|name| name.contains('$')) {
        return Vec::new();
    }
    let known = Vec::from_iter(known);
    let active = scenario.system.profiles.iter();
    let unknown = active.filter(|name| *name != "*" && !known.contains(name));
    let warnings = unknown.map(|name| {
        scenario
            .diagnostic(0, format!("no service has the profile `{name}`"))
            .help(suggestion(name, &known))
    });
    warnings.collect()
}

fn check_status(status: &str, line: u32, problems: &mut FileProblems) {
    let outcomes = [Outcome::Ok, Outcome::Failed, Outcome::Indeterminate].map(|it| it.to_string());
    let names = Vec::from_iter(FAILURES.iter().map(Failure::to_string).chain(outcomes));
    let is_code = matches!(
        status.as_bytes(),
        [b'1'..=b'9', b'0'..=b'9', b'0'..=b'9'] | [b'1'..=b'5', b'x', b'x']
    );
    if !is_code && !names.iter().any(|name| name == status) {
        let help = format!(
            "write a status such as `503`, a class such as `5xx`, or a failure; {}",
            suggestion(status, &names)
        );
        problems.add_with_help(line, format!("no request can have the status `{status}`"), help);
    }
}

fn declared_profiles(root: &YamlNode) -> Vec<String> {
    let Some(YamlValue::Map(services)) = root.get("services").map(|node| &node.value) else {
        return Vec::new();
    };
    let lists = services.iter().filter_map(|(_, service)| service.get("profiles"));
    let names = lists.flat_map(|list| match &list.value {
        YamlValue::List(names) => names.as_slice(),
        _ => &[],
    });
    names.filter_map(YamlNode::text).map(str::to_owned).collect()
}

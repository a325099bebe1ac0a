//! Tests for merging variants, the locations of their errors, and `expected.failures`.

use std::time::Duration;

use squall_host::Diagnostics;
use squall_record::Verdict;
use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use squall_scenario::file::{Located, PhaseLength, texts, title};

use crate::parse_errors;

const FILE: &str = "scenario: store-killed
description: The store dies.
system:
  compose: c.yml
  environment: {MODE: local, PORT: '8080'}
seed: 3
expected: {failures: [no-failed-request, success in \"all of it\"]}
phases:
  - {phase: all of it, for: 10s, expect: {success: 100%}}
invariants: [no-failed-request]
variants:
  kvstore:
    system: {environment: {MODE: kvstore}}
  exact:
    system:
      environment: {MODE: exact}
      startup_timeout: 5s
    expected: {failures: []}
  brief:
    phases:
      - {phase: short, for: 1s}
    expected: {failures: no-failed-request}
";

fn read(text: &str, variant: Option<&str>) -> Result<Scenario, Diagnostics> {
    Scenario::read_as("x.yaml".into(), text, variant, &Default::default())
}

fn variant(name: &str) -> Scenario {
    read(FILE, Some(name)).unwrap()
}

fn fails(scenario: &Scenario) -> Vec<&str> {
    texts(&scenario.expected_failures)
}

#[test]
fn base_scenario_is_used_when_no_variant_is_selected() {
    let base = read(FILE, None).unwrap();
    assert_eq!(base.name, "store-killed");
    assert_eq!(base.system.environment["MODE"], "local");
    assert_eq!(base.verdict, Verdict::Failed, "implied by `failures`");
    assert_eq!(fails(&base), ["no-failed-request", "success in \"all of it\""]);
    let named = FILE.replacen("  exact:\n", "  local: {}\n  exact:\n", 1);
    let mut named = read(&named, Some("local")).unwrap();
    assert_eq!(named.name, "store-killed (local)", "an empty variant only adds a name");
    named.name.clone_from(&base.name);
    assert_eq!(fails(&named), fails(&base));
    assert_eq!(named.system, base.system);
    let title = title(&"x.yaml".into(), FILE).unwrap();
    assert_eq!(title.variants, ["kvstore", "exact", "brief"]);
}

#[test]
fn variant_merges_mappings_and_replaces_other_values() {
    let kvstore = variant("kvstore");
    assert_eq!(kvstore.name, "store-killed (kvstore)");
    let environment: Vec<(&str, &str)> = kvstore
        .system
        .environment
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect();
    assert_eq!(environment, [("MODE", "kvstore"), ("PORT", "8080")]);
    assert_eq!(kvstore.seed, Some(3));
    assert_eq!(kvstore.phases.len(), 1);
    let exact = variant("exact");
    assert_eq!(exact.system.startup_timeout.as_secs(), 5, "the variant adds a key");
    assert_eq!((exact.verdict, fails(&exact).len()), (Verdict::Passed, 0));
    let brief = variant("brief");
    let phases: Vec<&str> = brief.phases.iter().map(|one| &*one.name.value).collect();
    assert_eq!(phases, ["short"]);
    assert_eq!(fails(&brief), ["no-failed-request"]);
}

#[test]
fn variant_merges_phases_by_name() {
    let text = FILE.replacen(
        "  exact:\n",
        "  longer:\n    phases: {all of it: {for: 20s, steps: [{kill: db}]}}\n  exact:\n",
        1,
    );
    let longer = read(&text, Some("longer")).unwrap();
    assert_eq!(longer.phases.len(), 1);
    let phase = &longer.phases[0];
    assert_eq!(phase.length, PhaseLength::For(Duration::from_secs(20)));
    assert_eq!(phase.steps.len(), 1);
    assert_eq!(phase.expect.len(), 1, "other keys are kept");
    let text = text.replace("{all of it: {", "{all of ti: {");
    for selected in [None, Some("longer")] {
        assert_eq!(
            parse_errors(&text, selected),
            [
                "15: the scenario has no `all of ti` for a variant to change / did you mean `all of it`?"
            ]
        );
    }
}

#[test]
fn variant_serializes_as_a_plain_scenario() {
    let brief = variant("brief");
    let text = write(&brief, "");
    assert!(!text.contains("\nvariants"), "{text}");
    assert!(text.contains("\nexpected: {failures: no-failed-request}\n"), "{text}");
    assert!(!text.contains("verdict"), "the verdict is implied: {text}");
    let again = read(&text, None).unwrap();
    assert_eq!((again.name.as_str(), fails(&again)), ("store-killed (brief)", fails(&brief)));
}

#[test]
fn variant_error_points_at_its_source_line() {
    let text = FILE.replace("for: 1s}", "for: 1 parsec}");
    assert_eq!(parse_errors(&text, None), [""; 0], "the base scenario is valid");
    let reported = parse_errors(&text, Some("brief"));
    assert!(
        reported[0].starts_with("21: phases[0].for: `1 parsec` is not a duration"),
        "{reported:?}"
    );
    let text = FILE.replace("startup_timeout: 5s", "startup_timout: 5s");
    let reported = parse_errors(&text, Some("exact"));
    assert_eq!(
        reported,
        ["17: system.startup_timout: unknown key / did you mean `startup_timeout`?"]
    );
    // An error inherited from the base scenario points at the base scenario's line.
    let text = FILE.replace("PORT: '8080'", "PORT: []");
    assert!(parse_errors(&text, Some("kvstore"))[0].starts_with("5: "));
}

#[test]
fn invalid_variant_is_reported_even_if_not_selected() {
    for selected in [None, Some("kvstore")] {
        let reported = |from: &str, to: &str| parse_errors(&FILE.replacen(from, to, 1), selected);
        assert_eq!(
            reported("  brief:\n", "  brief:\n    scenario: other\n"),
            [
                "20: the key `scenario` is not allowed in the variant `brief` / a variant overrides parts of the scenario, and its key is its name"
            ]
        );
        assert_eq!(
            reported(
                "  exact:\n",
                "  same: {seed: 3, system: {environment: {MODE: local}}}\n  exact:\n"
            ),
            [
                "14: the variant `same` changes nothing in the scenario / override at least one value, or write `{}` to name the base scenario"
            ]
        );
        assert_eq!(
            reported("  exact:\n", "  a b: {seed: 4}\n  exact:\n"),
            ["14: `a b` is not a valid variant name / use letters, digits, `-`, `_` and `.`"]
        );
        assert_eq!(
            reported("  exact:\n", "  empty:\n  exact:\n"),
            ["14: variants.empty: expected a mapping, found nothing / "]
        );
    }
    assert_eq!(
        parse_errors(FILE, Some("kvstor")),
        ["0: the scenario has no variant `kvstor` / did you mean `kvstore`?"]
    );
    assert_eq!(
        parse_errors(
            "scenario: x\nsystem: {compose: c}\nphases: [{phase: p, for: 1s}]\n",
            Some("a")
        ),
        ["0: the scenario has no variant `a` / none are defined"]
    );
}

#[test]
fn expecting_both_failures_and_a_passed_verdict_is_rejected() {
    let text = FILE.replace("{failures: [no-", "{verdict: passed, failures: [no-");
    assert_eq!(
        parse_errors(&text, None),
        [
            "7: `expected.failures` conflicts with `verdict: passed` / `failures` implies `verdict: failed`; \
             remove one of the two keys"
        ]
    );
    assert_eq!(parse_errors(&text, Some("exact")), [""; 0]);
    let names = read(FILE, None).unwrap().expected_failures;
    let lines: Vec<u32> = names.iter().map(|Located { line, .. }| *line).collect();
    assert_eq!(lines, [7, 7]);
}

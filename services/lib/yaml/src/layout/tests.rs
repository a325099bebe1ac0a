//! Tests YAML formatting and round trips.

use proptest::prelude::*;

use super::*;

#[test]
fn scalars_are_quoted_only_when_needed() {
    for (text, in_flow, wanted) in [
        ("backend1", true, "backend1"),
        ("40%..60%", true, "40%..60%"),
        ("> 95%", true, "\"> 95%\""),
        ("< 1s", true, "< 1s"),
        ("http://localhost:8080/data", false, "http://localhost:8080/data"),
        ("$.a[0].b", false, "$.a[0].b"),
        ("$.a[0].b", true, "\"$.a[0].b\""),
        ("a: b", false, "\"a: b\""),
        ("a #b", false, "\"a #b\""),
        ("", false, "\"\""),
        (" a", true, "\" a\""),
        ("1.50", true, "\"1.50\""),
        ("200", true, "\"200\""),
        ("null", true, "\"null\""),
        ("a\nb", true, "\"a\\nb\""),
    ] {
        assert_eq!(scalar(&YamlValue::Text(text.to_owned()), in_flow), wanted);
    }
}

#[test]
fn short_collections_use_flow_style() {
    let text = "\
scenario: a
description: >
  One of the two databases is killed under load and comes back. Every request is answered: HAProxy
  finds another server for each connection that it cannot make.

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api}

phases:
  - phase: one
    for: 20s
    steps:
      - kill: a
      - {at: 5s, kill: [a, b]}
      - at: 10s
        loss: {percent: 5%, target: a}
    expect: {success: 100%}

  - {phase: two, for: 20s}

invariants: [no-failed-request]
";
    let written = super::text(&parse("f", text).unwrap());
    assert_eq!(written.replace("\n\ndescription", "\ndescription"), text);
}

fn any_node() -> impl Strategy<Value = YamlNode> {
    let node = |value| YamlNode { line: 0, value };
    let word = "\\PC{0,8}|[ \\t\\n:#,{}\\[\\]a-c'\"\\\\-]{0,8}|[-+0-9.exo_]{1,5}|(word ){20,40}x|<<|~|true";
    let leaf = prop_oneof![
        Just(YamlValue::Null),
        any::<bool>().prop_map(YamlValue::Bool),
        any::<i64>().prop_map(|number| YamlValue::Number(number.to_string())),
        word.prop_map(YamlValue::Text),
    ];
    leaf.prop_map(node).prop_recursive(4, 40, 5, move |inner| {
        let entries = prop::collection::btree_map(word, inner.clone(), 0..5);
        let map = entries.prop_map(|entries| {
            let key = |text| crate::tree::YamlKey { line: 0, text };
            YamlValue::Map(entries.into_iter().map(|(text, node)| (key(text), node)).collect())
        });
        prop_oneof![prop::collection::vec(inner, 0..5).prop_map(YamlValue::List), map]
            .prop_map(node)
    })
}

fn without_lines(node: &YamlNode) -> YamlNode {
    let value = match &node.value {
        YamlValue::List(items) => YamlValue::List(items.iter().map(without_lines).collect()),
        YamlValue::Map(entries) => {
            let entry = |(key, node): &(YamlKey, YamlNode)| {
                let text = key.text.clone();
                (YamlKey { line: 0, text }, without_lines(node))
            };
            YamlValue::Map(entries.iter().map(entry).collect())
        }
        value => value.clone(),
    };
    YamlNode { line: 0, value }
}

proptest! {
    #[test]
    fn formatted_tree_round_trips(node in any_node()) {
        let written = super::text(&node);
        let read = parse("f", &written);
        prop_assert_eq!(read.map(|read| without_lines(&read)), Ok(node), "{}", written);
    }
}

//! Tests of fault generation and shrinking.
#![allow(clippy::unwrap_used)]

#[path = "../../../scenario/tests/it/arbitrary/mod.rs"]
mod arbitrary;
mod cluster_faults;
mod commands;
mod generate;
mod shrink;

use squall_scenario::{OutlineUnit, Scenario};

/// Parses a scenario that has a name, a Compose system and these further keys.
fn read(keys: &str) -> Scenario {
    let text = format!("scenario: x\nsystem: {{compose: compose}}\n{keys}");
    Scenario::read("x.yaml".into(), &text).unwrap()
}

/// Returns a service with one container.
fn service(name: &str, peers: &[&str]) -> OutlineUnit {
    OutlineUnit {
        name: name.to_owned(),
        pods: vec![name.to_owned()],
        peers: peers.iter().map(|&peer| peer.to_owned()).collect(),
        ..OutlineUnit::default()
    }
}

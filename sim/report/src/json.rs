//! JSON output: a run's summary, or its full record.

use std::collections::BTreeMap;
use std::io::{self, Write};

use schemars::JsonSchema;
use serde::Serialize;
use squall_record::dump::StackDump;
use squall_record::{
    BuildInfo, ContainerInfo, ExperimentSet, RunRecord, Summary, ValueTrace, Versioned,
};

use crate::coverage::Coverage;

/// A run's summary, plus the context needed to interpret it.
#[derive(Serialize, JsonSchema)]
pub struct RunOutput<'a> {
    #[serde(flatten)]
    summary: &'a Summary,
    #[serde(skip_serializing_if = "Option::is_none")]
    verified: Option<String>,
    containers: &'a [ContainerInfo],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    value_traces: &'a Vec<ValueTrace>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    stacks: &'a [StackDump],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fingerprint: &'a BTreeMap<String, String>,
    #[serde(flatten)]
    build: &'a Option<BuildInfo>,
}

/// A set of experiments, with the details of one of its runs.
#[derive(Serialize, JsonSchema)]
pub struct ExperimentsOutput<'a> {
    #[serde(flatten)]
    set: &'a ExperimentSet,
    #[serde(skip_serializing_if = "Option::is_none")]
    verified: Option<String>,
    run: RunOutput<'a>,
}

/// Writes one JSON object and a newline. The keys are those of [`Summary`], plus `verified`, `containers`,
/// `value_traces`, `stacks`, `fingerprint`, `squall` and `date`. For a set of experiments, these are
/// under `run`, after the keys of [`ExperimentSet`]. The last key is `format`.
pub fn write(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    let verified = Coverage::of_run(record).verified();
    let result = RunOutput {
        verified: None,
        summary: &record.summary,
        containers: &record.origin.containers,
        value_traces: &record.value_traces,
        stacks: &record.stacks,
        fingerprint: &record.origin.fingerprint,
        build: &record.origin.build,
    };
    match &record.experiment_set {
        Some(set) => serde_json::to_writer_pretty(
            &mut *out,
            &Versioned::new(ExperimentsOutput { set, verified, run: result }),
        )?,
        None => serde_json::to_writer_pretty(
            &mut *out,
            &Versioned::new(RunOutput { verified, ..result }),
        )?,
    }
    writeln!(out)
}

/// Writes the full record as one line of JSON.
pub fn record(out: &mut impl Write, record: &RunRecord) -> io::Result<()> {
    serde_json::to_writer(&mut *out, &Versioned::new(record))?;
    writeln!(out)
}

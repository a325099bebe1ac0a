//! Reads the records, sweep results, findings and proptest cases that any release has stored. All other crates
//! know only the current format, [`FORMAT`].
//!
//! | module | contents |
//! |---|---|
//! | `migrations` | the changes from each format to the next |
//!
//! Out of scope: opening files, and making their text safe to print.

mod migrations;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use squall_record::sweep::{SweepOutcome, SweepSummary};
use squall_record::{FORMAT, Origin, RequestRecord, RunRecord};
use squall_yaml::YamlNode;

use migrations::{MIGRATIONS, Migration};

/// The reason why a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(
        "a newer release of Squall wrote it in format {0}, and this one reads formats up to {FORMAT}"
    )]
    Newer(u64),
    #[error("it is too old to migrate: a release of Squall before 0.2.0 wrote it")]
    TooOld,
    #[error(transparent)]
    Invalid(#[from] serde_json::Error),
}

/// One line of a sweep's results.
#[derive(Debug)]
pub enum SweepLine {
    Run(Box<SweepOutcome>),
    Summary(Box<SweepSummary>),
}

/// The one key that every format has.
#[derive(Deserialize)]
struct Header {
    format: Option<u64>,
}

/// A record before its migration.
#[derive(Deserialize)]
struct RawRecord {
    /// There can be millions, which would take gigabytes as JSON values. No migration changes them.
    requests: Vec<RequestRecord>,
    format: Option<u64>,
    #[serde(flatten)]
    others: Map<String, Value>,
}

impl ReadError {
    /// Returns what to do about a file whose format is not supported.
    pub fn help(&self) -> Option<&'static str> {
        match self {
            Self::Newer(_) => Some("upgrade Squall"),
            Self::TooOld => Some("open it with the release that wrote it"),
            Self::Invalid(_) => None,
        }
    }
}

/// Reads the output of `squall run --record`.
pub fn read_record(bytes: &[u8]) -> Result<RunRecord, ReadError> {
    let RawRecord { requests, format, mut others } = match serde_json::from_slice(bytes) {
        Ok(record) => record,
        Err(error) => {
            pending(serde_json::from_slice::<Header>(bytes).ok().and_then(|it| it.format), None)?;
            return Err(error.into());
        }
    };

    others.insert("requests".to_owned(), Value::Array(Vec::new()));
    let mut record = Value::Object(others);
    for migration in pending(format, record.pointer("/origin/build/squall"))? {
        (migration.record)(&mut record);
    }
    Ok(RunRecord { requests, ..serde_json::from_value(record)? })
}

/// Reads a line of the output of `squall sweep --output`.
pub fn read_sweep_line(line: &str) -> Result<SweepLine, ReadError> {
    let mut line: Value = serde_json::from_str(line)?;
    let fingerprints = line.pointer("/summary/fingerprints").and_then(Value::as_object);
    let release = fingerprints.and_then(|all| all.values().next()?.get(Origin::RELEASE));
    for migration in pending(Header::deserialize(&line)?.format, release)? {
        (migration.sweep_line)(&mut line);
    }

    Ok(match line.get_mut("summary") {
        Some(summary) => SweepLine::Summary(serde_json::from_value(summary.take())?),
        None => SweepLine::Run(serde_json::from_value(line)?),
    })
}

/// Reads the case that a property test has saved. `T` is its current format.
pub fn read_case<T: DeserializeOwned>(text: &str) -> Result<T, ReadError> {
    let mut case: Value = serde_json::from_str(text)?;
    for migration in pending(Header::deserialize(&case)?.format, None)? {
        (migration.case)(&mut case);
    }
    Ok(serde_json::from_value(case)?)
}

/// Converts the tree of a scenario file to the current format, if it is that of a finding. `text` is the file.
pub fn migrate_finding(root: &mut YamlNode, text: &str) -> Result<(), ReadError> {
    let Some(finding) = root.get("finding") else { return Ok(()) };
    // The caller reports a value that is not a number.
    let Ok(format) = finding.get("format").and_then(YamlNode::text).map(str::parse).transpose()
    else {
        return Ok(());
    };

    for migration in pending(format, None)? {
        (migration.finding)(root, text);
    }
    migrations::set_in_finding(root, "format", &FORMAT);
    Ok(())
}

/// Returns the text that this release writes for a scenario, and those of earlier formats that differ from it.
pub fn scenario_texts(text: String) -> Vec<String> {
    let mut roots = Vec::from_iter(squall_yaml::parse("", &text));
    for migration in MIGRATIONS.iter().rev() {
        // The later form may have been valid in the earlier format too.
        for mut root in roots.clone() {
            (migration.earlier_scenario)(&mut root);
            if !roots.contains(&root) {
                roots.push(root);
            }
        }
    }
    [text].into_iter().chain(roots.iter().skip(1).map(squall_yaml::text)).collect()
}

/// Returns the migrations of a file with this format number, and this version of Squall.
fn pending(
    format: Option<u64>,
    release: Option<&Value>,
) -> Result<&'static [Migration], ReadError> {
    match format {
        None if release.and_then(Value::as_str).is_some_and(|it| it.starts_with("0.1.")) => {
            Err(ReadError::TooOld)
        }
        // Formats 1 and 2 have no number. The first migration changes nothing that 0.3.0 wrote.
        None => Ok(&MIGRATIONS),
        Some(0) => Err(ReadError::TooOld),
        Some(number) if number > FORMAT.into() => Err(ReadError::Newer(number)),
        Some(number) => Ok(&MIGRATIONS[number as usize - 1..]),
    }
}

//! The changes from each format to the next.
//!
//! A migration works on the JSON or YAML tree, and uses no type of the current format. It leaves what it does not
//! recognize unchanged, so that reading reports it.

use std::path::{Path, PathBuf};

use serde::Serialize;
use serde_json::{Value, json};
use squall_container::values::split_args;
use squall_record::FORMAT;
use squall_yaml::{YamlKey, YamlNode, YamlValue};

/// Converts each kind of file from one format to the next.
pub(crate) struct Migration {
    pub(crate) record: fn(&mut Value),
    pub(crate) sweep_line: fn(&mut Value),
    pub(crate) case: fn(&mut Value),
    /// The second argument is the text of the file.
    pub(crate) finding: fn(&mut YamlNode, &str),
    /// Converts a scenario in the other direction, because a finding has a hash of its text.
    pub(crate) earlier_scenario: fn(&mut YamlNode),
}

/// The first converts format 1 (0.2.0) to format 2 (0.3.0).
pub(crate) const MIGRATIONS: [Migration; FORMAT as usize - 1] = [
    Migration {
        record: record_1,
        sweep_line: |_| (),
        case: |_| (),
        finding: finding_1,
        earlier_scenario: scenario_1,
    },
    Migration {
        record: record_2,
        sweep_line: sweep_line_2,
        case: |_| (),
        finding: finding_2,
        earlier_scenario: |root| rename_programs(root, "installed", "real"),
    },
    OPTIONAL_KEYS,
    OPTIONAL_KEYS,
    OPTIONAL_KEYS,
];

/// The migration to a format that only adds optional keys.
const OPTIONAL_KEYS: Migration = Migration {
    record: |_| (),
    sweep_line: |_| (),
    case: |_| (),
    finding: |_, _| (),
    earlier_scenario: |_| (),
};

fn record_1(record: &mut Value) {
    each(record, "/summary/experiments").for_each(experiment_1);
    each(record, "/value_traces").for_each(value_trace_1);
    each(record, "/events").for_each(faults_1);
}

/// An experiment had totals, from which reports derived its label and its line.
fn experiment_1(experiment: &mut Value) {
    let numbers = ["latency_max_us", "recovery_us", "errors"].map(|key| experiment[key].as_u64());
    let [Some(latency_us), Some(recovery_us), Some(errors)] = numbers else { return };
    let seconds = |time_us: u64| format!("{:.1} s", time_us as f64 / 1e6);
    let waits = latency_us >= 5_000_000;
    let recovers_slowly = recovery_us >= 10_000_000;

    experiment["recovers_slowly"] = (waits || recovers_slowly).into();
    experiment["description"] = if waits && !recovers_slowly {
        format!("requests wait up to {}", seconds(latency_us)).into()
    } else if recovery_us >= 50_000 {
        format!("requests fail until {} after the fault ends", seconds(recovery_us)).into()
    } else {
        (errors > 0).then_some("requests fail only during the fault").into()
    };
}

/// The cause, the evidence and the help were the lines of one text.
fn value_trace_1(value: &mut Value) {
    let why = value["trace"]["why"].as_str().filter(|_| value["cause"].is_null());
    let Some(why) = why.map(str::to_owned) else { return };
    let mut lines = why.lines().map(str::trim);
    let cause = lines.next().unwrap_or_default();

    let mut evidence = Vec::new();
    let mut notes = Vec::new();
    for line in lines {
        let timed = line.split_once(" s  ").and_then(|(seconds, text)| {
            Some(((seconds.parse::<f64>().ok()? * 1e6).round() as u64, text))
        });
        match (timed, line.strip_prefix("help: ")) {
            (Some(event), _) => evidence.push(event),
            (_, Some(help)) => value["help"] = help.into(),
            _ => notes.push(line),
        }
    }

    // The text has milliseconds.
    let times = evidence.iter().map(|(at_us, _)| *at_us);
    let [start, end] = [times.clone().min(), times.max()].map(Option::unwrap_or_default);
    // Reports add the faults of the period to the evidence.
    for fault in value["trace"]["faults"].as_array().into_iter().flatten() {
        let is_at =
            |at_us: u64| fault["from_us"].as_u64().is_some_and(|it| it.abs_diff(at_us) < 1_000);
        evidence.retain(|(at_us, text)| {
            !(is_at(*at_us) && fault["what"].as_str().is_some_and(|it| text.ends_with(it)))
        });
    }
    value["cause"] = json!({"kind": "described", "text": cause});
    value["trace"]["why"] = cause.into();
    value["at_us"] = end.into();
    value["period_us"] = json!({"start": start, "end": end.saturating_add(1_000)});
    value["evidence"] = json!(evidence);
    value["notes"] = notes.into();
}

/// Converts the faults anywhere in `value`. Loss had a model, and `set_image` was a verb of kubectl.
fn faults_1(value: &mut Value) {
    if let Some(chance) = value.pointer("/loss/random") {
        *value = json!({"loss": chance});
    } else if let Some(bursts) = value.pointer("/loss/gilbert_elliott") {
        // Format 2 had no loss in bursts.
        *value = json!({"burst_loss": bursts});
    } else if let Some(image) = value.pointer("/kubectl/set_image") {
        *value = json!({"deploy": {"image": image}});
    }
    match value {
        Value::Array(all) => all.iter_mut().for_each(faults_1),
        Value::Object(all) => all.values_mut().for_each(faults_1),
        _ => {}
    }
}

/// `squall run` saved neither the count nor the gaps of its failed run, and no key had the options that select the system.
fn finding_1(root: &mut YamlNode, text: &str) {
    let Some(command) = Command::of_finding(text) else { return };
    let lacks = |key| root.get("finding").and_then(|it| it.get(key)).is_none();
    let [lacks_counts, lacks_options] = ["failed", "options"].map(lacks);

    if lacks_counts && command.name == "run" {
        set_in_finding(root, "failed", &1);
        set_in_finding(root, "passed", &0);
        set_in_finding(root, "gaps", &["*"]);
    }
    if lacks_options {
        let source = command.file.trim_prefix(".");
        let files = command.values("-f").map(|it| Path::new(it).trim_prefix("."));
        let files = files.filter(|it| *it != source);
        let files = files.map(|it| it.trim_prefix(source.parent().unwrap_or(source)).display());
        let mut profiles = Vec::from_iter(command.values("--profile"));
        profiles.sort_unstable();
        profiles.dedup();
        let options = files.map(|it| format!("--file {it}"));
        let options = options.chain(profiles.iter().map(|it| format!("--profile {it}")));
        set_in_finding(root, "options", &Vec::from_iter(options));
    }
}

/// The rate of a link was always a mapping.
fn scenario_1(root: &mut YamlNode) {
    let YamlValue::Map(entries) = &mut root.value else { return };
    for (_, node) in
        entries.iter_mut().filter(|(key, _)| ["network", "links"].contains(&&*key.text))
    {
        let links = match node {
            YamlNode { value: YamlValue::List(links), .. } => &mut links[..],
            link => std::slice::from_mut(link),
        };
        for rate in
            links.iter_mut().filter_map(|it| entry(it, "rate")).filter(|it| it.text().is_some())
        {
            let key = YamlKey { line: rate.line, text: "rate".to_owned() };
            rate.value = YamlValue::Map(vec![(key, rate.clone())]);
        }
    }
}

fn record_2(record: &mut Value) {
    each(record, "/origin/replay/use").for_each(use_option_2);
}

/// Runs, failures and the examples of properties each have the options of a run.
fn sweep_line_2(value: &mut Value) {
    each(value, "/use").for_each(use_option_2);
    match value {
        Value::Array(all) => all.iter_mut().for_each(sweep_line_2),
        Value::Object(all) => all.values_mut().for_each(sweep_line_2),
        _ => {}
    }
}

fn use_option_2(option: &mut Value) {
    if let Some(text) = option.as_str() {
        *option = use_entry_2(text).into();
    }
}

/// `real` was an alias of `installed`.
fn use_entry_2(entry: &str) -> String {
    entry.strip_suffix("=real").map_or(entry.to_owned(), |name| format!("{name}=installed"))
}

/// Only a hash had the options with which the failure rate was measured.
fn finding_2(root: &mut YamlNode, text: &str) {
    rename_programs(root, "real", "installed");

    let Some(command) = Command::of_finding(text) else { return };
    let mut conditions =
        Vec::from_iter(command.options.iter().find(|it| *it == "--explore").cloned());
    for name in ["--setup", "--test", "--request", "--call-fault"] {
        conditions.extend(command.values(name).map(|value| format!("{name} {value}")));
    }
    conditions.extend(command.values("--use").map(|it| format!("--use {}", use_entry_2(it))));
    set_in_finding(root, "measured_with", &conditions);
}

fn rename_programs(root: &mut YamlNode, from: &str, to: &str) {
    let programs = entry(root, "system").and_then(|it| entry(it, "use"));
    if let Some(YamlNode { value: YamlValue::Map(programs), .. }) = programs {
        for (_, program) in programs.iter_mut().filter(|(_, it)| it.text() == Some(from)) {
            program.value = YamlValue::Text(to.to_owned());
        }
    }
}

/// The command in the first comment of a finding. In formats 1 and 2, nothing else states its options.
struct Command {
    name: String,
    file: PathBuf,
    options: Vec<String>,
}

impl Command {
    /// Returns `None` if the comment has been removed, or names a Rust test.
    fn of_finding(text: &str) -> Option<Self> {
        let line = text.lines().find_map(|line| Some(line.split_once("# Written by: ")?.1))?;
        let mut words = split_args(line).ok()?.into_iter().skip(1);
        let name = words.next().filter(|name| name == "run" || name == "shrink")?;
        Some(Self { name, file: words.next()?.into(), options: words.collect() })
    }

    fn values(&self, option: &str) -> impl Iterator<Item = &str> {
        self.options
            .array_windows()
            .filter(move |[name, _]| name == option)
            .map(|[_, it]| it.as_str())
    }
}

/// Returns the items of the array at a JSON pointer, if there is one.
fn each<'a>(value: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> {
    value.pointer_mut(pointer).and_then(Value::as_array_mut).into_iter().flatten()
}

fn entry<'a>(node: &'a mut YamlNode, key: &str) -> Option<&'a mut YamlNode> {
    let YamlValue::Map(entries) = &mut node.value else { return None };
    entries.iter_mut().find(|(known, _)| known.text == key).map(|(_, node)| node)
}

/// Sets a key of the mapping `finding`.
pub(crate) fn set_in_finding(root: &mut YamlNode, key: &str, value: &impl Serialize) {
    if let Some(YamlNode { line, value: YamlValue::Map(entries) }) = entry(root, "finding")
        && let Ok(value) = squall_yaml::tree(value)
    {
        entries.retain(|(known, _)| known.text != key);
        entries.push((YamlKey { line: *line, text: key.to_owned() }, value));
    }
}

#[cfg(test)]
mod tests;

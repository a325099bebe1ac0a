//! Removes the values of the clients' environment variables from a run record. A server may copy
//! them into its responses and its log.
//!
//! Text may have been truncated, so the start of a value is masked there too. Identifiers and the
//! values of operations are never truncated, and only complete values are masked in them.

use serde_json::Value;
use squall_record::{Event, Invariant, Name, Phase, RequestRecord, RunRecord};
use squall_scenario::file::Scenario;

/// Replaces each value with its placeholder. Call this after all checks, which need the original
/// text.
pub(crate) fn mask_record(scenario: &Scenario, record: &mut RunRecord) {
    if scenario.clients.iter().all(|client| client.environment.is_empty()) {
        return;
    }
    let (mask, summary) = (RecordMask(scenario), &mut record.summary);
    let lines = record.log.lines.iter_mut().map(|line| &mut line.text);
    let events = record.events.iter_mut().filter_map(|timed| event_text(&mut timed.event));
    lines.chain(events).chain(&mut summary.notes).for_each(|text| mask.text(text));
    summary.phases.iter_mut().for_each(|phase| mask.phase(phase));
    summary.invariants.iter_mut().for_each(|invariant| mask.invariant(invariant));
    for unmet in &mut summary.unmet {
        mask.property(&mut unmet.name, &mut unmet.location);
        mask.text(&mut unmet.detail);
    }
    record.requests.iter_mut().for_each(|request| mask.request(request));
}

struct RecordMask<'a>(&'a Scenario);

impl RecordMask<'_> {
    fn phase(&self, phase: &mut Phase) {
        let answers = phase.answers.values_mut().flatten();
        let actual = phase.expectations.iter_mut().map(|one| &mut one.actual);
        let faults = phase.ineffective_faults.iter_mut().map(|one| &mut one.why);
        answers.chain(actual).chain(faults).for_each(|text| self.text(text));
    }

    fn invariant(&self, invariant: &mut Invariant) {
        self.text(&mut invariant.detail);
        invariant.cycle.iter_mut().for_each(|edge| self.text(&mut edge.reason));
        if let Some(property) = &mut invariant.property {
            self.property(&mut invariant.name, &mut property.location);
            if let Some(example) = &mut property.example {
                self.json(&mut example.details, Self::text);
            }
        }
    }

    /// Skips the properties that the scenario declares, because other keys refer to their names.
    fn property(&self, name: &mut String, location: &mut Option<String>) {
        if self.0.properties.iter().all(|one| one.name.value != *name) {
            location.iter_mut().chain([name]).for_each(|text| self.complete(text));
        }
    }

    fn request(&self, request: &mut RequestRecord) {
        request.request.iter_mut().chain(&mut request.body).for_each(|name| self.name(name));
        if let Some(operation) = &mut request.operation {
            for value in [&mut operation.input, &mut operation.output, &mut operation.key] {
                self.json(value, Self::complete);
            }
            let names = [&mut operation.process, &mut operation.f].into_iter();
            names.chain(&mut operation.node).for_each(|name| self.name(name));
            operation.error.iter_mut().for_each(|error| self.text(error));
        }
    }

    fn json(&self, json: &mut Value, mask: fn(&Self, &mut String)) {
        match json {
            Value::String(text) => mask(self, text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.json(item, mask)),
            Value::Object(entries) => {
                for (mut key, mut item) in std::mem::take(entries) {
                    self.complete(&mut key);
                    self.json(&mut item, mask);
                    entries.insert(key, item);
                }
            }
            Value::Number(number) => {
                let mut text = number.to_string();
                self.complete(&mut text);
                if text != number.to_string() {
                    *json = text.into();
                }
            }
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn name(&self, name: &mut Name) {
        let mut text = name.to_string();
        self.complete(&mut text);
        if text != name.as_str() {
            *name = Name::from(text);
        }
    }

    fn text(&self, text: &mut String) {
        self.0.mask_secrets(text);
    }

    fn complete(&self, text: &mut String) {
        self.0.clients.iter().for_each(|client| client.environment.mask_complete(text));
    }
}

fn event_text(event: &mut Event) -> Option<&mut String> {
    match event {
        Event::ImageSet(text)
        | Event::Ran(text)
        | Event::Fault(text)
        | Event::Healed(text)
        | Event::ProcessFailed(text)
        | Event::ServerChanged(text)
        | Event::Note(text) => Some(text),
        _ => None,
    }
}

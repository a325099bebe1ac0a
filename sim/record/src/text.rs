//! Visits the strings of a record that come from a project's files or from its programs, in order
//! to mask secrets and remove control characters.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::activity::{ActivityTrigger, FileChange, FileChangeKind, TargetActivity};
use crate::dump::{DumpCause, StackDump};
use crate::{
    ContainerInfo, Event, HttpExchange, Invariant, Line, Name, Phase, RequestRecord, RequestTrace,
    RunRecord, State, Summary, TimedEvent,
};

/// What a string is used for, which determines how it may be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextKind {
    /// The name of a host, phase or built-in check, which other files and commands refer to.
    Identifier,
    /// Text that reports print. It may have been truncated.
    Message,
    /// A body or an operation's value. It is complete, and reports escape it.
    Data,
}

/// Returns the replacement for a string, or `None` to leave it unchanged.
pub type TextEditor<'a> = &'a dyn Fn(&str, TextKind) -> Option<String>;

/// A record, or a part of one, whose strings can be replaced.
pub trait EditText {
    fn edit_text(&mut self, editor: TextEditor<'_>);
}

use TextKind::{Data, Identifier, Message};

impl<T: EditText> EditText for Vec<T> {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.iter_mut().for_each(|item| item.edit_text(editor));
    }
}

impl<T: EditText + Ord> EditText for BTreeSet<T> {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        let mut items = Vec::from_iter(std::mem::take(self));
        items.edit_text(editor);
        self.extend(items);
    }
}

impl EditText for String {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Message, [self]);
    }
}

impl EditText for RunRecord {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        // Exhaustive, so that a new field cannot be overlooked.
        let Self {
            summary,
            requests,
            request_traces,
            value_traces,
            exchanges,
            effects,
            events,
            changes,
            leaders: _,
            contacts: _,
            unknown_names,
            quiet_period_us: _,
            quiet_seconds_us: _,
            start_cost: _,
            ended_us: _,
            rejected_syscalls,
            overload,
            activities,
            preemptions: _,
            stacks,
            log,
            epoch_us: _,
            origin,
            experiment_set,
        } = self;

        summary.edit_text(editor);
        requests.edit_text(editor);
        request_traces.values_mut().for_each(|trace| trace.edit_text(editor));
        value_traces.edit_text(editor);
        exchanges.values_mut().for_each(|exchange| exchange.edit_text(editor));
        effects.edit_text(editor);
        events.edit_text(editor);
        edit(editor, Message, unknown_names.values_mut().flatten());
        for change in changes {
            if let State::Pod(pod) = &mut change.state {
                edit_names(editor, Message, [&mut pod.status]);
            }
        }
        edit(editor, Message, rejected_syscalls.iter_mut().map(|it| &mut it.what).chain(overload));

        activities.edit_text(editor);
        stacks.edit_text(editor);
        log.lines.edit_text(editor);
        edit(editor, Message, origin.description.iter_mut().chain(origin.clients.values_mut()));
        origin.containers.edit_text(editor);
        if let Some(set) = experiment_set {
            set.experiments.edit_text(editor);
            set.scope.edit_text(editor);
            edit(editor, Message, set.verdict_notes.iter_mut().chain(&mut set.nondeterminism));
        }
    }
}

impl EditText for Summary {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        let Self {
            scenario,
            phases,
            experiments,
            invariants,
            accepted,
            exceeded,
            unmet,
            ignored,
            scope,
            exits,
            notes,
            verbose_notes,
            computation_notes,
            unsupported,
            nondeterminism,
            startups: _,
            platform: _,
            seed: _,
            verdict: _,
            virtual_ms: _,
            wall_ms: _,
            events: _,
            trace_hash: _,
            faults_had_no_effect: _,
        } = self;

        edit(editor, Identifier, [scenario]);
        verbose_notes.edit_text(editor);
        phases.edit_text(editor);
        experiments.edit_text(editor);
        for failure in accepted.iter_mut().chain(exceeded) {
            edit(
                editor,
                Message,
                [&mut failure.check.what, &mut failure.file, &mut failure.reason],
            );
        }

        invariants.edit_text(editor);
        for property in unmet {
            edit(editor, Message, [&mut property.name, &mut property.detail]);
            edit(editor, Message, &mut property.location);
        }
        for setting in ignored {
            edit(editor, Identifier, [&mut setting.file]);
            edit(editor, Message, [&mut setting.what]);
        }

        scope.edit_text(editor);
        edit(
            editor,
            Message,
            [exits, notes, computation_notes, unsupported, nondeterminism].into_iter().flatten(),
        );
    }
}

impl EditText for crate::Scope {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.unsimulated.edit_text(editor);
        if let Some(verified) = &mut self.verified {
            verified.checks.edit_text(editor);
            verified.effects.edit_text(editor);
            edit_keys(editor, &mut verified.read_back);
        }
        for (mut write, rules) in std::mem::take(&mut self.writes) {
            write.edit_text(editor);
            self.writes.insert(write, rules);
        }
        self.unchecked.edit_text(editor);
    }
}

impl EditText for crate::UncheckedRequest {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Message, [&mut self.request, &mut self.reason]);
    }
}

impl EditText for crate::Experiment {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Identifier, [&mut self.name]);
        edit(editor, Message, self.reason.iter_mut().chain(&mut self.description));
        edit(editor, Message, self.request_effects.iter_mut().map(|it| &mut it.name));
    }
}

impl EditText for Phase {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Identifier, [&mut self.name]);
        edit_keys(editor, &mut self.by_backend);
        edit_keys(editor, &mut self.by_database);
        edit(editor, Message, self.answers.values_mut().flatten());
        for expectation in &mut self.expectations {
            edit(editor, Identifier, [&mut expectation.what]);
            edit(editor, Message, [&mut expectation.expected, &mut expectation.actual]);
        }
        for fault in &mut self.ineffective_faults {
            edit(editor, Message, [&mut fault.what, &mut fault.why]);
        }
    }
}

impl EditText for Invariant {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        // The name of a property may be a command line, or come from a program.
        let name_kind =
            if self.property.is_some() || !self.evidence.is_empty() { Message } else { Identifier };
        edit(editor, name_kind, [&mut self.name]);
        edit(editor, Message, [&mut self.detail]);
        edit(editor, Message, self.help.iter_mut().chain(&mut self.evidence));
        edit_keys(editor, &mut self.read_back);
        edit(editor, Message, self.cycle.iter_mut().map(|edge| &mut edge.reason));
        if let Some(symptom) = &mut self.symptom {
            edit(editor, Message, [&mut symptom.class, &mut symptom.message]);
        }
        if let Some(property) = &mut self.property {
            edit(editor, Message, &mut property.location);
            if let Some(example) = &mut property.example {
                edit_json(editor, Message, &mut example.details);
            }
        }
    }
}

impl EditText for RequestRecord {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit_names(editor, Message, self.backend.iter_mut().chain(&mut self.database));
        edit_names(editor, Message, &mut self.step);
        edit_names(editor, Data, &mut self.request);
        // The body of an error response may be an excerpt.
        edit_names(editor, if self.is_ok() { Data } else { Message }, &mut self.body);
        if let Some(operation) = &mut self.operation {
            for value in [&mut operation.input, &mut operation.output, &mut operation.key] {
                edit_json(editor, Data, value);
            }
            edit_names(editor, Message, [&mut operation.process, &mut operation.f]);
            edit_names(editor, Message, &mut operation.node);
            edit(editor, Message, &mut operation.error);
        }
    }
}

impl EditText for HttpExchange {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Message, self.texts_mut());
    }
}

impl EditText for TimedEvent {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit_names(editor, Identifier, [&mut self.host]);
        if let Event::Fault { fault, .. } = &mut self.event {
            edit(editor, Message, fault.texts_mut());
        }
        if let Event::ProcessCrashed { program, signal, .. } = &mut self.event {
            edit(editor, Message, [program, signal]);
        }
        if let Event::Fault { description: text, .. }
        | Event::Ran(text)
        | Event::Healed(text)
        | Event::ProcessFailed(text)
        | Event::ServerChanged(text)
        | Event::Note(text) = &mut self.event
        {
            text.edit_text(editor);
        }
    }
}

impl EditText for TargetActivity {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        for trigger in &mut self.triggers {
            if let ActivityTrigger::Failpoint(event) = trigger {
                event.edit_text(editor);
            }
        }
        edit(editor, Message, self.discarded.iter_mut().map(|change| &mut change.path));
        let Some(guest) = &mut self.guest else { return };
        for thread in &mut guest.threads {
            edit(editor, Message, [&mut thread.program, &mut thread.name]);
            edit(editor, Message, &mut thread.path);
        }
        for file in &mut guest.files {
            file.path.edit_text(editor);
            if let Some(FileChange { kind: FileChangeKind::Renamed { from }, .. }) =
                &mut file.last_change
            {
                from.edit_text(editor);
            }
        }
    }
}

impl EditText for StackDump {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit_names(editor, Identifier, [&mut self.container]);
        if let Some(DumpCause::Crash(text) | DumpCause::Timeout(text)) = &mut self.cause {
            text.edit_text(editor);
        }
        for process in &mut self.processes {
            process.program.edit_text(editor);
            for thread in &mut process.threads {
                thread.name.edit_text(editor);
                for frame in &mut thread.frames {
                    edit(editor, Message, frame.function.iter_mut().chain(&mut frame.file));
                }
            }
        }
    }
}

impl EditText for Line {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.text.edit_text(editor);
    }
}

impl EditText for RequestTrace {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        self.why.edit_text(editor);
        edit_names(editor, Identifier, &mut self.hosts);
        edit(editor, Message, self.messages.iter_mut().map(|message| &mut message.what));
        edit(editor, Message, self.notes.iter_mut().map(|note| &mut note.what));
        edit(editor, Message, self.faults.iter_mut().map(|fault| &mut fault.what));
    }
}

impl EditText for crate::ValueTrace {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        let evidence = self.evidence.iter_mut().map(|(_, text)| text);
        edit(editor, Message, evidence.chain(&mut self.notes).chain(&mut self.help));
        if let crate::ValueCause::Described { text } = &mut self.cause {
            text.edit_text(editor);
        }
        self.trace.edit_text(editor);
    }
}

impl EditText for ContainerInfo {
    fn edit_text(&mut self, editor: TextEditor<'_>) {
        edit(editor, Identifier, self.image.iter_mut().chain([&mut self.name]));
        edit(editor, Message, self.assumed.iter_mut().chain([&mut self.program]));
    }
}

fn edit<'a>(
    editor: TextEditor<'_>,
    kind: TextKind,
    texts: impl IntoIterator<Item = &'a mut String>,
) {
    for text in texts {
        if let Some(edited) = editor(text, kind) {
            *text = edited;
        }
    }
}

fn edit_names<'a>(
    editor: TextEditor<'_>,
    kind: TextKind,
    names: impl IntoIterator<Item = &'a mut Name>,
) {
    for name in names {
        if let Some(edited) = editor(name.as_str(), kind) {
            *name = edited.into();
        }
    }
}

/// Edits the keys of a tally, and adds up the counts of keys that become equal.
fn edit_keys(editor: TextEditor<'_>, counts: &mut BTreeMap<String, u64>) {
    for (key, count) in std::mem::take(counts) {
        *counts.entry(editor(&key, Message).unwrap_or(key)).or_default() += count;
    }
}

fn edit_json(editor: TextEditor<'_>, kind: TextKind, json: &mut Value) {
    match json {
        Value::String(text) => edit(editor, kind, [text]),
        Value::Array(items) => items.iter_mut().for_each(|item| edit_json(editor, kind, item)),
        Value::Object(entries) => {
            for (key, mut item) in std::mem::take(entries) {
                edit_json(editor, kind, &mut item);
                entries.insert(editor(&key, kind).unwrap_or(key), item);
            }
        }
        Value::Number(number) => {
            if let Some(edited) = editor(&number.to_string(), Data) {
                *json = edited.into();
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}

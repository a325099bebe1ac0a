//! Captures the stdout and `tracing` events of processes, with their virtual time and host.

use std::fmt::Write;
use std::sync::Arc;

use squall_host::Mutex;
use squall_host::output::{OutputDriver, ProcessEvent};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::{HostId, interpose};

/// One line that a process wrote or logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessLine {
    /// Virtual nanoseconds since the start of the run.
    pub at_ns: u64,
    pub host: HostId,
    /// The id of the process within its host. See [`ProcessEvent`].
    pub writer: u32,
    pub stream: LineStream,
    /// The line's text, without the line terminator.
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineStream {
    Output,
    /// Output of the command with this id.
    Command(u32),
    /// The simulator's description of a preemption.
    Preemption,
    /// A JSON message for the runner, from the command with this id.
    Message(u32),
    /// A `tracing` event at this level.
    Log(Level),
    Note,
    ReportNote,
    /// The message and location of a panic in user code, as written to stderr.
    Panic,
    /// The writer of the next line. It is neither traced nor passed to the [`LineObserver`].
    Writer(u32),
    /// An event for the [`ProcessObserver`]. It is not traced.
    Process(ProcessEvent),
}

/// A callback that receives each line and its host's name, after the task that wrote it has
/// yielded.
pub type LineObserver = Box<dyn FnMut(&str, ProcessLine) + Send>;

/// A callback that receives the start and exit of each process, in order with the lines.
pub type ProcessObserver = Box<dyn FnMut(HostId, ProcessEvent) + Send>;

/// Lines not yet added to the trace. Their timestamps are virtual time since the epoch, without
/// clock skew.
pub(crate) type SharedLines = Arc<Mutex<Vec<ProcessLine>>>;

/// Adds a line of the current host.
pub(crate) fn push(lines: &SharedLines, stream: LineStream, text: String) {
    lines.lock().push(ProcessLine {
        at_ns: interpose::now_ns(),
        host: interpose::host(),
        writer: 0,
        stream,
        text,
    });
}

/// Standard output of every simulated process.
pub(crate) struct CapturedOutput(pub(crate) SharedLines);

impl OutputDriver for CapturedOutput {
    fn line(&self, line: &str) {
        push(&self.0, LineStream::Output, line.to_owned());
    }

    fn command_line(&self, command_id: u32, line: &str) {
        push(&self.0, LineStream::Command(command_id), line.to_owned());
    }

    fn preemption_line(&self, line: &str) {
        push(&self.0, LineStream::Preemption, line.to_owned());
    }

    fn message(&self, command_id: u32, json: &str) {
        push(&self.0, LineStream::Message(command_id), json.to_owned());
    }

    fn set_writer(&self, process_id: u32) {
        push(&self.0, LineStream::Writer(process_id), String::new());
    }

    fn report_process(&self, event: ProcessEvent) {
        push(&self.0, LineStream::Process(event), String::new());
    }

    fn trace(&self, what: &dyn std::fmt::Display) {
        let mut text = String::with_capacity(64); // notes are frequent, and most fit in 64 bytes
        let _ = write!(text, "{what}");
        push(&self.0, LineStream::Note, text);
    }

    fn report_note(&self, what: &str) {
        push(&self.0, LineStream::ReportNote, what.to_owned());
    }
}

/// Captures `tracing` events of every simulated process.
pub(crate) struct LogCapture(pub(crate) SharedLines);

impl<S: Subscriber> Layer<S> for LogCapture {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = Text::default();
        event.record(&mut text);
        let stream = LineStream::Log(*event.metadata().level());
        push(&self.0, stream, text.message + &text.fields);
    }
}

#[derive(Default)]
struct Text {
    message: String,
    fields: String,
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }
}

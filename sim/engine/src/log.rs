//! What processes say: standard output and `tracing` events, each with its virtual time and host.

use std::fmt::Write;
use std::sync::Arc;

use squall_host::Mutex;
use squall_host::output::OutputDriver;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::{HostId, boundary};

/// One line that a process wrote or logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessLine {
    /// Virtual nanoseconds since the start of the run.
    pub at_ns: u64,
    pub host: HostId,
    pub stream: LineStream,
    /// What it says, without its line end.
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineStream {
    Output,
    /// `tracing`, at this level.
    Log(Level),
    Note,
    Remark,
    /// Standard error, where a program's own panic leaves what it says and where.
    Panic,
}

/// Who is given each line, with the name of its host, once the task that wrote it has come to rest.
pub type LineObserver = Box<dyn FnMut(&str, ProcessLine) + Send>;

/// Lines that the trace has not seen yet, with true virtual times.
pub(crate) type SharedLines = Arc<Mutex<Vec<ProcessLine>>>;

fn push(lines: &SharedLines, stream: LineStream, text: String) {
    lines.lock().push(ProcessLine {
        at_ns: boundary::now_ns(),
        host: boundary::host(),
        stream,
        text,
    });
}

/// What a program's own panic leaves on its standard error.
pub(crate) fn panicked(lines: &SharedLines, host: HostId, text: &str) {
    lines.lock().push(ProcessLine {
        at_ns: boundary::now_ns(),
        host,
        stream: LineStream::Panic,
        text: format!("panicked: {text}"),
    });
}

/// Standard output of every simulated process.
pub(crate) struct CapturedOutput(pub(crate) SharedLines);

impl OutputDriver for CapturedOutput {
    fn line(&self, line: &str) {
        push(&self.0, LineStream::Output, line.to_owned());
    }

    fn note(&self, what: &dyn std::fmt::Display) {
        let mut text = String::with_capacity(64); // there are many, and most fit
        let _ = write!(text, "{what}");
        push(&self.0, LineStream::Note, text);
    }

    fn remark(&self, what: &str) {
        push(&self.0, LineStream::Remark, what.to_owned());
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

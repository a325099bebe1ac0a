//! `--logs` for a run that ends without a record, because of a signal or a simulator error.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use squall_check::verdict::Control;
use squall_record::{Name, PhaseView};
use squall_runner::ProgressListener;
use squall_runner::journal::Journal;
use squall_scenario::Secrets;

use super::log_filter::LogFilter;
use crate::interrupt::InterruptSignal;

/// A progress listener that retains the run's journal, and forwards everything else.
pub(super) struct PartialLog {
    inner: Arc<dyn ProgressListener>,
    secrets: Arc<Secrets>,
    filter: LogFilter,
    journal: OnceLock<Arc<Journal>>,
}

/// Prints the log if a signal terminates the process before this guard is dropped.
pub(super) struct PrintOnSignal {
    signal: Arc<InterruptSignal>,
    thread: Option<JoinHandle<()>>,
}

impl PartialLog {
    pub(super) fn new(
        inner: Arc<dyn ProgressListener>,
        secrets: Arc<Secrets>,
        filter: LogFilter,
    ) -> Arc<Self> {
        Arc::new(Self { inner, secrets, filter, journal: OnceLock::new() })
    }

    /// Prints the lines that have been logged so far.
    pub(super) fn print(&self) {
        let Some(journal) = self.journal.get() else {
            return;
        };
        let mut log = journal.with(|_, log| log.clone());
        log.lines.iter_mut().for_each(|line| line.text = self.secrets.masked(&line.text));
        self.filter.print(&log);
    }

    /// Waits for signals on a separate thread, because the simulation cannot be cancelled. The
    /// kernel removes its guests and their files when the process exits.
    pub(super) fn print_on_signal(self: &Arc<Self>) -> io::Result<PrintOnSignal> {
        let signal = Arc::new(InterruptSignal::new()?);
        let (log, waiting) = (self.clone(), signal.clone());
        let thread = thread::Builder::new().spawn(move || waiting.wait(|| log.print()))?;
        Ok(PrintOnSignal { signal, thread: Some(thread) })
    }
}

impl Drop for PrintOnSignal {
    fn drop(&mut self) {
        self.signal.release();
        drop(self.thread.take().map(JoinHandle::join));
    }
}

impl ProgressListener for PartialLog {
    fn run_started(&self, journal: &Arc<Journal>) {
        self.journal.get_or_init(|| journal.clone());
    }

    fn system_is_up(&self, at: Duration) {
        self.inner.system_is_up(at);
    }

    fn pods_scheduled(&self, nodes: &BTreeMap<Name, Vec<Name>>) {
        self.inner.pods_scheduled(nodes);
    }

    fn control_started(&self, control: Control) {
        self.inner.control_started(control);
    }

    fn phase_ended(&self, view: PhaseView<'_>) {
        self.inner.phase_ended(view);
    }
}

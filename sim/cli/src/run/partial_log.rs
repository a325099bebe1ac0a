//! `--logs` for a run that ends without a record, because of a signal or a simulator error.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use squall_check::verdict::Control;
use squall_record::{Name, PhaseView};
use squall_runner::ProgressListener;
use squall_runner::journal::Journal;
use squall_scenario::Secrets;

use super::log_filter::LogFilter;

/// A progress listener that retains the run's journal, and forwards everything else.
pub(super) struct PartialLog {
    inner: Arc<dyn ProgressListener>,
    secrets: Arc<Secrets>,
    filter: LogFilter,
    journal: OnceLock<Arc<Journal>>,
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

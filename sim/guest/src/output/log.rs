//! The stdout and stderr of a container. As on Docker, each has its own pipe, so their partial
//! lines do not mix, and the order of their lines is not preserved.

use std::collections::BTreeSet;
use std::fs::File;

use squall_host::output::StandardOutput;

use super::pipe::GuestOutput;

pub(crate) struct ContainerLog {
    pub(crate) pipes: [GuestOutput; 2],
    /// Warnings already logged, so that each is logged only once.
    warnings: BTreeSet<String>,
}

impl ContainerLog {
    pub(super) fn new(pipes: [File; 2], out: &StandardOutput) -> Self {
        Self { pipes: pipes.map(|it| GuestOutput::new(it, out.clone())), warnings: BTreeSet::new() }
    }

    pub(crate) fn forward(&mut self) {
        for pipe in &mut self.pipes {
            pipe.forward();
        }
    }

    pub(crate) fn end_line(&mut self) {
        self.pipes.iter_mut().for_each(GuestOutput::end_line);
    }

    /// Returns true if lines are retained for failpoints.
    pub(crate) fn is_capturing(&self) -> bool {
        self.pipes[0].captured.is_some()
    }

    /// Logs a denied operation or exceeded limit once, and records it as the likely cause if the
    /// guest exits.
    pub(crate) fn warn_denied(&mut self, diagnostic: String) {
        if self.warnings.insert(diagnostic.clone()) {
            let [stdout, stderr] = &mut self.pipes;
            stdout.exit_line = None;
            stderr.warn(diagnostic);
        }
    }

    /// Returns the last line that looks like an error, or else the last line.
    pub(crate) fn exit_message(&self) -> &str {
        let lines = self.pipes.iter().flat_map(|pipe| &pipe.exit_line);
        lines.max_by_key(|it| (it.is_error, it.read_ns)).map_or("no output", |it| &it.text)
    }
}

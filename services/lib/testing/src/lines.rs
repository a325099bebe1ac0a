//! Captures a program's output.

use std::sync::{Arc, Mutex};

use squall_host::output::OutputDriver;

/// Captured output lines. Clones share them.
#[derive(Clone, Default)]
pub struct OutputLines(Arc<Mutex<Vec<String>>>);

impl OutputLines {
    pub fn all(&self) -> Vec<String> {
        self.0.lock().unwrap().clone()
    }

    pub fn text(&self) -> String {
        self.all().join("\n")
    }

    pub fn containing(&self, part: &str) -> Vec<String> {
        let mut lines = self.all();
        lines.retain(|line| line.contains(part));
        lines
    }

    pub fn has(&self, part: &str) -> bool {
        !self.containing(part).is_empty()
    }
}

impl OutputDriver for OutputLines {
    fn line(&self, line: &str) {
        self.0.lock().unwrap().push(line.to_owned());
    }

    /// Captures reports of unsupported behaviour as lines.
    fn message(&self, _command_id: u32, json: &str) {
        if json.contains("squall_unsupported") {
            self.line(json);
        }
    }
}

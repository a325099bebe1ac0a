//! The messages that a child sends before its result. Each is one line of JSON after [`MARKER`].

use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_record::Experiment;
use squall_runner::ProgressListener;

/// No JSON value starts with this byte.
const MARKER: u8 = b'!';

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The progress in percent, and what the child is doing.
    Activity(u8, String),
    /// An experiment has passed. Its result is not masked.
    Passed(Experiment),
}

/// Sends messages to the parent, through the pipe of the result.
#[derive(Clone, Debug)]
pub struct Reporter(pub(super) Arc<File>);

impl Reporter {
    pub fn send(&self, progress: &Progress) {
        let json = serde_json::to_vec(progress).unwrap_or_default();
        // If the pipe is broken, sending the result reports that.
        drop((&*self.0).write_all(&[&[MARKER], &json[..], b"\n"].concat()));
    }
}

impl ProgressListener for Reporter {
    fn experiment_passed(&self, experiment: &Experiment) {
        self.send(&Progress::Passed(experiment.clone()));
    }
}

/// Removes the first message from the bytes that the parent has received, if it is complete.
pub(super) fn take(received: &mut VecDeque<u8>) -> Option<Progress> {
    received.front().filter(|byte| **byte == MARKER)?;
    let end = received.iter().position(|byte| *byte == b'\n')?;
    serde_json::from_slice(&Vec::from_iter(received.drain(..=end))[1..]).ok()
}

//! Executes a series of experiments on Docker or Kubernetes, and reports each one as it passes.

use std::sync::{Arc, mpsc};

use squall_record::{Experiment, RunRecord};
use squall_runner::{ProgressListener, RunOptions};
use squall_testbed::{PlannedRun, PlatformError, RealPlatform};

/// Sends each experiment that has passed, and `None` after the run.
struct Results(mpsc::SyncSender<Option<Experiment>>);

impl ProgressListener for Results {
    fn experiment_passed(&self, experiment: &Experiment) {
        // The receiver outlives the run.
        drop(self.0.send(Some(experiment.clone())));
    }
}

impl Drop for Results {
    fn drop(&mut self) {
        drop(self.0.send(None));
    }
}

/// Returns the record of `run`. `on_passed` gets each masked result, on the calling thread.
pub(super) fn run(
    run: &PlannedRun,
    platform: &RealPlatform,
    options: &RunOptions,
    check: &(dyn Fn(RunRecord) -> RunRecord + Sync),
    mut on_passed: impl FnMut(Experiment),
) -> Result<RunRecord, PlatformError> {
    let (sender, receiver) = mpsc::sync_channel(run.plan.scenario.phases.len() + 2);
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            // It ends the loop below even if the run panics, or a task still has the listener.
            let end = Results(sender);
            run.run_on(platform, options, Arc::new(Results(end.0.clone())), check)
        });
        while let Ok(Some(mut experiment)) = receiver.recv() {
            run.plan.secrets.mask(&mut experiment);
            on_passed(experiment);
        }
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

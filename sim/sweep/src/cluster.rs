//! Executes a sweep's runs in the pods of a Kubernetes Indexed Job.
//!
//! Each pod starts idle, from a stock image. This process, the client, uploads the payload to it and
//! starts a worker, both with `kubectl exec`. It then assigns runs to the workers one at a time.
//! Workers store no results, so losing one costs only its active runs, which are assigned again.
//! Ordering, stopping and reporting are those of a local sweep.
//!
//! | module | contents |
//! |---|---|
//! | `pool` | the client's event loop |
//! | `ledger` | which worker executes which run |
//! | `journal` | the local state from which a killed client resumes |
//! | `connection` | the upload to a pod, and the session with its worker |
//! | `protocol` | the messages of a session |
//! | `worker` | the process in a pod |
//! | `job` | creates, renews and deletes the Job; `squall clean` |
//! | `manifest` | the Job's manifest, including the workers' privileges |
//! | `status` | interprets the status of the pods |
//! | `payload` | the archive with the executable, the project and the images |
//! | `file_list` | selects the files of the payload |
//! | `image_table` | repeats the client's image lookups on a worker |
//! | `environment` | compares a worker's fingerprints with the client's |

mod connection;
mod environment;
mod file_list;
mod image_table;
mod job;
mod journal;
mod ledger;
mod manifest;
mod payload;
mod pool;
mod protocol;
mod status;
mod worker;

use std::num::NonZeroUsize;
use std::sync::Arc;

use squall_subprocess::kubectl::Kubectl;
use squall_testbed::Frontend;

use crate::{Executor, SweepScenario};
use job::SweepJob;
use journal::Journal;
use manifest::WorkerSpec;
use payload::Payload;

pub use image_table::ImageTable;
pub use job::clean;
pub use payload::IMAGE_TABLE;
pub use pool::ClusterPool;
pub use worker::serve;

#[derive(Clone)]
pub struct ClusterOptions {
    /// The kubectl context, whose namespace gets the Job.
    pub context: String,
    /// Number of pods.
    pub workers: u16,
    /// The pods' image.
    pub image: String,
    /// Number of parallel runs of a worker.
    pub jobs: NonZeroUsize,
    /// The arguments with which this executable opens the same scenarios with [`IMAGE_TABLE`], and
    /// calls [`serve`].
    pub worker_args: Vec<String>,
    /// Receives notes and warnings.
    pub frontend: Arc<dyn Frontend>,
}

/// A sweep that the cluster admits. Nothing has been created on the cluster yet.
pub struct ClusterSweep {
    options: ClusterOptions,
    spec: WorkerSpec,
    payload: Payload,
    journal: Journal,
}

impl ClusterSweep {
    /// Checks the cluster, and selects the files for the workers.
    ///
    /// # Errors
    ///
    /// Returns a message for the user.
    pub fn prepare(
        options: ClusterOptions,
        scenarios: &[SweepScenario],
        images: &ImageTable,
    ) -> Result<Self, String> {
        let spec = WorkerSpec {
            image: options.image.clone(),
            workers: options.workers,
            jobs: options.jobs.get(),
            run_memory_mib: options.frontend.child_settings().memory_bytes >> 20,
            has_sandboxes: scenarios.iter().any(|it| {
                let inputs = &it.testbed.base().inputs;
                !inputs.guests.is_empty() || !inputs.rendered.is_empty()
            }),
        };
        job::preflight(&Kubectl::new(&options.context), &spec)?;
        let payload = Payload::new(&options, scenarios, images).map_err(cannot_pack)?;
        let journal = Journal::open_for_command(&options.context)?;
        Ok(Self { options, spec, payload, journal })
    }

    /// Creates the Job or reattaches to it, and waits for the first worker. Replaces each scenario's
    /// fingerprint with that worker's. Returns `None` after an interrupt.
    ///
    /// # Errors
    ///
    /// Returns a message for the user.
    pub fn start(
        self,
        scenarios: &mut [SweepScenario],
        executor: &Executor,
    ) -> Result<Option<ClusterPool>, String> {
        let Self { options, spec, payload, mut journal } = self;
        let started =
            payload.archive(journal.directory()).map_err(cannot_pack).and_then(|archive| {
                Ok((archive, SweepJob::attach(&options, &spec, &mut journal, payload.stamp())?))
            });
        let (archive, job) = started.inspect_err(|_| journal.remove_if_empty())?;
        options.frontend.print(&format!(
            "job/{} on `{}`: waiting for workers, which receive {} MB each",
            job.name(),
            options.context,
            archive.metadata().map_or(0, |it| it.len()).div_ceil(1_000_000)
        ));
        let expected = environment::Expected::new(scenarios);
        let mut pool = ClusterPool::new(job, journal, archive, expected, &options);
        let ready = pool.wait_for_worker(executor.interrupt.as_ref().map(|it| it.as_fd()));
        let Some(fingerprints) = ready.inspect_err(|_| pool.journal.remove_if_empty())? else {
            pool.finish();
            return Ok(None);
        };
        scenarios.iter_mut().zip(fingerprints).for_each(|(it, actual)| it.fingerprint = actual);
        Ok(Some(pool))
    }
}

fn cannot_pack(error: std::io::Error) -> String {
    format!("cannot pack the project: {error}")
}

//! `squall sweep --cluster`: executes a sweep's runs in the pods of a Kubernetes Indexed Job.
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
//! | `kubectl` | runs `kubectl` without blocking |
//! | `payload` | the archive with the executable, the project and the images |
//! | `file_list` | selects the files of the payload |
//! | `image_table` | repeats the client's image lookups on a worker |
//! | `environment` | compares a worker's fingerprints with the client's |
//!
//! The client has no threads, because it forks for the HTML report and for shrinking.

mod connection;
mod environment;
mod file_list;
mod image_table;
mod job;
mod journal;
mod kubectl;
mod ledger;
mod manifest;
mod payload;
mod pool;
mod protocol;
mod status;
mod worker;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::num::NonZeroUsize;
use std::ops::{ControlFlow, Range};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use squall_explore::isolated::PoolEvent;
use squall_sweep::{
    ReplaySample, RunPool, SampledReplays, SweepEnding, SweepGrid, SweepOutcome, SweepRun,
    SweepSettings, SweepUpdate,
};

use super::args::SweepArgs;
use super::{Scenario, replay};
use crate::exit::{CommandExit, bad_input, print_stderr, simulator_error};
use crate::interrupt::InterruptSignal;
use job::SweepJob;
use journal::Journal;
use kubectl::Kubectl;
use manifest::WorkerSpec;
use payload::Payload;
use pool::ClusterPool;

pub(super) use image_table::ImageTable;
pub(crate) use job::clean;
pub(super) use worker::serve;

/// The number of the first repeated run. It exceeds that of any run in a sweep.
const FIRST_REPLAY: u128 = 1 << 100;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Kubernetes")]
pub(crate) struct ClusterArgs {
    /// Execute the runs in a Job, in the namespace of this kubectl context. If the command is
    /// killed, repeat it to resume the sweep
    #[arg(long = "cluster", value_name = "CONTEXT")]
    pub(super) context: Option<String>,
    /// Number of pods. Each requests one CPU and `--memory-limit` per parallel run (`--jobs`)
    #[arg(long, value_name = "N", default_value_t = 4, requires = "context", value_parser = clap::value_parser!(u16).range(1..=200))]
    workers: u16,
    /// The pods' image. It needs sh, coreutils, flock, gzip, GNU tar, and any installed programs that
    /// the system uses
    #[arg(
        long,
        value_name = "IMAGE",
        default_value = "docker.io/library/debian:12-slim",
        requires = "context"
    )]
    worker_image: String,
    /// Stop if no pod is running for this real time
    #[arg(long, value_name = "LIMIT", default_value = "5m", requires = "context", value_parser = crate::options::duration)]
    worker_timeout: Duration,
    /// Runs as a worker, with the image table in this file.
    #[arg(long, hide = true, conflicts_with = "context")]
    pub(super) serve: Option<PathBuf>,
}

impl ClusterArgs {
    /// Returns true in the client and in the workers of a cluster sweep.
    pub(super) fn is_used(&self) -> bool {
        self.context.is_some() || self.serve.is_some()
    }
}

/// A sweep's Job with at least one ready worker. Dropping it deletes the Job.
pub(super) struct ClusterSweep {
    pool: ClusterPool,
    /// Exists from before the Job's creation until after its deletion.
    interrupt: InterruptSignal,
    /// Whether an error stopped the sweep, which can then be resumed.
    has_failed: bool,
}

impl ClusterSweep {
    /// Creates the Job or reattaches to it, and waits for the first worker. Replaces each scenario's
    /// fingerprint with that worker's. Returns `None` without `--cluster`.
    pub(super) fn start(
        args: &SweepArgs,
        scenarios: &mut [Scenario],
        images: &ImageTable,
    ) -> Result<Option<Self>, CommandExit> {
        let Some(context) = &args.cluster.context else { return Ok(None) };
        let on_cluster = |error: String| bad_input(format_args!("cluster `{context}`: {error}"));
        let kubectl = Kubectl::new(context);
        let spec = WorkerSpec {
            image: args.cluster.worker_image.clone(),
            workers: args.cluster.workers,
            jobs: jobs(args).get(),
            run_memory_mib: args.memory_limit,
            has_guests: scenarios.iter().any(|it| !it.testbed.base().inputs.guests.is_empty()),
        };
        job::preflight(&kubectl, &spec).map_err(on_cluster)?;
        let cannot_pack = |error| bad_input(format_args!("cannot pack the project: {error}"));
        let payload = Payload::new(args, scenarios, images).map_err(cannot_pack)?;
        let mut journal = Journal::open_for_command(context).map_err(bad_input)?;
        let interrupt = InterruptSignal::new().map_err(simulator_error)?;
        let started =
            payload.archive(journal.directory()).map_err(cannot_pack).and_then(|archive| {
                let job = SweepJob::attach(kubectl, &spec, &mut journal, payload.stamp());
                Ok((archive, job.map_err(on_cluster)?))
            });
        let (archive, job) = started.inspect_err(|_| journal.remove_if_empty())?;
        print_stderr(format_args!(
            "job/{} on `{context}`: waiting for workers, which receive {} MB each",
            job.name(),
            archive.metadata().map_or(0, |it| it.len()).div_ceil(1_000_000)
        ));
        let expected = environment::Expected::new(scenarios);
        let mut pool = ClusterPool::new(job, journal, archive, expected, &args.cluster, spec.jobs);
        match pool.wait_for_worker(interrupt.as_fd()) {
            Ok(Some(fingerprints)) => {
                scenarios.iter_mut().zip(fingerprints).for_each(|(it, own)| it.fingerprint = own);
                Ok(Some(Self { pool, interrupt, has_failed: false }))
            }
            Ok(None) => {
                pool.journal.remove();
                print_stderr("interrupted");
                Err(CommandExit::Inconclusive)
            }
            Err(error) => {
                pool.journal.remove_if_empty();
                Err(on_cluster(error))
            }
        }
    }

    /// Executes the runs as [`sweep::run`] does. An error is printed and interrupts the sweep.
    pub(super) fn run(
        &mut self,
        grid: &SweepGrid,
        range: Range<u128>,
        settings: &SweepSettings,
        on_update: impl FnMut(SweepUpdate<'_>) -> ControlFlow<()>,
    ) -> SweepEnding {
        let interrupt = Some(self.interrupt.as_fd());
        let ended =
            squall_sweep::run_in(&mut self.pool, grid, range, settings, interrupt, on_update);
        self.report_error(ended).unwrap_or(SweepEnding::Interrupted)
    }

    /// Repeats the sampled runs on the workers, deletes the Job, and checks that the runs can be
    /// reproduced locally.
    pub(super) fn finish(
        mut self,
        ended: SweepEnding,
        args: &SweepArgs,
        scenarios: &[Scenario],
        sample: &ReplaySample,
    ) -> (SweepEnding, Option<SampledReplays>) {
        let is_interrupted = ended == SweepEnding::Interrupted;
        let replays = if is_interrupted { Ok(None) } else { self.repeat(scenarios, sample.runs()) };
        let replays = self.report_error(replays).flatten();
        if !self.has_failed {
            self.pool.journal.remove();
        }
        drop(self);
        if replays.is_none() {
            return (SweepEnding::Interrupted, None);
        }
        check_local_replay(args, scenarios, sample.runs());
        (ended, replays)
    }

    /// Repeats runs on the workers. Returns `None` if that is interrupted.
    fn repeat(
        &mut self,
        scenarios: &[Scenario],
        sample: &[SweepOutcome],
    ) -> Result<Option<SampledReplays>, String> {
        for (first, number) in sample.iter().zip(FIRST_REPLAY..) {
            if let Some(scenario) = scenarios.iter().position(|it| it.file == first.file) {
                self.pool.start(number, SweepRun { scenario, seed: first.seed })?;
            }
        }
        let mut outcomes = BTreeMap::new();
        loop {
            let until = Instant::now() + Duration::from_secs(1);
            match self.pool.wait(until, Some(self.interrupt.as_fd()))? {
                PoolEvent::Ended((number, _), outcome) => drop(outcomes.insert(number, outcome)),
                PoolEvent::Timeout => {}
                PoolEvent::Interrupt => return Ok(None),
                PoolEvent::Empty => break,
            }
        }
        let mut replays = SampledReplays::default();
        for (first, number) in sample.iter().zip(FIRST_REPLAY..) {
            if let Some(outcome) = outcomes.get(&number) {
                replays.add(first, &SweepOutcome::new("", "", first.seed, outcome, Duration::ZERO));
            }
        }
        Ok(Some(replays))
    }

    fn report_error<T>(&mut self, result: Result<T, String>) -> Option<T> {
        if let Err(error) = &result {
            self.has_failed = true;
            notify(format_args!(
                "error: {error}\n    help: repeat the command to resume the sweep"
            ));
        }
        result.ok()
    }
}

/// Returns the number of parallel runs of a worker.
fn jobs(args: &SweepArgs) -> NonZeroUsize {
    args.jobs.unwrap_or(NonZeroUsize::MIN)
}

/// Repeats one run of each scenario on the local machine, and warns if the result differs. This
/// detects differences that fingerprints do not cover, such as system libraries.
fn check_local_replay(args: &SweepArgs, scenarios: &[Scenario], sample: &[SweepOutcome]) {
    let runs = scenarios.iter().filter_map(|it| sample.iter().find(|run| run.file == it.file));
    let replays = replay::run(args, scenarios, &Vec::from_iter(runs.cloned()));
    for run in replays.unwrap_or_default().diverged {
        print_stderr(format_args!(
            "warning: {} with seed {}: {} on the cluster, but {} on this machine, so replay commands \
             and the HTML report may show other runs\n    help: check that the worker image has the \
             same programs and libraries",
            run.file, run.seed, run.first, run.second
        ));
    }
}

/// Prints a line to stderr in place of the progress bar, which its next update redraws.
fn notify(line: impl std::fmt::Display) {
    if io::stderr().is_terminal() {
        // A failure to write to stderr cannot be reported.
        drop(io::Write::write_all(&mut io::stderr(), b"\r\x1b[2K"));
    }
    print_stderr(line);
}

//! Seed after seed: each run in a process of its own, and what came of it judged.
//!
//! A process of its own, because a library may count something in the process and send it, as tokio-postgres does
//! with the names of its statements: a second run would not be the same as the first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_explore::isolated::{self, ChildLimits, ChildOutcome};
use squall_host::launch::chain;
use squall_host::{Diagnostic, Diagnostics, Origin};
use squall_record::{Breach, Invariant, RunRecord, Summary, Verdict};
use squall_stage::RunOptions;
use squall_story::ScenarioPlan;

use crate::failure::{Failed, Failure, Replay};
use crate::workload::{Workload, WorkloadSlot, WorkloadValue};
use crate::{Fault, Test, seeds};

/// Code that panics if something does not hold.
pub(crate) type RunCheck = Box<dyn Fn(&Run) + Send + Sync>;

/// Set, a test also prints what its services wrote.
const LOGS: &str = "SQUALL_LOGS";

/// Longer than any run of a test; the engine finds what blocks it much sooner.
const REAL_TIME_MAX: Duration = Duration::from_secs(1_200);

/// For how long it is tried to leave faults out of a failure.
const SMALLER_MAX: Duration = Duration::from_secs(30);

/// One run that is over, for [`Test::check`].
pub struct Run {
    /// Its seed.
    pub seed: u64,
    /// All that is known about it.
    pub record: RunRecord,
    values: Vec<WorkloadValue>,
}

impl Run {
    /// What a workload returned.
    ///
    /// # Panics
    ///
    /// If it is a workload of another test.
    pub fn saw<T: 'static>(&self, workload: &Workload<T>) -> &T {
        self.values
            .get(workload.0)
            .and_then(|value| value.downcast_ref())
            .expect("a workload of this test")
    }
}

impl Test {
    /// Plays all seeds. At the first that fails it panics with the report of that run, and with those of its faults
    /// that are enough for it to fail.
    #[track_caller]
    pub fn run(&self) {
        match self.try_run() {
            Ok(_) => {}
            Err(Failure::Seed(failed)) => panic!("{}", self.with_fewer_faults(failed)),
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Plays all seeds up to the first that fails; the record of the last one if none does.
    ///
    /// # Errors
    ///
    /// [`Failure::Input`] when the test contradicts itself or its files; nothing has run then.
    /// [`Failure::Simulator`] if the engine's self-test fails.
    /// [`Failure::Seed`] with all about the first run that failed.
    pub fn try_run(&self) -> Result<RunRecord, Failure> {
        let plan = self.plan(&self.faults)?;
        let env = |key: &str| std::env::var(key).ok();
        let seeds = seeds::chosen(self.seeds.clone(), env).map_err(Diagnostics::from)?;
        let mut last = None;
        for seed in seeds {
            let drawn = self.drawn(&plan, seed);
            last = Some(if drawn.is_empty() {
                self.play(&plan, &self.faults, seed)?
            } else {
                let faults = [self.faults.clone(), drawn].concat();
                self.play(&self.plan(&faults)?, &faults, seed)?
            });
        }
        last.ok_or_else(|| Failure::Input(Diagnostic::new("no seed was played").into()))
    }

    /// Plays one seed in a child process.
    fn play(
        &self,
        plan: &ScenarioPlan,
        faults: &[(Origin, Fault)],
        seed: u64,
    ) -> Result<RunRecord, Failure> {
        squall_engine::prepare()?;
        let limits = ChildLimits { real_time: REAL_TIME_MAX, ..ChildLimits::default() };
        let played = isolated::run_in_test(&limits, || self.play_here(plan, seed));
        let cause = match played.map(ChildOutcome::value) {
            Ok(Ok(played)) => played,
            Ok(Err((what, said))) => Err(format!("{what}\n{said}").trim_end().to_owned()),
            Err(error) => Err(chain(&error)),
        };
        if let Ok(record) = &cause
            && std::env::var_os(LOGS).is_some()
        {
            print!("{}", squall_report::text::log(&record.log));
        }
        let ended = cause.as_ref().ok();
        let contradiction = ended.and_then(|record| self.contradiction(&record.summary));
        match cause {
            Ok(record) if contradiction.is_none() => Ok(record),
            cause => Err(Failure::Seed(Box::new(Failed {
                test: self.scenario.name.clone(),
                about: self.scenario.about.clone(),
                seed,
                cause,
                declared: contradiction.filter(|_| self.scenario.verdict != Verdict::Passed),
                faults: faults.iter().map(|(_, fault)| fault.clone()).collect(),
                replay: Replay::here(Some(seed)),
            }))),
        }
    }

    /// How a run does not end as it should: by passing, unless a scenario file says otherwise of this seed.
    fn contradiction(&self, summary: &Summary) -> Option<String> {
        let is_declared = self.scenario.seed.is_none_or(|seed| seed == summary.seed);
        if is_declared {
            self.scenario.contradiction(summary)
        } else {
            (summary.verdict != Verdict::Passed).then(String::new)
        }
    }

    /// Plays one seed and judges it.
    fn play_here(&self, plan: &ScenarioPlan, seed: u64) -> Result<RunRecord, String> {
        let slots: Vec<WorkloadSlot> =
            self.workloads.iter().map(|_| WorkloadSlot::default()).collect();
        let plan = ScenarioPlan { workloads: self.workloads(&slots), ..plan.clone() };
        let options = RunOptions { seed, trace: None };
        let record = squall_simulated::run(&plan, squall_node::exec, &options, Arc::new(()));
        let record = record.map_err(|error| chain(&error))?;
        let values: Option<Vec<WorkloadValue>> = slots.iter().map(WorkloadSlot::take).collect();
        let mut run = Run { seed, record, values: values.unwrap_or_default() };
        // Without all values the record says already which workload came to no end.
        if run.values.len() == slots.len() {
            let judged: Vec<Invariant> =
                self.checks.iter().map(|check| judge(check, &run)).collect();
            let summary = &mut run.record.summary;
            summary.invariants.extend(judged);
            summary.verdict = summary.judged();
        }
        Ok(run.record)
    }

    /// The same failure without the faults that it does not take.
    fn with_fewer_faults(&self, failed: Box<Failed>) -> Box<Failed> {
        let Some(breach) = breaches(&failed).into_iter().next() else {
            return failed;
        };
        let began = Instant::now();
        let mut smallest = failed;
        for at in (0..smallest.faults.len()).rev() {
            let mut faults = smallest.faults.clone();
            faults.remove(at);
            let located = |fault: Fault| {
                let origin = Origin::new(self.scenario.file.clone(), fault.0.line);
                (origin, fault)
            };
            let faults: Vec<_> = faults.into_iter().map(located).collect();
            let plan = self.plan(&faults);
            let played = plan.and_then(|plan| self.play(&plan, &faults, smallest.seed));
            if let Err(Failure::Seed(failed)) = played
                && breaches(&failed).contains(&breach)
            {
                smallest = failed;
            }
            if began.elapsed() > SMALLER_MAX {
                break;
            }
        }
        smallest
    }
}

fn breaches(failed: &Failed) -> Vec<Breach> {
    let record = failed.cause.as_ref();
    record.map_or(Vec::new(), |record| Breach::all_of(&record.summary))
}

fn judge((name, check): &(String, RunCheck), run: &Run) -> Invariant {
    let result = squall_engine::caught(|| check(run));
    Invariant {
        figures: BTreeMap::new(),
        blames: Vec::new(),
        name: name.clone(),
        holds: Some(result.is_ok()),
        detail: result.map_or_else(|why| why, |()| "holds".to_owned()),
    }
}

use std::num::NonZeroUsize;
use std::sync::Arc;

use proptest::prelude::*;
use squall_testbed::Frontend;

use super::*;

struct Silent;

impl Frontend for Silent {
    fn print(&self, _line: &str) {}
}

/// Returns twice each job, in the order that `picks` selects. It is interrupted after the last pick.
struct FakeBackend {
    jobs: usize,
    picks: Vec<usize>,
    running: Vec<(u128, u32)>,
}

impl Backend<u32, u32> for FakeBackend {
    fn reserve(&mut self) -> bool {
        self.running.len() < self.jobs
    }

    fn start(&mut self, number: u128, job: u32) -> Result<(), String> {
        assert!(self.running.iter().all(|(_, other)| *other != job), "{job} was started twice");
        self.running.push((number, job));
        Ok(())
    }

    fn wait(&mut self, _: Duration, _: Option<BorrowedFd<'_>>) -> Result<PoolEvent<u32>, String> {
        let Some(pick) = self.picks.pop() else { return Ok(PoolEvent::Interrupt) };
        let (number, job) = self.running.remove(pick % self.running.len());
        Ok(PoolEvent::Ended(number, ChildOutcome::Value(2 * job), Duration::ZERO))
    }

    fn cancel(&mut self, number: u128) {
        self.running.retain(|(other, _)| *other != number);
    }
}

fn executor() -> Executor {
    Executor { jobs: NonZeroUsize::MIN, ..Executor::new(Arc::new(Silent)) }
}

/// Returns the jobs of `0..count` that `for_each` reports until `last`, and its result.
fn ordered(backend: FakeBackend, count: u32, last: u32) -> (Vec<u32>, Result<(), Stop>) {
    let mut seen = Vec::new();
    let result = Pool::new(&executor(), backend).for_each(0..count, |ended| {
        assert_eq!(ended.outcome, ChildOutcome::Value(2 * ended.job));
        seen.push(ended.job);
        if ended.job == last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    (seen, result)
}

proptest! {
    #[test]
    fn results_do_not_depend_on_the_order_in_which_jobs_end(
        jobs in 1..6_usize,
        picks in prop::collection::vec(0..6_usize, 20),
        last in 0..30_u32,
    ) {
        let backend = || FakeBackend { jobs, picks: picks.clone(), running: Vec::new() };
        prop_assert_eq!(ordered(backend(), 20, last), (Vec::from_iter(0..=last.min(19)), Ok(())));

        let executor = executor();
        let all = Vec::from_iter(0..20);
        let mut pool = Pool::new(&executor, backend());
        for job in 0..20 {
            let result = pool.next_event(&job, &all[job as usize + 1..], |_| Default::default());
            prop_assert_eq!(result, Ok(JobEvent::Ended(ChildOutcome::Value(2 * job))));
        }
    }
}

#[test]
fn interrupt_reports_the_results_that_follow_a_missing_one() {
    let backend = FakeBackend { jobs: 2, picks: vec![1, 1], running: Vec::new() };
    assert_eq!(ordered(backend, 9, 9), (vec![1, 2], Err(Stop::Interrupt)));
}

#[test]
fn deadline_cancels_a_job_in_progress() {
    let executor = executor().within(Duration::from_millis(100));
    let result = executor.map(&[()], |()| {
        loop {
            std::thread::park_timeout(Duration::from_secs(1));
        }
    });
    assert_eq!(result, Err::<Vec<ChildOutcome<()>>, _>(Stop::Time));
}

#[test]
fn status_shows_rate_and_remaining_time() {
    let text = |ended, count| status::describe(ended, count, Duration::from_secs(30), None).1;
    assert_eq!(text(0, 200), "0 of 200 runs");
    assert_eq!(text(50, 200), "50 of 200 runs, 100 a minute, 1 min 30 s left");
    assert_eq!(text(30, 7_290), "30 of 7290 runs, 60 a minute, 2 h 01 min left");
}

use proptest::prelude::*;
use squall_record::Invariant;

use super::*;

/// Decides whether a run fails after the experiments so far, and in which check.
type System<'a> = &'a dyn Fn(&[String], u64) -> Option<&'static str>;

/// Returns the record of a run. `late` is evaluated only after its last experiment.
fn record(run: &RunSelection, system: System<'_>, late: System<'_>) -> RunRecord {
    let mut record = RunRecord::default();
    let (summary, mut failure) = (&mut record.summary, None);
    for (index, name) in run.experiments.iter().enumerate() {
        failure = system(&run.experiments[..=index], run.seed);
        let verdict = if failure.is_some() { Verdict::Inconclusive } else { Verdict::Passed };
        summary.experiments.push(Experiment {
            name: name.clone(),
            verdict,
            ..Experiment::default()
        });
        if failure.is_some() {
            break;
        }
    }
    let failure = failure.or_else(|| late(&run.experiments, run.seed));
    let check =
        |name: &str| Invariant { name: name.into(), passed: Some(false), ..Invariant::default() };
    summary.invariants.extend(failure.map(check));
    summary.set_verdict(if failure.is_some() { Verdict::Failed } else { Verdict::Passed });
    record
}

/// Runs the experiments `0..count` with `jobs` jobs, which end in the order that `picks` selects.
fn run(
    count: usize,
    jobs: usize,
    picks: &[usize],
    system: System<'_>,
    late: System<'_>,
) -> ExperimentResults {
    let mut schedule = Schedule::new(
        (0..count).map(|it| it.to_string()).collect(),
        &["9".to_owned()][..usize::from(count > 9)],
        1,
    );
    let (mut running, mut picks) = (Vec::new(), picks.iter().cycle());
    loop {
        while running.len() < jobs
            && let Some(job) = schedule.next_job(running.is_empty())
        {
            running.push(job);
        }
        if running.is_empty() {
            return schedule.into_results(false);
        }
        let job = running.remove(picks.next().unwrap() % running.len());
        let record = record(job.selection(), system, late);
        let passed = record.summary.experiments.iter().filter(|it| it.verdict == Verdict::Passed);
        passed
            .filter(|_| matches!(job, Job::Series(_)))
            .for_each(|it| schedule.add_passed(it.clone()));
        schedule.end_job(job, Ok(record));
    }
}

/// Returns the experiments that failed, and the experiments and the seed of each finding.
fn summary(results: &ExperimentResults) -> String {
    let failed = results.experiments.iter().filter(|it| it.verdict == Verdict::Failed);
    let findings = results
        .findings
        .iter()
        .map(|it| format!("{}@{}", it.selection.experiments.join("+"), it.selection.seed));
    format!(
        "{}; {}",
        Vec::from_iter(failed.map(|it| &*it.name)).join(" "),
        Vec::from_iter(findings).join(" ")
    )
}

fn has(ran: &[String], name: &str) -> bool {
    ran.iter().any(|it| it == name)
}

#[test]
fn failure_is_reduced_to_one_experiment_if_possible() {
    let never: System<'_> = &|_, _| None;
    let check = |system: System<'_>, late: System<'_>| summary(&run(8, 2, &[0], system, late));
    assert_eq!(check(never, never), "; ");
    assert_eq!(check(&|ran, _| has(ran, "2").then_some("a"), never), "2; 2@1");
    // The fault hits a short window only with some seeds.
    assert_eq!(
        check(&|ran, seed| (has(ran, "2") && (ran.len() > 1 || seed == 2)).then_some("a"), never),
        "2; 2@2"
    );
    assert_eq!(check(never, &|ran, _| has(ran, "3").then_some("a")), "3; 3@1");
    assert_eq!(
        check(&|ran, _| (has(ran, "0") && has(ran, "4")).then_some("a"), never),
        "4; 0+2+4+6@1"
    );
}

#[test]
fn interrupted_or_incomplete_experiments_do_not_pass() {
    for is_interrupted in [false, true] {
        let mut schedule = Schedule::new(vec!["a".to_owned(), "b".to_owned()], &[], 1);
        let job = schedule.next_job(true).unwrap();
        schedule.end_job(job.clone(), Ok(record(job.selection(), &|_, _| None, &|_, _| None)));
        assert_eq!(schedule.into_results(is_interrupted).verdict, Verdict::Inconclusive);
    }
}

proptest! {
    #[test]
    fn every_experiment_runs_once_and_the_results_do_not_depend_on_the_jobs(
        checks in prop::collection::vec(prop::sample::select(vec![None, None, None, Some("a"), Some("b")]), 1..50),
        jobs in 1..6_usize,
        picks in prop::collection::vec(0..6_usize, 1..9),
    ) {
        let system: System<'_> = &|ran, _| checks[ran.last().unwrap().parse::<usize>().unwrap()];
        let results = run(checks.len(), jobs, &picks, system, &|_, _| None);
        let failed = results.experiments.iter().map(|it| it.verdict == Verdict::Failed);
        prop_assert!(failed.eq(checks.iter().map(Option::is_some)));
        let causes = ["a", "b"].iter().filter(|it| checks.contains(&Some(**it))).count();
        prop_assert_eq!((results.findings.len(), results.verdict == Verdict::Passed), (causes, causes == 0));
        prop_assert_eq!(summary(&results), summary(&run(checks.len(), 1, &[0], system, &|_, _| None)));
    }
}

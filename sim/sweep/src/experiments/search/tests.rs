use std::collections::BTreeMap;

use proptest::prelude::*;
use squall_record::Invariant;
use squall_scenario::file::ExperimentGroup;

use super::*;
use crate::experiments::schedule::divide;

/// Decides whether a run fails after the experiments so far, and in which check.
type System<'a> = &'a dyn Fn(&[String], u64) -> Option<&'static str>;

/// A system without a simulation. `late` is evaluated only after the last experiment of a run.
struct FakeRuns<'a> {
    system: System<'a>,
    late: System<'a>,
    reported: Vec<Experiment>,
    /// The number of events that each job has returned.
    events: BTreeMap<String, usize>,
}

impl Runs for FakeRuns<'_> {
    fn next(&mut self, job: &Job, _: &[Job], _: bool) -> Result<RunEvent, Stop> {
        let Job::Series(names, seed) = job else { unreachable!("there are no saved findings") };
        let mut record = RunRecord::default();
        let summary = &mut record.summary;
        let mut failure = None;
        for (index, name) in names.iter().enumerate() {
            failure = (self.system)(&names[..=index], *seed);
            let verdict = if failure.is_some() { Verdict::Inconclusive } else { Verdict::Passed };
            summary.experiments.push(Experiment {
                name: name.clone(),
                verdict,
                ..Default::default()
            });
            if failure.is_some() {
                break;
            }
        }

        let failure = failure.or_else(|| (self.late)(names, *seed)).map(str::to_owned);
        let check = |name| Invariant { name, passed: Some(false), ..Invariant::default() };
        summary.invariants.extend(failure.clone().map(check));
        summary.set_verdict(if failure.is_some() { Verdict::Failed } else { Verdict::Passed });

        let returned = self.events.entry(format!("{job:?}")).or_default();
        *returned += 1;
        if let Some(next) =
            summary.experiments.get(*returned - 1).filter(|it| it.verdict == Verdict::Passed)
        {
            return Ok(RunEvent::Passed(next.clone()));
        }
        let id = failure.map(|text| FindingId {
            signature: Signature::parse(&text),
            faults: Default::default(),
        });
        Ok(RunEvent::Ended(Some(Box::new(Run { job: job.clone(), record, id }))))
    }

    fn report(&mut self, experiment: Experiment, _: bool) {
        if self.reported.iter().all(|it| it.name != experiment.name) {
            self.reported.push(experiment);
        }
    }
}

/// Runs the experiments `0..count` in at least two series.
fn run<'a>(
    count: usize,
    keeps_going: bool,
    system: System<'a>,
    late: System<'a>,
) -> (Search, FakeRuns<'a>) {
    let names = Vec::from_iter((0..count).map(|it| it.to_string()));
    let series = divide(&names, &[], 2);
    search(&Schedule { names, groups: Vec::new(), series }, keeps_going, system, late)
}

fn search<'a>(
    schedule: &Schedule,
    keeps_going: bool,
    system: System<'a>,
    late: System<'a>,
) -> (Search, FakeRuns<'a>) {
    let mut runs = FakeRuns { system, late, reported: Vec::new(), events: BTreeMap::new() };
    let mut search = Search::default();
    search.run(&mut runs, schedule, 1, keeps_going).unwrap();
    (search, runs)
}

fn has(ran: &[String], name: &str) -> bool {
    ran.iter().any(|it| it == name)
}

#[test]
fn failure_is_reduced_to_one_experiment_if_possible() {
    let never: System<'_> = &|_, _| None;
    let check = |system: System<'_>, late: System<'_>| {
        let failure = run(8, false, system, late).0.failures.pop()?;
        let Job::Series(names, seed) = failure.run.job else { return None };
        Some((names.join("+"), seed, failure.passed_attempts))
    };

    assert_eq!(check(never, never), None);
    assert_eq!(check(&|ran, _| has(ran, "2").then_some("a"), never), Some(("2".into(), 1, 0)));
    // The fault hits a short window only with some seeds.
    let rare: System<'_> =
        &|ran, seed| (has(ran, "2") && (ran.len() > 1 || seed == 2)).then_some("a");
    assert_eq!(check(rare, never), Some(("2".into(), 2, 1)));
    assert_eq!(check(never, &|ran, _| has(ran, "5").then_some("a")), Some(("5".into(), 1, 0)));
    let pair: System<'_> = &|ran, _| (has(ran, "0") && has(ran, "2")).then_some("a");
    assert_eq!(check(pair, never), Some(("0+2+4+6".into(), 1, 0)));
}

#[test]
fn first_failure_needs_one_start_of_each_series_and_one_reproduction() {
    let (_, runs) = run(20, false, &|ran, _| has(ran, "3").then_some("a"), &|_, _| None);
    assert_eq!((runs.events.len(), runs.reported.len()), (3, 4));
}

#[test]
fn members_decide_unless_their_group_passes() {
    let words = |text: &str| Vec::from_iter(text.split(' ').map(str::to_owned));
    let schedule = Schedule {
        names: words("first xy x y last"),
        groups: vec![ExperimentGroup {
            name: "xy".to_owned(),
            members: words("x y"),
            interval: Default::default(),
        }],
        series: vec![words("first xy last")],
    };
    let never: System<'_> = &|_, _| None;
    // Returns the reported experiments, the run of the failure, and the number of failed groups.
    let check = |system: System<'_>, late: System<'_>| {
        let (mut search, runs) = search(&schedule, false, system, late);
        let reported = Vec::from_iter(runs.reported.into_iter().map(|it| it.name)).join(" ");
        (reported, search.failures.pop().map(|it| it.run.job), search.failed_groups.len())
    };
    let y = |seed| Some(Job::Series(words("y"), seed));
    let has_y = |ran: &[String]| has(ran, "xy") || has(ran, "y");

    assert_eq!(check(never, never), ("first xy last".into(), None, 0));
    assert_eq!(check(&|ran, _| has_y(ran).then_some("a"), never), ("first y".into(), y(1), 0));
    assert_eq!(check(never, &|ran, _| has_y(ran).then_some("a")).1, y(1));
    let both: System<'_> = &|ran, _| has(ran, "xy").then_some("a");
    assert_eq!(check(both, never), ("first x y last".into(), None, 1));
    assert_eq!(check(never, both), ("first xy last x y".into(), None, 1));
    let other: System<'_> =
        &|ran, seed| has(ran, "xy").then_some("a").or((has(ran, "y") && seed == 2).then_some("b"));
    assert_eq!(check(other, never), ("first y".into(), y(2), 0));
    // The group is not the cause, so the failure remains.
    let timing: System<'_> = &|ran, _| (ran.len() == 3 && has(ran, "last")).then_some("a");
    let series = Some(Job::Series(words("first xy last"), 1));
    assert_eq!(check(timing, never), ("first xy last".into(), series, 0));
    let rare: System<'_> =
        &|ran, seed| (has(ran, "xy") || (has_y(ran) && seed == 2)).then_some("a");
    assert_eq!(check(rare, never), ("first y".into(), y(2), 0));
}

proptest! {
    #[test]
    fn experiments_are_reported_in_order_until_the_first_failure_or_to_the_end(
        checks in prop::collection::vec(prop::sample::select(vec![None, None, None, Some("a"), Some("b")]), 1..50),
        keeps_going: bool,
    ) {
        let system: System<'_> = &|ran, _| checks[ran.last().unwrap().parse::<usize>().unwrap()];
        let (search, runs) = run(checks.len(), keeps_going, system, &|_, _| None);

        let first = checks.iter().position(Option::is_some).filter(|_| !keeps_going);
        let expected = &checks[..first.map_or(checks.len(), |index| index + 1)];
        let reported = runs.reported.iter().map(|it| (it.name.clone(), it.verdict == Verdict::Failed));
        prop_assert!(reported.eq(expected.iter().enumerate().map(|(index, it)| (index.to_string(), it.is_some()))));
        let distinct = ["a", "b"].iter().filter(|it| expected.contains(&Some(**it))).count();
        prop_assert_eq!(search.failures.len(), distinct);
    }
}

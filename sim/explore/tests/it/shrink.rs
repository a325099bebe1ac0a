//! Tests shrinking against synthetic failures: it keeps what is required, makes monotonic progress
//! and is deterministic.

use std::num::NonZeroUsize;
use std::time::Duration;

use proptest::prelude::*;
use squall_explore::shrink::{
    CheckFailure, RunId, ScenarioSize, ScenarioTime, ShrinkGoal, Shrinker, ShrunkScenario,
    ViolationTimes,
};
use squall_explore::{FailedCheck, SystemLayout};
use squall_fault::{LinkFault, SeededRandom};
use squall_scenario::Scenario;
use squall_scenario::file::write::write;
use squall_scenario::file::{PhaseLength, ProcessAction, ScenarioStep, StepAction, texts};

use crate::{arbitrary, read};

/// Shrinks `scenario` with one run at a time, and calls `progress` after each.
pub(crate) fn shrink(
    scenario: &Scenario,
    goal: &ShrinkGoal<'_>,
    run: &mut dyn FnMut(&Scenario) -> Vec<FailedCheck>,
    mut progress: impl FnMut(&ShrunkScenario),
) -> ShrunkScenario {
    let mut shrinker = Shrinker::new(scenario, *goal);
    let mut next = shrinker.next_runs(NonZeroUsize::MIN);
    while let Some(request) = next.pop() {
        shrinker.record(request.id, run(&request.scenario).into_iter().map(Into::into));
        next = shrinker.next_runs(NonZeroUsize::MIN);
        progress(&shrinker.best());
    }
    shrinker.best()
}

fn failed_check() -> FailedCheck {
    FailedCheck { what: "no-failed-request".to_owned(), phase: None }
}

fn search(scenario: &Scenario, runs_max: u64, fails: impl Fn(&Scenario) -> bool) -> ShrunkScenario {
    search_in(&SystemLayout::default(), scenario, runs_max, fails)
}

fn search_in(
    layout: &SystemLayout,
    scenario: &Scenario,
    runs_max: u64,
    fails: impl Fn(&Scenario) -> bool,
) -> ShrunkScenario {
    let failed_check = failed_check();
    let goal = ShrinkGoal { failure: &failed_check.clone().into(), layout, runs_max };
    let mut run = |candidate: &Scenario| {
        if fails(candidate) { vec![failed_check.clone()] } else { vec![] }
    };
    let mut runs = 0;
    let mut accepted = RunId::ORIGINAL;
    let mut size = ScenarioSize::new(scenario, layout);
    let shrunk = shrink(scenario, &goal, &mut run, |best| {
        runs += 1;
        assert_eq!(best.statistics.runs, runs);
        let is_smaller = best.statistics.size < size;
        assert_eq!(best.run != accepted, is_smaller, "only an accepted candidate is smaller");
        (accepted, size) = (best.run, best.statistics.size);
    });
    assert!(shrunk.statistics.runs <= runs_max);
    assert_eq!(shrunk.statistics.size, ScenarioSize::new(&shrunk.scenario, layout));
    shrunk
}

fn step(at_ms: u64, action: ProcessAction, target: &str, duration_ms: u64) -> ScenarioStep {
    ScenarioStep {
        line: 0,
        at: Duration::from_millis(at_ms),
        when: None,
        action: StepAction::on_hosts(action, vec![target.to_owned().into()]),
        duration: Some(Duration::from_millis(duration_ms)),
    }
}

/// Returns the start and end of the first step with this action and target, relative to the start
/// of the first phase.
fn span(scenario: &Scenario, action: ProcessAction, target: &str) -> Option<(Duration, Duration)> {
    let is_match = |step: &&ScenarioStep| match &step.action {
        StepAction::Fault(fault, on) => *fault == action.into() && texts(&on.names()) == [target],
        _ => false,
    };
    let mut start = Duration::ZERO;
    for (phase, longest) in scenario.phases.iter().zip(scenario.max_phase_durations()) {
        if let Some(step) = phase.steps.iter().find(is_match) {
            return Some((start + step.at, start + step.at + step.duration?));
        }
        start += longest;
    }
    None
}

fn overlap_more_than(scenario: &Scenario, least: Duration) -> bool {
    let kill = span(scenario, ProcessAction::Kill, "x");
    let pause = span(scenario, ProcessAction::Pause, "y");
    match (kill, pause) {
        (Some(a), Some(b)) => a.1.min(b.1).saturating_sub(a.0.max(b.0)) > least,
        _ => false,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3))]

    #[test]
    fn failure_that_needs_two_overlapping_faults_shrinks_to_those_two(
        scenario in arbitrary::scenario(),
        which: proptest::sample::Index,
        kill_ms in 0_u64..20_000,
        pause_ms in 0_u64..20_000,
    ) {
        let mut scenario = scenario;
        let at = which.index(scenario.phases.len());
        let phase = &mut scenario.phases[at];
        let length = phase.length.fixed().unwrap_or_default();
        phase.length = PhaseLength::For(length + Duration::from_secs(90));
        phase.steps.push(step(kill_ms, ProcessAction::Kill, "x", 30_000));
        phase.steps.insert(0, step(pause_ms, ProcessAction::Pause, "y", 35_300));
        let least = Duration::from_secs(2);
        prop_assume!(overlap_more_than(&scenario, least));
        let found = search(&scenario, 5_000, |candidate| overlap_more_than(candidate, least));
        let left = &found.scenario;
        prop_assert!(found.statistics.is_finished);
        prop_assert_eq!(left.phases.len(), 1);
        prop_assert_eq!(left.phases[0].steps.len(), 2);
        prop_assert!(left.clients.is_empty() && left.invariants.len() <= 1);
        prop_assert!(overlap_more_than(left, least));
        let ends = span(left, ProcessAction::Kill, "x").unwrap().1;
        prop_assert!(ends <= Duration::from_secs(4), "{:?}", ends);
    }

    #[test]
    fn shrinking_terminates_and_preserves_failure(
        scenario in arbitrary::scenario(),
        salt: u64,
        runs_max in 0_u64..100,
    ) {
        // A worst-case failure that depends on a hash of the whole candidate.
        let fails = |candidate: &Scenario| {
            let text = write(candidate, "");
            text.bytes().fold(salt, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)) >> 63 == 0
        };
        let found = search(&scenario, runs_max, fails);
        prop_assert!(found.run == RunId::ORIGINAL || fails(&found.scenario));
        prop_assert!(found.statistics.is_finished || found.statistics.runs == runs_max);
    }
}

#[test]
fn shrinking_rounds_numbers_and_removes_checks_unrelated_to_the_failure() {
    let text = "
scenario: x
system: {compose: c.yml, scale: {a: 3}}
network: {latency: 1ms}
clients:
  - {name: load, get: 'http://x/', rate: 37/s, headers: {a: b}}
  - {name: other, get: 'http://x/', think_time: 1s, users: 7}
phases:
  - {phase: before, for: 9s, expect: {success: 100%}}
  - phase: faults
    for: 47s
    steps:
      - {at: 7.3s, loss: {percent: 37%, target: [a, b]}, for: 31.7s}
      - {at: 9.9s, isolate: b, for: 10s}
    expect: {success: 100%, failed: 0}
  - {phase: after, for: 9s, expect: {success: 100%}}
invariants: [no-failed-request, no-server-error]
";
    let scenario = Scenario::read("x.yaml".into(), text).unwrap();
    // Fails if a client sends and at least 20% of the packets to `a` are lost for 3 s.
    let found = search(&scenario, 1_000, |candidate| {
        let sends = candidate.clients.iter().any(|client| client.name.value == "load");
        let mut steps = candidate.steps().filter(|step| match step.action.link_fault() {
            Some((links, LinkFault::Loss(loss))) => {
                let mut names = links.to.iter().flatten();
                loss.probability >= 0.2 && names.any(|name| name.value == "a")
            }
            _ => false,
        });
        sends && steps.any(|step| step.duration >= Some(Duration::from_secs(3)))
    });
    let text = write(&found.scenario, "");
    let wanted = "\
scenario: x

system:
  compose: c.yml
  scale: {a: 3}

clients:
  - {name: load, get: http://x/, rate: 1/h}

phases:
  - phase: faults
    for: 3s
    steps:
      - for: 3s
        loss: {percent: 20%, to: a}

invariants: [no-failed-request]
";
    assert_eq!(text, wanted, "{:#?}", found.statistics);
}

#[test]
fn shrinking_keeps_only_the_thread_preemption_that_causes_the_failure() {
    let scenario = read("phases: [{phase: one, for: 1s}]");
    let layout = SystemLayout { has_threads: true, ..SystemLayout::default() };
    let found = search_in(&layout, &scenario, 100, |candidate| {
        candidate.system.preemptions.as_ref().is_none_or(|indexes| indexes.contains(&321))
    });
    assert_eq!(found.scenario.system.preemptions, Some(vec![321]));
}

#[test]
fn shrinking_switches_to_a_seed_that_fails_with_fewer_preemptions() {
    let scenario = read("seed: 4\nphases: [{phase: one, for: 1s}]");
    let layout = SystemLayout { has_threads: true, ..SystemLayout::default() };
    let found = search_in(&layout, &scenario, 300, |candidate| {
        let has =
            |number| candidate.system.preemptions.as_ref().is_none_or(|it| it.contains(&number));
        has(2) && (candidate.seed == Some(9) || has(3))
    });
    assert_eq!((found.scenario.seed, found.scenario.system.preemptions), (Some(9), Some(vec![2])));
}

#[test]
fn shrinking_rejects_candidates_that_fail_without_faults() {
    let text = "
clients: [{name: load, get: 'http://x/', rate: 1/s}]
phases:
  - {phase: p, for: 10s, steps: [{kill: a, for: 1s}]}
invariants: [no-failed-request]
";
    let scenario = read(text);
    // Without load, or in under 5 s, the scenario fails even without faults, which is a different
    // failure.
    let found = search(&scenario, 1_000, |candidate| {
        let is_short = candidate.phases[0].length.fixed().unwrap() < Duration::from_secs(5);
        let is_killed = candidate.phases[0].steps.len() == 1;
        is_killed || is_short || candidate.clients.is_empty()
    });
    let left = &found.scenario;
    assert_eq!(left.phases[0].steps.len(), 1);
    assert_eq!(left.phases[0].length, PhaseLength::For(Duration::from_secs(5)));
    assert_eq!(left.clients.len(), 1);
}

#[test]
fn faults_that_did_not_overlap_still_do_not_overlap_after_shrinking() {
    let text = "
phases:
  - {phase: p, for: 20s, steps: [{at: 2s, kill: a, for: 3s}, {at: 9s, kill: b, for: 3s}]}
invariants: [no-failed-request]
";
    let scenario = read(text);
    let found = search(&scenario, 1_000, |candidate| {
        let steps = &candidate.phases[0].steps;
        let a_second = Duration::from_secs(1);
        steps.len() == 2 && steps.iter().all(|step| step.duration >= Some(a_second))
    });
    let steps = &found.scenario.phases[0].steps;
    // One second for the first fault, and one for its target to recover.
    let times = (steps[0].at, steps[1].at);
    assert_eq!(times, (Duration::ZERO, Duration::from_secs(2)));
}

#[test]
fn shrinking_leaves_time_to_recover_between_a_fault_and_the_failing_check() {
    let text = "
clients: [{name: load, get: 'http://x/', rate: 1/s}]
phases:
  - {phase: faults, for: 20s, steps: [{at: 2s, kill: x, for: 3s}, {at: 12s, pause: y, for: 3s}]}
  - {phase: healed, for: 15s}
  - {phase: well, for: 10s, expect: {success: 100%}}
";
    let scenario = read(text);
    let failed_check = FailedCheck { what: "success".to_owned(), phase: Some("well".to_owned()) };
    let goal = ShrinkGoal {
        failure: &failed_check.clone().into(),
        layout: &SystemLayout::default(),
        runs_max: 1_000,
    };
    // Both faults together cause a permanent failure. Either one alone causes a failure for 10 s.
    let mut run = |candidate: &Scenario| {
        let checked = candidate.phases.iter().position(|phase| phase.name.value == "well");
        let Some(checked) = checked else { return vec![] };
        let start: Duration = candidate.max_phase_durations()[..checked].iter().sum();
        let faults = [(ProcessAction::Kill, "x"), (ProcessAction::Pause, "y")];
        let ends =
            faults.map(|(action, target)| span(candidate, action, target).map(|(_, end)| end));
        let is_recent = |end: &Duration| start < *end + Duration::from_secs(10);
        let fails = ends.iter().all(Option::is_some) || ends.iter().flatten().any(is_recent);
        if fails { vec![failed_check.clone()] } else { vec![] }
    };
    let found = shrink(&scenario, &goal, &mut run, |_| {});
    let size = found.statistics.size;
    assert_eq!(size.steps, 2, "{size}");
    assert!(size.duration_ns < Duration::from_secs(25).as_nanos(), "{size}");
}

const LONG: &str = "
clients: [{name: load, get: 'http://x/', rate: 9/s}]
phases:
  - phase: faults
    for: 60s
    steps:
      - {at: 2s, pause: y, for: 1s}
      - {at: 7s, kill: x, for: 9s}
      - {at: 20s, kill: y, for: 3s}
      - {at: 40s, isolate: x, for: 3s}
  - {phase: final reads, for: 30s}
invariants: [no-failed-request, no-server-error]
";

#[test]
fn result_does_not_depend_on_the_number_of_jobs_or_the_completion_order() {
    let steps = "[{at: 1s, pause: a, for: 1s}, {at: 3s, kill: x, for: 4s}, {at: 8s, kill: a}]";
    let scenario = read(&format!("phases: [{{phase: faults, for: 10s, steps: {steps}}}]"));
    let fails = |candidate: &Scenario| {
        let text = write(candidate, "");
        text.contains("kill: x") && SeededRandom::new(0, &text).chance(0.6)
    };
    let failure = failed_check().into();
    let layout = SystemLayout::default();
    for (jobs, runs_max) in [(2, 12), (7, 60)] {
        let goal = ShrinkGoal { failure: &failure, layout: &layout, runs_max };
        let mut shrinker = Shrinker::new(&scenario, goal);
        let mut random = SeededRandom::new(jobs as u64, "order");
        let mut widest = 0;
        while let requests @ [_, ..] = &shrinker.next_runs(NonZeroUsize::new(jobs).unwrap())[..] {
            widest = widest.max(requests.len());
            let request = &requests[random.below(requests.len() as u64) as usize];
            shrinker.record(request.id, fails(&request.scenario).then(|| failure.clone()));
        }
        let parallel = shrinker.best();
        let sequential = search(&scenario, runs_max, fails);
        assert_eq!(widest, jobs);
        assert!(parallel.statistics.size < parallel.statistics.size_before);
        assert_eq!(parallel.statistics, sequential.statistics);
        assert_eq!(parallel.scenario, sequential.scenario);
    }
}

#[test]
fn first_candidate_ends_after_the_violation_and_keeps_final_reads() {
    let scenario = read(LONG);
    let time = |phase, ms| ScenarioTime { phase, offset: Duration::from_millis(ms) };
    // A failed request during the kill, and a write before the kill that a final read misses.
    for (first, observed, lengths_s, kill_s) in [
        (time(0, 8_500), time(0, 8_500), &[9][..], 2),
        (time(0, 6_900), time(1, 29_000), &[17, 30], 9),
    ] {
        // The three runs are the candidate and the control runs before and after it.
        let times = Some(ViolationTimes { first, observed });
        let failure = CheckFailure { times, ..failed_check().into() };
        let goal = ShrinkGoal { failure: &failure, layout: &SystemLayout::default(), runs_max: 3 };
        let mut run = |candidate: &Scenario| {
            Vec::from_iter((candidate.phases[0].steps.len() > 1).then(failed_check))
        };
        let left = shrink(&scenario, &goal, &mut run, |_| {}).scenario;
        let lengths = left.max_phase_durations();
        assert_eq!(Vec::from_iter(lengths.iter().map(Duration::as_secs)), lengths_s);
        let [_, kill] = &left.phases[0].steps[..] else { panic!("{left:?}") };
        assert_eq!(kill.duration, Some(Duration::from_secs(kill_s)));
    }
}

#[test]
fn step_that_ends_a_burst_is_not_removed_without_the_burst() {
    let text = "scenario: s
system: {compose: c.yml}
clients: [{name: load, get: 'http://localhost/', rate: 1/s}]
phases:
  - phase: a
    for: 30s
    steps: [{at: 1s, load: 1000/s}, {at: 1040ms, load: on}, {at: 1040ms, kill: x, for: 20s}]";
    let scenario = Scenario::read("s.yaml".into(), text).unwrap();
    let requests = |it: &Scenario| ScenarioSize::new(it, &SystemLayout::default()).requests;

    search(&scenario, 500, |candidate| {
        assert!(requests(candidate) <= 2 * requests(&scenario), "{}", write(candidate, ""));
        let is_down =
            span(candidate, ProcessAction::Kill, "x").is_some_and(|it| it.1.as_secs() > 20);
        is_down && write(candidate, "").contains("1000/s")
    });
}

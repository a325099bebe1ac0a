#![allow(clippy::unwrap_used)]

use proptest::strategy::ValueTree;
use proptest::test_runner::{TestError, TestRunner};
use squall_scenario::file::FaultTargets;

use super::*;

fn budget() -> Budget {
    Budget { faults_max: 8, down_max: 2, ..Budget::new(["a", "b", "c"], Duration::from_secs(20)) }
}

fn runner(cases: u32) -> TestRunner {
    TestRunner::new(config(cases, 7))
}

/// Returns the services that a step takes down, with the start and end times.
fn down(step: &ScenarioStep) -> Vec<(String, Duration, Duration)> {
    let StepAction::Fault(_, FaultTargets::Hosts(names)) = &step.action else {
        return Vec::new();
    };
    let end = step.at + step.duration.unwrap();
    names.iter().map(|name| (name.value.clone(), step.at, end)).collect()
}

#[test]
fn generated_fault_schedule_respects_configured_limits() {
    let check = |steps: Vec<ScenarioStep>| {
        prop_assert!(steps.len() <= 8);
        prop_assert!(steps.is_sorted_by_key(|step| step.at));
        let down: Vec<_> = steps.iter().flat_map(down).collect();
        // At each fault start, at most two services are down, and none twice.
        for (_, from, _) in &down {
            let concurrent = down.iter().filter(|(_, at, end)| at <= from && from < end);
            let mut names: Vec<&str> = concurrent.map(|(name, ..)| name.as_str()).collect();
            names.sort_unstable();
            prop_assert!(names.len() <= 2, "{down:?}");
            prop_assert!(names.is_sorted_by(|one, other| one < other), "{down:?}");
        }
        for step in &steps {
            let duration = step.duration.unwrap();
            prop_assert!(step.at + duration <= Duration::from_secs(20), "{step:?}");
            prop_assert!(duration >= ms(LASTS_MIN_MS) && duration <= Duration::from_secs(20) / 3);
            prop_assert!(step.action.can_be_undone());
        }
        Ok(())
    };
    runner(500).run(&faults(budget()), check).unwrap();
}

#[test]
fn every_fault_kind_is_generated() {
    let mut runner = runner(1);
    let mut seen = std::collections::BTreeSet::new();
    for _ in 0..200 {
        for step in faults(budget()).new_tree(&mut runner).unwrap().current() {
            seen.insert(match step.action.link_fault() {
                Some((_, fault)) => fault.kind().name().to_owned(),
                None => step.action.fault().unwrap().to_string(),
            });
        }
    }
    assert!(seen.iter().eq(["killed", "latency", "loss", "partition", "paused", "power lost"]));
}

/// Returns the minimal schedule that contains a step for which `fails` is true.
fn smallest(fails: impl Fn(&ScenarioStep) -> bool) -> Vec<ScenarioStep> {
    let test = |steps: Vec<ScenarioStep>| {
        prop_assert!(!steps.iter().any(&fails));
        Ok(())
    };
    match runner(500).run(&faults(budget()), test) {
        Err(TestError::Fail(_, steps)) => steps,
        other => panic!("{other:?}"),
    }
}

#[test]
fn failing_fault_schedule_shrinks_to_the_one_fault_that_causes_the_failure() {
    let steps = smallest(|step| step.action.fault() == Some(&Fault::PowerOff));
    let expected = ScenarioStep {
        when: None,
        line: 0,
        at: Duration::ZERO,
        action: StepAction::on_hosts(Fault::PowerOff, vec!["a".to_owned().into()]),
        duration: Some(ms(LASTS_MIN_MS)),
    };
    assert_eq!(steps, [expected]);
    // Shrinking finds a threshold to the millisecond.
    let steps = smallest(|step| {
        matches!(step.action.link_fault(), Some((_, LinkFault::Cut)))
            && step.at >= ms(4_321)
            && step.duration >= Some(ms(765))
    });
    assert_eq!(steps.len(), 1);
    assert_eq!((steps[0].at, steps[0].duration), (ms(4_321), Some(ms(765))));
}

#[test]
fn same_seed_generates_same_cases() {
    let generate = |seed| {
        let mut runner = TestRunner::new(config(1, seed));
        let strategy = (faults(budget()), load(&["http://a/"], &[Method::GET], 1..=3));
        format!("{:?}", strategy.new_tree(&mut runner).unwrap().current())
    };
    assert_eq!(generate(1), generate(1));
    assert_ne!(generate(1), generate(2));
}

#[test]
fn generated_client_load_shrinks_to_one_request_per_second() {
    let urls = ["http://a/", "http://b/"];
    let strategy = load(&urls, &[Method::GET, Method::PUT], 1..=3);
    let found = runner(50).run(&strategy, |_| Err(TestCaseError::fail("always")));
    let Err(TestError::Fail(_, clients)) = found else { panic!("{found:?}") };
    let [client] = clients.as_slice() else { panic!("{clients:?}") };
    let period = Duration::from_secs(1);
    assert_eq!(client.pace, RequestPace::Open { period });
    let request = client.requests().next().unwrap();
    assert_eq!((request.method.as_str(), request.url.host.as_str()), ("GET", "a"));
    assert_eq!(client.users, 1);
}

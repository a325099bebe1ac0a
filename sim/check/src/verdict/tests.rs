//! Tests each rule of the definition on records. Times are in seconds.

use std::time::Duration;

use squall_record::{
    Anomaly, AnomalyKind, Event, Fault, HttpResult, Invariant, Line, Outcome, ProcessAction,
    RejectedSyscall, RejectionKind, RunRecord, State, StateChange, TimedEvent, UnmetProperty,
};
use squall_units::Time;

use super::*;
use crate::fixtures::{ok, pod_of, record, status};

const S: u64 = 1_000_000;

/// The containers `api` and `db`, and a client that sends one request per second. The scenario ends
/// at 20 s, and the quiet period at `end_s`.
#[derive(Clone)]
struct Case {
    rules: Rules,
    record: RunRecord,
}

impl Case {
    fn new(end_s: u64) -> Self {
        let client = ClientRules { name: "load".into(), has_load: true, ..Default::default() };
        let rules = Rules { clients: vec![client], ..Rules::default() };
        let mut record = record((0..end_s).map(ok).collect());
        (record.quiet_period_us, record.ended_us) = (Some(20 * S..end_s * S), Some(end_s * S));
        Self { rules, record }.start("api", 0).start("db", 0)
    }

    /// `db` is killed at 5 s, and started at 8 s.
    fn with_kill(end_s: u64) -> Self {
        let killed = Self::new(end_s).step("db", 5, ProcessAction::Kill).exit("db", 5, 137, false);
        killed.step("db", 8, ProcessAction::Start).start("db", 8)
    }

    fn event(mut self, host: &str, at_s: u64, event: Event) -> Self {
        let targets = event.fault().map(|_| host.into()).into_iter().collect();
        self.record.events.push(TimedEvent { targets, ..TimedEvent::new(at_s * S, host, event) });
        self.record.events.sort_by_key(|it| it.at_us);
        self
    }

    fn step(self, host: &str, at_s: u64, fault: impl Into<Fault>) -> Self {
        self.event(host, at_s, fault.into().into())
    }

    fn state(mut self, name: &str, at_s: u64, ready: bool, is_final: bool) -> Self {
        let State::Pod(mut pod) = pod_of(name, name).state else { unreachable!() };
        (pod.ready, pod.is_final) = (ready, is_final);
        self.record.changes.push(StateChange { at_us: at_s * S, state: State::Pod(pod) });
        self.record.changes.sort_by_key(|it| it.at_us);
        self
    }

    fn start(self, name: &str, at_s: u64) -> Self {
        self.event(name, at_s, Event::ContainerStarted).state(name, at_s, true, false)
    }

    fn exit(self, name: &str, at_s: u64, status: i32, restarts: bool) -> Self {
        self.event(name, at_s, Event::ContainerExited(status)).state(name, at_s, false, !restarts)
    }

    /// `api` exits with `status`, and is restarted one second later.
    fn restart(self, at_s: u64, status: i32) -> Self {
        self.exit("api", at_s, status, true).start("api", at_s + 1)
    }

    fn errors(mut self, times_s: impl IntoIterator<Item = u64>) -> Self {
        times_s.into_iter().for_each(|at| self.record.requests[at as usize] = status(at, 503));
        self
    }

    fn rule(mut self, pattern: &str, rule: ExitRule) -> Self {
        self.rules.exits.push((pattern.to_owned(), rule));
        self
    }

    fn declared(mut self, name: &str, passed: Option<bool>) -> Self {
        let result = Invariant { name: name.to_owned(), passed, ..Invariant::default() };
        self.record.summary.invariants.push(result);
        self
    }

    fn syscall(mut self, kind: RejectionKind) -> Self {
        let call = RejectedSyscall { container: "api".into(), what: "io_setup".into(), kind };
        self.record.rejected_syscalls.push(call);
        self
    }

    /// Returns the verdict and the checks that did not pass, or the control that is needed.
    fn verdict(&self) -> String {
        self.describe(&Controls::default())
    }

    /// Like [`Self::verdict`], with `control` as every control.
    fn against(&self, control: &Self) -> String {
        let result = Some(ControlResult::new(&self.rules, &control.record));
        self.describe(&Controls {
            redeploy: None,
            baseline: result.clone(),
            negative: result.clone(),
            writes: result,
        })
    }

    fn describe(&self, controls: &Controls) -> String {
        match decide(&self.rules, &self.record, controls) {
            Ok(Decision { verdict, checks, .. }) => {
                checks.iter().fold(verdict.as_str().to_owned(), |text, it| text + " " + &it.name)
            }
            Err(control) => format!("needs {control:?}"),
        }
    }

    fn left_s(&self) -> u64 {
        let record = &self.record;
        let period_us = self.record.quiet_period_us.clone().unwrap();
        quiet_period_left(&self.rules, record, &record.requests, period_us).as_secs()
    }
}

fn wipe() -> Fault {
    Fault::Damage(serde_json::from_str(r#""wipe""#).unwrap())
}

fn baseline() -> Case {
    Case::new(170)
}

#[test]
fn failed_check_takes_precedence_over_one_without_an_answer() {
    let run = Case::new(20);
    assert_eq!(run.verdict(), "passed");
    assert_eq!(run.clone().declared("a", None).verdict(), "inconclusive");
    assert_eq!(run.declared("a", None).declared("b", Some(false)).verdict(), "failed");
}

#[test]
fn crash_fails_unless_its_own_disk_had_a_fault() {
    let crash = |run: Case| run.restart(12, 139);
    assert_eq!(crash(Case::new(60)).verdict(), "failed no-crash");
    assert_eq!(crash(Case::new(60).rule("api", ExitRule::Allowed)).verdict(), "failed no-crash");
    assert_eq!(crash(Case::new(60).step("db", 5, wipe())).verdict(), "failed no-crash");
    assert_eq!(crash(Case::new(60).step("api", 15, wipe())).verdict(), "failed no-crash");
    assert_eq!(crash(Case::new(60).step("api", 5, wipe())).verdict(), "passed");
    assert_eq!(Case::new(60).event("api", 5, Event::OomKilled).verdict(), "failed no-oom-kill");
}

#[test]
fn ending_of_the_scenario_counts_towards_the_quiet_period() {
    assert_eq!(Case::with_kill(20).left_s(), 18);
    assert_eq!(Case::with_kill(38).left_s(), 0);
    assert_eq!(Case::with_kill(38).verdict(), "passed");
    assert_eq!(Case::with_kill(38).errors([30]).left_s(), 23);
    assert_eq!(Case::with_kill(160).errors(5..160).left_s(), 10);
}

#[test]
fn client_must_recover_in_time_unless_it_has_errors_at_the_end_of_the_baseline() {
    assert_eq!(Case::with_kill(170).errors(5..140).verdict(), "passed");
    let late = Case::with_kill(170).errors(5..141);
    assert_eq!(late.verdict(), "needs Baseline");
    assert_eq!(late.against(&baseline().errors(0..3)), "failed services-recover");
    assert_eq!(late.against(&baseline().errors([150])), "passed");
    let intermittent = Case::with_kill(170).errors((5..170).step_by(25));
    assert_eq!(intermittent.against(&baseline()), "failed services-recover");

    let edited = |edit: fn(&mut Rules)| {
        let mut run = late.clone();
        edit(&mut run.rules);
        run.verdict()
    };
    assert_eq!(edited(|it| it.recovery = None), "passed");
    assert_eq!(edited(|it| it.clients[0].ignored_statuses = vec![503]), "passed");
    assert_eq!(edited(|it| it.clients[0].has_load = false), "passed");
    let longer = |it: &mut Rules| {
        let [quiet, within] = [10, 130].map(|seconds| Time(Duration::from_secs(seconds)));
        it.recovery = Some(Recovery { quiet: Some(quiet), within });
    };
    assert_eq!(edited(longer), "passed");
}

#[test]
fn main_process_that_reports_operations_is_a_client() {
    let reports = |source: &str, complete_index: Option<u64>| {
        let operation = serde_json::json!({
            "source": source, "process": "0", "f": "add", "outcome": "failed", "invoked_us": 0,
            "invoke_index": 0, "complete_index": complete_index,
        });
        let mut run = Case::with_kill(170);
        run.rules.clients.clear();
        for request in &mut run.record.requests {
            (request.client, request.outcome) =
                ("api".into(), HttpResult::Reported(Outcome::Failed));
            request.operation = serde_json::from_value(operation.clone()).unwrap();
        }
        run
    };
    let run = reports("api", Some(1));
    assert_eq!(run.against(&baseline()), "failed services-recover");
    assert_eq!(run.against(&run), "passed");
    let mut breaking = run.clone();
    breaking.record.requests[0].outcome = HttpResult::Reported(Outcome::Ok);
    assert_eq!(run.against(&breaking), "inconclusive services-recover");
    assert_eq!(reports("api", None).verdict(), "passed");
    assert_eq!(reports("api#1", Some(1)).verdict(), "passed");
}

#[test]
fn time_without_requests_is_not_quiet() {
    let mut run = Case::with_kill(60);
    run.record.requests.truncate(7);
    assert_eq!(run.left_s(), 30);
}

#[test]
fn crash_loop_fails_without_a_baseline() {
    let looping = |run: Case| (9..175).step_by(9).fold(run, |run, at_s| run.restart(at_s, 1));
    assert_eq!(looping(Case::with_kill(190)).verdict(), "failed services-recover");
    assert_eq!(looping(Case::new(190)).verdict(), "failed services-recover");
    assert_eq!(looping(Case::with_kill(190).rule("a*", ExitRule::Allowed)).verdict(), "passed");
}

#[test]
fn restart_backoff_extends_the_deadline_up_to_its_maximum() {
    let waits = |until_s| Case::with_kill(230).exit("api", 6, 1, true).start("api", until_s);
    assert_eq!(waits(70).errors(6..190).verdict(), "passed");
    assert_eq!(waits(70).errors(6..191).against(&baseline()), "failed services-recover");
    assert_eq!(waits(201).against(&baseline()), "failed services-recover");
}

#[test]
fn container_may_stop_only_without_an_error_and_as_in_the_baseline() {
    let stops = |at_s, status| Case::with_kill(60).exit("api", at_s, status, false);
    assert_eq!(stops(2, 0).verdict(), "passed");
    assert_eq!(stops(2, 1).verdict(), "failed services-recover");
    assert_eq!(stops(6, 0).left_s(), 0);
    assert_eq!(stops(6, 0).against(&baseline()), "failed services-recover");
    assert_eq!(stops(6, 0).against(&baseline().exit("api", 100, 0, false)), "passed");
    let unhealthy = Case::with_kill(170).state("api", 6, false, false);
    assert_eq!(unhealthy.against(&baseline()), "failed services-recover");
}

#[test]
fn baseline_exempts_only_its_own_kinds_of_errors() {
    let lookups = |mut run: Case| {
        (0..170).step_by(5).for_each(|at| run.record.requests[at as usize] = status(at, 404));
        run
    };
    let baseline = lookups(baseline());
    assert_eq!(lookups(Case::with_kill(170).errors(5..100)).against(&baseline), "passed");
    let run = lookups(Case::with_kill(170).errors(5..170));
    assert_eq!(run.against(&baseline), "failed services-recover");
}

#[test]
fn baseline_exempts_an_error_only_at_about_its_frequency() {
    // Of every `period` requests, `count` fail.
    let failing = |run: Case, (count, period): (u64, u64)| {
        run.errors((5..170).filter(|at| at % period < count))
    };
    for (before, after, verdict) in [
        ((1, 25), (1, 25), "passed"),
        ((1, 25), (1, 12), "passed"),
        ((1, 25), (1, 4), "failed services-recover"),
        ((1, 25), (1, 1), "failed services-recover"),
        ((5, 20), (5, 20), "passed"),
        ((1, 2), (2, 3), "passed"),
        ((1, 2), (1, 1), "failed services-recover"),
        ((4, 5), (1, 1), "failed services-recover"),
        ((19, 20), (1, 1), "failed services-recover"),
        ((9, 10), (9, 10), "inconclusive services-recover"),
    ] {
        let run = failing(Case::with_kill(170), after);
        assert_eq!(run.against(&failing(baseline(), before)), verdict, "{before:?} {after:?}");
    }

    let Case { rules, mut record } = failing(Case::with_kill(170), (1, 1));
    let control = ControlResult::new(&rules, &failing(baseline(), (1, 25)).record);
    apply(&rules, &mut record, |_| Ok::<_, ()>(control.clone())).unwrap();
    let detail = &record.summary.invariants[0].detail;
    assert!(detail.ends_with("503 (100% of them, and 4% without faults)"), "{detail}");
}

#[test]
fn baseline_exempts_several_kinds_of_errors_only_at_about_their_total_frequency() {
    let failing = |run: Case, period: u64| {
        let mut run = run.errors((6..170).filter(|at| at % period == 0));
        let others = (6..170).filter(|at| at % period == 1);
        others.for_each(|at| run.record.requests[at as usize] = status(at, 500));
        run
    };
    let baseline = failing(baseline(), 4);
    assert_eq!(failing(Case::with_kill(170), 4).against(&baseline), "passed");
    assert_eq!(failing(Case::with_kill(170), 2).against(&baseline), "failed services-recover");
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(64))]

    /// The baseline repeats one pattern of statuses, and another in its last seconds. Both have a success.
    #[test]
    fn no_baseline_exempts_a_client_that_never_succeeds_again(
        patterns in proptest::array::uniform2(
            proptest::collection::vec(proptest::sample::select(&[500, 503]), 1..4),
        ),
        change_s in 100..170u64,
    ) {
        let (mut baseline, mut run) = (baseline(), Case::with_kill(170));
        for at in 6..170 {
            let pattern = &patterns[usize::from(at >= change_s)];
            if let Some(code) = pattern.get(at as usize % (pattern.len() + 1)) {
                baseline.record.requests[at as usize] = status(at, *code);
            }
            run.record.requests[at as usize] = status(at, [500, 503][at as usize % 2]);
        }
        proptest::prop_assert_eq!(run.against(&baseline), "failed services-recover");
    }
}

#[test]
fn frequency_of_errors_does_not_depend_on_the_load_while_they_occur() {
    let bursts = |run: Case| run.errors((5..170).filter(|at| at % 20 < 2));
    let mut run = bursts(Case::with_kill(170));
    let repeated =
        run.record.requests.iter().flat_map(|it| vec![it.clone(); if it.is_ok() { 1 } else { 50 }]);
    run.record.requests = repeated.collect();
    assert_eq!(run.against(&bursts(baseline())), "passed");
}

#[test]
fn baseline_exempts_an_unready_container_only_for_about_as_long() {
    let flapping = |run: Case| {
        (10..165).step_by(20).fold(run, |run, at_s| {
            run.state("api", at_s, false, false).state("api", at_s + 2, true, false)
        })
    };
    let unready = |run: Case| run.state("api", 6, false, false);
    assert_eq!(flapping(Case::with_kill(170)).against(&flapping(baseline())), "passed");
    let mut never_ready = unready(baseline());
    never_ready.record.changes.retain(|it| it.at_us > 0);
    assert_eq!(unready(Case::with_kill(170)).against(&never_ready), "passed");
    assert_eq!(
        unready(Case::with_kill(170)).against(&flapping(baseline())),
        "failed services-recover"
    );
}

#[test]
fn recovery_has_no_answer_if_the_system_stops_working_without_faults() {
    let no_answer = "inconclusive services-recover";
    let run = Case::with_kill(170).errors(5..170);
    assert_eq!(run.against(&baseline().errors(60..170)), no_answer);
    let unready = |run: Case| run.state("api", 6, false, false);
    assert_eq!(unready(Case::with_kill(170)).against(&unready(baseline())), no_answer);
}

#[test]
fn negative_control_waits_for_the_startup_that_the_run_had() {
    let delay_s = |run: Case| {
        let rules = Rules { negative_control: vec!["db".to_owned()], ..run.rules };
        match decide(&rules, &run.record, &Controls::default()) {
            Err(Control::Negative { delay, .. }) => delay.as_secs(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(delay_s(Case::new(60)), 1);
    assert_eq!(delay_s(Case::new(60).errors(0..5)), 16);

    let mut run = Case::new(60);
    let startup = squall_record::Startup { assumed_ms: 0, listening_ms: Some(3_000) };
    run.record.summary.startups.insert("api".to_owned(), startup);
    assert_eq!(delay_s(run), 8);
}

#[test]
fn response_above_the_limit_of_the_client_makes_a_run_inconclusive() {
    let mut run = Case::new(60).declared("no-failed-request", Some(false));
    run.record.requests[3].outcome = HttpResult::Failure(squall_record::Failure::TooLarge);
    let decision = decide(&run.rules, &run.record, &Controls::default()).unwrap();
    assert_eq!(decision.verdict, Verdict::Inconclusive);
    assert!(decision.unsupported[0].contains("64 MiB"), "{decision:?}");
}

#[test]
fn pass_states_only_what_was_verified() {
    let line = |Case { rules, mut record }| {
        apply(&rules, &mut record, |_| Ok::<_, ()>(ControlResult::default())).unwrap();
        record.summary.scope.verified.map(|it| it.to_string()).unwrap_or_default()
    };
    assert_eq!(line(Case::new(60)), "only that the system starts");
    assert_eq!(line(Case::with_kill(60)), "the system recovered from the faults");
    assert_eq!(
        line(Case::with_kill(60).step("db", 6, wipe()).declared("a", Some(true))),
        "checks: a"
    );
    assert_eq!(line(Case::with_kill(60).declared("a", Some(false))), "");
    let Case { rules, mut record } = Case::with_kill(170).errors((5..170).step_by(25));
    let control = ControlResult::new(&rules, &baseline().errors((5..170).step_by(25)).record);
    apply(&rules, &mut record, |_| Ok::<_, ()>(control.clone())).unwrap();
    assert!(record.summary.scope.verified.unwrap().has_baseline_errors);
    let mut accepting = Case::with_kill(60);
    let check = squall_record::FailedCheck { what: "set".to_owned(), phase: None };
    let accepted =
        squall_record::AcceptedFailure { check, file: String::new(), reason: String::new() };
    accepting.record.summary.accepted.push(accepted);
    assert!(line(accepting).starts_with("apart from the accepted failures, "));
    let mut unchecked = Case::with_kill(60);
    unchecked.rules.recovery = None;
    assert_eq!(line(unchecked), "only that the system starts");
}

#[test]
fn only_damaged_files_exempt_their_container_the_clients_and_health_checks() {
    let killed = Case::new(170).step("db", 5, ProcessAction::Kill).exit("db", 5, 137, false);
    let killed = killed.errors(5..170).state("api", 6, false, false);
    assert_eq!(killed.against(&baseline()), "failed services-recover");
    let paused = Case::new(170).step("db", 5, ProcessAction::Pause).errors(5..170);
    assert_eq!(paused.against(&baseline()), "failed services-recover");

    let run = killed.step("db", 6, wipe());
    assert_eq!(run.verdict(), "passed");
    assert_eq!(run.clone().exit("api", 8, 1, true).verdict(), "passed");
    assert_eq!(run.clone().exit("api", 7, 0, false).verdict(), "passed");
    assert_eq!(run.exit("api", 7, 1, false).verdict(), "failed services-recover");
}

#[test]
fn quiet_seconds_default_to_the_detection_time_within_bounds() {
    let quiet_s = |recovery: Recovery, detection_s| {
        recovery.with_detection_time(Duration::from_secs(detection_s)).quiet().as_secs()
    };
    assert_eq!([0, 210, 3_600].map(|time_s| quiet_s(Recovery::default(), time_s)), [30, 210, 300]);
    let quiet = Some(Time(Duration::from_secs(5)));
    assert_eq!(quiet_s(Recovery { quiet, ..Recovery::default() }, 210), 5);
}

#[test]
fn failure_of_liveness_or_the_baseline_names_its_setting() {
    let help = |Case { rules, mut record }| {
        apply(&rules, &mut record, |_| Ok::<_, ()>(ControlResult::default())).unwrap();
        record.summary.invariants[0].help.clone().unwrap()
    };
    let exits = "`exits: {api: allowed}`";
    assert!(help(Case::new(60).restart(10, 1)).contains(exits));
    assert!(help(Case::with_kill(60).exit("api", 6, 1, false)).contains(exits));
    assert!(help(Case::with_kill(170).errors(5..170)).contains("`recovery.within`"));

    let mut run = Case::with_kill(170);
    (5..170).for_each(|at| run.record.requests[at as usize] = status(at, 404));
    assert!(help(run).contains("`ignore_status`"));
}

#[test]
fn time_limit_of_the_negative_control_follows_the_duration_of_the_run() {
    let limit_s = |duration_s: u64| {
        let mut run = Case::new(duration_s + 30);
        run.rules.negative_control = vec!["api".to_owned()];
        run.record.quiet_period_us = Some(duration_s * S..(duration_s + 30) * S);
        match decide(&run.rules, &run.record, &Controls::default()) {
            Err(Control::Negative { command_timeout, .. }) => command_timeout.as_secs(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!([1, 20, 30, 900].map(limit_s), [8, 64, 64, 2_048]);
}

#[test]
fn exit_after_ten_seconds_fails_if_it_needs_no_fault() {
    assert_eq!(Case::new(60).restart(9, 1).verdict(), "passed");
    assert_eq!(Case::new(60).restart(10, 1).verdict(), "failed no-unexpected-exit");
    assert_eq!(Case::new(60).restart(10, 0).verdict(), "passed");
    let probed = Case::new(60).event("api", 12, Event::Unhealthy).restart(12, 0);
    assert_eq!(probed.verdict(), "failed no-unexpected-exit");
    let run = Case::with_kill(60).restart(12, 1);
    assert_eq!(run.verdict(), "needs Baseline");
    assert_eq!(run.against(&baseline()), "passed");
    assert_eq!(run.against(&baseline().restart(3, 1)), "passed");
    assert_eq!(run.against(&baseline().restart(90, 1)), "failed no-unexpected-exit");
    assert_eq!(run.declared("set", Some(false)).verdict(), "failed");
}

#[test]
fn experiment_lists_the_exits_that_its_steps_did_not_cause() {
    let exits = |run: Case| {
        let all = exits_since(&run.rules, &run.record, 4 * S).into_iter();
        Vec::from_iter(all.map(|it| (it.service, it.count, it.status)))
    };
    let run = Case::with_kill(60).restart(1, 1);
    assert_eq!(exits(run.clone()), []);
    assert_eq!(exits(run.clone().restart(6, 0).restart(9, 2)), [("api".to_owned(), 2, 2)]);
    assert_eq!(exits(run.restart(6, 0).rule("api", ExitRule::Allowed)), []);
}

#[test]
fn longest_pattern_of_exits_applies() {
    let run = Case::with_kill(60).restart(12, 0).rule("*", ExitRule::Never);
    assert_eq!(run.verdict(), "failed no-unexpected-exit");
    assert_eq!(run.rule("api", ExitRule::Allowed).verdict(), "passed");
}

#[test]
fn other_exits_are_listed_with_their_last_output() {
    let mut run = Case::with_kill(60).restart(6, 1).restart(9, 2);
    run.record.log.lines.push(Line::new(9 * S, "api", "error: connection refused"));
    apply(&run.rules, &mut run.record, Err).unwrap();
    let expected =
        "api exited with status 2 at 9.000 s, the last of 2 exits: error: connection refused";
    assert_eq!(run.record.summary.exits, [expected]);
}

#[test]
fn exit_is_not_listed_with_an_old_log_line() {
    let mut run = Case::with_kill(60).restart(9, 1);
    run.record.log.lines.push(Line::new(2 * S, "api", "error: an old one"));
    apply(&run.rules, &mut run.record, Err).unwrap();
    assert_eq!(run.record.summary.exits, ["api exited with status 1 at 9.000 s"]);
}

#[test]
fn exit_with_status_0_during_startup_is_listed_unless_it_is_that_of_a_job() {
    for (jobs, count) in [(vec![], 1), (vec!["api".to_owned()], 0)] {
        let mut run = Case::with_kill(60).restart(2, 0);
        run.rules.jobs = jobs;
        apply(&run.rules, &mut run.record, Err).unwrap();
        assert_eq!(run.record.summary.exits.len(), count);
    }
}

#[test]
fn system_that_never_serves_is_inconclusive() {
    let never = baseline().errors(0..170);
    assert_eq!(never.verdict(), "inconclusive system-serves");
    assert_eq!(Case::with_kill(170).errors(0..170).against(&never), "inconclusive system-serves");
}

#[test]
fn checks_that_pass_in_the_negative_control_are_inconclusive() {
    let mut run = Case::new(20).declared("tests", Some(true));
    run.rules.negative_control = vec!["api".to_owned()];
    assert_eq!(run.verdict(), "needs Negative { delay: 1s, command_timeout: 64s }");
    assert_eq!(run.clone().declared("other", None).verdict(), "inconclusive");
    assert_eq!(run.against(&run), "inconclusive checks-can-fail");
    assert_eq!(run.against(&Case::new(20).declared("tests", Some(false))), "passed");
    assert_eq!(run.against(&Case::new(20).declared("tests", None)), "passed");

    let mut control = run.clone();
    let name = "an order is paid".to_owned();
    let run = run.declared(&name, Some(true));
    let kind = PropertyKind::Sometimes;
    let detail = String::new();
    control.record.summary.unmet.push(UnmetProperty { name, kind, location: None, detail });
    assert_eq!(run.against(&control), "passed");
}

#[test]
fn write_is_lost_only_if_another_read_is_longer_than_the_final_one() {
    let lost = |last_read: i64, longest_read: i64| {
        let mut run = Case::new(20).declared("set", Some(false));
        let result = &mut run.record.summary.invariants[0];
        let metrics = [("writes", 60), ("last_read", last_read), ("longest_read", longest_read)];
        result.metrics = metrics.map(|(name, value)| (name.to_owned(), value)).into();
        let class = "lost".to_owned();
        result.anomalies =
            vec![Anomaly { kind: AnomalyKind::Lost, class, count: 1, writes: Vec::new() }];
        run
    };

    assert_eq!(lost(40, 50).verdict(), "failed");
    assert_eq!(lost(50, 50).verdict(), "needs Writes { count: 96 }");
    assert_eq!(lost(50, 50).against(&lost(51, 51)), "failed");
    assert_eq!(lost(50, 50).against(&lost(50, 50)), "inconclusive");
    assert_eq!(lost(50, 50).declared("other", Some(false)).against(&lost(50, 50)), "failed");
}

#[test]
fn failure_after_an_unsupported_syscall_needs_a_baseline_that_works_with_it() {
    use RejectionKind::{Probed, Unsupported};
    let fails = |run: Case, kind| run.syscall(kind).declared("set", Some(false));
    assert_eq!(Case::new(20).syscall(Unsupported).verdict(), "passed");
    assert_eq!(fails(Case::new(20), Unsupported).verdict(), "failed");
    assert_eq!(
        fails(Case::new(20).errors(0..20), Unsupported).verdict(),
        "inconclusive system-serves"
    );
    assert_eq!(fails(Case::new(60).restart(3, 1), Unsupported).verdict(), "inconclusive");
    let crash = Event::ProcessCrashed { program: "worker".into(), signal: "SIGABRT".into() };
    let crashed = Case::new(20).syscall(Unsupported).event("api", 3, crash);
    assert_eq!(crashed.verdict(), "inconclusive no-crash");
    let mut command = fails(Case::new(20), Unsupported);
    command.record.summary.invariants[0].property =
        Some(Property { kind: PropertyKind::Command, location: None, example: None });
    assert_eq!(command.verdict(), "inconclusive");
    let mut without_requests = fails(Case::new(20), Unsupported);
    without_requests.record.requests.clear();
    assert_eq!(without_requests.verdict(), "inconclusive");
    assert_eq!(fails(Case::new(20), Probed).verdict(), "failed");
    let run = fails(Case::with_kill(60), Unsupported);
    assert_eq!(run.against(&baseline()), "inconclusive");
    assert_eq!(run.against(&baseline().syscall(Unsupported)), "failed");
    assert_eq!(run.against(&fails(baseline(), Unsupported)), "failed");
    assert_eq!(run.against(&baseline().syscall(Unsupported).errors(0..170)), "inconclusive");
}

#[test]
fn only_a_failure_on_an_overloaded_machine_is_inconclusive() {
    let mut run = Case::new(20);
    run.record.overload = Some("overloaded".to_owned());
    assert_eq!(run.verdict(), "passed");
    assert_eq!(run.clone().declared("set", Some(false)).verdict(), "inconclusive");
    let mut baseline = baseline().errors([150]);
    baseline.record.overload = run.record.overload;
    assert_eq!(
        Case::with_kill(170).errors((5..170).step_by(25)).against(&baseline),
        "inconclusive"
    );
}

#[test]
fn saved_record_can_be_decided_again_with_other_rules() {
    let Case { rules, mut record } = Case::new(60).restart(10, 1);
    apply(&rules, &mut record, Err).unwrap();
    let record = serde_json::from_str(&serde_json::to_string(&record).unwrap()).unwrap();
    let saved = Case { rules, record };
    assert_eq!(saved.verdict(), "failed no-unexpected-exit");
    assert_eq!(saved.rule("api", ExitRule::Allowed).verdict(), "passed");
}

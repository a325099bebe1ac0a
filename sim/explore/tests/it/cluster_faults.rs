//! Measures how often the generator produces the faults that replicated systems fail by.

use std::collections::BTreeSet;
use std::time::Duration;

use squall_explore::generate::{impossible_faults, steps};
use squall_explore::layout::{ClientLayout, RoleLayout, SystemLayout};
use squall_fault::disk::DiskEffect;
use squall_fault::failpoint::SyscallClass;
use squall_fault::{HostFault, LinkFault};
use squall_runner::event_counts::{EventClass, EventCount, ServiceEvents};
use squall_scenario::Scenario;
use squall_scenario::file::{
    Fault, FaultTargets, LinkEnd, ProcessAction, ScenarioStep, StepAction, texts,
};

use crate::{read, service};

const SEEDS: u64 = 200;

/// Returns replicas without `depends_on`, a client of the first, and a workload's container. No seed
/// follows its role, unless [`with_leader`] is applied.
fn cluster(replicas: usize) -> SystemLayout {
    let names = Vec::from_iter((1..=replicas).map(|number| format!("db{number}")));
    let services = names.iter().map(|name| service(name, &["tests"]));
    SystemLayout {
        services: services.chain([service("tests", &[])]).collect(),
        clients: vec![ClientLayout { name: "load".to_owned(), targets: vec!["db1".to_owned()] }],
        roles: vec![RoleLayout { name: "leader".to_owned(), among: names, is_leader: false }],
        untargeted: ["tests".to_owned()].into(),
        ..SystemLayout::default()
    }
}

/// Returns three replicas that have syncs and log lines, during and after their startup.
fn cluster_with_events() -> SystemLayout {
    let count = EventCount { startup: 5, steady: 100 };
    let classes =
        [EventClass::File(SyscallClass::Sync, "/wal".into()), EventClass::Log("x".into())];
    let classes = Vec::from_iter(classes.map(|class| (class, count)));
    let events = ServiceEvents { steady_time: Duration::from_secs(30), classes };
    let events = ["db1", "db2", "db3"].map(|name| (name.to_owned(), events.clone()));
    SystemLayout { events: events.into(), ..cluster(3) }
}

fn scenario(budget: &str) -> Scenario {
    with_phase(&format!("for: 20s, explore: {{{budget}}}"))
}

fn with_phase(keys: &str) -> Scenario {
    read(&format!("phases: [{{phase: a, {keys}}}]"))
}

fn schedules(layout: &SystemLayout, budget: &str) -> Vec<Vec<ScenarioStep>> {
    schedules_of(layout, &scenario(budget))
}

/// Returns schedules with few faults, for tests of individual faults.
fn short_schedules(layout: &SystemLayout, budget: &str) -> Vec<Vec<ScenarioStep>> {
    schedules_of(layout, &with_phase(&format!("for: 4s, explore: {{{budget}}}")))
}

fn schedules_of(layout: &SystemLayout, scenario: &Scenario) -> Vec<Vec<ScenarioStep>> {
    (0..SEEDS).map(|seed| steps(scenario, layout, seed).remove(0)).collect()
}

/// Asserts that at least this percentage of the schedules passes the test.
#[track_caller]
fn assert_share(all: &[Vec<ScenarioStep>], percent: usize, test: impl Fn(&[ScenarioStep]) -> bool) {
    let share = 100 * all.iter().filter(|steps| test(steps)).count() / all.len();
    println!("line {}: {share}%", std::panic::Location::caller().line());
    assert!(share >= percent, "{share}% of the seeds");
}

/// Returns the two sides of a partition between replicas that leaves all other links intact.
fn replica_sides(step: &ScenarioStep) -> Option<[Vec<&str>; 2]> {
    fn side(end: &LinkEnd) -> Option<Vec<&str>> {
        Some(texts(end.as_ref()?)).filter(|side| side.iter().all(|name| name.starts_with("db")))
    }
    let Some((links, LinkFault::Cut)) = step.action.link_fault() else { return None };
    Some([side(&links.from)?, side(&links.to)?])
}

fn has_partition(steps: &[ScenarioStep], sizes: [usize; 2], both_ways: bool) -> bool {
    steps.iter().any(|step| {
        step.action.link_fault().is_some_and(|(links, _)| links.both_ways == both_ways)
            && replica_sides(step).is_some_and(|sides| sides.map(|side| side.len()) == sizes)
    })
}

fn all_lose_power(steps: &[ScenarioStep]) -> bool {
    steps.iter().any(|first| {
        let window = first.at..=first.at + Duration::from_millis(100);
        let in_window = steps.iter().filter(|step| window.contains(&step.at));
        let off = in_window.flat_map(|step| match &step.action {
            StepAction::Fault(Fault::PowerOff, FaultTargets::Hosts(targets)) => texts(targets),
            _ => Vec::new(),
        });
        BTreeSet::from_iter(off).len() == 3
    })
}

fn disk_effect(step: &ScenarioStep) -> Option<DiskEffect> {
    let Fault::Host(HostFault::Disk(rules)) = step.action.fault()? else { return None };
    Some(rules[0].effect)
}

#[test]
fn default_model_has_cluster_faults_but_no_disk_errors_or_corruption() {
    let all = schedules(&cluster(3), "");
    assert_share(&all, 98, |steps| !steps.is_empty());
    assert_share(&all, 15, |steps| has_partition(steps, [1, 2], true));
    assert_share(&all, 8, all_lose_power);
    let is_stall = |effect| matches!(effect, DiskEffect::Delay(time) if time.as_secs() >= 5);
    assert_share(&all, 10, |steps| steps.iter().filter_map(disk_effect).any(is_stall));
    for step in all.iter().flatten() {
        assert!(
            !matches!(step.action.fault(), Some(Fault::Damage(_))) && step.when.is_none(),
            "{step}"
        );
        assert!(!matches!(disk_effect(step), Some(DiskEffect::Errno(_))), "{step}");
    }
}

#[test]
fn power_off_often_hits_all_replicas_unless_the_budget_forbids_it() {
    assert_share(&schedules(&cluster(3), "faults: power_off"), 50, all_lose_power);
    for limit in ["target_sets: [one, majority]", "min_healthy: {db*: 1}"] {
        let all = short_schedules(&cluster(3), &format!("faults: power_off, {limit}"));
        assert_share(&all, 100, |steps| !steps.is_empty() && !all_lose_power(steps));
    }
}

#[test]
fn partition_has_every_shape_and_never_becomes_isolate() {
    let all = schedules(&cluster(3), "faults: partition");
    for step in all.iter().flatten() {
        let Some((links, LinkFault::Cut)) = step.action.link_fault() else { panic!("{step}") };
        assert!(links.from.is_some() && links.to.is_some(), "{step}");
    }
    assert_share(&all, 75, |steps| has_partition(steps, [1, 2], true));
    assert_share(&all, 30, |steps| has_partition(steps, [1, 1], true));
    assert_share(&all, 10, |steps| has_partition(steps, [2, 1], false));
    let all = schedules(&cluster(5), "faults: partition");
    assert_share(&all, 25, |steps| has_partition(steps, [2, 3], true));
    assert_share(&all, 25, |steps| has_partition(steps, [2, 2], true));
}

#[test]
fn each_replica_in_a_ring_reaches_a_majority_but_not_all() {
    for replicas in 4..=7 {
        let all = short_schedules(&cluster(replicas), "faults: partition, target_sets: all");
        let faults = all.iter().flat_map(|steps| steps.chunk_by(|a, b| a.at == b.at));
        let rings = Vec::from_iter(faults.filter(|steps| steps.len() > 1));
        assert!(!rings.is_empty());
        for (ring, number) in rings.iter().zip((1..=replicas).cycle()) {
            let name = format!("db{number}");
            let cut = ring.iter().filter_map(replica_sides).map(|[near, far]| {
                if near == [&name] { far.len() } else { usize::from(far.contains(&&*name)) }
            });
            let reached = replicas - cut.sum::<usize>();
            assert!(reached > replicas / 2 && reached < replicas, "{reached} of {replicas}");
        }
    }
}

#[test]
fn role_is_partitioned_from_the_replicas() {
    let all = schedules(&cluster(3), "faults: partition, services: leader");
    let expected = "partition: {between: leader, and: [db1, db2, db3]}";
    assert_share(&all, 60, |steps| steps.iter().any(|step| step.to_string().contains(expected)));
}

#[test]
fn files_are_damaged_while_down_and_only_on_one_minority_per_run() {
    let damaged = |steps: &[ScenarioStep]| {
        let mut all = BTreeSet::new();
        for step in steps {
            let StepAction::Fault(Fault::Damage(_), FaultTargets::Hosts(targets)) = &step.action
            else {
                continue;
            };
            let is_down = steps.iter().any(|kill| {
                let actions = [ProcessAction::Kill, ProcessAction::Stop];
                actions.iter().any(|it| kill.action == StepAction::on_hosts(*it, targets.clone()))
                    && kill.at < step.at
                    && step.at < kill.at + kill.duration.unwrap()
            });
            assert!(is_down, "{step}");
            all.extend(texts(targets));
        }
        all.len()
    };
    let budget = "faults: [wipe, bit_flip, truncate], max_concurrent: 3";
    assert_share(&schedules(&cluster(3), budget), 100, |steps| damaged(steps) == 1);
    assert_share(&schedules(&cluster(5), budget), 100, |steps| matches!(damaged(steps), 1..=2));
    let all = schedules(&cluster(3), &format!("{budget}, target_sets: [one, all]"));
    assert_share(&all, 50, |steps| damaged(steps) == 3);
    for action in [ProcessAction::Kill, ProcessAction::Stop] {
        let is_used = |step: &ScenarioStep| step.action.fault() == Some(&action.into());
        assert_share(&all, 50, |steps| steps.iter().any(is_used));
    }
}

#[test]
fn rolling_restart_and_crash_loop_count_as_one_fault() {
    for steps in schedules(&cluster(3), "faults: rolling_restart, min_healthy: {db*: 2}") {
        for restart in steps.chunks(3) {
            let targets = restart.iter().map(|step| match &step.action {
                StepAction::Fault(
                    Fault::Process(ProcessAction::Stop),
                    FaultTargets::Hosts(targets),
                ) => texts(targets),
                _ => panic!("{step}"),
            });
            assert_eq!(BTreeSet::from_iter(targets.flatten()).len(), 3);
        }
    }
    assert_share(&schedules(&cluster(3), "faults: crash_loop, max_concurrent: 1"), 80, |steps| {
        steps.windows(2).any(|pair| {
            let uptime = pair[1].at - pair[0].at - pair[0].duration.unwrap();
            pair[0].action == pair[1].action && uptime < Duration::from_secs(2)
        })
    });
}

#[test]
fn failing_disk_is_followed_by_a_start() {
    let budget = "faults: [disk_error, disk_full], max_concurrent: 1";
    assert_share(&schedules(&cluster(3), budget), 95, |steps| {
        let starts =
            |step: &ScenarioStep| step.action.fault() == Some(&ProcessAction::Start.into());
        !steps.is_empty()
            && steps.chunks(2).all(|it| disk_effect(&it[0]).is_some() && starts(&it[1]))
    });
}

#[test]
fn user_defined_fault_is_one_step_with_its_undo_command() {
    let budget = "faults: {command: {name: remove, run: leave, undo: join, in: tests}}";
    let all = short_schedules(&cluster(3), budget);
    assert_share(&all, 100, |steps| !steps.is_empty());
    for step in all.iter().flatten() {
        let StepAction::Exec(exec) = &step.action else { panic!("{step}") };
        assert_eq!((exec.target.as_str(), exec.undo[0].as_str()), ("tests", "join"));
        assert!(exec.affects.as_ref().unwrap().starts_with("db") && step.duration.is_some());
    }
}

#[test]
fn failpoints_use_the_events_of_the_run_without_faults() {
    let sync = EventClass::File(SyscallClass::Sync, "/wal".to_owned());
    let classes = vec![(sync, EventCount { startup: 2, steady: 500 })];
    let events = ServiceEvents { steady_time: Duration::from_secs(50), classes };
    let layout = SystemLayout { events: [("db2".to_owned(), events)].into(), ..cluster(3) };
    assert_share(&short_schedules(&layout, "faults: failpoint"), 95, |steps| {
        let mut failpoints = steps.iter().filter_map(|step| step.when.as_ref()).peekable();
        failpoints.peek().is_some() && failpoints.all(|when| when.target.value == "db2")
    });
}

#[test]
fn impossible_kinds_are_reported_and_not_replaced() {
    let alone = SystemLayout { services: cluster(1).services[..1].to_vec(), ..cluster(1) };
    let kubernetes = SystemLayout { shares_nodes: true, ..cluster(3) };
    let stateless = SystemLayout {
        services: cluster(3).services[..3].to_vec(),
        connections: Some(BTreeSet::new()),
        ..cluster(3)
    };
    for (layout, budget, reason) in [
        (&alone, "faults: partition", "no target exchanges traffic"),
        (&stateless, "faults: partition", "no target exchanges traffic"),
        (&alone, "faults: rolling_restart", "at least two replicas"),
        (&alone, "faults: bit_flip", "only a minority"),
        (&alone, "model: corruption, except: [pause, stress, disk, disk_stall]", "`corruption` is"),
        (&alone, "faults: failpoint", "no syscalls or log lines"),
        (&kubernetes, "faults: power_off, services: db1", "pods share nodes"),
        (&cluster(3), "faults: drain", "only Kubernetes"),
        (&cluster(3), "faults: split, services: db1", "`services` is set"),
        (&cluster(3), "faults: crash_loop, services: leader", "cannot target a role"),
        (&cluster(3), "min_healthy: {db*: 3}, services: db*", "no fault is generated"),
    ] {
        let notes = impossible_faults(&scenario(budget), layout);
        assert!(matches!(&notes[..], [note] if note.contains(reason)), "{budget}: {notes:?}");
        assert!((0..5).all(|seed| steps(&scenario(budget), layout, seed)[0].is_empty()));
    }
    for budget in ["", "model: [crash, network]"] {
        assert!(impossible_faults(&scenario(budget), &alone).is_empty());
    }
}

#[test]
fn failpoint_triggers_only_stalls_and_listed_faults() {
    let layout = cluster_with_events();
    for (kinds, expected) in [
        ("kill", &["killed"][..]),
        ("power_off", &["power lost"]),
        ("partition", &["partition"]),
        ("kill, pause, power_off", &["killed", "paused", "power lost"]),
    ] {
        let all = short_schedules(&layout, &format!("faults: [{kinds}, failpoint]"));
        let faults = |is_triggered: bool| {
            let steps = all.iter().flatten().filter(|step| step.when.is_some() == is_triggered);
            BTreeSet::from_iter(steps.map(|step| step.action.fault().unwrap().to_string()))
        };
        assert!(faults(false).iter().eq(expected), "{kinds}: {:?}", faults(false));
        let triggered = expected.iter().chain(&["thread stalled"]);
        assert!(faults(true).iter().eq(triggered), "{kinds}: {:?}", faults(true));
    }
}

fn is_kill(step: &ScenarioStep) -> bool {
    step.action.fault() == Some(&ProcessAction::Kill.into())
}

fn duration(step: &ScenarioStep) -> Duration {
    step.duration.unwrap_or_default()
}

fn has_overlap(steps: &[ScenarioStep]) -> bool {
    steps.windows(2).any(|pair| pair[1].at < pair[0].at + duration(&pair[0]))
}

#[test]
fn whole_model_often_has_each_kind_and_pair_that_a_published_bug_needs() {
    let all = schedules(&cluster_with_events(), "model: [crash, network, power_loss]");
    let is_stall = |effect| matches!(effect, DiskEffect::Delay(time) if time.as_secs() >= 3);
    assert_share(&all, 15, |steps| steps.iter().filter_map(disk_effect).any(is_stall));
    let is_long_partition =
        |it: &ScenarioStep| replica_sides(it).is_some() && duration(it).as_secs() >= 3;
    assert_share(&all, 12, |steps| steps.iter().any(is_long_partition));
    assert_share(&all, 10, |steps| has_partition(steps, [1, 2], true) && steps.iter().any(is_kill));
    let has = |steps: &[ScenarioStep], fault: Fault| {
        steps.iter().any(|step| step.action.fault() == Some(&fault))
    };
    assert_share(&all, 3, |it| has(it, Fault::PowerOff) && has(it, ProcessAction::Pause.into()));
    assert_share(&all, 15, |steps| steps.iter().any(|it| it.when.is_some() && is_kill(it)));
    assert_share(&all, 5, |steps| {
        let mut stalls =
            steps.iter().filter(|it| disk_effect(it).is_some() && duration(it).as_millis() == 250);
        stalls.any(|it| steps.iter().any(|next| is_kill(next) && next.at == it.at + duration(it)))
    });
}

#[test]
fn background_fault_spans_other_faults_unless_the_budget_limits_their_number() {
    let spans_kill = |steps: &[ScenarioStep], test: fn(&ScenarioStep) -> bool| {
        let mut long = steps.iter().filter(|it| test(it) && duration(it).as_secs() > 10);
        long.any(|it| {
            steps.iter().any(|one| is_kill(one) && (it.at..it.at + duration(it)).contains(&one.at))
        })
    };
    let is_stress =
        |it: &ScenarioStep| matches!(it.action.fault(), Some(Fault::Host(HostFault::Stress(_))));
    let all = schedules(&cluster(3), "model: [crash, network]");
    assert_share(&all, 1, |steps| spans_kill(steps, is_stress));
    assert_share(&all, 1, |steps| spans_kill(steps, |it| disk_effect(it).is_some()));
    assert_share(&all, 4, |steps| spans_kill(steps, |it| replica_sides(it).is_some()));
    for limit in ["max_concurrent: 1", "target_sets: one"] {
        let all = schedules(&cluster(3), &format!("model: [crash, network], {limit}"));
        assert!(!all.iter().any(|steps| spans_kill(steps, is_stress)));
    }
}

#[test]
fn seed_selects_the_density_unless_the_phase_tests_availability() {
    let all = schedules(&cluster(3), "faults: kill");
    assert_share(&all, 45, |steps| steps.iter().all(|step| duration(step).as_secs() <= 3));
    assert_share(&all, 5, |steps| steps.iter().all(|step| duration(step).as_millis() <= 1_000));
    assert_share(&all, 3, |steps| steps.iter().any(|step| duration(step).as_secs() >= 10));
    assert_share(&all, 60, has_overlap);
    for keys in [
        "explore: {faults: pause}, expect: {success: 100%}",
        "explore: {faults: pause, min_healthy: {db*: 1}}",
    ] {
        let all = schedules_of(&cluster(3), &with_phase(&format!("for: 20s, {keys}")));
        assert!(!all.iter().any(|steps| has_overlap(steps)));
        assert!(all.iter().flatten().all(|step| duration(step).as_secs() >= 1));
    }
    let all = schedules_of(&cluster(3), &with_phase("for: 1s, explore: {faults: pause}"));
    assert_share(&all, 100, |steps| !steps.is_empty());
}

#[test]
fn failpoints_follow_restarts_and_respect_the_budget_in_a_short_phase() {
    let budget = "model: crash, except: [disk_stall], duration: 100ms..300ms, target_sets: one";
    let scenario = with_phase(&format!("for: 5s, explore: {{{budget}}}"));
    let all = schedules_of(&cluster_with_events(), &scenario);
    let is_recovery = |pair: &[ScenarioStep]| {
        let is_armed_next = pair[1].at == pair[0].at + Duration::from_millis(100);
        is_kill(&pair[0]) && is_armed_next && pair[1].when.is_some()
    };
    assert_share(&all, 8, |steps| steps.windows(2).any(is_recovery));
    for step in all.iter().flatten() {
        assert!(duration(step).as_millis() <= 300, "{step}");
        assert_ne!(step.action.fault(), Some(&Fault::PowerOff));
    }
    let all = short_schedules(&cluster_with_events(), "except: failpoint");
    assert!(all.iter().flatten().all(|step| step.when.is_none()));
}

/// Makes the role a leader whose failover takes 1 s, and adds a log line that occurs once per election.
fn with_leader(mut layout: SystemLayout) -> SystemLayout {
    layout.roles[0].is_leader = true;
    layout.failover_times = vec![Duration::from_secs(1)];
    let vote = (EventClass::Log("voted".into()), EventCount { startup: 1, steady: 1 });
    layout.events.values_mut().for_each(|events| events.classes.push(vote.clone()));
    layout
}

fn count(steps: &[ScenarioStep], text: &str) -> usize {
    steps.iter().filter(|step| step.to_string().contains(text)).count()
}

#[test]
fn many_seeds_repeatedly_depose_the_leader_and_the_others_never_target_it() {
    let all = schedules(&with_leader(cluster_with_events()), "");
    assert_share(&all, 45, |steps| count(steps, "leader") >= 3);
    assert_share(&all, 25, |steps| count(steps, "leader") == 0);
    assert_share(&all, 20, |steps| count(steps, "between: leader, and: [db1, db2, db3]") >= 2);
    assert_share(&all, 15, |steps| count(steps, "log: voted, in: db*") > 0);
    let is_stall = |effect| matches!(effect, DiskEffect::Delay(time) if time.as_secs() >= 6);
    assert_share(&all, 12, |steps| {
        steps
            .iter()
            .any(|it| it.to_string().contains("leader") && disk_effect(it).is_some_and(is_stall))
    });
    for step in all.iter().flatten().filter(|step| step.to_string().contains("self")) {
        assert!(
            step.to_string().contains("voted"),
            "a frequent event is not a change of state: {step}"
        );
    }
}

#[test]
fn second_faults_precede_or_overlap_a_fault_on_the_leader() {
    let mut layout = with_leader(cluster(3));
    layout.services[0].peers.extend(["coordinator".to_owned()]);
    layout.services.push(service("coordinator", &[]));
    let all = schedules(&layout, "");
    let assert_second = |percent, text, is_timed: fn(&ScenarioStep, &ScenarioStep) -> bool| {
        assert_share(&all, percent, |steps| {
            let all = |text| steps.iter().filter(move |it| it.to_string().contains::<&str>(text));
            all("between: leader").any(|first| all(text).any(|second| is_timed(first, second)))
        });
    };
    assert_second(6, "latency:", |first, second| second.at + duration(second) == first.at);
    assert_second(6, "clock:", |first, second| second.at == first.at);
    assert_second(5, "kill: coordinator", |first, second| {
        first.at < second.at && second.at + duration(second) < first.at + duration(first)
    });
}

#[test]
fn background_latency_between_replicas_is_short_and_follows_the_first_writes() {
    let failover_times = vec![Duration::from_secs(3)];
    let all = schedules(&SystemLayout { failover_times, ..with_leader(cluster(3)) }, "");
    let steps = all.iter().filter(|steps| count(steps, "leader") > 0).flatten();
    let delays = Vec::from_iter(steps.filter_map(|step| match step.action.link_fault()? {
        (links, LinkFault::Latency(delay)) if links.from.is_some() && links.from == links.to => {
            Some((step.at, delay.latency))
        }
        _ => None,
    }));
    let is_short = |(at, delay): &(Duration, Duration)| !at.is_zero() && delay.as_millis() <= 150;
    assert!(delays.len() > 20 && delays.iter().all(is_short), "{delays:?}");
}

#[test]
fn phase_that_is_too_short_for_a_stall_of_the_leader_has_other_faults() {
    let all = short_schedules(&with_leader(cluster(3)), "faults: [disk_stall, kill]");
    assert_share(&all, 80, |steps| !steps.is_empty());
}

#[test]
fn leader_is_followed_only_within_the_budget() {
    let layout = with_leader(cluster_with_events());
    for budget in ["services: [db1, db2]", "target_sets: [majority]"] {
        assert_share(&schedules(&layout, budget), 100, |steps| count(steps, "leader") == 0);
    }
    let all = schedules(&layout, "services: leader");
    assert_share(&all, 100, |steps| count(steps, "leader") == steps.len());
    let all = schedules(&layout, "faults: pause, duration: 200ms..400ms, max_concurrent: 1");
    assert_share(&all, 45, |steps| count(steps, "pause: leader") >= 3);
    assert_share(&all, 100, |steps| !has_overlap(steps) && count(steps, "pause:") == steps.len());
    assert!(all.iter().flatten().all(|step| duration(step).as_millis() <= 400));
}

#[test]
fn pair_without_a_role_has_failovers_of_either_member() {
    let layout = SystemLayout {
        roles: Vec::new(),
        connections: Some([("db2".into(), "db1".into())].into()),
        failover_times: vec![Duration::from_secs(1)],
        ..cluster(2)
    };
    assert_share(&schedules(&layout, ""), 10, |steps| {
        count(steps, "between: db1, and: db2") > 0 && count(steps, "between: db2, and: db1") > 0
    });
    // Random targets would rarely alternate.
    assert_share(&schedules(&layout, "faults: pause, max_concurrent: 1"), 25, |steps| {
        steps.len() >= 5 && steps.windows(2).all(|pair| pair[0].action != pair[1].action)
    });
}

//! `proptest` strategies that generate fault schedules and client load.
//!
//! A [`Budget`] limits the kinds, targets, concurrency and timing of faults. Every generated
//! schedule is valid: faults end in time, and a service that is down is not killed again. Values
//! shrink towards fewer faults, simpler kinds (in the order of `kinds`), the first target, and
//! earlier and shorter faults, in whole milliseconds.
//!
//! Out of scope: running the schedule and reporting failures (see the `squall` crate).

use std::time::Duration;

use http::Method;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed};
use squall_fault::link::PacketLoss;
use squall_fault::{Fault, FaultClass, LinkDelay, LinkFault};
use squall_scenario::file::client::FlowRequest;
use squall_scenario::file::{
    HttpUrl, Links, Located, ProcessAction, RequestPace, ScenarioClient, ScenarioStep, StepAction,
};

#[derive(Clone, Debug, PartialEq)]
pub struct Budget {
    /// Names of the services to target. Link faults can also target clients.
    pub targets: Vec<String>,
    /// The faults to generate, simplest first. The latency or loss rate of one is its maximum. Link
    /// faults apply between a target and one or all other hosts.
    pub kinds: Vec<Fault>,
    pub faults_max: usize,
    /// Maximum number of targets that are down (killed, paused or powered off) at the same time.
    pub down_max: usize,
    /// All faults start and end within this duration.
    pub within: Duration,
    pub lasts_max: Duration,
}

impl Budget {
    /// Creates the default limits: up to four kills, pauses, power losses, partitions, delays or
    /// packet losses, one target down at a time, and each fault lasting at most a third of `within`.
    pub fn new<T: Into<String>>(targets: impl IntoIterator<Item = T>, within: Duration) -> Self {
        Self {
            targets: targets.into_iter().map(Into::into).collect(),
            kinds: vec![
                ProcessAction::Kill.into(),
                ProcessAction::Pause.into(),
                Fault::PowerOff,
                LinkFault::Cut.into(),
                LinkFault::Latency(LinkDelay::steady(ms(DELAY_MAX_MS))).into(),
                LinkFault::Loss(PacketLoss::independent(1.0)).into(),
            ],
            faults_max: 4,
            down_max: 1,
            within,
            lasts_max: within / 3,
        }
    }
}

/// Minimum fault duration. Faults shorter than a retransmission timeout have little effect.
const LASTS_MIN_MS: u64 = 50;

/// The number of distinct latencies.
const LEVELS: u64 = 2_000;

/// Default maximum delay in milliseconds, which exceeds most timeouts between services.
const DELAY_MAX_MS: u64 = 2_000;

/// A generated fault that has not yet been checked against the limits in [`Budget`].
#[derive(Clone, Debug)]
struct Draft {
    kind: Fault,
    target: usize,
    /// Index of the link's other end. An index past the last target means all hosts.
    peer: usize,
    at_ms: u64,
    lasts_ms: u64,
    /// The fraction of the maximum latency, in units of 1/[`LEVELS`].
    level: u64,
    /// The percentage of the maximum loss rate.
    percent: u64,
}

/// Generates time-ordered fault schedules within `budget`, which must have at least one target and
/// one kind.
pub fn faults(budget: Budget) -> impl Strategy<Value = Vec<ScenarioStep>> + Clone {
    let targets = budget.targets.len();
    let within_ms = millis(budget.within).max(LASTS_MIN_MS + 1);
    let lasts_max_ms = millis(budget.lasts_max).clamp(LASTS_MIN_MS, within_ms - 1);
    let draft = (
        select(budget.kinds.clone()),
        0..targets,
        0..=targets,
        0..within_ms - LASTS_MIN_MS,
        LASTS_MIN_MS..=lasts_max_ms,
        1..=LEVELS,
        1..=100_u64,
    );
    let draft = draft.prop_map(|(kind, target, peer, at_ms, lasts_ms, level, percent)| Draft {
        kind,
        target,
        peer,
        at_ms,
        lasts_ms,
        level,
        percent,
    });
    vec(draft, 0..=budget.faults_max).prop_map(move |drafts| schedule(&budget, drafts, within_ms))
}

/// Generates a number of clients in the range `clients`, each with one of the URLs and methods, in
/// an open loop of 1 to 50 requests per second or in a closed loop. Shrinks towards the first
/// method at one request per second.
///
/// # Panics
///
/// Panics if a URL is not a valid `http://` URL.
pub fn load(
    urls: &[&str],
    methods: &[Method],
    clients: std::ops::RangeInclusive<usize>,
) -> impl Strategy<Value = Vec<ScenarioClient>> + Clone {
    let parse = |url: &&str| HttpUrl::parse(url).unwrap_or_else(|why| panic!("`{url}`: {why}"));
    let urls: Vec<HttpUrl> = urls.iter().map(parse).collect();
    let client = (select(urls), select(methods.to_vec()), pace(), 1..=4_u32);
    vec(client, clients).prop_map(|values| {
        let numbered = values.into_iter().zip(1..);
        let client = |((url, method, pace, users), number)| ScenarioClient {
            users: match pace {
                RequestPace::Open { .. } => 1,
                RequestPace::Closed { .. } => users,
            },
            ..ScenarioClient::new(
                format!("load{number}").into(),
                FlowRequest::new(method, Located::from(url)),
                pace,
            )
        };
        numbered.map(client).collect()
    })
}

/// Generates a client's request rate. Shrinks towards one request per second.
pub fn pace() -> impl Strategy<Value = RequestPace> + Clone {
    let open =
        (1..=50_u32).prop_map(|per_s| RequestPace::Open { period: Duration::from_secs(1) / per_s });
    let closed =
        (20..=1000_u64).prop_map(|ms| RequestPace::Closed { pause: Duration::from_millis(ms) });
    prop_oneof![open, closed]
}

/// Returns a proptest configuration for CI: `cases` cases from a fixed seed, and no failure
/// persistence file. `PROPTEST_RNG_SEED` is ignored; change `seed` to get other cases.
pub fn config(cases: u32, seed: u64) -> Config {
    Config {
        cases,
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        max_shrink_iters: 2_000,
        ..Config::default()
    }
}

/// Builds a schedule from candidate faults, dropping those that conflict with earlier ones.
fn schedule(budget: &Budget, mut drafts: Vec<Draft>, within_ms: u64) -> Vec<ScenarioStep> {
    for draft in &mut drafts {
        draft.lasts_ms = draft.lasts_ms.min(within_ms - draft.at_ms);
    }
    let mut kept: Vec<Draft> = Vec::new();
    for draft in drafts {
        if !takes_down(&draft.kind) || fits(budget, &kept, &draft) {
            kept.push(draft);
        }
    }
    kept.sort_by_key(|draft| draft.at_ms);
    kept.iter().map(|draft| step(budget, draft)).collect()
}

/// Minimum gap between faults that take a service down. Restarting takes time, and a stopped
/// service cannot be killed.
const COOLDOWN_MS: u64 = 1_000;

fn fits(budget: &Budget, kept: &[Draft], draft: &Draft) -> bool {
    let overlaps = |other: &&Draft| {
        takes_down(&other.kind)
            && other.at_ms < draft.at_ms + draft.lasts_ms + COOLDOWN_MS
            && draft.at_ms < other.at_ms + other.lasts_ms + COOLDOWN_MS
    };
    let down: Vec<&Draft> = kept.iter().filter(overlaps).collect();
    down.len() < budget.down_max && down.iter().all(|other| other.target != draft.target)
}

fn step(budget: &Budget, draft: &Draft) -> ScenarioStep {
    let target = vec![Located::from(budget.targets[draft.target].clone())];
    let peer = budget.targets.get(draft.peer);
    let peer = peer.filter(|_| draft.peer != draft.target);
    let peer = peer.map(|peer| vec![peer.clone().into()]);
    let links = || match &peer {
        Some(_) => Links::between(Some(target.clone()), peer.clone()),
        None => Links::between(None, Some(target.clone())),
    };
    let action = match &draft.kind {
        Fault::Link(faults) => {
            let faults = faults.iter().map(|fault| scaled(*fault, draft));
            StepAction::on_links(Fault::Link(faults.collect()), links())
        }
        Fault::Reset => StepAction::on_links(Fault::Reset, links()),
        fault @ (Fault::Stall(_) | Fault::Pod(_) | Fault::Command(_)) => {
            panic!("`{fault}` cannot be generated: it is not a step of its own")
        }
        fault => StepAction::on_hosts(fault.clone(), target),
    };
    ScenarioStep {
        line: 0,
        at: ms(draft.at_ms),
        when: None,
        duration: action.can_be_undone().then(|| ms(draft.lasts_ms)),
        action,
    }
}

/// Reduces a maximum latency or loss rate to the generated fraction.
fn scaled(fault: LinkFault, draft: &Draft) -> LinkFault {
    match fault {
        LinkFault::Latency(delay) => {
            let latency =
                ms((millis(delay.latency) * draft.level / LEVELS).max(1)).min(delay.latency);
            LinkFault::Latency(LinkDelay { latency, ..delay })
        }
        LinkFault::Loss(PacketLoss::Random(max)) => {
            LinkFault::Loss(PacketLoss::independent(max.probability * draft.percent as f64 / 100.0))
        }
        other => other,
    }
}

/// Returns true if the fault stops the service itself.
fn takes_down(fault: &Fault) -> bool {
    matches!(fault.class(), FaultClass::Termination | FaultClass::Suspension)
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
